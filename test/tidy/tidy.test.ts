// The rules of the house hold; and each rule does complain where it should.

import t from 'tap'
import { brokerInterfaces, httpOnlyInApis, importOrder, jobsStandAlone, unusedExceptions } from './import-order.ts'
import {
  browserMethods,
  circles,
  coordinatorLayers,
  headComment,
  importedModules,
  lineLengths,
  missingFiles,
  noBarrels,
  noEmptyPatterns,
  noMachineGlobals,
  noPlaceNames,
  noRawMarkup,
  nothingUnfinished,
  oldFormatsHidden,
  oneDeletionRule,
  oneScheduler,
  type Rule,
  releasesByNumber,
  sharedMechanisms,
  storageLayers,
} from './rules.ts'
import { files } from './source-files.ts'

const source = files(['ts', 'tsx', 'mjs'])
const texts = [...source, ...files(['md', 'json', 'yml', 'sh', 'py', 'go'])]

function holds(name: string, rule: Rule, among = source): void {
  t.test(name, async (t) => {
    t.ok(among.length > 0)
    t.same(among.flatMap(rule), [])
  })
}

holds('imports point one way', importOrder)
holds('the service and the command use the broker through their interfaces', brokerInterfaces)
holds("the library for jobs imports only Node's own modules", jobsStandAlone)
holds('only the APIs name an HTTP status or a DMS code', httpOnlyInApis)
holds('the coordinators lie in layers', coordinatorLayers)
holds('so does the storage', storageLayers)
holds('packages and node modules are imported only where they belong', importedModules)
holds('only the host touches time, timers, randomness and the process', noMachineGlobals)
holds('only the batch readers and codecs know the old message formats', oldFormatsHidden)
holds('jobs, retries and time limits use the shared mechanisms', sharedMechanisms)
holds('only the scheduler divides the time of a turn', oneScheduler)
holds('only mayDelete decides what unconfirmed metadata holds back', oneDeletionRule)
holds('the console uses no methods that only the server has', browserMethods)
holds('releases are named by their numbers', releasesByNumber)
holds('lines are within 120 columns', lineLengths)
holds('every file opens by saying what it is', headComment)
holds('nothing is left unfinished', nothingUnfinished)
holds('the console never turns text into markup', noRawMarkup)
holds('no barrels', noBarrels)
holds('no test looks for nothing with a pattern that matches anything', noEmptyPatterns)
holds('nothing names a place outside the repository', noPlaceNames, texts)

t.test('every exception to the order of imports is needed', async (t) => {
  t.same(unusedExceptions(source), [])
})

t.test('no files import each other in a circle', async (t) => {
  t.same(circles(source), [])
})

t.test('tests mirror the source: their folders are its folders', async (t) => {
  const folder = (path: string) => path.slice(0, path.lastIndexOf('/'))
  const folders = new Set(source.map(({ path }) => folder(path)))
  const tests = source.filter(({ path }) =>
    /^test\/(host|protocol|storage|broker|service|client|cli|bench)\/.*\.test\.ts$/.test(path),
  )
  t.same(
    tests.filter(({ path }) => !folders.has(folder(path).slice('test/'.length))).map(({ path }) => path),
    [],
  )
})

t.test('comments and documents name files that are there', async (t) => {
  t.same(missingFiles([...source, ...files(['md'])]), [])
})

t.test('the rules see what they forbid', async (t) => {
  const complains = (rule: Rule, path: string, text: string) => rule({ path, text }).length > 0
  const importOf = (path: string) => `import { x } from ${JSON.stringify(path).replaceAll('"', "'")}`
  t.ok(complains(browserMethods, 'console/a.ts', 'map.getOrInsertComputed(key, create)'))
  t.ok(complains(importOrder, 'protocol/a.ts', importOf('../host/a.ts')))
  t.ok(complains(importOrder, 'storage/a.ts', importOf('../broker/a.ts')))
  t.ok(complains(importOrder, 'broker/network/a.ts', importOf('../api/a.ts')))
  t.ok(complains(importOrder, 'broker/api/a.ts', importOf('../../service/a.ts')))
  t.ok(complains(importOrder, 'service/identity/a.ts', importOf('../instances/a.ts')))
  t.notOk(complains(importOrder, 'broker/api/a.ts', importOf('../network/a.ts')))
  t.ok(complains(brokerInterfaces, 'service/a.ts', importOf('../broker/replication/partition.ts')))
  t.notOk(complains(brokerInterfaces, 'service/a.ts', importOf('../broker/api/service-port.ts')))
  for (const target of ['../host/host.ts', 'yaml', 'milena'])
    t.ok(complains(jobsStandAlone, 'jobs/a.ts', importOf(target)))
  t.notOk(complains(jobsStandAlone, 'jobs/a.ts', importOf('node:http')))
  t.ok(complains(httpOnlyInApis, 'service/keys/a.ts', 'return { status: 404 }'))
  t.ok(complains(httpOnlyInApis, 'service/queues/a.ts', 'const code = 10240401'))
  t.notOk(complains(httpOnlyInApis, 'service/api/a.ts', 'return { status: 404 }'))
  const group = 'broker/coordinator/group'
  t.ok(complains(coordinatorLayers, `${group}/classic/a.ts`, "import { x } from '../consumer/leave.ts'"))
  t.ok(complains(coordinatorLayers, `${group}/model/a.ts`, "import type { x } from '../group-coordinator.ts'"))
  t.notOk(complains(coordinatorLayers, `${group}/consumer/a.ts`, "import { x } from '../classic/join.ts'"))
  t.notOk(complains(coordinatorLayers, `${group}/classic/a.ts`, "import { x } from '../../../metadata/image.ts'"))
  t.ok(complains(storageLayers, 'storage/durability/commit/a.ts', "import { x } from '../../log/local-log.ts'"))
  t.notOk(complains(storageLayers, 'storage/log/a.ts', "import { x } from '../durability/commit/group-commit.ts'"))
  const ring = ['b', 'c', 'a'].map((to, index) => ({ path: `broker/${'abc'[index]}.ts`, text: `} from './${to}.ts'` }))
  t.same(circles(ring), ['broker/a.ts → broker/b.ts → broker/c.ts → broker/a.ts'])
  t.same(circles(ring.slice(1)), [])
  const moved = { path: 'broker/b.ts', text: `// see a.ts, broker/b.ts and${' old/'}b.ts` }
  t.same(missingFiles([moved]), ['broker/b.ts:1: there is no a.ts', 'broker/b.ts:1: there is no old/b.ts'])
  t.ok(complains(importedModules, 'storage/a.ts', "import { openSync } from 'node:fs'"))
  t.ok(complains(importedModules, 'broker/a.ts', "const x = await import('kafkajs')"))
  t.ok(complains(importedModules, 'storage/a.ts', "import { gzip } from 'node:zlib'"))
  t.notOk(complains(importedModules, 'host/real/a.ts', "import { openSync } from 'node:fs'"))
  t.ok(complains(noMachineGlobals, 'broker/a.ts', 'const now = Date.now()'))
  t.ok(complains(noMachineGlobals, 'storage/a.ts', 'setTimeout(run, 5)'))
  t.notOk(complains(noMachineGlobals, 'storage/a.ts', "// as Date.now() does\nconst x = 'Date.now'"))
  for (const code of ['cursor.magic < 2', 'const { magic } = cursor', 'bytes[MAGIC]', 'view.getInt8(at + MAGIC)']) {
    t.ok(complains(oldFormatsHidden, 'storage/a.ts', code))
  }
  for (const code of ['t.after(5, () => void this.run())', 'for (let attempt = 0', 'Promise.race([a, sleep(t, 5)])']) {
    t.ok(complains(sharedMechanisms, 'broker/a.ts', code))
  }
  for (const code of ['const SLICE_MS = 2', 'await sleep(host.timers, 0)', 'timers.endOfTurn(resolve)']) {
    for (const path of ['broker/a.ts', 'host/real/a.ts']) t.ok(complains(oneScheduler, path, code))
  }
  for (const code of [
    'confirmation.awaitsNodes',
    'isAfterRollback(configs)',
    'unconfirmedRestore(c)',
    'isUnconfirmed(c)',
  ]) {
    t.ok(complains(oneDeletionRule, 'broker/tiering/a.ts', code))
  }
  t.ok(complains(releasesByNumber, 'a.ts', `// Release ${'0123abcd'} lacks it.`))
  t.ok(complains(noRawMarkup, 'console/a.tsx', '<p dangerouslySetInnerHTML={html} />'))
  t.ok(complains(lineLengths, 'a.ts', 'x'.repeat(121)))
  t.ok(complains(headComment, 'a.ts', 'import x'))
  t.ok(complains(nothingUnfinished, 'a.ts', `// TO${'DO'}: later`))
  t.ok(complains(noBarrels, 'storage/index.ts', "export * from './log.ts'"))
  t.ok(complains(noEmptyPatterns, 'a.test.ts', `t.match(answer, { members: ${'[]'} })`))
  t.ok(complains(noPlaceNames, 'README.md', `see /wo${'rk/'}main`))
})
