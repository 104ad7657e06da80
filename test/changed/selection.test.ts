import t from 'tap'
import { files } from '../tidy/source-files.ts'
import { AREAS, FURTHER_RESTORE_FILES, RESTORE } from './areas.ts'
import { selectByRules } from './selection.ts'

const EXAMPLE = Object.entries({
  'test/broker/data/fetch.test.ts': '',
  'test/broker/metrics/log.test.ts': "import { helper } from './helper.ts'",
  'test/broker/metrics/helper.ts': "import { deep } from '../../deep.ts'",
  'test/storage/a.test.ts': '',
  'test/storage/log.slow.ts': '',
  'test/storage/log/b.slow.ts': '',
  'test/storage/log/c.test.ts': "import { Log } from '../../../storage/log/log.ts'",
}).map(([path, text]) => ({ path, text }))

const CODE = files(['ts'])
const RESTORE_TESTS = [
  'test/broker/tiering/backups.test.ts',
  'test/broker/tiering/restore-cluster.slow.ts',
  'test/service/instances/restore-node-loss.slow.ts',
]

t.test('a source file selects its namesake and its importers, then the tests of its folder and its row', async (t) => {
  t.strictSame(selectByRules(['storage/log/log.ts'], EXAMPLE), {
    nearest: ['test/storage/log.slow.ts', 'test/storage/log/c.test.ts'],
    near: ['test/storage/log/b.slow.ts', 'test/storage/a.test.ts'],
    others: ['test/broker/data/fetch.test.ts'],
    campaigns: AREAS['storage']!.campaigns,
    steps: AREAS['storage']!.steps,
  })
})

t.test('a helper selects the tests that import it through other helpers', async (t) => {
  t.strictSame(selectByRules(['test/deep.ts'], EXAMPLE).near, ['test/broker/metrics/log.test.ts'])
})

t.test("the restore's code selects the restore's tests and campaigns first, in whichever folder it is", async (t) => {
  const paths = ['broker/controller/balance/restored-replicas.ts', 'service/instances/runtime/restoration.ts']
  for (const path of [...paths, ...FURTHER_RESTORE_FILES]) {
    const { nearest, near, campaigns } = selectByRules([path], CODE)
    t.strictSame(
      RESTORE_TESTS.filter((test) => ![...nearest, ...near].includes(test)),
      [],
      path,
    )
    t.match(campaigns.slice(0, 2), [/backup|disaster/, /instance/], path)
  }
})

t.test("code that only imports the restore's selects the restore's tests and campaigns last", async (t) => {
  const path = 'broker/replication/example.ts'
  const selectFor = (text: string) => selectByRules([path], [...CODE, { path, text }])
  const { others, campaigns } = selectFor("import { isRestoring } from '../metadata/restore-progress.ts'")
  t.strictSame(
    RESTORE_TESTS.filter((test) => !others.includes(test)),
    [],
  )
  t.strictSame(campaigns, [...AREAS['broker/replication']!.campaigns!, ...RESTORE.campaigns!])
  t.strictSame(selectFor('').campaigns, AREAS['broker/replication']!.campaigns)
})

t.test("a guard and the authorizer select the replay of Kafka's verdicts", async (t) => {
  const verdicts = 'test/conformance/acls/verdicts/verdicts.test.ts'
  t.ok(selectByRules(['broker/api/handlers/authorization/offsets.ts'], CODE).near.includes(verdicts))
  t.ok(selectByRules(['broker/security/acl/authorizer.ts'], CODE).near.includes(verdicts))
})

t.test("the slow test of a file's own feature is among the first, although their names differ", async (t) => {
  for (const [path, test] of [
    ['service/queues/schedules/scheduler.ts', 'test/service/queues/schedules.slow.ts'],
    ['service/queues/cancel.ts', 'test/service/queues/control.slow.ts'],
    ['service/queues/send-unique.ts', 'test/service/queues/deduplication.slow.ts'],
    ['broker/delivery/sessionless/settle.ts', 'test/service/queues/locks.slow.ts'],
  ]) {
    const slow = selectByRules([path], CODE).near.filter((one) => one.endsWith('.slow.ts'))
    t.ok(slow.slice(0, 3).includes(test), path)
  }
})
