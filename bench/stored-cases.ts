// The result files from which the manual's tables are generated. Each case keeps its own machine and length, so that it
// can be measured again without the others.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { type Rounds, roundsOf } from './compare/digits.ts'
import type { Results } from './compare/table.ts'

/** By the case's name. */
export type StoredCases = Readonly<Record<string, Results>>

export function readCases(file: string): StoredCases {
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
}

export function storeCase(file: string, name: string, results: Results): void {
  writeFileSync(file, `${JSON.stringify({ ...readCases(file), [name]: results }, null, 1)}\n`)
}

/** undefined if the case has not been measured. */
export function storedRounds(cases: StoredCases, name: string, figure: string): Rounds | undefined {
  const results = cases[name]
  return results && roundsOf(results.runs, name, figure)
}
