// Two of three replicas return after a power failure. majority.slow.ts tries every order.

import t from 'tap'
import { creatableTopic } from '../../sim/placement.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { countLines, hasLogged, put, putUnsynced, read, setAsideKeys, stop, UNCLEAN } from './compacted.ts'
import { KEYS, powerFailure, REPLICAS, SEGMENT, servingAfterStart, threeReplicas } from './majority.ts'

/** Only nodes 2 and 3 have the last record. Node 2 stays dead, so everything depends on node 3. */
async function withOneCompleteReplica(configs = {}) {
  const cluster = await threeReplicas(configs)
  await stop(cluster, 4)
  await put(cluster, 'late', 'value')
  await powerFailure(cluster)
  return { cluster, disk: new StoppedDisk(cluster.node(3)) }
}

for (const minimum of ['1', '2']) {
  await t.test(`with min.insync.replicas=${minimum}, a torn write does not keep a replica from leading`, async (t) => {
    const { cluster, disk } = await withOneCompleteReplica({ 'min.insync.replicas': minimum })
    const bytes = disk.read(SEGMENT)
    disk.write(SEGMENT, Buffer.concat([bytes, bytes.subarray(0, 40)]))
    t.equal(await servingAfterStart(cluster, [3, 4]), 3)
    await put(cluster, 'after', 'value')
    t.strictSame((await read(cluster, 3)).live, [...KEYS, 'late', 'after'].sort())
    t.equal(countLines(cluster, UNCLEAN), 0)
  })
}

await t.test('a leader that loses unsynced records with acks=1 has lost nothing that it has promised', async (t) => {
  const cluster = await threeReplicas({}, { 'replica.high.watermark.checkpoint.interval.ms': '100' })
  const synced = cluster.node(2).disk.bytes(SEGMENT)
  await putUnsynced(cluster, 'unsynced', 'value')
  await cluster.simulation.run(500)
  await powerFailure(cluster)
  new StoppedDisk(cluster.node(2)).write(SEGMENT, synced)
  t.not(await servingAfterStart(cluster, [3, 2]), null)
  await cluster.simulation.run(1000)
  t.strictSame((await read(cluster, 2)).live, [...KEYS, 'unsynced'].sort())
})

await t.test('a replica with a damaged batch waits for the absent one, also after another restart', async (t) => {
  const { cluster, disk } = await withOneCompleteReplica()
  cluster.node(3).disk.flipBit(SEGMENT, Buffer.from(disk.read(SEGMENT)).indexOf('late'), 0)
  t.equal(await servingAfterStart(cluster, [3, 4]), null)
  await stop(cluster, 3)
  t.equal(await servingAfterStart(cluster, [3, 4]), null)
  t.not(await servingAfterStart(cluster, [2, 3, 4]), null)
  t.strictSame((await read(cluster, 3)).live, [...KEYS, 'late'].sort())
  t.notOk(cluster.node(3).host.disk.exists('/data/.milena-damaged-logs'))
})

await t.test('what only the absent replica has is set aside when it returns', async (t) => {
  const cluster = await threeReplicas()
  await stop(cluster, 4)
  const snapshot = StoppedDisk.copyOf(cluster, 3)
  await put(cluster, 'late', 'value')
  await powerFailure(cluster)
  new StoppedDisk(cluster.node(3)).restore(snapshot)
  t.equal(await servingAfterStart(cluster, [3, 4]), 3, 'nothing shows that its disk has gone back')
  t.equal(await servingAfterStart(cluster, [2, 3, 4]), 3)
  t.strictSame(setAsideKeys(cluster, 2), ['late'])
})

await t.test('the folder that a deleted topic has left is no sign of damage in its successor', async (t) => {
  const cluster = await threeReplicas()
  // Only a folder that is known to be fsynced counts as a sign, as it is after a clean stop.
  await stop(cluster, 3)
  await cluster.startAll([3])
  await cluster.until(({ isr }) => isr.length === 3)
  const { disk, host } = cluster.node(3)
  const client = await cluster.connect(1)
  disk.fault = (operation) => (operation === 'rename' ? 'full' : null)
  await client.request('DeleteTopics', 5, { topicNames: ['t'], timeoutMs: 10_000 })
  await cluster.simulation.run(1000)
  disk.fault = null
  const topics = [creatableTopic('t', 1, () => REPLICAS)]
  await client.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await cluster.simulation.run(1000)
  t.ok(hasLogged(cluster, 3, 'a partition that is not of this topic is set aside'))
  t.notOk(host.disk.exists('/data/.milena-damaged-logs'))
})
