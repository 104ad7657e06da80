// Figures for the manual, with only the digits that their rounds support.

import { type Run, valuesOf } from '../goals.ts'
import type { Kind } from '../load/broker.ts'
import { median } from '../statistics.ts'

/** Stands in a table for a case that has no results yet. */
export const NOT_MEASURED = 'not measured'

/** One figure of both brokers, in the order of the rounds. */
export type Rounds = Readonly<Record<Kind, readonly number[]>>

/** Throws if a round has failed or is missing, which the median of the others would hide. */
export function roundsOf(runs: readonly Run[], name: string, figure: string): Rounds {
  const ofCase = runs.filter((run) => run.name === name).toSorted((a, b) => a.round - b.round)
  const kafka = valuesOf(ofCase, name, 'kafka', figure)
  const milena = valuesOf(ofCase, name, 'milena', figure)
  const count = ofCase.at(-1)?.round
  if (kafka.length !== count || milena.length !== count) throw new Error(`${name} lacks ${figure} in some rounds`)
  return { kafka, milena }
}

/**
 * Rounds a positive value at the first digit of its uncertainty, which is half the range of the rounds. It keeps at
 * most two digits, because a third differs between runs however well the rounds of one run agree.
 */
export function stableDigits(rounds: readonly number[], value = median(rounds)): string {
  const placeOf = (number: number) => Math.floor(Math.log10(number))
  const uncertainty = (Math.max(...rounds) - Math.min(...rounds)) / 2
  const place = Math.min(placeOf(value), Math.max(placeOf(value) - 1, placeOf(uncertainty)))
  const rounded = Math.round(value / 10 ** place) * 10 ** place
  return rounded.toLocaleString('en-US', { minimumFractionDigits: Math.max(0, -place) })
}

/** Milena's median ÷ Kafka's, with the range of that ratio over the rounds. */
export function stableRatio({ kafka, milena }: Rounds): string {
  const ratios = milena.map((value, index) => value / kafka[index]!)
  const ratio = stableDigits(ratios, median(milena) / median(kafka))
  const [least, most] = [Math.min(...ratios), Math.max(...ratios)].map((value) => stableDigits(ratios, value))
  return least === most ? ratio : `${ratio} (${least} to ${most})`
}
