// What topic configs and properties change in a replicated partition.

import t from 'tap'
import { RACK_AWARE_SELECTOR } from '../../../broker/config/tables/replication.ts'
import { Sessions } from '../../../broker/controller/brokers/sessions.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { Replicated } from './replicated.ts'

const FLUSH = 'milena.flush.on.acks.all'

await t.test('milena.flush.on.acks.all of a topic decides whether acks=all waits for the fsyncs', async (t) => {
  const cluster = await Replicated.with([2, 3])
  const client = await cluster.connect(2)
  const listed = async () => {
    const resources = [{ resourceType: RESOURCE.topic, resourceName: 't', configurationKeys: null }]
    const { results } = await client.request('DescribeConfigs', 4, { resources })
    return results[0]!.configs.filter(({ name }) => name.startsWith('milena.')).map(({ name, value }) => [name, value])
  }
  const nodesThatSync = async () => {
    await cluster.simulation.run(100)
    const synced = new Set<number>()
    for (const id of [2, 3]) {
      cluster.node(id).disk.fault = (operation, path) => {
        if (operation === 'sync' && path.includes('/t-0/')) synced.add(id)
        return null
      }
    }
    t.equal((await client.produce('t', batchOf(['a']))).errorCode, 0)
    return [...synced].sort()
  }
  t.strictSame(await listed(), [])
  t.strictSame(await nodesThatSync(), [2, 3])
  await cluster.configure({ [FLUSH]: 'false' })
  t.strictSame(await nodesThatSync(), [])
  t.strictSame(await listed(), [[FLUSH, 'false']])
  await cluster.configure({ [FLUSH]: null })
  t.strictSame(await nodesThatSync(), [2, 3])
})

/** How long the leader, node 2, keeps its partition after it has lost the controller. */
async function failoverMs(cluster: Replicated): Promise<number> {
  await cluster.simulation.run(3000)
  cluster.simulation.network.partition('node1', 'node2')
  return await cluster.until(({ leaderId }) => leaderId === 3)
}

await t.test(
  "a silent leader is replaced after 2 s of simulated time, or after the time that Kafka's property sets",
  async (t) => {
    const byDefault = await failoverMs(await Replicated.with([2, 3]))
    t.ok(byDefault > 1700 && byDefault < 2400, `${byDefault} ms`)
    const configured = await failoverMs(await Replicated.with([2, 3], {}, { 'broker.session.timeout.ms': '1000' }))
    t.ok(configured > 700 && configured < 1400, `${configured} ms`)
  },
)

await t.test('a broker whose heartbeats are often late is fenced at most once', async (t) => {
  const cluster = await Replicated.with([2, 3])
  await cluster.stop(3)
  await cluster.start(3, { 'broker.heartbeat.interval.ms': '3000' })
  await cluster.simulation.run(10_000)
  const fencings = () => cluster.logLines(1).filter((line) => line.includes('session has timed out')).length
  const before = fencings()
  await cluster.simulation.run(20_000)
  t.ok(before <= 1)
  t.equal(fencings(), before)
  t.strictSame((await cluster.state()).isr, [2, 3])
})

await t.test('a controller that has stood still fences nobody for that time', async (t) => {
  let nowMs = 0
  const sessions = new Sessions({ now: () => nowMs, monotonic: () => nowMs }, 200, () => 2000)
  const expiredAfter = (delayMs: number) => {
    nowMs += delayMs
    return sessions.expired(100).map(({ brokerId }) => brokerId)
  }
  sessions.touch(2, 1n)
  t.strictSame(expiredAfter(60_000), [])
  // Checks that are all late still end the session.
  for (let count = 2; count < 20; count++) t.strictSame(expiredAfter(400), [])
  t.strictSame(expiredAfter(400), [2])
})

for (const [side, brokerId] of [
  ['leader', 2],
  ['follower', 3],
] as const) {
  await t.test(`the ${side}'s throttle slows a reassignment, but not the replicas in sync`, async (t) => {
    const cluster = await Replicated.with([2, 1], {}, { 'replica.fetch.max.bytes': '20000' })
    const client = await cluster.connect(2)
    const produce = async () => (await client.produce('t', batchOf(['x'.repeat(15_000)]))).errorCode
    for (let count = 0; count < 20; count++) await produce()
    const rate = `${side}.replication.throttled.rate`
    await cluster.configure({ [rate]: '10000' }, brokerId)
    await cluster.configure({ [`${side}.replication.throttled.replicas`]: `1:1,0:${brokerId}` })
    await cluster.reassign([2, 1, 3])
    // The first 10 s of the rate are a burst, so 300 KB take about 20 s.
    await cluster.simulation.run(8000)
    t.equal(await produce(), ErrorCode.NONE)
    t.strictSame((await cluster.state()).isr, [2, 1])
    await cluster.reassign(null)
    await cluster.until(({ replicas }) => replicas.length === 2)
    await cluster.reassign([2, 1, 3])
    t.ok((await cluster.until(({ isr }) => isr.length === 3)) > 15_000, 'it completes at the rate')
    await cluster.reassign([2, 1])
    await cluster.reassign([2, 1, 3])
    await cluster.simulation.run(1000)
    await cluster.configure({ [rate]: null }, brokerId)
    t.ok((await cluster.until(({ isr }) => isr.length === 3)) < 2000, 'or at once when the throttle is lifted')
  })
}

await t.test('a consumer is sent to the in-sync replica in its rack, which learns of commits at once', async (t) => {
  const cluster = await Replicated.with([2, 3], {}, { 'replica.selector.class': RACK_AWARE_SELECTOR })
  const [leader, follower] = [await cluster.connect(2), await cluster.connect(3)]
  const fetch = async (client: typeof leader, rackId: string) => {
    const { preferredReadReplica, read } = await client.fetch('t', 0, { rackId, maxWaitMs: 50 })
    return [preferredReadReplica, read.length]
  }
  await leader.produce('t', batchOf(['a']))
  t.strictSame(await fetch(leader, 'rack3'), [3, 0])
  t.strictSame(await fetch(follower, 'rack3'), [-1, 1])
  for (const rack of ['rack2', 'rack1', '']) t.strictSame(await fetch(leader, rack), [-1, 1], rack)
  await cluster.stop(3)
  t.strictSame(await fetch(leader, 'rack3'), [-1, 1])
})

await t.test('a follower names the leader and its address in Produce and Fetch errors', async (t) => {
  const cluster = await Replicated.with([2, 3])
  const client = await cluster.connect(3)
  const { topics } = await client.request('Metadata', 12, { topics: null })
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(['a']) }] }]
  const produced = await client.request('Produce', 10, { acks: -1, timeoutMs: 1000, topicData })
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }]
  const asked = { maxWaitMs: 0, minBytes: 0, topics: [{ topicId: topics[0]!.topicId, partitions }] }
  const fetched = await client.request('Fetch', 16, { ...asked, isolationLevel: 0, forgottenTopicsData: [] })
  for (const partition of [produced.responses[0]!.partitionResponses[0]!, fetched.responses[0]!.partitions[0]!]) {
    t.equal(partition.errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    t.same(partition.currentLeader, { leaderId: 2, leaderEpoch: 0 })
  }
  for (const { nodeEndpoints } of [produced, fetched]) {
    t.same(nodeEndpoints, [{ nodeId: 2, host: 'node2', port: 9092, rack: 'rack2' }])
  }
})
