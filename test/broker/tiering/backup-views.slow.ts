// What the list of problems, the doctor's review and the commands say about a backup.

import t from 'tap'
import { backupRisks } from '../../../client/admin/backup-review.ts'
import { backupText, textOfAll } from '../../../client/admin/saved-records.ts'
import { createTopic, deleteTopic } from '../../../client/admin/topics.ts'
import { ObjectArchived, StoreError, StoreUnavailable } from '../../../host/object-store.ts'
import { withConstants } from '../../harness/constants.ts'
import { BACKUP, backedUp, RESTORE, restored } from './backup-steps.ts'
import { TieredCluster, TOPIC } from './harness.ts'
import { adminOf, ask } from './restore-steps.ts'

const OFTEN = { backupCheckIntervalMs: 1000 }

async function problemsOf({ nodes }: TieredCluster): Promise<Record<string, string>> {
  const problems = await nodes.simulation.complete(nodes.services(1).problems.ofNode(0))
  return Object.fromEntries(problems.map(({ name, detail }) => [name, detail]))
}

/** Its log has a copy and a tail. */
async function withCopy(properties: object): Promise<TieredCluster> {
  const cluster = await backedUp(properties)
  for (const size of [600_000, 600_000, 10]) {
    await cluster.produce(1, { size })
    await cluster.run(1000)
  }
  return cluster
}

/** Reading fails for the present objects whose keys match. Deleting a key from the result ends that. */
function failReads({ bucket }: TieredCluster, pattern: RegExp, error: Error): Set<Uint8Array> {
  const failing = new Set([...bucket.objects].flatMap(([key, bytes]) => (pattern.test(key) ? [bytes] : [])))
  bucket.failureOfGet = (key) => (failing.has(bucket.objects.get(key)!) ? error : null)
  return failing
}

t.test('archived objects are uploaded again', async (t) => {
  using _ = withConstants(OFTEN)
  const live = await withCopy({})
  failReads(live, /copies|packs|snapshots/, new ObjectArchived('403 InvalidObjectState'))
  await live.run(15_000)
  t.strictSame((await ask(live, 'verify')).faults, [])
  t.equal((await ask(live, 'status')).damage, undefined)
  t.strictSame(await (await restored(live, RESTORE)).consume(), live.written)
})

for (const error of [new StoreError('failed', '403 AccessDenied'), new StoreUnavailable('500 InternalError')]) {
  t.test(`every view says that a backup is unreadable after ${error.message}, until it can be read`, async (t) => {
    using _ = withConstants(OFTEN)
    const live = await withCopy({})
    const failing = failReads(live, /copies/, error)
    await live.run(40_000)
    using _never = withConstants({ backupCheckIntervalMs: Number.POSITIVE_INFINITY })
    await live.restart(1, BACKUP)
    await live.run(3000)
    const damage = `the backup cannot be read (${error.message})`
    t.equal((await problemsOf(live))['backup_unreadable'], damage)
    t.match([...backupRisks(await ask(live, 'status'), [])], [{ cause: 'backup-damaged', message: damage }])
    const points = [await ask(live, 'take'), (await ask(live, 'list')).at(-1), await ask(live, 'describe')]
    t.strictSame(
      points.map((point) => point.damage),
      [damage, damage, damage],
    )
    t.match(backupText(await ask(live, 'saved'), { topic: TOPIC }), `, but ${damage}`)
    failing.clear()
    await live.run(70_000)
    t.strictSame(await problemsOf(live), { broker_crashed: '' }, 'the restart has killed the node')
  })
}

t.test('a verification that cannot read tells the cluster', async (t) => {
  const live = await withCopy({})
  failReads(live, /copies/, new StoreError('failed', '403 AccessDenied'))
  await t.rejects(ask(live, 'verify'), /AccessDenied/)
  await live.run(1000)
  t.match((await problemsOf(live))['backup_unreadable'], /AccessDenied/)
})

t.test('an outage of the bucket is not taken for an unreadable backup', async (t) => {
  using _ = withConstants(OFTEN)
  const live = await withCopy({})
  live.bucket.faults.refused = 1
  await live.run(120_000)
  t.notOk('backup_unreadable' in (await problemsOf(live)))
})

t.test('an offline partition is no fault of the bucket, and its advice names the backup', async (t) => {
  const live = await TieredCluster.start({ 'remote.storage.enable': 'false' }, [2], BACKUP)
  await live.produce(3)
  await live.run(2000)
  live.nodes.node(2).crash()
  await live.run(40_000)
  const problems = await problemsOf(live)
  t.notOk('bucket_failing' in problems || 'errors_repeating' in problems)
  t.match(problems['offline_partitions'], /restore point \d+ of \S+ has 3 offsets of events; .* backups restore events/)
})

t.test('the backup of a deleted topic does not count for a new topic of that name', async (t) => {
  const live = await backedUp({ 'milena.backup.interval.ms': '3600000' })
  const { simulation } = live.nodes
  await ask(live, 'take')
  t.match(backupText(await ask(live, 'saved'), { topic: TOPIC }), /has 3 offsets/)
  await simulation.complete(deleteTopic(adminOf(live), TOPIC))
  await simulation.complete(createTopic(adminOf(live), { name: TOPIC }))
  t.match(backupText(await ask(live, 'saved'), { topic: TOPIC }), /has none of these records/)
})

t.test('a backup is said to have only the records that it has', async (t) => {
  const topics = [{ name: 'a', partitionCount: 2, partitions: [{ partition: 0, start: 10, end: 50 }] }]
  const point = { id: '7', timeMs: 0, pin: null, isBackup: true, topics }
  const textOf = (records: object, changes = {}) => backupText({ ...point, ...changes }, { topic: 'a', ...records })
  t.match(textOf({ partition: 0 }), /has offsets 10 to 49 of a-0; .* milena backups restore a --as NAME --point 7$/)
  t.match(textOf({ partition: 0, fromOffset: 40, endOffset: 60 }), /has only offsets 40 to 49 of a-0/)
  t.match(textOf({}), /has 40 offsets in 1 of the 2 partitions of a;/)
  t.match(textOf({}, { isBackup: false }), /expires within minutes/)
  t.match(textOfAll(point), /has records of 1 topic; .* milena backups describe 7$/)
  const empty = { ...point, topics: [] }
  t.match(textOfAll(empty), /has no records$/)
  for (const records of [{ partition: 0, fromOffset: 50 }, { partition: 1 }, { topic: 'b' }]) {
    t.match(textOf(records), /has none of these records/)
  }
})
