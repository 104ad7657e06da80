// Only a leader applies retention, and the other replicas follow its log start offset.

import t from 'tap'
import { PrivateCalls } from '../../../broker/network/peers/private-calls.ts'
import { batchOf } from '../../harness/broker.ts'
import { reportAlone } from './compacted.ts'
import { Replicated } from './replicated.ts'

const FREQUENT = { 'log.initial.task.delay.ms': '100', 'log.retention.check.interval.ms': '500' }
const MIB = 1 << 20

/** The base offsets of the segment files. */
const segmentsOf = (cluster: Replicated, id: number): number[] =>
  cluster
    .node(id)
    .host.disk.list('/data/t-0')
    .flatMap(({ name }) => (name.endsWith('.log') ? Number.parseInt(name, 10) : []))
    .sort((a, b) => a - b)
const startsOf = (cluster: Replicated, ids: number[]) => ids.map((id) => segmentsOf(cluster, id)[0])

/** Each record gets a segment of its own. */
async function withRecords(replicas: number[], count: number, properties = {}): Promise<Replicated> {
  const cluster = await Replicated.with(replicas, { 'segment.bytes': String(MIB) }, { ...FREQUENT, ...properties })
  const client = await cluster.connect(replicas[0]!)
  for (let sent = 0; sent < count; sent++) await client.produce('t', batchOf(['x'.repeat(0.6 * MIB)]))
  await cluster.simulation.run(1000)
  return cluster
}

for (const [name, value] of [
  ['log.retention.ms', '1'],
  ['log.retention.bytes', '1'],
] as const) {
  await t.test(`a follower does not delete by its own ${name}, with or without a leader`, async (t) => {
    const cluster = await withRecords([2, 3], 3)
    cluster.takeDown(3, 'kill')
    await cluster.until(({ isr }) => isr.length === 1)
    await cluster.start(3, { [name]: value })
    await cluster.simulation.run(3000)
    t.strictSame(startsOf(cluster, [2, 3]), [0, 0])
    cluster.node(3).kill()
    await cluster.until(({ isr }) => isr.length === 1)
    await reportAlone(cluster, 2)
    cluster.takeDown(2, 'kill')
    await cluster.until(({ leaderId }) => leaderId < 0)
    await cluster.start(3, { [name]: value })
    await cluster.simulation.run(3000)
    t.match(await cluster.state(), { leaderId: -1 })
    t.strictSame(startsOf(cluster, [3]), [0])
  })
}

await t.test('followers free their disks as the log start offset of the leader moves', async (t) => {
  const cluster = await withRecords([2, 3, 1], 3)
  const segments = () => cluster.nodeIds.map((id) => segmentsOf(cluster, id).join())
  await cluster.configure({ 'retention.bytes': String(MIB) })
  await cluster.simulation.run(2000)
  t.strictSame(segments(), ['1,2', '1,2', '1,2'])
  await cluster.configure({ 'retention.ms': '1' })
  await cluster.simulation.run(2000)
  t.strictSame(segments(), ['3', '3', '3'])
  t.match(cluster.logLines(3).join('\n'), /segments deleted.*the leader's log start offset/)
})

await t.test('a replaced leader does not delete by a retention time that has been raised since', async (t) => {
  const cluster = await withRecords([2, 3], 1)
  await cluster.configure({ 'retention.ms': '15000' })
  await cluster.simulation.run(100)
  for (const other of ['node1', 'node3']) cluster.simulation.network.partition('node2', other)
  await cluster.configure({ 'retention.ms': '3600000' })
  await cluster.simulation.run(20_000)
  t.strictSame(startsOf(cluster, [2, 3]), [0, 0])
})

await t.test('a follower at its storage limit has the leader delete the oldest records', async (t) => {
  const cluster = await withRecords([2, 3], 4)
  cluster.takeDown(3, 'kill')
  await cluster.start(3, { 'milena.limit.storage.bytes': String(2 * MIB), 'milena.limit.storage.policy': 'delete' })
  await cluster.simulation.run(4000)
  t.strictSame(startsOf(cluster, [2, 3]), [2, 2])
})

await t.test('a follower at its storage limit deletes its own copy if its leader lacks that call', async (t) => {
  const { serve } = PrivateCalls.prototype
  t.capture(PrivateCalls.prototype, 'serve', function (this: PrivateCalls, call, handle) {
    if (call.name !== 'DeleteOldest') serve.call(this, call, handle)
  })
  const cluster = await withRecords([2, 3], 4)
  cluster.takeDown(3, 'kill')
  await cluster.start(3, { 'milena.limit.storage.bytes': String(2 * MIB), 'milena.limit.storage.policy': 'delete' })
  await cluster.simulation.run(4000)
  t.strictSame(startsOf(cluster, [2, 3]), [0, 2])
})

await t.test('a follower whose disk is full does not wait for the next check of its leader', async (t) => {
  const cluster = await withRecords([2, 3], 6, { 'log.retention.check.interval.ms': '3600000' })
  const { disk } = cluster.node(3)
  disk.options.capacity = disk.usedSize
  const client = await cluster.connect(2)
  await client.produce('t', batchOf(['x'.repeat(0.6 * MIB)]), { acks: 1 })
  await cluster.configure({ 'retention.bytes': String(2 * MIB) })
  await cluster.simulation.run(20_000)
  t.strictSame(startsOf(cluster, [2, 3]), [3, 3])
  t.strictSame(segmentsOf(cluster, 3), [3, 4, 5, 6], 'and then has room for the rest')
})
