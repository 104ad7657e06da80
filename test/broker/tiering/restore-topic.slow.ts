// One topic comes back into a running cluster, and a restore takes what a damaged bucket still has.

import t from 'tap'
import { SnapshotStore } from '../../../broker/tiering/points/snapshot-store.ts'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { StoreError } from '../../../host/object-store.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { isSealed } from '../../../protocol/records/sealed.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import { batchOf } from '../../harness/broker.ts'
import { BACKUP, backedUp, backupCoordinatorOf, configureCluster, RESTORE, restored } from './backup-steps.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'
import {
  adminOf,
  ask,
  beginRestore,
  imageOf,
  recordsOf,
  stallDownloads,
  transact,
  untilServed,
} from './restore-steps.ts'

const THREE = ['0=v0', '1=v1', '2=v2']
const deleteTopic = async (cluster: TieredCluster, name = TOPIC) =>
  (await cluster.client(1)).request('DeleteTopics', 5, { topicNames: [name], timeoutMs: 5000 })

t.test('a deleted topic comes back with its tier, its settings, its replicas and its encryption', async (t) => {
  const configs = { ...EAGER, 'milena.encryption.enable': 'true', 'max.message.bytes': '5000' }
  const cluster = await TieredCluster.start(configs, [1, 2], BACKUP)
  await cluster.tier(1, 2)
  await cluster.configure({ 'local.retention.ms': '-1' })
  transact(cluster, 7n, 'open')
  await ask(cluster, 'take')
  await t.rejects(beginRestore(cluster, TOPIC), /exists, and is never overwritten/)
  await deleteTopic(cluster)
  await cluster.run(1000)
  await beginRestore(cluster, TOPIC)
  await untilServed(cluster)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 2, 30_000)
  t.strictSame(await recordsOf(cluster, TOPIC), THREE)
  const { log } = cluster.partition!
  t.match(log, { lastStableOffset: 5, config: { isTiered: true, isEncrypted: true, maxMessageBytes: 5000 } })
  const stored = readOnce(
    (done) => log.readStored(0, 1, 5, true, done),
    (_, [batch]) => isSealed(viewOf(batch), 0),
  )
  t.ok(await cluster.nodes.simulation.complete(stored))
  await ask(cluster, 'take')
  t.strictSame(await recordsOf(await restored(cluster, RESTORE), TOPIC), THREE, 'it is backed up again')
})

t.test('on a node that has started alone, the confirmation of a topic shows what all topics would lose', async (t) => {
  const cluster = await backedUp({}, 60_000)
  await beginRestore(cluster, 'copy')
  await untilServed(cluster)
  cluster.nodes.services(1).config.confirmation.setStartState('alone')
  await cluster.configure({ 'retention.ms': '1000' })
  t.has(await ask(cluster, 'pending'), { awaitsNodes: true, topics: [{ name: TOPIC, expiredCount: 3 }] })
})

t.test('Kafka is kept out until the last restored topic is confirmed or deleted', async (t) => {
  const cluster = await backedUp()
  const level = () => imageOf(cluster).features.get('milena.unfinished.restore')
  for (const name of ['first', 'second']) await beginRestore(cluster, name)
  await untilServed(cluster)
  await deleteTopic(cluster, 'first')
  t.equal(level(), 1)
  await ask(cluster, 'confirm')
  t.equal(level(), 0)
  await beginRestore(cluster, 'third')
  t.equal(level(), 1)
  await deleteTopic(cluster, 'third')
  t.equal(level(), 0)
})

t.test('an older point comes back under a new name, to which a running producer can write', async (t) => {
  const cluster = await backedUp()
  const client = await cluster.client()
  const producer = { producerId: 7n, producerEpoch: 0, baseSequence: 0, timestamp: cluster.nodes.node(1).wallClockMs() }
  await client.produce(TOPIC, batchOf(['old'], producer))
  const { id: point } = await ask(cluster, 'take')
  await cluster.deleteRecords(4)
  await ask(cluster, 'take')
  await t.rejects(beginRestore(cluster, 'copy', { topic: 'other' }), /no restore point has records of the topic other/)
  await t.rejects(beginRestore(cluster, '__consumer_offsets'), /the cluster itself manages/)
  await beginRestore(cluster, 'copy', { point, validateOnly: true })
  await beginRestore(cluster, 'copy', { point })
  await untilServed(cluster)
  await client.produce('copy', batchOf(['new'], producer))
  t.strictSame(await recordsOf(cluster, 'copy'), [...THREE, '3=old', '4=new'])
})

t.test(
  'a topic that waits is not served and keeps its point, and later its records until it is confirmed',
  async (t) => {
    const cluster = await backedUp()
    await cluster.configure({ 'retention.ms': '5000' })
    await ask(cluster, 'take')
    await deleteTopic(cluster)
    const resume = stallDownloads(cluster)
    await beginRestore(cluster, TOPIC)
    await configureCluster(cluster, { 'milena.backup.retention.ms': '0' })
    await cluster.run(2000)
    t.match(await ask(cluster, 'progress'), {
      leftMs: null,
      topics: [{ problem: /lacks offsets 0 to 2.*--accept-gaps/ }],
    })
    t.match(await (await cluster.client()).fetch(TOPIC, 0), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
    t.strictSame((await ask(cluster, 'take')).lacking, [])
    await ask(cluster, 'confirm')
    cluster.nodes.node(1).crash()
    resume()
    await cluster.restart(1, BACKUP)
    await untilServed(cluster)
    await cluster.run(2000)
    t.strictSame(await recordsOf(cluster, TOPIC), THREE)
    t.match(await ask(cluster, 'status'), { restore: 'unconfirmed' })
    t.match(await ask(cluster, 'pending'), { restoredTopics: [TOPIC], topics: [{ expiredCount: 3 }] })
    await ask(cluster, 'confirm')
    await cluster.until(() => cluster.partition?.log.logStartOffset === 3, 10_000)
  },
)

t.test('a point that expires while a slow restore begins stays for it, and goes afterwards', async (t) => {
  const cluster = await backedUp({ 'milena.backup.retention.ms': '0' })
  const { read } = SnapshotStore.prototype
  const used = backupCoordinatorOf(cluster).points.at(-1).id
  SnapshotStore.prototype.read = async function (...given) {
    SnapshotStore.prototype.read = read
    const snapshot = await read.apply(this, given)
    await sleep(cluster.nodes.services(1).host.timers, 130_000)
    await backupCoordinatorOf(cluster).takePoint()
    return snapshot
  }
  t.match(await beginRestore(cluster, 'copy'), { point: { id: used } })
  t.not(backupCoordinatorOf(cluster).points.at(-1).id, used)
  await untilServed(cluster)
  t.strictSame(await recordsOf(cluster, 'copy'), THREE)
  await cluster.until(() => backupCoordinatorOf(cluster).points.every(({ id }) => id !== used), 10_000)
})

t.test('a restore begins again if a new backup coordinator has dropped the point that it chose', async (t) => {
  const properties = { ...BACKUP, 'milena.backup.retention.ms': '0' }
  const cluster = await TieredCluster.start({ 'remote.storage.enable': 'false' }, [1, 2], properties)
  const { nodes } = cluster
  await cluster.produce(3)
  await ask(cluster, 'take')
  const { leader, replicas } = imageOf(cluster).topics.byName(CATALOG_TOPIC).partitions[0]
  const successor = leader === 1 ? 2 : 1
  const { read } = SnapshotStore.prototype
  let dropped: string | undefined
  SnapshotStore.prototype.read = async function (point) {
    SnapshotStore.prototype.read = read
    const snapshot = await read.call(this, point)
    await startReassignments(adminOf(cluster), [
      { topic: CATALOG_TOPIC, partition: 0, from: replicas, to: [successor] },
    ])
    await sleep(nodes.services(1).host.timers, 1000)
    const { backupCoordinator } = nodes.services(successor).tiering
    for (let count = 0; count < 3; count++) await backupCoordinator.takePoint()
    if (backupCoordinator.points.every(({ id }) => id !== point.id)) dropped = point.id
    return snapshot
  }
  const { point } = await beginRestore(cluster, 'copy')
  t.ok(dropped)
  t.not(point.id, dropped)
  await untilServed(cluster)
  t.strictSame(await recordsOf(cluster, 'copy'), THREE)
})

t.test('a restore is refused until a new backup coordinator has written the list of points', async (t) => {
  const cluster = await backedUp()
  const { write } = SnapshotStore.prototype
  SnapshotStore.prototype.write = () => Promise.reject(new StoreError('failed', 'access denied'))
  cluster.nodes.node(1).crash()
  await cluster.restart(1, BACKUP)
  await t.rejects(beginRestore(cluster, 'copy'), /until the cluster has written a restore point: .*access denied/)
  SnapshotStore.prototype.write = write
  await beginRestore(cluster, 'copy')
  await t.rejects(beginRestore(cluster, 'copy'), /a restore has already created the topic copy/)
  await untilServed(cluster)
  t.strictSame(await recordsOf(cluster, 'copy'), THREE)
})

t.test('no client can mark a topic as one to be downloaded', async (t) => {
  const cluster = await backedUp()
  const name = 'milena.controller.notes.fill'
  t.match(await cluster.configure({ [name]: '{}' }), /Unknown topic config/)
  const configs = [{ name, value: '{"fill":{"point":"1"}}' }]
  const topics = [{ name: 'copy', numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
  const response = await (await cluster.client()).request('CreateTopics', 7, { topics, timeoutMs: 5000 })
  t.match(response.topics, [{ errorCode: ErrorCode.INVALID_CONFIG }])
})

t.test('each lost object is a named gap, and a lost marker commits nothing', async (t) => {
  const lost = await TieredCluster.start({ 'remote.storage.enable': 'false' }, [1], BACKUP)
  // A megabyte gets an object of its own.
  const save = async (...steps: [value: string, sequence?: number][]) => {
    for (const [value, sequence] of steps) transact(lost, 7n, value, sequence)
    lost.written.length = lost.partition!.log.logEndOffset
    for (const _ of [1, 2]) await lost.produce(1, { size: 600_000 })
    await ask(lost, 'take')
  }
  await configureCluster(lost, { 'milena.backup.interval.ms': '600000' })
  await lost.run(1000)
  await save()
  await save(['aborted'])
  await save(['abort'])
  await save(['committed', 1], ['commit'])
  const [first, , third] = lost.keys
  lost.bucket.objects.delete(first!)
  lost.bucket.objects.get(third!)![1000]! ^= 1
  const kept = ['3=v3', '4=v4', '8=committed', '10=v10', '11=v11']
  const gapsOf = (topic: string) => [
    { topic, partition: 0, firstOffset: 0, lastOffset: 1, abortedCount: 0 },
    { topic, partition: 0, firstOffset: 5, lastOffset: 7, abortedCount: 1 },
  ]

  const cluster = lost.afterDisaster()
  await t.rejects(cluster.restart(1, RESTORE), /lacks offsets 0 to 1 .*milena.remote.restore.accept.gaps=true/)
  await cluster.restart(1, { ...RESTORE, 'milena.remote.restore.accept.gaps': 'true' })
  cluster.nodes.node(1).crash()
  await cluster.restart(1, RESTORE)
  t.strictSame(await recordsOf(cluster, TOPIC), kept)
  t.strictSame((await ask(cluster, 'progress')).gaps, gapsOf(TOPIC))
  await ask(cluster, 'take')
  t.strictSame((await ask(cluster, 'verify')).faults, [], 'the next point needs no lost object')

  await beginRestore(lost, 'copy', { acceptsGaps: true })
  await untilServed(lost)
  t.strictSame(await recordsOf(lost, 'copy'), kept)
  t.strictSame((await ask(lost, 'progress')).gaps, gapsOf('copy'))
})

t.test('a restore that accepts gaps goes back from a point that is lost', async (t) => {
  const lost = await backedUp()
  const take = () => lost.nodes.simulation.complete(backupCoordinatorOf(lost).takePoint())
  const { id, key } = await take()
  await lost.produce(1)
  await take()
  const cluster = lost.afterDisaster()
  cluster.bucket.objects.delete(key)
  const properties = { ...RESTORE, 'milena.remote.restore.point': id }
  await t.rejects(cluster.restart(1, properties), /cannot be read: .*accept.gaps=true takes an older one/)
  await cluster.restart(1, { ...properties, 'milena.remote.restore.accept.gaps': 'true' })
  t.strictSame(await recordsOf(cluster, TOPIC), THREE)
})

t.test('a node that was never restored refuses the request, and keeps its data', async (t) => {
  const cluster = await backedUp()
  await t.rejects(cluster.restart(1, RESTORE), /was not restored; to restore, give all nodes new directories/)
  await cluster.restart(1, BACKUP)
  t.strictSame(await recordsOf(cluster, TOPIC), THREE)
})
