// Selects the tests for `npm test -- --changed`: git names the files, and areas.ts says what they can affect.

import { execFileSync, spawnSync } from 'node:child_process'
import { posix } from 'node:path'
import { importsOf, root, type SourceFile } from '../tidy/source-files.ts'
import { areaOf } from './areas.ts'

export interface Selection {
  /** The test files that have changed, or import a changed file themselves. */
  readonly nearest: readonly string[]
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

/** `testCode` has all TypeScript files within test/. */
export function select(changed: readonly string[], testCode: readonly SourceFile[]): Selection {
  const imports = new Map(testCode.map((file) => [file.path, importsOf(file).map(({ target }) => target)]))
  const importersOf = (target: string) => [...imports.keys()].filter((path) => imports.get(path)!.includes(target))
  const tests = [...imports.keys()].filter((path) => isTest(path) && !path.startsWith(LONG_ONLY))
  const within = (place: string) => tests.filter((path) => path === place || path.startsWith(`${place}/`))
  const areas = changed.flatMap((path) => areaOf(path) ?? [])

  // A set visits the elements that are added during the loop.
  const usersOfTestCode = new Set(changed.filter((path) => path.startsWith('test/')))
  for (const path of usersOfTestCode) for (const importer of importersOf(path)) usersOfTestCode.add(importer)

  const nearest = unique([...changed, ...changed.flatMap(importersOf)]).filter((path) => tests.includes(path))
  const others = [
    ...changed.filter((path) => path.includes('/')).flatMap((path) => within(`test/${posix.dirname(path)}`)),
    ...areas.flatMap((area) => area.tests ?? []).flatMap((place) => within(posix.join('test', place))),
    ...tests.filter((path) => usersOfTestCode.has(path)),
    ...(changed.length > 0 ? within('test/tidy') : []),
  ]
  return {
    nearest,
    others: unique(others).filter((path) => !nearest.includes(path)),
    campaigns: unique(areas.flatMap((area) => area.campaigns ?? [])),
    steps: unique(areas.flatMap((area) => area.steps ?? [])),
  }
}
