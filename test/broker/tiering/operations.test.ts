// What operators can ask about restore points at any broker, who may ask, and what the review and the metrics say.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { createAcls } from '../../../client/admin/acls.ts'
import { backupRisks } from '../../../client/admin/backup-review.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { AUDIT_TOPIC, CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { BACKUP_CALLS } from '../../../protocol/messages/cluster/backup-calls.ts'
import { TieredCluster, TOPIC } from './harness.ts'
import { beginRestore } from './restore-steps.ts'

await loadOperatorCalls()

const BACKUP = { 'milena.backup.enable': 'true' }
const PLAIN = { 'remote.storage.enable': 'false' }

const backupsOf = ({ nodes }: TieredCluster, id = 1) => nodes.services(id).tiering.backups
const statusOf = (cluster: TieredCluster, id = 1) => cluster.nodes.simulation.complete(backupsOf(cluster, id).status())
const risksOf = (status, brokers = []) =>
  Array.from(backupRisks(status, brokers), (one) => `${one.status}: ${one.message}`)

t.test('the status needs Describe and hides names, the rest needs Alter, and changes are audited', async (t) => {
  const cluster = await TieredCluster.start(PLAIN, [1], {
    ...BACKUP,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:ANONYMOUS',
    'milena.audit.enable': 'true',
  })
  const complete = <T>(promise: Promise<T>) => cluster.nodes.simulation.complete(promise)
  const [admin, ann] = ['User:admin', 'User:ann'].map((principal) =>
    cluster.nodes.localClient(1).as({ ...BROKER, principal }),
  )
  const call = (kind) => complete(callBackups(ann, kind))
  const allow = async (operation, resourceType = 'cluster', resourceName = 'kafka-cluster') => {
    const resource = { resourceType, resourceName, patternType: 'literal' } as const
    await complete(
      createAcls(admin, [{ ...resource, principal: 'User:ann', host: '*', permission: 'allow', operation }]),
    )
    await cluster.run(1000)
  }
  await complete(createTopic(admin, { name: 'cache', partitions: 1, configs: { 'milena.backup.enable': 'false' } }))
  await t.rejects(call('status'), /not authorized to describe/)
  await allow('describe')
  t.strictSame(risksOf(await call('status')), ['warning: a restore lacks the records of 1 topic'])
  const kinds = Object.keys(BACKUP_CALLS).filter((kind) => kind !== 'status')
  for (const kind of kinds) await t.rejects(call(kind), /not authorized to alter/, kind)
  const restore = () => beginRestore(cluster, 'copy', {}, ann)
  await t.rejects(restore(), /not authorized to alter/)
  await allow('alter')
  t.strictSame(risksOf(await call('status')), ['warning: a restore lacks the records of 1 topic: cache'])
  for (const kind of kinds) await call(kind)
  await t.rejects(restore(), /not authorized to create the topic copy/)
  await allow('create', 'topic', 'copy')
  await t.rejects(restore(), /not authorized to read the topic events/)
  await allow('read', 'topic', TOPIC)
  await restore()
  await cluster.run(2000)
  const records = await complete(Array.fromAsync(readRecords(admin, AUDIT_TOPIC, {})))
  const events = records.map(({ value }) => JSON.parse(Buffer.from(value!).toString()))
  const done = events.filter(({ principal, event }) => principal === 'User:ann' && event === 'operation')
  t.strictSame(
    done.map(({ api }) => api),
    ['TakeRestorePoint', 'StartBackupOver', 'ConfirmRestore', 'RestoreTopic'],
  )
})

t.test(
  'each broker asks the backup coordinator, even a new one, and a partial point names what it lacks',
  async (t) => {
    const cluster = await TieredCluster.start(PLAIN, [3], { ...BACKUP, 'remote.log.manager.task.interval.ms': '30000' })
    const take = (id: number) => cluster.nodes.simulation.complete(backupsOf(cluster, id).take())
    await cluster.produce(2)
    for (const id of [1, 2, 3]) {
      const { timeMs, completeMs, pin } = await take(id)
      t.strictSame([completeMs, pin, risksOf(await statusOf(cluster, id))], [timeMs, 'manual', []])
    }
    await cluster.nodes.stop(3)
    t.match((await take(2)).lacking.join(), `${TOPIC}-0`)
    await take(2)
    t.equal((await statusOf(cluster, 2)).problem, null, 'two misses in a moment are no problem yet')
    await cluster.run(160_000)
    t.match(risksOf(await statusOf(cluster, 2)).join(), /^problem: the last complete .* 3 minutes old: .*events-0/)

    const backupCoordinatorId = cluster.nodes.services(1).metadata.image.topics.byName(CATALOG_TOPIC)!
      .partitions[0]!.leader
    const otherId = 3 - backupCoordinatorId
    cluster.nodes.node(backupCoordinatorId).crash()
    t.match(
      risksOf(await statusOf(cluster, otherId)).join(),
      /^problem: no complete restore point is known: the leader/,
    )
    t.equal(backupsOf(cluster, otherId).expectedAgeMs, 150_000, 'the alert knows that an age is missing')
  },
)

t.test('without backups, an age is expected once a topic is tiered, by the delay of its uploads', async (t) => {
  const cluster = await TieredCluster.start(PLAIN)
  t.equal(backupsOf(cluster).expectedAgeMs, null)
  await cluster.configure({ 'remote.storage.enable': 'true', 'milena.remote.max.delay.ms': '3600000' })
  await cluster.run(3000)
  t.equal(backupsOf(cluster).expectedAgeMs, 3_661_500)
  t.type(cluster.nodes.services(1).tiering.snapshotAgeMs, 'number', 'an empty topic raises no alert')
})

t.test('the review names nodes that differ, secrets and instances, and only notes a missing bucket', async (t) => {
  const status = { ...(await statusOf(await TieredCluster.start())), ageMs: 0, hasMasterKey: false, instanceCount: 2 }
  const brokers = [1, 2].map((id) => ({ id, isOn: id === 1 }))
  t.strictSame(risksOf(status, brokers), [
    'problem: the brokers differ in milena.backup.enable, which is off on 2',
    'problem: without a master key, a restore lacks access keys and the other secrets',
    'warning: a restore lacks 2 dedicated instances',
  ])
  t.strictSame(risksOf(null, brokers.slice(1)), ['note: the cluster saves nothing in a bucket'])
})
