// What topic configs and properties change in a replicated partition.

import t from 'tap'
import { Sessions } from '../../../broker/controller/sessions.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { batchOf } from '../harness.ts'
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
  const sessions = new Sessions({ now: () => nowMs, monotonic: () => nowMs }, () => 2000)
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
