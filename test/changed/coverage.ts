// Reads and writes coverage.txt, which says which test files run which functions, and ranks the tests of a function.
// The record only orders tests, so an outdated or unreadable line does no harm.
//
//   test/storage/scrub.test.ts 1x9k 0.5                  a test file, its id, and its CPU seconds
//   storage/log/log.ts 1x9k,07ab 1:close,roll 3:append   a source file, its tests, and its functions, grouped by a
//                                                        hexadecimal mask in which bit N stands for the Nth test

import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../tidy/source-files.ts'

/** For each function of a source file, the test files that run it. */
export type Functions = Map<string, string[]>

export interface Coverage {
  readonly cpuSeconds: Map<string, number>
  readonly sources: Map<string, Functions>
}

export const COVERAGE_PATH = join(root, 'test/changed/coverage.txt')
/** Nearly every test runs some functions, so only the best tests of each are stored. */
const TESTS_OF_FUNCTION = 6
const ID_LENGTH = 4

const idOf = (test: string) => createHash('sha256').update(test).digest().readUInt32BE().toString(36).slice(-ID_LENGTH)
const sorted = (names: Iterable<string>) => [...new Set(names)].sort()

export function readCoverage(): Coverage {
  return parseCoverage(existsSync(COVERAGE_PATH) ? readFileSync(COVERAGE_PATH, 'utf8') : '')
}

export function parseCoverage(text: string): Coverage {
  const coverage: Coverage = { cpuSeconds: new Map(), sources: new Map() }
  const tests = new Map<string, string>()
  for (const [, test, id, seconds] of text.matchAll(/^(test\/\S+) (\w+) (\d+(?:\.\d+)?)$/gm)) {
    tests.set(id!, test!)
    coverage.cpuSeconds.set(test!, Number(seconds))
  }
  for (const [, source, ids, groups] of text.matchAll(/^(\S+) ([\w,]+)((?: [\da-f]+:\S+)+)$/gm)) {
    const functions: Functions = new Map()
    for (const [, mask, names] of groups!.matchAll(/ (\w+):(\S+)/g)) {
      const isSet = (bit: number) => (BigInt(`0x${mask}`) >> BigInt(bit)) % 2n === 1n
      const runners = ids!.split(',').flatMap((id, bit) => (isSet(bit) ? (tests.get(id) ?? []) : []))
      for (const name of names!.split(',')) functions.set(name, runners)
    }
    coverage.sources.set(source!, functions)
  }
  return coverage
}

/** Everything is sorted by name, so that recording a test again changes only the lines that it affects. */
export function formatCoverage(coverage: Coverage): string {
  const { cpuSeconds, sources } = coverage
  const lines = sorted(cpuSeconds.keys()).map((test) => `${test} ${idOf(test)} ${cpuSeconds.get(test)}`)
  for (const source of sorted(sources.keys())) {
    const ranked = rankedTests(coverage, source)
    const kept = sorted([...ranked.values()].flatMap((tests) => tests.slice(0, TESTS_OF_FUNCTION)))
    const maskOf = (name: string) =>
      kept.reduce((mask, test, bit) => (ranked.get(name)!.includes(test) ? mask + 2n ** BigInt(bit) : mask), 0n)
    const groups = [...Map.groupBy(sorted(ranked.keys()), maskOf)].filter(([mask]) => mask > 0n)
    const columns = groups.map(([mask, names]) => `${mask.toString(16)}:${names}`)
    if (columns.length > 0) lines.push(`${source} ${kept.map(idOf)} ${columns.join(' ')}`)
  }
  return `# Written by record.ts; coverage.ts describes the format.\n${lines.join('\n')}\n`
}

/**
 * The tests of each function, the most promising first. A test is likely to check a source file, and not merely to
 * pass through it, if it runs many of its functions and lies in the corresponding folder.
 */
export function rankedTests({ cpuSeconds, sources }: Coverage, source: string): Functions {
  const functions = [...(sources.get(source) ?? [])]
  const runs = Map.groupBy(
    functions.flatMap(([, tests]) => tests),
    (test) => test,
  )
  const scores = new Map<string, number>()
  for (const [test, { length }] of runs) {
    // Every test also waits about a second for its process to start.
    scores.set(test, (length ** 2 * 2 ** sharedFolderCount(test, `test/${source}`)) / (1 + cpuSeconds.get(test)!))
  }
  const byScore = (left: string, right: string) => scores.get(right)! - scores.get(left)!
  return new Map(functions.map(([name, tests]) => [name, sorted(tests).sort(byScore)]))
}

function sharedFolderCount(left: string, right: string): number {
  const [folders, others] = [left, right].map((path) => path.split('/').slice(0, -1))
  const firstDifferent = folders!.findIndex((folder, at) => folder !== others![at])
  return firstDifferent < 0 ? folders!.length : firstDifferent
}
