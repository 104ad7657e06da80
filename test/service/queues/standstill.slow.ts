// A KAFKA_HT queue serves again after a power failure with a dead node, and loses no more than its newest messages.

import t from 'tap'
import { mayEndStandstill } from '../../../service/queues/reconcile/standstill.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

await t.test('two of three nodes serve the queue, and unclean elections end with the standstill', async (t) => {
  const cluster = await QueueCluster.start(3)
  const { nodes } = cluster
  const { topic, queue, group } = await cluster.createQueue({ queue_mode: 'KAFKA_HT' })
  const setting = () => nodes.services(1).config.topicConfigs(topic).get('unclean.leader.election.enable')
  await cluster.receive(group, 'time_wait=2')
  await nodes.simulation.run(10_000)
  t.equal(setting(), 'false')
  for (const id of [1, 2, 3]) nodes.node(id).crash()
  for (const id of [1, 2]) await cluster.startNode(id)
  await nodes.simulation.run(40_000)
  const { partitions } = nodes.services(1).metadata.image.topics.byName(topic)!
  t.strictSame(
    partitions.map(({ isr }) => isr.toSorted().join()),
    ['1,2', '1,2', '1,2'],
  )
  await cluster.send(queue, ['after'])
  t.strictSame(bodies(await cluster.receive(group, 'time_wait=5')), ['after'])
  t.equal(setting(), 'false')
})

await t.test('the queue waits until most replicas run, and one of them was in sync', async (t) => {
  const mayEnd = (running: number[], ...lastInSync: number[][]) => {
    const leaderless = { leader: -1, replicas: [1, 2, 3], isr: [], eligibleLeaderReplicas: [] }
    const partitions = lastInSync.map((lastKnownElr) => ({ ...leaderless, lastKnownElr }))
    const brokers = new Map([1, 2, 3].map((id) => [id, { fenced: !running.includes(id) }]))
    return mayEndStandstill({ brokers, topics: { byName: () => ({ partitions }) } } as never, 'queue')
  }
  t.equal(mayEnd([1, 2], [3, 2]), true)
  t.equal(mayEnd([2], [3, 2]), false)
  t.equal(mayEnd([1, 2], [3]), false)
  t.equal(mayEnd([1, 2], [3, 2], [3]), false, 'the setting would apply to the other partition too')
})

await t.test('a leader whose followers lag or have stopped allows no unclean election', async (t) => {
  const partitions = [{ leader: 1, replicas: [1, 2, 3], isr: [1], eligibleLeaderReplicas: [2], lastKnownElr: [] }]
  for (const fencedId of [null, 2]) {
    const brokers = new Map([1, 2, 3].map((id) => [id, { fenced: id === fencedId }]))
    t.equal(mayEndStandstill({ brokers, topics: { byName: () => ({ partitions }) } } as never, 'queue'), false)
  }
})
