import t from 'tap'
import { formatCoverage, parseCoverage, rankedTests } from './coverage.ts'
import { functionsByLine } from './functions.ts'
import { linesOfDiff, select, selectByRules } from './selection.ts'

const SOURCE = 'storage/log/log.ts'
const TEXT = `export class Log {
  constructor() {
    open()
  }

  async *#read(
    offset,
  ): Slice {
    yield offset
  }

  get size() {}
}

export function open() {
  close()
}`
const NAMESAKE = 'test/storage/log/log.test.ts'
const QUICK = 'test/storage/quick.slow.ts'
const LONG = 'test/storage/long.test.ts'
const FAR = 'test/cli/far.test.ts'
const NEW = 'test/storage/log.test.ts'
const CODE = [{ path: SOURCE, text: TEXT }, ...[NAMESAKE, QUICK, LONG, FAR].map((path) => ({ path, text: '' }))]

const coverageOf = (cpuSeconds, functions) => ({
  cpuSeconds: new Map(Object.entries(cpuSeconds)),
  sources: new Map([[SOURCE, new Map(Object.entries(functions))]]),
})
const COVERAGE = coverageOf(
  { [FAR]: 1, [LONG]: 32, [QUICK]: 0.5, [NAMESAKE]: 1 },
  { '#read': [FAR, LONG, QUICK], open: [NAMESAKE], size: [LONG] },
)
const nearestFor = (lines, code = CODE, changed = [SOURCE]) =>
  select(changed, code, new Map([[SOURCE, lines]]), COVERAGE).nearest

t.test('a line belongs to its method or its top-level function', async (t) => {
  const names = functionsByLine(TEXT)
  t.strictSame(
    [3, 7, 9, 12, 16].map((line) => names[line - 1]),
    ['Log', '#read', '#read', 'size', 'open'],
  )
})

t.test('a diff gives the changed lines of each file, and the line before a deletion', async (t) => {
  const diff = 'diff --git a.ts a.ts\n@@ -1 +1 @@\n-x\n+y\n@@ -5,0 +6,2 @@ x\ndiff --git b.ts b.ts\n@@ -4,2 +3,0 @@\n'
  t.strictSame(Object.fromEntries(linesOfDiff(diff)), { 'a.ts': [1, 6, 7], 'b.ts': [3] })
})

t.test('the tests that run a changed function come first, the quick and the near ones before the others', async (t) => {
  t.strictSame(nearestFor([9]), [QUICK, FAR, LONG, NAMESAKE])
  t.strictSame(nearestFor([16]), [NAMESAKE])
})

t.test('each changed function gets its best test before any gets its second', async (t) => {
  t.strictSame(nearestFor([9, 12]), [QUICK, LONG, FAR, NAMESAKE])
})

t.test('a function keeps its tests when its lines move, and a new one gets those of its file', async (t) => {
  const code = [{ path: SOURCE, text: `function added() {\n}\n${TEXT}` }, ...CODE.slice(1)]
  t.strictSame(nearestFor([11], code), nearestFor([9]))
  t.strictSame(nearestFor([1], code), [NAMESAKE, QUICK, LONG, FAR])
})

t.test('a changed test, and a namesake that is not recorded, precede the recorded tests', async (t) => {
  t.strictSame(nearestFor([9], [...CODE, { path: NEW, text: '' }], [SOURCE, LONG]).slice(0, 3), [LONG, NEW, QUICK])
})

t.test('an outdated or damaged record hides no test, and selects none that is gone', async (t) => {
  const testsOf = ({ nearest, near, others }) => [...nearest, ...near, ...others].sort()
  const outdated = coverageOf({ 'test/gone.test.ts': 1, [LONG]: 1 }, { gone: [LONG], open: ['test/gone.test.ts'] })
  const damaged = parseCoverage(`<<<<<<< ours\n${SOURCE} abcd 1:open\ntest/a.test.ts\n${SOURCE} abcd xyz:open\n`)
  for (const coverage of [outdated, damaged, parseCoverage('')]) {
    t.strictSame(testsOf(select([SOURCE], CODE, new Map(), coverage)), testsOf(selectByRules([SOURCE], CODE)))
  }
})

t.test('the record reads back as it was written', async (t) => {
  t.strictSame(parseCoverage(formatCoverage(COVERAGE)), COVERAGE)
})

t.test('the record keeps the best tests of a common function, and the only test of a rare one', async (t) => {
  const tests = Array.from({ length: 50 }, (_, at) => `test/storage/${at}.test.ts`)
  const cpuSeconds = Object.fromEntries(tests.map((test, at) => [test, at + 1]))
  const stored = parseCoverage(formatCoverage(coverageOf(cpuSeconds, { open: tests, size: [tests[49]] })))
  t.strictSame(Object.fromEntries(rankedTests(stored, SOURCE)), {
    open: [...tests.slice(0, 6), tests[49]],
    size: [tests[49]],
  })
})
