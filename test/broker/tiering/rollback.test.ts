// What a cluster keeps between a rollback of its metadata and the operator's confirmation.

import t from 'tap'
import { confirmRestore, pendingDeletions } from '../../../broker/api/handlers/operator/confirm-restore.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { AnnotationsEdit } from '../../../broker/controller/balance/annotations-edit.ts'
import { holdDeletions } from '../../../broker/controller/restore-hold.ts'
import { RESTORE_FEATURE } from '../../../broker/metadata/features.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { ROLLBACK, stateOnOneNode, UNCONFIRMED, unconfirmedRestore } from '../../../broker/metadata/restore-progress.ts'
import { recoveryFamilies } from '../../../broker/metrics/recovery-families.ts'
import { DATA_KEYS } from '../../../broker/security/encryption/key-store.ts'
import { holdForAdoption } from '../../../broker/tiering/holds.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { addPartitions, deleteTopic } from '../../../client/admin/topics.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { BACKUP, backedUp, backupCoordinatorOf, configureCluster, RESTORE, restored } from './backup-steps.ts'
import { TieredCluster, TOPIC } from './harness.ts'

const NO_BUCKET = {
  'remote.log.storage.system.enable': undefined,
  'milena.remote.url': undefined,
  'log.cleaner.backoff.ms': '500',
}
const GROUPS = [
  { id: 'readers', type: 'classic' },
  { id: 'workers', type: 'share' },
] as const

const withoutBucket = (configs = {}, properties = {}) =>
  TieredCluster.start({ 'remote.storage.enable': 'false', ...configs }, [1], { ...NO_BUCKET, ...properties })
const admin = ({ nodes }: TieredCluster, operation, ...args) =>
  nodes.simulation.complete(operation(nodes.localClient(1).as(BROKER), ...args))
const pending = ({ nodes }: TieredCluster) => nodes.simulation.complete(pendingDeletions(nodes.services(1)))
const stateOf = ({ nodes }: TieredCluster) => unconfirmedRestore(nodes.services(1).metadata.image.configs)

async function hold(cluster: TieredCluster): Promise<void> {
  const controller = cluster.nodes.services(1).activeController()!
  await cluster.nodes.simulation.complete(controller.appendRestored(holdDeletions(controller.image)))
  await cluster.run(1500)
}

async function confirm(cluster: TieredCluster): Promise<void> {
  await cluster.nodes.simulation.complete(confirmRestore(cluster.nodes.services(1)))
  await cluster.run(8000)
}

/** The coordinators get no word of the deletion, so they find a topic that the metadata lacks at their next start. */
async function forgetTopic(cluster: TieredCluster, properties: object): Promise<void> {
  const { groups, shareCoordinator } = cluster.nodes.services(1)
  for (const coordinator of [groups, shareCoordinator]) coordinator.onTopicsDeleted = () => {}
  await admin(cluster, deleteTopic, TOPIC)
  await cluster.restart(1, properties)
  await cluster.run(12_000)
}

for (const [limit, shown] of [
  ['retention.ms', { expiredCount: 3, offsetCount: 3 }],
  ['retention.bytes', { excessSize: 88 }],
] as const) {
  t.test(`without a bucket, ${limit} waits for the confirmation, which shows what it deletes`, async (t) => {
    const cluster = await withoutBucket()
    await cluster.produce(3)
    await hold(cluster)
    await cluster.configure({ [limit]: '0' })
    await cluster.restart(1, NO_BUCKET)
    await cluster.run(3000)
    t.strictSame(await cluster.consume(), cluster.written)
    t.has(await pending(cluster), { topics: [{ name: TOPIC, ...shown }], setBack: { hasBucket: false } })
    t.match(cluster.nodes.log(1), /until you run milena backups confirm/)
    const gauge = recoveryFamilies(cluster.nodes.services(1)).find(({ name }) => name.endsWith('restore_unconfirmed'))
    t.has([...gauge.samples()], [{ value: 1 }])
    await confirm(cluster)
    t.equal(cluster.partition?.log.logStartOffset, 3)
    t.equal(await pending(cluster), null)
  })
}

t.test('compaction and unclean elections wait for the confirmation', async (t) => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'unclean.leader.election.enable': 'true' }
  const cluster = await withoutBucket(configs)
  await hold(cluster)
  const client = await cluster.client()
  for (const value of 'abcd') {
    const records = [{ key: Buffer.from('key'), value: Buffer.from(value), headers: [] }]
    await client.produce(TOPIC, batchOf([], { records, timestamp: cluster.nodes.node(1).wallClockMs() }))
    await cluster.run(2000)
  }
  t.strictSame(await cluster.consume(), [...'abcd'])
  t.equal(cluster.partition?.log.config.uncleanLeaderElectionEnable, false)
  t.strictSame((await pending(cluster)).setBack.compactedTopics, [TOPIC])
  await confirm(cluster)
  t.equal((await client.fetch(TOPIC, 0)).read[0]?.offset, 2)
  t.equal(cluster.partition?.log.config.uncleanLeaderElectionEnable, true)
})

t.test('an unknown topic keeps its data key, offsets and share state until the confirmation', async (t) => {
  const cluster = await withoutBucket({ 'milena.encryption.enable': 'true' })
  await cluster.produce(3)
  for (const group of GROUPS) await admin(cluster, setGroupOffsets, group, [{ topic: TOPIC, partition: 0, offset: 1n }])
  await hold(cluster)
  await forgetTopic(cluster, NO_BUCKET)
  const { catalog, groups, shareCoordinator } = cluster.nodes.services(1)
  const counts = () => {
    const found = [catalog.list(DATA_KEYS, cluster.topicId).length, shareCoordinator.machineOf(0)?.states.size]
    groups.forEachMachine(({ offsets }) => found.push(offsets.partitionsOf('readers').length))
    return found
  }
  t.strictSame(counts(), [1, 1, 1])
  const unknown = { id: cluster.topicId, name: null, hasDataKey: true, isInBucket: false }
  t.strictSame((await pending(cluster)).setBack.unknownTopics, [unknown])
  cluster.nodes.services(1).config.confirmation.setStartState('alone')
  await configureCluster(cluster, { [UNCONFIRMED]: null })
  await cluster.run(6000)
  t.strictSame(counts(), [1, 1, 1], 'also on a node that is alone')
  await confirm(cluster)
  t.strictSame(counts(), [0, 0, 0])
})

for (const servesOld of ['false', 'true']) {
  t.test(`a new topic does not get the offsets of an unknown one; old clients: ${servesOld}`, async (t) => {
    const properties = { ...NO_BUCKET, 'milena.old.api.versions.enable': servesOld }
    const cluster = await withoutBucket({}, properties)
    await admin(cluster, setGroupOffsets, GROUPS[0], [{ topic: TOPIC, partition: 0, offset: 1n }])
    await hold(cluster)
    await forgetTopic(cluster, properties)
    await (await cluster.client(1)).createTopic(TOPIC)
    t.strictSame(await admin(cluster, groupOffsets, GROUPS[0]), [])
  })
}

t.test('a partition that is added again begins at the leader epoch of the restore', async (t) => {
  const cluster = await restored(await backedUp(), RESTORE)
  await admin(cluster, addPartitions, TOPIC, 2)
  const [first, added] = cluster.nodes.services(1).metadata.image.topics.byName(TOPIC)!.partitions
  t.equal(added.leaderEpoch, first.leaderEpoch)
})

t.test('a tier that appears turned off is served until the confirmation', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2, 2)
  await hold(cluster)
  await cluster.configure({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  await cluster.restart(1)
  await cluster.run(8000)
  t.strictSame(await cluster.consume(), cluster.written)
  t.strictSame((await pending(cluster)).setBack.unsavedTopics, [TOPIC])
  await confirm(cluster)
  t.strictSame(cluster.keys, [])
})

t.test('a node that is alone keeps a tier that appears turned off, until the confirmation', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2, 2)
  cluster.nodes.services(1).config.confirmation.setStartState('alone')
  await cluster.configure({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  await cluster.run(8000)
  t.strictSame(await cluster.consume(), cluster.written)
  t.has(await pending(cluster), { awaitsNodes: true })
  await confirm(cluster)
  t.strictSame(cluster.keys, [])
})

t.test('a node that waits for others keeps the data key of a topic that its metadata lacks', async (t) => {
  const cluster = await withoutBucket({ 'milena.encryption.enable': 'true' })
  await cluster.produce(1)
  const { catalog, config } = cluster.nodes.services(1)
  config.confirmation.setStartState('incomplete')
  await admin(cluster, deleteTopic, TOPIC)
  await cluster.run(12_000)
  t.equal(catalog.list(DATA_KEYS, cluster.topicId).length, 1)
  await confirm(cluster)
  t.equal(catalog.list(DATA_KEYS, cluster.topicId).length, 0)
})

t.test('a node that is alone lets no restore point expire', async (t) => {
  const cluster = await backedUp()
  const ids = () => backupCoordinatorOf(cluster).points.map(({ id }) => id)
  const saved = ids().at(-1)
  await cluster.restart(1, { ...BACKUP, 'milena.backup.retention.ms': '0' })
  cluster.nodes.services(1).config.confirmation.setStartState('alone')
  await cluster.produce(1)
  await cluster.run(20_000)
  t.ok(ids().includes(saved))
  await confirm(cluster)
  t.notOk(ids().includes(saved))
})

t.test('the bucket keeps an unknown topic and the inherited points, but new points are thinned out', async (t) => {
  const cluster = await backedUp()
  const [keys, ids] = [cluster.keys, backupCoordinatorOf(cluster).points.map(({ id }) => id)]
  await hold(cluster)
  await forgetTopic(cluster, { ...BACKUP, 'milena.backup.retention.ms': '0' })
  for (const name of 'abcde') {
    await (await cluster.client(1)).createTopic(name)
    await cluster.run(1500)
  }
  t.strictSame(cluster.keys, keys)
  t.strictSame(
    backupCoordinatorOf(cluster)
      .points.map(({ id }) => id)
      .slice(0, -1),
    ids,
  )
  const unknownTopics = [{ name: TOPIC, isInBucket: true }]
  t.has(await pending(cluster), { points: ids.map((id) => ({ id })), setBack: { unknownTopics } })
  await confirm(cluster)
  t.strictSame(cluster.keys, [])
})

t.test('an adoption holds from the start, outlasts its property, and is confirmed once', async (t) => {
  const cluster = await backedUp()
  const marker = '0000000000099999-ab'
  const eager = { ...BACKUP, 'log.retention.ms': '1', 'milena.backup.retention.ms': '0' }
  await cluster.nodes.stop(1)
  const inherited = [...cluster.bucket.objects.keys()].filter((key) => !key.startsWith('v1/owner/'))
  const lost = () => inherited.filter((key) => !cluster.bucket.objects.has(key))
  // A later marker keeps the adoption from succeeding at first.
  for (const name of [marker, `${marker}c`]) cluster.bucket.objects.set(`v1/owner/${name}`, new Uint8Array(1))
  await cluster.restart(1, { ...eager, 'milena.remote.adopt': marker })
  await cluster.run(5000)
  cluster.bucket.objects.delete(`v1/owner/${marker}c`)
  await cluster.run(5000)
  await cluster.restart(1, eager)
  await cluster.run(5000)
  t.strictSame([await cluster.consume(), lost()], [cluster.written, []])
  await confirm(cluster)
  await cluster.until(() => lost().length === inherited.length)
  await cluster.restart(1, { ...eager, 'milena.remote.adopt': marker })
  await cluster.produce(1)
  await cluster.run(5000)
  t.strictSame([stateOf(cluster), cluster.partition?.log.logStartOffset], [null, 4])
})

t.test('metadata that goes back to the time of a restore lets no node begin that restore again', async (t) => {
  const cluster = await withoutBucket()
  const controller = cluster.nodes.services(1).activeController()!
  const annotations = new AnnotationsEdit(controller.image)
  annotations.set(RESOURCE.topic, TOPIC, { refill: { point: '1', isState: true } })
  await cluster.nodes.simulation.complete(controller.appendRestored(annotations.records()))
  await hold(cluster)
  t.equal(stateOf(cluster), ROLLBACK)
  t.equal(stateOnOneNode(controller.image), null)
})

t.test('Kafka is kept out until the confirmation', async (t) => {
  const cluster = await withoutBucket()
  const { metadata } = cluster.nodes.services(1)
  await hold(cluster)
  await admin(cluster, deleteTopic, TOPIC)
  await configureCluster(cluster, { 'log.retention.ms': '1000' })
  t.equal(metadata.image.features.get(RESTORE_FEATURE.name), 1)
  await confirm(cluster)
  t.equal(metadata.image.features.get(RESTORE_FEATURE.name), 0)
})

t.test('neither a client nor a late request of the backup coordinator begins a hold', async (t) => {
  const cluster = await withoutBucket()
  const configs = [{ name: UNCONFIRMED, value: ROLLBACK, configOperation: 0 }]
  const request = { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false }
  const { responses } = await (await cluster.client()).request('IncrementalAlterConfigs', 1, request)
  t.equal(responses[0]?.errorCode, ErrorCode.INVALID_CONFIG)
  await configureCluster(cluster, { [UNCONFIRMED]: '0000000000000007-ab' })
  t.equal(stateOf(cluster), null)
})

t.test('a node that is not the controller can begin the hold of an adoption', async (t) => {
  const cluster = await TieredCluster.start({}, [2])
  const client = cluster.nodes.localClient(2).as(BROKER)
  await cluster.nodes.simulation.complete(holdForAdoption(cluster.nodes.services(2), client, '7-ab'))
  t.strictSame([stateOf(cluster), cluster.partition?.log.config.retentionMs], ['set-back:7-ab', -1])
})
