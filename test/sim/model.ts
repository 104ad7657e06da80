// The model of faults is a power failure of all nodes plus the loss of any one node or disk, in a serving cluster with
// three replicas. Before a run begins, its seed puts it on one side of that line, which limits its layouts and faults.
//
//   within   Every check applies, and no operator helps.
//   beyond   Nothing may be destroyed or acknowledged falsely. No progress is demanded until all is repaired, and then
//            only so that the records can be read.

import { SeededRandom } from '../../host/simulated/random.ts'

/** The names for `--only`. */
export const SIDES = { withinModel: null, beyondModel: null }

/** The rows of a campaign that only one side draws. */
export interface SidedRows {
  readonly within?: readonly string[]
  readonly beyond?: readonly string[]
}

/** Sets the generator of this draw apart from the seed's others. */
const SEED_OFFSET = 2 ** 40

/** A row in `only` brings its side with it. A side that is named wins, so a test can apply all checks to any row. */
export function isWithinModel(seed: number, only: readonly string[], rows: SidedRows, chance = 0.6): boolean {
  const isNamed = (names: readonly string[] = []) => names.some((name) => only.includes(name))
  if (isNamed(Object.keys(SIDES))) return only.includes('withinModel')
  if (isNamed(rows.beyond)) return false
  return isNamed(rows.within) || new SeededRandom(seed + SEED_OFFSET).chance(chance)
}

export const sideOf = (isWithin: boolean): string => (isWithin ? 'withinModel' : 'beyondModel')
