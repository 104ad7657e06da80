// A running cluster finds what its bucket has lost, uploads it again, and can begin anew in an empty bucket.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/broker-requester.ts'
import { backupRisks } from '../../../client/admin/backup-review.ts'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { withConstants } from '../../harness/constants.ts'
import { BACKUP, backedUp, backupCoordinatorOf, configureCluster, RESTORE, restored } from './backup-steps.ts'
import { EAGER, TieredCluster } from './harness.ts'

const OFTEN = { backupCheckIntervalMs: 1000 }
const NOT_READING = { 'milena.backup.check.read.interval.ms': '-1' }
const READING = { 'milena.backup.check.read.interval.ms': '1000' }

const tieringOf = ({ nodes }: TieredCluster) => nodes.services(1).tiering
const call = (cluster: TieredCluster, use) => cluster.nodes.simulation.complete(use(tieringOf(cluster).backups))
const problemsOf = async (cluster: TieredCluster) =>
  [...backupRisks(await call(cluster, (backups) => backups.status()), [])].map(({ message }) => message).join('\n')
const unsound = (cluster: TieredCluster) => cluster.until(() => /has lost/.test(tieringOf(cluster).bucketProblem))
const sound = (cluster: TieredCluster) => cluster.until(() => tieringOf(cluster).bucketProblem === null)

function lose({ bucket: { objects } }: TieredCluster, pattern: RegExp, how: 'missing' | 'damaged' = 'missing'): void {
  for (const [key, bytes] of objects) {
    if (!pattern.test(key)) continue
    if (how === 'missing') objects.delete(key)
    else objects.set(key, bytes.with(-1, bytes.at(-1)! ^ 1))
  }
}

/** Its log has a copy and a tail. */
async function withCopy(properties = {}): Promise<TieredCluster> {
  const cluster = await backedUp(properties)
  for (const size of [600_000, 600_000, 10]) {
    await cluster.produce(1, { size })
    await cluster.run(1000)
  }
  return cluster
}

const isRestorable = async (live: TieredCluster) =>
  String(await (await restored(live, RESTORE)).consume()) === String(live.written)

for (const [how, constants, properties] of [
  ['missing', OFTEN, NOT_READING],
  ['damaged', {}, READING],
] as const) {
  t.test(`copies, packs and points that are ${how} are uploaded again`, async (t) => {
    using _ = withConstants(constants)
    const live = await withCopy(properties)
    t.equal(await problemsOf(live), '')
    for (const pattern of [/copies/, /packs/, /snapshots/, /copies|packs|snapshots/]) {
      // A new copy takes in the tail.
      await live.produce(1)
      await live.run(1000)
      lose(live, pattern, how)
      await unsound(live)
      await sound(live)
      t.strictSame((await call(live, ({ browser }) => browser.verify({}))).faults, [], String(pattern))
    }
    t.ok(await isRestorable(live))
  })
}

t.test('a fault of a verification counts until it is repaired, also after a restart', async (t) => {
  const live = await withCopy()
  lose(live, /copies/, 'damaged')
  live.bucket.refusesPut = (key) => key.includes('/copies/')
  t.equal((await call(live, ({ browser }) => browser.verify({}))).faults.length, 1)
  await unsound(live)
  await live.nodes.stop(1)
  await live.restart(1, BACKUP)
  await live.run(5000)
  t.match(await problemsOf(live), /has lost records of events-0, which are being uploaded again/)
  live.bucket.refusesPut = () => false
  await sound(live)
  t.ok(await isRestorable(live))
})

t.test('the check keeps to its rate, and a failing store is no loss', async (t) => {
  const live = await withCopy()
  const { counts } = tieringOf(live)
  const before = counts.gotSize
  await configureCluster(live, { ...READING, 'milena.backup.check.bytes.per.second': '100000' })
  await live.run(20_000)
  const size = counts.gotSize - before
  t.ok(size > 1_200_000 && size < 20 * 100_000 + 2 * 1_250_000, `${size} bytes`)
  using _ = withConstants(OFTEN)
  await configureCluster(live, NOT_READING)
  live.bucket.faults.refused = 0.5
  await live.run(10_000)
  t.notMatch(live.nodes.log(1), /has lost an object/)
})

t.test('a backup coordinator that is cut off reports no loss when its successor deletes a point', async (t) => {
  using _ = withConstants(OFTEN)
  const properties = { ...BACKUP, ...NOT_READING, 'milena.backup.retention.ms': '0' }
  const live = await TieredCluster.start({ 'remote.storage.enable': 'false' }, [1, 3], properties)
  const { nodes } = live
  const { simulation } = nodes
  await live.run(2000)
  for (const to of [[2], [2, 1, 3]]) {
    const move = { topic: CATALOG_TOPIC, partition: 0, to }
    await simulation.complete(startReassignments(nodes.localClient(1).as(BROKER), [move]))
    await live.run(3000)
  }
  const { key } = nodes.services(2).tiering.backupCoordinator.newest.point
  const links = ['node1>node2', 'node2>node1', 'node2>node3', 'node3>node2'].map((link) => link.split('>'))
  for (const link of links) simulation.network.cut(...link)
  for (let second = 0; second < 40; second++) {
    await live.produce(1)
    await live.run(1000)
  }
  t.notOk(live.bucket.objects.has(key))
  for (const link of links) simulation.network.heal(...link)
  await live.run(10_000)
  t.notMatch(nodes.log(2), /has lost an object/)
})

t.test('a tiered segment comes back from the disk, and is named once it has left that too', async (t) => {
  using _ = withConstants(OFTEN)
  const live = await TieredCluster.start({ ...EAGER, 'local.retention.ms': '-2' }, [1], { ...BACKUP, ...NOT_READING })
  await live.produce(3)
  await live.until(() => live.manifest?.endOffset === 3)
  await live.run(2000)
  const key = live.keys.find((one) => one.startsWith('v1/topics/'))!
  const bytes = live.bucket.objects.get(key)
  lose(live, /topics/)
  await unsound(live)
  await sound(live)
  t.strictSame(live.bucket.objects.get(key), bytes)
  await live.configure({ 'local.retention.ms': '1' })
  await live.evicted()
  lose(live, /topics/)
  await live.run(5000)
  t.match(await problemsOf(live), /lost tiered records of events-0 at offset 2/)
  live.bucket.objects.set(key, bytes)
  await sound(live)
  live.bucket.objects.clear()
  await t.rejects(
    call(live, (backups) => backups.startOver()),
    /tiered records of events/,
  )
})

t.test('the backup begins anew only on request, and only in an empty bucket', async (t) => {
  const live = await withCopy()
  await live.nodes.stop(1)
  live.bucket.objects.clear()
  await live.restart(1, BACKUP)
  await live.run(3000)
  t.equal(live.bucket.objects.size, 0)
  t.match(await problemsOf(live), /milena backups start-over/)
  live.bucket.objects.set('v1/owner/0000000000000001-ff', Buffer.from('{}'))
  await t.rejects(
    call(live, (backups) => backups.startOver()),
    /is not empty/,
  )
  for (const when of ['after a restart', 'while the backupCoordinator runs']) {
    live.bucket.objects.clear()
    const { id, timeMs, completeMs } = await call(live, (backups) => backups.startOver())
    t.strictSame([backupCoordinatorOf(live).points[0].id, completeMs], [id, timeMs], when)
    t.ok(await isRestorable(live), when)
  }
})
