// Selects the tests for `npm test -- --changed`: git names the files, and areas.ts says what they can affect.
// The tests that coverage.txt knows to run the changed functions come first.

import { execFileSync, spawnSync } from 'node:child_process'
import { posix } from 'node:path'
import { importsOf, root, type SourceFile } from '../tidy/source-files.ts'
import { areaOf, isOfRestore, RESTORE } from './areas.ts'
import { type Coverage, rankedTests, readCoverage } from './coverage.ts'
import { functionsByLine } from './functions.ts'
import { relevanceTo } from './relevance.ts'

export interface Selection {
  /** The test files that have changed, run a changed function, are named after a changed file, or import one. */
  readonly nearest: readonly string[]
  /** Those of the changed feature, of the changed folders, and of the first place in their rows, by relevance. */
  readonly near: readonly string[]
  /** The other test files, the nearer ones first. */
  readonly others: readonly string[]
  readonly campaigns: readonly string[]
  readonly steps: readonly string[]
}

/** Only .ci/extended runs these files, which take minutes. */
const LONG_ONLY = 'test/service/extreme/'
/** More would leave the campaigns too little of the budget. */
const MAX_MEASURED_TESTS = 24

const git = (...args: string[]) => execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 30 })
const isTest = (path: string) => /\.(test|slow)\.ts$/.test(path)
export const isSlow = (file: string): boolean => !file.endsWith('.test.ts')
const unique = <T>(items: readonly T[]) => [...new Set(items)]

/** A branch that has never been pushed is compared with the branch that it is meant for. */
function pushedRevision(): string {
  const exists = (name: string) => spawnSync('git', ['rev-parse', '--verify', name], { cwd: root }).status === 0
  return ['@{upstream}', 'origin/HEAD', 'main'].find(exists) ?? 'HEAD'
}

/** The files that differ from the last common commit with the revision, whether they are committed or not. */
export function changedFiles(revision = pushedRevision()): string[] {
  const tracked = git('diff', '-z', '--name-only', '--no-renames', '--merge-base', revision, '--')
  const untracked = git('ls-files', '-z', '--others', '--exclude-standard')
  return `${tracked}${untracked}`.split('\0').filter((path) => path !== '')
}

/** For each changed TypeScript file that git tracks, the numbers of its changed lines, from 1. */
export function changedLines(revision = pushedRevision()): Map<string, number[]> {
  const options = ['-U0', '--no-renames', '--no-prefix', '--no-color', '--no-ext-diff']
  return linesOfDiff(git('diff', ...options, '--merge-base', revision, '--', '*.ts'))
}

/** A deletion counts as a change of the line before it. */
export function linesOfDiff(diff: string): Map<string, number[]> {
  const linesOf = (patch: string) =>
    [...patch.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))?/gm)].flatMap(([, first, count = 1]) =>
      Array.from({ length: Math.max(1, Number(count)) }, (_, at) => Number(first) + at),
    )
  const patches = diff.split(/^diff --git /m).slice(1)
  return new Map(patches.map((patch) => [patch.split(' ', 1)[0]!, linesOf(patch)]))
}

/**
 * `code` has the TypeScript files within test/, and the changed ones. The coverage moves tests forward and may add
 * some, but removes none. A file that `lines` lacks counts as changed throughout.
 */
export function select(
  changed: readonly string[],
  code: readonly SourceFile[],
  lines: ReadonlyMap<string, readonly number[]> = new Map(),
  coverage: Coverage = readCoverage(),
): Selection {
  const selection = selectByRules(changed, code)
  const paths = new Set(code.map(({ path }) => path))
  const rankings = code
    .filter(({ path }) => changed.includes(path))
    .flatMap((file) => testsOfChangedFunctions(file, lines.get(file.path) ?? [], coverage))
    .map((tests) => tests.filter((test) => paths.has(test)))
  // Each changed function gets its best test before any gets its second.
  const byRank = rankings.flatMap((tests) => [...tests.entries()]).sort(([left], [right]) => left - right)
  const measured = unique(byRank.map(([, test]) => test)).slice(0, MAX_MEASURED_TESTS)
  const quickFirst = selection.nearest.toSorted((left, right) => Number(isSlow(left)) - Number(isSlow(right)))
  const isFirst = (test: string) => changed.includes(test) || !coverage.cpuSeconds.has(test)
  const nearest = unique([
    ...quickFirst.filter(isFirst),
    ...measured.filter((test) => quickFirst.includes(test)),
    ...measured,
    ...quickFirst,
  ])
  const rest = (tests: readonly string[]) => tests.filter((test) => !nearest.includes(test))
  return { ...selection, nearest, near: rest(selection.near), others: rest(selection.others) }
}

/** A ranking for each changed function; for all functions of the file if the coverage knows none of those. */
function testsOfChangedFunctions({ path, text }: SourceFile, lines: readonly number[], coverage: Coverage): string[][] {
  const ranked = rankedTests(coverage, path)
  const names = functionsByLine(text)
  const known = unique(lines.map((line) => names[line - 1] ?? '')).filter((name) => ranked.has(name))
  return known.length > 0 ? known.map((name) => ranked.get(name)!) : [...ranked.values()]
}

/** Selects by names, imports and areas.ts alone. */
export function selectByRules(changed: readonly string[], code: readonly SourceFile[]): Selection {
  const imports = new Map(code.map((file) => [file.path, importsOf(file).map(({ target }) => target)]))
  const importersOf = (target: string) => [...imports.keys()].filter((path) => imports.get(path)!.includes(target))
  const tests = [...imports.keys()].filter((path) => isTest(path) && !path.startsWith(LONG_ONLY))
  const within = (place: string) => tests.filter((path) => path === place || path.startsWith(`${place}/`))
  const testsOf = (places: readonly string[]) => places.flatMap((place) => within(posix.join('test', place)))
  const usesRestore = (path: string) => imports.get(path)?.some(isOfRestore) === true

  const source = changed.filter((path) => !path.startsWith('test/'))
  const changesRestore = source.some(isOfRestore)
  const affectsRestore = changesRestore || source.some(usesRestore)
  const rows = changed.flatMap((path) => areaOf(path) ?? [])
  const areas = changesRestore ? [RESTORE, ...rows] : [...rows, ...(affectsRestore ? [RESTORE] : [])]
  const restoreTests = [...tests.filter(isOfRestore), ...tests.filter(usesRestore)]

  // A set visits the elements that are added during the loop.
  const usersOfTestCode = new Set(changed.filter((path) => path.startsWith('test/')))
  for (const path of usersOfTestCode) for (const importer of importersOf(path)) usersOfTestCode.add(importer)

  const namesakes = tests.filter((test) => source.some((path) => isNamedAfter(test, path)))
  const nearest = unique([...changed, ...namesakes, ...changed.flatMap(importersOf)]).filter((path) =>
    tests.includes(path),
  )
  const filesAt = (paths: readonly string[]) => code.filter(({ path }) => paths.includes(path))
  const scores = relevanceTo(filesAt(source), filesAt(tests))
  const neighbours = [
    ...changed.filter((path) => path.includes('/')).flatMap((path) => within(`test/${posix.dirname(path)}`)),
    ...tests.filter((path) => usersOfTestCode.has(path)),
    ...testsOf(rows.flatMap((area) => area.tests?.slice(0, 1) ?? [])),
    ...(changed.length > 0 ? within('test/tidy') : []),
  ].sort((left, right) => scores.get(right)! - scores.get(left)!)
  const near = unique([...(changesRestore ? restoreTests : []), ...neighbours]).filter(
    (path) => !nearest.includes(path),
  )
  const others = unique([
    ...(affectsRestore ? restoreTests : []),
    ...testsOf(areas.flatMap((area) => area.tests ?? [])),
  ])
  return {
    nearest,
    near,
    others: others.filter((path) => !nearest.includes(path) && !near.includes(path)),
    campaigns: unique(areas.flatMap((area) => area.campaigns ?? [])),
    steps: unique(areas.flatMap((area) => area.steps ?? [])),
  }
}

/** The test has the name of the source file, and belongs to the same top folder. */
function isNamedAfter(test: string, source: string): boolean {
  const stemOf = (path: string) => posix.basename(path).split('.')[0]
  return stemOf(test) === stemOf(source) && test.startsWith(`test/${source.split('/')[0]}/`)
}
