// Backups while the settings, the bucket's owner or the machines change.

import t from 'tap'
import { CoreLayout } from '../../../broker/assembly/cores/layout.ts'
import { usesBucket } from '../../../broker/config/bucket.ts'
import { UNCONFIRMED } from '../../../broker/metadata/restore-progress.ts'
import { OWNER_PREFIX } from '../../../broker/tiering/ownership.ts'
import { batchOf } from '../../harness/broker.ts'
import { Nodes } from '../../harness/nodes.ts'
import { bodies, QueueCluster } from '../../service/queues/queue-cluster.ts'
import { RestClient, SERVICE } from '../../service/rest-client.ts'
import { BACKUP, backedUp, backupCoordinatorOf, configureCluster, RESTORE, restored } from './backup-steps.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'

const MIB = 1024 * 1024

const markersOf = ({ bucket }: TieredCluster) =>
  [...bucket.objects.keys()].filter((key) => key.startsWith(OWNER_PREFIX)).sort()

/** The uploads of the keys that contain `text` never end. */
function stallUploads({ nodes }: TieredCluster, text: string): void {
  const store = nodes.node(1).host.bucket
  const put = store.put.bind(store)
  store.put = (key, parts) => (key.includes(text) ? new Promise(() => {}) : put(key, parts))
}

/** `live` finds the bucket as `other` has left it, and takes it back. */
async function adopt(live: TieredCluster, other: TieredCluster, properties = {}): Promise<void> {
  await live.nodes.stop(1)
  live.bucket.objects.clear()
  for (const [key, bytes] of other.bucket.objects) live.bucket.objects.set(key, bytes)
  await live.restart(1, { ...properties, 'milena.remote.adopt': markersOf(other).at(-1)!.slice(OWNER_PREFIX.length) })
  await live.run(5000)
}

t.test('the live cluster refuses the tokens of a rehearsal', async (t) => {
  const live = await backedUp(SERVICE)
  const trial = await restored(live, { ...SERVICE, 'milena.remote.read.only': 'true' })
  const admin = await RestClient.logIn(trial.nodes)
  await live.run(5000)
  const statusAt = async ({ nodes }: TieredCluster) =>
    (await new RestClient(nodes, 1, admin).call('GET', `/v2/${admin.projectId}/queues`)).status
  t.strictSame([await statusAt(trial), await statusAt(live)], [200, 401])
})

t.test('a cluster that adopts the bucket does not rely on copies that the other has deleted', async (t) => {
  const live = await backedUp()
  for (const size of [MIB / 2, MIB / 2, 1]) {
    await live.produce(1, { size })
    await live.run(1000)
  }
  const other = await restored(live, RESTORE)
  await other.deleteRecords(6)
  await configureCluster(other, { [UNCONFIRMED]: null, 'milena.backup.retention.ms': '0' })
  await other.until(() => other.keys.length === 0)
  await adopt(live, other, BACKUP)
  t.strictSame(await (await restored(live, RESTORE)).consume(), live.written)
})

t.test("a cluster that adopts the bucket does not take the other's records into its points", async (t) => {
  const live = await TieredCluster.start()
  await live.tier(2)
  const other = await restored(live, RESTORE)
  await other.tier(5)
  await live.configure({ 'milena.remote.max.delay.ms': '600000', 'local.retention.ms': '-1' })
  await live.produce(1, { size: 9 })
  await adopt(live, other)
  t.strictSame(await (await restored(live, RESTORE)).consume(), live.written)
})

t.test('a backup that has lost its markers can be restored, and no new cluster takes it', async (t) => {
  const lost = await backedUp()
  await lost.run(15_000)
  await lost.produce(1)
  await lost.run(2000)
  await lost.nodes.stop(1)
  for (const key of markersOf(lost)) lost.bucket.objects.delete(key)
  const stranger = await restored(lost, BACKUP)
  await (await stranger.client(1)).createTopic('other')
  await stranger.run(3000)
  t.match(stranger.bucket.counts, { put: 0, delete: 0 })
  const cluster = await restored(lost, RESTORE)
  await cluster.produce(1)
  await cluster.run(1500)
  t.strictSame(await (await restored(cluster, RESTORE)).consume(), cluster.written)
})

t.test('a topic keeps its tier in a restore if no copy had replaced that yet', async (t) => {
  const lost = await TieredCluster.start({ 'milena.remote.max.delay.ms': '0' }, [1], BACKUP)
  await lost.produce(3)
  await lost.run(2000)
  stallUploads(lost, '/packs/')
  await lost.configure({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  await lost.run(8000)
  const cluster = await restored(lost, RESTORE)
  await cluster.produce(1)
  await cluster.run(2000)
  t.strictSame(await (await restored(cluster, RESTORE)).consume(), cluster.written)
})

t.test('a point has no tiered record whose data key is later than its barrier', async (t) => {
  const lost = await TieredCluster.start({ 'segment.ms': '100' })
  const client = await lost.client()
  stallUploads(lost, await client.createTopic('slow', 1, { ...EAGER, 'remote.storage.enable': 'true' }))
  await lost.run(2000)
  await lost.produce(1)
  await client.produce('slow', batchOf(['stalled']))
  await lost.run(1000)
  const { points } = backupCoordinatorOf(lost)
  await lost.configure({ 'milena.encryption.enable': 'true' })
  for (let count = 0; count < 3; count++) {
    await lost.run(400)
    await lost.produce(1)
  }
  await lost.until(() => backupCoordinatorOf(lost).points.at(-1).id !== points.at(-1).id)
  await t.resolves((await restored(lost, RESTORE)).consume())
})

t.test('a storage limit deletes no restored record before the confirmation', async (t) => {
  const lost = await backedUp()
  for (let count = 0; count < 8; count++) await lost.produce(1, { size: MIB / 2 })
  await lost.run(2000)
  const limit = { 'milena.limit.storage.bytes': String(4 * MIB), 'milena.limit.storage.policy': 'delete' }
  const cluster = await restored(lost, { ...RESTORE, ...limit })
  t.equal(cluster.partition?.log.logStartOffset, 0)
  await configureCluster(cluster, { [UNCONFIRMED]: null })
  await cluster.until(() => cluster.partition!.log.logStartOffset > 0)
})

t.test('a restored topic is encrypted on a node that encrypts all topics', async (t) => {
  const cluster = await restored(await backedUp(), { ...RESTORE, 'milena.encryption.enable': 'true' })
  await cluster.produce(1, { size: 40 })
  await cluster.nodes.stop(1)
  t.strictSame(cluster.nodes.filesWith(1, cluster.written[3]!), [])
})

t.test('further cores have the bucket that a restore alone turns on', async (t) => {
  const properties = { 'milena.cores': '2', 'log.dirs': '/data', 'milena.remote.restore': 'true' }
  const layout = new CoreLayout({ ...new Nodes().node(1).host, startBroker() {} }, properties)
  t.ok(usesBucket(layout.propertiesOf(1, 'id', { host: 'node1', port: 9092 })))
})

t.test('a compacted log is restored into several directories, and its follower copies it', async (t) => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0' }
  const off = { 'remote.storage.enable': 'false', 'milena.backup.enable': 'false' }
  const lost = await TieredCluster.start({ ...configs, ...off }, [1, 2], { ...BACKUP, 'log.cleaner.backoff.ms': '500' })
  for (const key of 'abbbbc') {
    const records = [{ key: Buffer.from(key), value: Buffer.from(`value of ${key}`), headers: [] }]
    await (await lost.client()).produce(TOPIC, batchOf([], { records, timestamp: lost.nodes.node(1).wallClockMs() }))
    await lost.run(200)
  }
  await lost.until(() => lost.partition!.log.cleanedOffset === 5)
  await lost.configure({ 'milena.backup.enable': 'true' })
  await lost.run(2000)
  const cluster = await restored(lost, { ...RESTORE, 'log.dirs': '/data,/second' })
  await cluster.restart(2, BACKUP)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 2)
  t.match(cluster.nodes.services(2).replicas.partition(TOPIC, 0)?.log, {
    logEndOffset: 6,
    size: lost.partition!.log.size,
  })
})

t.test('subscribers go on where they were, in a queue that keeps inherited settings', async (t) => {
  const properties = { ...BACKUP, 'milena.remote.url': 'https://store/bucket', 'milena.backup.interval.ms': '1000' }
  const lost = await QueueCluster.start(1, { ...properties, 'log.roll.ms': '60000', 'log.retention.bytes': '9000000' })
  const { queue, group } = await lost.createQueue({ queue_mode: 'FIFO' }, [{ name: 'a', mode: 'broadcast' }])
  await lost.send(queue, [1, 2, 3])
  for (const id of ['slow', 'fast', 'fast'])
    await lost.ack(group, await lost.receive(group, `max_msgs=1&client_id=${id}`))
  await lost.nodes.simulation.run(5000)
  const cluster = new QueueCluster(properties)
  const { simulation } = cluster.nodes
  simulation.nowMs = lost.nodes.simulation.nowMs
  for (const [key, bytes] of lost.nodes.simulation.bucket.objects) simulation.bucket.objects.set(key, bytes)
  await cluster.startNode(1, RESTORE)
  cluster.admin = await RestClient.logIn(cluster.nodes)
  await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'b' }] })
  const next = async (id: string) => bodies(await cluster.receive(group, `max_msgs=1&time_wait=5&client_id=${id}`))
  t.strictSame([await next('slow'), await next('fast')], [[2], [3]])
})
