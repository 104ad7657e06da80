// Selects the tests for `npm test -- --changed`: git names the files, and areas.ts says what they can affect.

import { execFileSync, spawnSync } from 'node:child_process'
import { posix } from 'node:path'
import { importsOf, root, type SourceFile } from '../tidy/source-files.ts'
import { areaOf, isOfRestore, RESTORE } from './areas.ts'
import { relevanceTo } from './relevance.ts'

export interface Selection {
  /** The test files that have changed, are named after a changed file, or import one themselves. */
  readonly nearest: readonly string[]
  /** Those of the changed feature, of the changed folders, and of the first place in their rows, by relevance. */
  readonly near: readonly string[]
  /** The other test files, the nearer ones first. */
  readonly others: readonly string[]
  readonly campaigns: readonly string[]
  readonly steps: readonly string[]
}

/** Only .ci/long runs these files, which take minutes. */
const LONG_ONLY = 'test/service/extreme/'

const git = (...args: string[]) => execFileSync('git', args, { cwd: root, encoding: 'utf8' })
const isTest = (path: string) => /\.(test|slow)\.ts$/.test(path)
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

/** `code` has the TypeScript files within test/, and the changed ones. */
export function select(changed: readonly string[], code: readonly SourceFile[]): Selection {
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
