// Nodes 2 and 3 cannot reach each other, and each has partitions that cannot move. Node 1 is the controller.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { GROUP_TOPIC, SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

const NOTICE_MS = 45_000
const PROPERTIES = {
  'milena.queues.partitions': '1',
  'offsets.topic.replication.factor': '3',
  'share.coordinator.state.topic.replication.factor': '3',
}

async function start(count = 3) {
  const cluster = await QueueCluster.start(count, PROPERTIES)
  const created = await cluster.createQueue({ redrive_policy: 'enable', max_consume_count: 1 })
  await cluster.ok('POST', `${created.queue}/messages`, { messages: [{ body: 'first', delay_time: 1 }] })
  await cluster.nodes.simulation.run(2000)
  await cluster.ack(created.group, await cluster.receive(created.group))
  return { cluster, ...created }
}

/** Leaves the queue with one replica on one node, and its inlet and dead letters with one on the other. */
async function placeApart(cluster, queueTopic, queueId, otherId) {
  const { topics } = cluster.nodes.services(1).metadata.image
  const names = Array.from(topics.values(), ({ name }) => name).filter((name) => !name.startsWith('__'))
  t.ok(names.includes(inletName(queueTopic)))
  const moves = names.map((topic) => ({ topic, partition: 0, to: [topic === queueTopic ? queueId : otherId] }))
  t.same(await cluster.complete(startReassignments(cluster.nodes.localClient(1).as(BROKER), moves)), [])
  await cluster.nodes.simulation.run(10_000)
}

async function cut({ nodes: { simulation } }, ...pairs) {
  for (const [a, b] of pairs.flatMap((pair) => [pair, pair.toReversed()])) {
    simulation.network.cut(`node${a}`, `node${b}`)
  }
  await simulation.run(NOTICE_MS)
}

for (const [queueId, otherId] of [
  [2, 3],
  [3, 2],
]) {
  await t.test(`with the queue on node ${queueId}`, async (t) => {
    const { cluster, topic, queue, group } = await start()
    const { simulation } = cluster.nodes
    await placeApart(cluster, topic, queueId, otherId)
    await cut(cluster, [2, 3])
    const at = { node: otherId }
    const send = (message, options) => cluster.ok('POST', `${queue}/messages`, { messages: [message] }, options)

    await t.test('the other end sends, receives and acknowledges', async (t) => {
      await cluster.send(queue, [1, 2], at)
      const received = await cluster.receive(group, '', at)
      t.same(bodies(received), [1, 2])
      t.same((await cluster.ack(group, received, [], at)).body, { success: 2, fail: 0 })
    })

    await t.test('delayed messages are released, and a repeated one only once', async (t) => {
      for (const node of [2, 3]) await send({ body: 'late', delay_time: 3000, deduplication_id: 'a' }, { node })
      await simulation.run(10_000)
      const received = await cluster.receive(group)
      t.same(bodies(received), ['late'])
      await cluster.ack(group, received)
    })

    await t.test('a dead letter is written', async (t) => {
      await send({ body: 'bad' })
      await cluster.ack(group, await cluster.receive(group), ['fail'])
      await simulation.run(10_000)
      t.same(bodies(await cluster.ok('GET', `${group}/deadletters`)), ['bad'])
    })

    await t.test('the other end counts the messages', async (t) => {
      t.match(await cluster.counters(queue, at), [{ produced: 5, available: 0, dead: 1 }])
    })

    await t.test('nothing is delivered again when the link returns', async (t) => {
      simulation.network.heal('node2', 'node3')
      await simulation.run(60_000)
      t.same(await cluster.receive(group), [])
      t.match(await cluster.counters(queue), [{ produced: 5, dead: 1 }])
    })
  })
}

await t.test('another node relays when the first one cannot', async (t) => {
  const { cluster, topic, queue, group } = await start(5)
  await placeApart(cluster, topic, 3, 2)
  // Changes of groups and share state are not relayed, so their coordinators need a replica that node 3 can reach.
  const moves = [GROUP_TOPIC, SHARE_TOPIC].map((name) => ({ topic: name, partition: 0, to: [5] }))
  t.same(await cluster.complete(startReassignments(cluster.nodes.localClient(1).as(BROKER), moves)), [])
  await cluster.nodes.simulation.run(10_000)
  await cut(cluster, [2, 3])
  // The controller must reach every node, so only its requests to the queue's node fail.
  cluster.nodes.simulation.network.block('node1', { host: 'node3', port: 9092 })
  await cut(cluster, [4, 3])
  const message = { body: 1, deduplication_id: 'a' }
  let status = 0
  for (let attempt = 0; attempt < 3 && status !== 201; attempt++) {
    status = (await cluster.call('POST', `${queue}/messages`, { messages: [message] }, { node: 2 })).status
  }
  t.equal(status, 201)
  t.same(bodies(await cluster.receive(group, '', { node: 2 })), [1])
})

await t.test(
  'a change of a group is not relayed, because a third node that pauses would deliver it late',
  async (t) => {
    const { cluster, topic } = await start(4)
    const { nodes } = cluster
    const moves = [{ topic: GROUP_TOPIC, partition: 0, to: [3] }]
    t.same(await cluster.complete(startReassignments(nodes.localClient(1).as(BROKER), moves)), [])
    await nodes.simulation.run(10_000)
    await cut(cluster, [2, 3])
    const topicId = nodes.services(1).metadata.image.topics.byName(topic).id
    const ask = (from, api, request) =>
      cluster.complete(nodes.localClient(from).toGroupCoordinator(BROKER, 'g', api, request))
    const commit = (from, committedOffset) => {
      const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: null }]
      const topics = [{ name: topic, topicId, partitions }]
      return ask(from, 'OffsetCommit', { groupId: 'g', memberId: '', generationIdOrMemberEpoch: -1, topics })
    }
    nodes.node(1).pause()
    t.equal(await commit(2, 3n), null)
    await commit(4, 1n)
    nodes.node(1).resume()
    await nodes.simulation.run(3000)
    const groups = [{ groupId: 'g', topics: [{ name: topic, topicId, partitionIndexes: [0] }] }]
    t.equal((await ask(2, 'OffsetFetch', { groups })).groups[0].topics[0].partitions[0].committedOffset, 1n)
  },
)
