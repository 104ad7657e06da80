// All cases of run.ts.

import type { Case } from './case.ts'
import { keyConcurrency, keyRate, storedKeyRate } from './cases/limits.ts'
import { plain } from './cases/plain.ts'
import { priorities, urgent } from './cases/priorities.ts'
import { sendUntilWait, withResults } from './cases/results.ts'

export const CASES: readonly Case[] = [
  plain,
  priorities,
  urgent,
  withResults,
  sendUntilWait,
  keyRate,
  keyConcurrency,
  storedKeyRate,
]

export function caseNamed(name: string): Case {
  const found = CASES.find((one) => one.name === name)
  if (found === undefined) throw new Error(`no case is named ${name}: ${CASES.map((one) => one.name).join(', ')}`)
  return found
}
