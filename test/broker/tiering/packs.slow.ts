// What restore points cost in objects, bytes and writes to the catalog, and when packs leave the bucket.

import t from 'tap'
import { measure } from '../../../bench/tiering/backup-growth.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { COPIES } from '../../../broker/tiering/context.ts'
import { PACKING } from '../../../broker/tiering/packs/tails.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { PACKS_PREFIX } from '../../../storage/remote/packs.ts'
import { batchOf } from '../../harness/broker.ts'
import { BACKUP, backedUp, backupCoordinatorOf, restored } from './backup-steps.ts'
import { TieredCluster } from './harness.ts'

const ONE_POINT = { 'milena.backup.retention.ms': '0' }
const REHEARSAL = { 'milena.remote.read.only': 'true' }
const CLEAR = { 'milena.encryption.key.file': undefined }
const INDEXES = Array.from({ length: 40 }, (_, index) => index)

const run = ({ nodes }: TieredCluster, call) => nodes.simulation.complete(call(nodes.localClient(1).as(BROKER)))
const packsIn = ({ keys }: TieredCluster) => keys.filter((key) => key.startsWith(PACKS_PREFIX))
const layersIn = ({ bucket }: TieredCluster) => [...bucket.objects.keys()].filter((key) => key.includes('-state-'))
const hasText = ({ bucket }: TieredCluster, text: string) =>
  bucket.objects.values().some((bytes) => Buffer.from(bytes).includes(text))
const rehearsed = async (cluster: TieredCluster, more = {}, from = 0) =>
  await (await restored(cluster, { ...REHEARSAL, ...more })).consume(from)

async function saved(cluster: TieredCluster): Promise<void> {
  const nowMs = cluster.nodes.node(1).wallClockMs()
  await cluster.until(() => backupCoordinatorOf(cluster).completeMs > nowMs)
}

async function trickle(cluster: TieredCluster, pointCount: number): Promise<void> {
  for (let left = pointCount; left > 0; left--) {
    await cluster.produce(1)
    await saved(cluster)
  }
}

t.test('the partitions of a point share one pack, and merged packs leave the bucket', async (t) => {
  const cluster = await backedUp(ONE_POINT)
  await (await cluster.client()).createTopic('wide', INDEXES.length)
  const records = INDEXES.map((partition) => ({ partition, key: null, value: Buffer.from('value') }))
  const pointCount = 2 * PACKING.fanout + 2
  for (let left = pointCount; left > 0; left--) {
    await run(cluster, (client) => produceRecords(client, 'wide', records))
    await saved(cluster)
  }
  await cluster.run(2000)
  t.equal(packsIn(cluster).length, 2 + 3)
  t.strictSame(cluster.nodes.services(1).catalog.list(COPIES), [])
  const trial = await restored(cluster, REHEARSAL)
  const read = await run(trial, (client) => Array.fromAsync(readRecords(client, 'wide', {})))
  t.equal(read.length, pointCount * INDEXES.length)
  t.ok(trial.bucket.counts.get < 20, `${trial.bucket.counts.get} requests`)
})

t.test('three brokers need few requests for their points, and upload each record about twice', async (t) => {
  const costs = await measure({ partitions: 120, pointCount: PACKING.fanout + 1, batchSize: 1000, intervalMs: 1000 })
  t.ok(costs.requests < 10 && costs.uploadRatio < 2.5 && costs.restoreRequests < 30, JSON.stringify(costs))
})

t.test('a point from before a merge and a restart keeps its packs', async (t) => {
  const cluster = await backedUp()
  await trickle(cluster, 2)
  const { id } = await cluster.nodes.simulation.complete(backupCoordinatorOf(cluster).takePoint())
  await trickle(cluster, PACKING.fanout)
  await cluster.nodes.stop(1)
  await cluster.restart(1, BACKUP)
  await cluster.run(3000)
  t.strictSame(await rehearsed(cluster, { 'milena.remote.restore.point': id }), cluster.written.slice(0, 5))
  t.strictSame(await rehearsed(cluster), cluster.written)
})

for (const [isTiered, folder] of [
  ['false', 'copies'],
  ['true', 'topics'],
] as const) {
  t.test(`a tail that has grown large moves to v1/${folder}, and a new one follows it`, async (t) => {
    const cluster = await TieredCluster.start({ 'remote.storage.enable': isTiered }, [1], { ...BACKUP, ...ONE_POINT })
    const folders = []
    for (const size of [600_000, 600_000, 10]) {
      await cluster.produce(1, { size })
      await cluster.run(3000)
      folders.push(cluster.keys.map((key) => key.split('/')[1]))
    }
    t.strictSame(folders, [['packs'], [folder], [folder, 'packs'].sort()])
    t.ok((await rehearsed(cluster)).join() === cluster.written.join())
  })
}

t.test('a deleted topic leaves the pack that it shares with an idle one', async (t) => {
  const cluster = await backedUp({ ...ONE_POINT, ...CLEAR })
  const client = await cluster.client()
  await client.createTopic('other')
  await saved(cluster)
  await cluster.produce(1)
  await client.produce('other', batchOf(['to be erased']))
  await saved(cluster)
  t.strictSame([packsIn(cluster).length, hasText(cluster, 'to be erased')], [2, true])
  await client.request('DeleteTopics', 5, { topicNames: ['other'], timeoutMs: 5000 })
  await cluster.run(2000)
  t.notOk(hasText(cluster, 'to be erased'))
  t.strictSame(await rehearsed(cluster, CLEAR), cluster.written)
})

t.test('a pack that no point has got is found by the search for orphans', async (t) => {
  const cluster = await backedUp()
  const before = packsIn(cluster)
  const ofLaterBarrier = `${PACKS_PREFIX}0000000009999999-1-ab.pack`
  for (const key of [`${PACKS_PREFIX}0000000000000001-1-ab.pack`, ofLaterBarrier])
    cluster.bucket.objects.set(key, Buffer.of(1))
  await cluster.run(70_000)
  t.strictSame(packsIn(cluster), [...before, ofLaterBarrier])
})

t.test('a log that cannot be read again keeps its pieces, and its points stay complete', async (t) => {
  const cluster = await backedUp(ONE_POINT)
  const { log } = cluster.partition!
  const read = log.readUndeleted.bind(log)
  log.readUndeleted = (offset, ...rest) =>
    offset === 0 ? rest[3](ErrorCode.CORRUPT_MESSAGE, [], 0, offset) : read(offset, ...rest)
  await trickle(cluster, PACKING.fanout)
  t.match(cluster.nodes.log(1), /pieces of a backup are not merged/)
  t.strictSame(await rehearsed(cluster), cluster.written)
})

t.test('a large state is uploaded once, and again if the bucket loses it', async (t) => {
  const cluster = await backedUp(ONE_POINT)
  const { random } = cluster.nodes.simulation
  const groups = INDEXES.map(() => ({
    id: Buffer.from(random.fill(new Uint8Array(600))).toString('hex'),
    type: 'classic',
  }))
  const commit = (group, offset: bigint) =>
    run(cluster, (client) => setGroupOffsets(client, group, [{ topic: 'events', partition: 0, offset }]))
  for (const group of groups) await commit(group, 1n)
  await saved(cluster)
  const layers = layersIn(cluster)
  t.equal(layers.length, 1)
  await commit(groups[0], 2n)
  await trickle(cluster, 3)
  t.strictSame(layersIn(cluster), layers)

  const lost = [...layers, packsIn(cluster)[1]!]
  for (const key of lost) cluster.bucket.objects.delete(key)
  backupCoordinatorOf(cluster).uploadAgain(lost)
  await cluster.run(2000)
  const trial = await restored(cluster, REHEARSAL)
  t.strictSame(await trial.consume(), cluster.written)
  const offsetOf = async (group) => (await run(trial, (client) => groupOffsets(client, group)))[0].offset
  t.strictSame([await offsetOf(groups[0]), await offsetOf(groups[1])], [2n, 1n])
})
