// Backups of topics that are not tiered: older points, rehearsals, and what a restored cluster may delete.

import t from 'tap'
import { UNCONFIRMED } from '../../../broker/metadata/restore-progress.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { BACKUP, backedUp, backupCoordinatorOf, configureCluster, RESTORE, restored } from './backup-steps.ts'
import { type TieredCluster, TOPIC } from './harness.ts'

const MONTH_MS = 30 * 86_400_000

const deleteTopic = async (cluster: TieredCluster) =>
  (await cluster.client(1)).request('DeleteTopics', 5, { topicNames: [TOPIC], timeoutMs: 5000 })

t.test('the records come back from an encrypted pack, and the restored cluster goes on with the backup', async (t) => {
  const lost = await backedUp()
  await lost.deleteRecords(1)
  await lost.run(2000)
  t.notOk([...lost.bucket.objects.values()].some((bytes) => Buffer.from(bytes).includes(lost.written[1]!)))
  const cluster = await restored(lost, RESTORE)
  t.equal(cluster.partition?.log.logStartOffset, 1)
  await cluster.produce(2)
  await cluster.run(2000)
  t.equal(cluster.keys.length, 3, 'a new leader uploads its tail again')
  t.strictSame(await (await restored(cluster, RESTORE)).consume(1), cluster.written.slice(1))
})

t.test('the leader epoch of a restored log begins at the marker that ends its open transaction', async (t) => {
  const lost = await backedUp()
  const producer = { producerId: 7n, producerEpoch: 0, baseSequence: 0, transactional: true }
  const timestamp = lost.nodes.node(1).host.clock.now()
  const batch = buildBatch({ ...producer, timestamp, records: [{ key: null, value: Buffer.from('open') }] })
  t.equal(lost.partition!.appendAsLeader(batch, 'coordinator').errorCode, 0)
  const markerOffset = lost.partition!.log.logEndOffset
  await lost.run(3000)
  const { log } = (await restored(lost, RESTORE)).partition!
  t.equal(log.lastStableOffset, markerOffset + 1)
  t.ok(log.epochForOffset(markerOffset) > log.epochForOffset(markerOffset - 1))
})

t.test('a rehearsal serves a deleted topic, until the last point with it has expired', async (t) => {
  const live = await backedUp()
  await deleteTopic(live)
  await live.run(6000)
  const { id } = backupCoordinatorOf(live).points.find(({ pin }) => pin === 'deletion')
  const properties = { ...BACKUP, 'milena.remote.read.only': 'true', 'milena.remote.restore.point': id }
  const trial = await restored(live, properties)
  t.strictSame(await trial.consume(), live.written)
  await deleteTopic(trial)
  await trial.run(3000)
  t.match(trial.bucket.counts, { put: 0, delete: 0 })
  await t.rejects(trial.restart(1, RESTORE), /this data is that of a rehearsal/)
  await configureCluster(live, { 'milena.backup.retention.ms': '0' })
  await live.until(() => live.keys.length === 0)
  await t.rejects(restored(live, properties), /has no restore point \d+; the oldest is/)
  await t.rejects(live.restart(1, properties), /needs empty directories/)
})

t.test('a topic keeps the retention of a lost file, and nothing expires before the confirmation', async (t) => {
  const lost = await backedUp({ 'log.retention.hours': '-1' }, MONTH_MS)
  const cluster = await restored(lost, { ...RESTORE, 'milena.backup.retention.ms': '0' })
  t.equal(cluster.nodes.services(1).config.topicConfigs(TOPIC).get('retention.ms'), '-1')
  await cluster.configure({ 'retention.ms': '1000' })
  const resources = [{ resourceType: 4, resourceName: '', configs: [{ name: 'min.insync.replicas', value: '1' }] }]
  const { responses } = await (await cluster.client()).request('AlterConfigs', 2, { resources, validateOnly: false })
  t.equal(responses[0]!.errorMessage, null, 'replacing all configs is no confirmation')
  await cluster.run(6000)
  t.strictSame(await cluster.consume(), lost.written)
  const inherited = [...lost.bucket.objects.keys()].filter((key) => !key.includes('/owner/'))
  t.ok(inherited.every((key) => cluster.bucket.objects.has(key)))
  t.match(cluster.nodes.log(1), /until you run milena backups confirm/)
  await configureCluster(cluster, { [UNCONFIRMED]: null })
  await cluster.until(() => cluster.keys.length === 0)
  t.equal(cluster.partition?.log.logStartOffset, 3)
})

t.test('a damaged copy stops the restore, which can go on without that topic', async (t) => {
  const cluster = (await backedUp()).afterDisaster()
  const bytes = cluster.bucket.objects.get(cluster.keys[0]!)!
  bytes[bytes.length - 1]! ^= 1
  await t.rejects(cluster.restart(1, RESTORE), /events-0 cannot be restored: .* is damaged/)
  await cluster.restart(1, { ...RESTORE, 'milena.remote.restore.skip': TOPIC })
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.match(cluster.partition?.log, { logStartOffset: 3, logEndOffset: 3 })
})

t.test('a topic that opts out is not uploaded, and an idle cluster writes no points', async (t) => {
  const cluster = await backedUp()
  await cluster.configure({ 'milena.backup.enable': 'false' })
  await cluster.run(2000)
  const [keys, points] = [cluster.keys, backupCoordinatorOf(cluster).points]
  await cluster.produce(1)
  await cluster.run(5000)
  t.strictSame([cluster.keys, backupCoordinatorOf(cluster).points], [keys, points])
  t.match((await restored(cluster, RESTORE)).nodes.log(1), /restored without their records topics=events/)
})

t.test('a purge pins the last point that has the records', async (t) => {
  const live = await backedUp()
  const { id } = backupCoordinatorOf(live).points.at(-1)
  await live.deleteRecords(3)
  await live.run(2000)
  t.match(
    backupCoordinatorOf(live).points.filter(({ pin }) => pin),
    [{ id, pin: 'purge' }],
  )
})
