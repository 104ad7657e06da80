// Requests of the catalog's leader that arrive after its successor's, or after it has given up on them.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { type FencingToken, fencedClientId } from '../../../broker/metadata/sender-fence.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC, SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

const cluster = await QueueCluster.start(3, { 'milena.queues.partitions': '1' })
const { nodes } = cluster
const image = () => nodes.services(1).metadata.image
const catalog = () => image().topics.partition(CATALOG_TOPIC, 0)!

/** The next request of this API from the catalog's leader gets no response. Returns the function that delivers it. */
function holdNext(api: string) {
  const client = nodes.localClient(catalog().leader)
  const toBroker = client.toBroker.bind(client)
  let held: Parameters<typeof toBroker> | undefined
  client.toBroker = async (...call) => {
    if (call[2] !== api) return toBroker(...call) as never
    client.toBroker = toBroker
    held = call as typeof held
    return null
  }
  return (from = catalog().leader, caller = held![0]) =>
    cluster.complete(nodes.localClient(from).toBroker(caller, held![1], held![2], held![3]))
}

function setRetention(from: number, token: FencingToken, value: string, principal = BROKER.principal) {
  const configs = [{ name: 'retention.ms', value, configOperation: 0 }]
  const request = { resources: [{ resourceType: RESOURCE.topic, resourceName: 't', configs }], validateOnly: false }
  const caller = { ...BROKER, principal, clientId: fencedClientId(token) }
  return cluster.complete(nodes.localClient(from).send(caller, 'IncrementalAlterConfigs', request))
}

const retention = () => image().configs.of(RESOURCE.topic, 't').get('retention.ms')

await t.test("a group's start changes nothing when it arrives late, even without a token", async (t) => {
  const deliver = holdNext('AlterShareGroupOffsets')
  const { queue, group } = await cluster.createQueue({})
  await cluster.send(queue, [1, 2, 3])
  const received = await cluster.receive(group, 'ack_wait=300')
  await cluster.ack(group, received.slice(0, 2))
  t.equal(await deliver(), null)
  t.match(await deliver(1, BROKER), { errorCode: ErrorCode.NONE })
  t.strictSame(bodies(await cluster.receive(group)), [])
  t.strictSame((await cluster.ack(group, received.slice(2))).body, { success: 1, fail: 0 })
})

await t.test('a repeated initialization of the delivery state keeps what was acknowledged since', async (t) => {
  const { queue, group, groupId, topic } = await cluster.createQueue({})
  const key = { groupId, topicId: image().topics.byName(topic)!.id, partition: 0 }
  const { shareState } = nodes.services(1)
  const initialize = () =>
    cluster.complete(shareState.initialize(key, { stateEpoch: 9, startOffset: 0 }, shareState.senderEpoch(groupId)))
  await initialize()
  await cluster.send(queue, [1])
  await cluster.ack(group, await cluster.receive(group))
  await initialize()
  t.strictSame(await cluster.counters(queue), [{ produced: 1, consumed: 1, available: 0, dead: 0, availableDead: 0 }])
})

await t.test("a deposed group coordinator neither deletes nor resets a group's delivery state", async (t) => {
  const { queue, group, groupId, topic } = await cluster.createQueue({})
  const key = { groupId, topicId: image().topics.byName(topic)!.id, partition: 0 }
  await cluster.send(queue, [1])
  await cluster.ack(group, await cluster.receive(group))
  const senderEpoch = nodes.services(1).shareState.senderEpoch(groupId) - 1
  for (const id of [1, 2, 3]) {
    const { shareState } = nodes.services(id)
    const deletion = () => cluster.complete(shareState.delete(key, 99, senderEpoch))
    const reset = () => cluster.complete(shareState.initialize(key, { stateEpoch: 99, startOffset: 0 }, senderEpoch))
    // A sender that was frozen does not know of its successor.
    const isRemote = id !== image().topics.partition(SHARE_TOPIC, 0)!.leader
    if (isRemote) shareState.senderEpoch = () => senderEpoch
    for (const send of [deletion, reset]) t.equal((await send()).errorCode, ErrorCode.NOT_COORDINATOR)
    Reflect.deleteProperty(shareState, 'senderEpoch')
  }
  t.strictSame(await cluster.counters(queue), [{ produced: 1, consumed: 1, available: 0, dead: 0, availableDead: 0 }])
})

await t.test('a request that was given up on does not bring back the topic of a deleted queue', async (t) => {
  const deliver = holdNext('CreateTopics')
  const { queue, topic } = await cluster.createQueue({})
  await cluster.ok('DELETE', queue)
  await nodes.simulation.run(1000)
  for (const from of [1, 2, 3]) await deliver(from)
  t.equal(image().topics.byName(topic), undefined)
})

await t.test('a request for a topic does not change a later one with its name', async (t) => {
  const client = await nodes.connect(1)
  const topicId = await createReplicated(client, 't', [1])
  await client.request('DeleteTopics', 6, { topics: [{ name: null, topicId }], timeoutMs: 10_000 })
  await createReplicated(client, 't', [1])
  await setRetention(2, { scope: 'instance', epoch: 1, attempt: 0, topicId }, '1000')
  t.equal(retention(), undefined)
})

await t.test(
  "an instance refuses the limits of an earlier revision, and a client's token counts for nothing",
  async (t) => {
    await setRetention(2, { scope: 'instance', epoch: 99, attempt: 0 }, '1000', 'User:eve')
    await setRetention(2, { scope: 'instance', epoch: 7, attempt: 0 }, '7000')
    const response = await setRetention(3, { scope: 'instance', epoch: 6, attempt: 0 }, '6000')
    t.strictSame([response?.responses[0]?.errorCode, retention()], [ErrorCode.NOT_LEADER_OR_FOLLOWER, '7000'])
  },
)

await t.test('a deposed leader is refused before its successor has sent anything', async (t) => {
  const { leader, leaderEpoch } = catalog()
  await nodes.stop(leader)
  await cluster.startNode(leader)
  await nodes.simulation.run(3000)
  t.ok(catalog().leaderEpoch > leaderEpoch)
  for (const from of [1, 2, 3]) await setRetention(from, { scope: 'catalog', epoch: leaderEpoch, attempt: 99 }, '1000')
  t.equal(retention(), '7000')
  await setRetention(2, { scope: 'catalog', epoch: catalog().leaderEpoch, attempt: 99 }, '8000')
  t.equal(retention(), '8000')
})
