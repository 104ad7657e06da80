// Counts the passing runs in which each pair of features was at work.

import { FEATURE_NAMES, type Feature } from './features.ts'

/** The rarest pair is drawn in one run of 16, so chance alone keeps it out of this many in one series of 16,000. */
export const RUNS_FOR_ALL_PAIRS = 150

export class Meetings {
  readonly #runs: (readonly Feature[])[] = []

  add(features: readonly Feature[]): void {
    this.#runs.push(features)
  }

  /** The pairs that never met. There are none while the runs are too few to expect all of them. */
  missing(): string[] {
    if (this.#runs.length < RUNS_FOR_ALL_PAIRS) return []
    return FEATURE_NAMES.flatMap((one, index) =>
      FEATURE_NAMES.slice(index + 1).flatMap((other) => (this.#count(one, other) > 0 ? [] : `${one} and ${other}`)),
    )
  }

  /** A triangle in which each name ends its row and heads its column. The last count of a row is the feature's own. */
  table(): string {
    const rows = FEATURE_NAMES.map((one, index) => {
      const counts = FEATURE_NAMES.slice(0, index + 1).map((other) => String(this.#count(one, other)).padStart(5))
      return `${counts.join('')} ${one}`
    })
    return ['passing runs with both features:', ...rows].join('\n')
  }

  #count(one: Feature, other: Feature): number {
    return this.#runs.filter((features) => features.includes(one) && features.includes(other)).length
  }
}
