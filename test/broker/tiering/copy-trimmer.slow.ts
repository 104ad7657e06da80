// Removed records leave a backup copy, and every restore point stays whole.

import t from 'tap'
import { COPIES } from '../../../broker/tiering/context.ts'
import { PACKING } from '../../../broker/tiering/packs/tails.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { copyPrefixOf } from '../../../storage/remote/backup-copy.ts'
import { FANOUT, objectName } from '../../../storage/remote/manifest.ts'
import { backedUp, backupCoordinatorOf, configureCluster, restored } from './backup-steps.ts'
import type { TieredCluster } from './harness.ts'

const SOON = { 'milena.erasure.delay.ms': '2000', 'log.cleaner.backoff.ms': '200' }
const PERIOD_MS = 12_000
const CLEAR = { 'milena.encryption.key.file': undefined }
const ONE_POINT = { 'milena.backup.retention.ms': '0' }
/** The time from one search for orphans to the next. */
const SEARCH_MS = 70_000

const { maxTailSize } = PACKING
t.beforeEach(() => Object.assign(PACKING, { maxTailSize: 150 }))
t.afterEach(() => Object.assign(PACKING, { maxTailSize }))

const copyOf = ({ nodes, topicId }: TieredCluster) => nodes.services(1).catalog.get(COPIES, `${topicId}/0`).value
const takePoint = (cluster: TieredCluster) =>
  cluster.nodes.simulation.complete(backupCoordinatorOf(cluster).takePoint())
const hasText = ({ bucket }: TieredCluster, text: string) =>
  bucket.objects.values().some((bytes) => Buffer.from(bytes).includes(text))
const rehearsed = async (cluster: TieredCluster, from: number, more = {}) =>
  await (await restored(cluster, { 'milena.remote.read.only': 'true', ...more })).consume(from)

t.test('a deleted record leaves the bucket with the last restore point that has it', async (t) => {
  const cluster = await backedUp({ ...SOON, ...CLEAR })
  for (let count = 0; count < FANOUT; count++) {
    await cluster.produce(3, { size: 40 })
    await takePoint(cluster)
  }
  const { id } = await takePoint(cluster)
  const before = copyOf(cluster)
  await cluster.deleteRecords(4)
  await cluster.run(SEARCH_MS)
  const extents = [{ level: 1, baseOffset: 4 }, before.extents[1]]
  t.has(copyOf(cluster), { id: before.id, generation: before.generation + 1, extents })
  t.strictSame(await rehearsed(cluster, 0, { ...CLEAR, 'milena.remote.restore.point': id }), cluster.written)
  await configureCluster(cluster, ONE_POINT)
  await cluster.run(SEARCH_MS)
  t.strictSame(
    cluster.written.filter((value) => hasText(cluster, value)),
    cluster.written.slice(4),
  )
  t.strictSame(await rehearsed(cluster, 4, CLEAR), cluster.written.slice(4))
})

t.test('barriers go on while the replaced objects are looked up in many restore points', async (t) => {
  const cluster = await backedUp(SOON)
  const { bucket, topicId } = cluster
  for (let count = 0; count < 60; count++) await takePoint(cluster)
  await cluster.produce(3, { size: 40 })
  const { id } = await takePoint(cluster)
  await cluster.deleteRecords(4)
  await cluster.until(() => copyOf(cluster).trimmed !== undefined)
  const orphan = copyPrefixOf(`${topicId}/0`, copyOf(cluster)) + objectName(0, 6, 0, new Uint8Array(8))
  bucket.objects.set(orphan, new Uint8Array(1))
  bucket.faults.latencyMs = [100, 100]
  const readsByBarrier = new Map<number, number>()
  let reads = bucket.counts.get
  await cluster.until(() => {
    const { completeMs } = backupCoordinatorOf(cluster)
    readsByBarrier.set(completeMs, (readsByBarrier.get(completeMs) ?? 0) + bucket.counts.get - reads)
    reads = bucket.counts.get
    return !bucket.objects.has(orphan)
  }, 10 * SEARCH_MS)
  const most = Math.max(...readsByBarrier.values())
  t.ok(most < 30, `at most ${most} objects are read between two barriers`)
  await cluster.run(1000)
  t.strictSame(await rehearsed(cluster, 0, { 'milena.remote.restore.point': id }), cluster.written)
})

t.test('a trimmed copy stays encrypted, and later records extend it', async (t) => {
  const cluster = await backedUp(SOON)
  const { id } = copyOf(cluster)
  await cluster.deleteRecords(1)
  await cluster.run(PERIOD_MS + 1000)
  await cluster.produce(3, { size: 40 })
  await takePoint(cluster)
  t.has(copyOf(cluster), { id, extents: [{ baseOffset: 1 }, { baseOffset: 3 }] })
  t.strictSame([hasText(cluster, cluster.written[1]!), await rehearsed(cluster, 1)], [false, cluster.written.slice(1)])
})

t.test('a copy is trimmed once in a period, however often the disk erases records', async (t) => {
  const cluster = await backedUp(SOON)
  await cluster.deleteRecords(1)
  await cluster.nodes.simulation.runUntil(() => copyOf(cluster).trimmed !== undefined)
  await cluster.deleteRecords(2)
  await cluster.run(PERIOD_MS - 2000)
  t.has(copyOf(cluster), { startOffset: 2, extents: [{ baseOffset: 1 }] })
  await cluster.run(4000)
  t.has(copyOf(cluster), { extents: [{ baseOffset: 2 }] })
})

t.test('a compacted record leaves the copy after a week, even if the log has not become smaller', async (t) => {
  const cluster = await backedUp({ ...SOON, ...CLEAR, ...ONE_POINT })
  const [node, client] = [cluster.nodes.node(1), await cluster.client()]
  await client.createTopic('keyed', 1, { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1000' })
  for (const values of [{ ann: 'secret', bob: '.'.repeat(200) }, { ann: 'erased' }]) {
    const records = Object.entries(values).map(([key, value]) => ({ key: Buffer.from(key), value: Buffer.from(value) }))
    await client.produce('keyed', buildBatch({ timestamp: node.wallClockMs(), records }))
    await cluster.run(3000)
  }
  t.ok(hasText(cluster, 'secret'))
  node.clockSkewMs += 8 * 86_400_000
  await cluster.run(5000)
  t.strictSame([hasText(cluster, 'secret'), hasText(cluster, 'erased')], [false, true])
})
