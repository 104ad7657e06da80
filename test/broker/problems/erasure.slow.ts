// Removed records that Milena does not erase by itself are listed, and the problem's remedy erases them.

import t from 'tap'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { ALL, bytesOf, tieredMovedIn, WRAPPED } from '../replication/old-formats/harness.ts'
import { EAGER, TieredCluster } from '../tiering/harness.ts'

const SOON = { 'milena.erasure.delay.ms': '3000', 'log.cleaner.backoff.ms': '200', 'milena.backup.retention.ms': '0' }
const blockedUpTo = (offset: number) => [`erasure_blocked: milena topics trim events --partition 0 --before ${offset}`]

async function problemsOf(cluster: TieredCluster, afterMs = 5000) {
  await cluster.run(afterMs)
  return await cluster.nodes.simulation.complete(cluster.nodes.services(1).problems.ofNode())
}

const listed = async (cluster: TieredCluster, afterMs?: number) =>
  (await problemsOf(cluster, afterMs)).map(({ name, detail }) => `${name}: ${detail}`)

t.test('a batch of an old format is listed, also after a restart, until all its records are deleted', async (t) => {
  const cluster = await tieredMovedIn({ format: WRAPPED, entries: ALL }, SOON)
  await cluster.deleteRecords(4)
  t.strictSame(await listed(cluster), blockedUpTo(6))
  await cluster.nodes.stop(1)
  await cluster.restart(1, SOON)
  t.strictSame(await listed(cluster), blockedUpTo(6))
  await cluster.deleteRecords(6)
  t.strictSame([await listed(cluster), cluster.partition!.log.segments[0]!.baseOffset], [[], 6])
})

t.test('a tiered object is listed after the delay, unless its retention ends within a week', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [1], SOON)
  await cluster.tier(3, 2)
  await cluster.deleteRecords(1)
  t.strictSame([await listed(cluster, 1500), await listed(cluster)], [[], blockedUpTo(3)])
  await cluster.configure({ 'retention.ms': '604800000' })
  t.strictSame(await listed(cluster), [])
  await cluster.configure(EAGER)
  await cluster.deleteRecords(3)
  t.strictSame([await listed(cluster), cluster.keys.length], [[], 1])
})

t.test('a batch that was partly deleted before its upload is listed', async (t) => {
  const cluster = await TieredCluster.start({ 'retention.ms': '-1' }, [1], SOON)
  await cluster.produce(3)
  await cluster.deleteRecords(1)
  await cluster.configure(EAGER)
  t.strictSame([await listed(cluster), cluster.manifest!.extents[0]!.baseOffset], [blockedUpTo(3), 1])
})

t.test("Kafka's stray log and a folder that cannot be read are listed until they are removed", async (t) => {
  const cluster = await TieredCluster.start({})
  const node = cluster.nodes.node(1)
  const [stray, unreadable] = ['a', 'b'].map((digit) => `/data/gone-0.${digit.repeat(32)}-stray`)
  await cluster.nodes.stop(1)
  const disk = new StoppedDisk(node)
  disk.write(`${stray}/${'0'.repeat(20)}.log`, bytesOf(WRAPPED, ALL))
  disk.write(`${unreadable}/milena-set-aside`, 'damaged')
  const startMs = node.wallClockMs()
  await cluster.restart(1)
  t.strictSame(await listed(cluster), ['stray_logs: on broker 1', `set_aside_unreadable: ${unreadable}`])
  t.ok((await problemsOf(cluster, 0)).every(({ sinceMs }) => sinceMs >= startMs))
  node.host.disk.removeDirectory(unreadable)
  const [{ setAside }] = cluster.nodes.services(1).replicas.directories
  await cluster.nodes.simulation.complete(setAside.remove('a'.repeat(32)))
  t.strictSame(await listed(cluster), [])
})
