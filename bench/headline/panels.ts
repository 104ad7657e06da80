// The headline results by figure, as both the chart and the manual's table show them.

import { type Rounds, roundsOf } from '../compare/digits.ts'
import { HEADLINE_CASES, type Headline } from './results.ts'

export interface Panel {
  readonly title: string
  readonly unit: string
  readonly better: 'higher' | 'lower'
  readonly rows: readonly (Rounds & { readonly label: string })[]
}

const { latency, ...producers } = HEADLINE_CASES

const PANELS = [
  { title: 'Throughput', unit: 'MB/s', better: 'higher', figure: 'MB/s', cases: Object.values(producers) },
  { title: 'Broker CPU', unit: 's/GB', better: 'lower', figure: 'CPU s/GB', cases: Object.values(producers) },
  { title: 'p99 latency', unit: 'ms', better: 'lower', figure: 'ack p99 ms', cases: [latency] },
] as const

/** Leaves out the cases that have no results. */
export function panelsOf(headline: Headline): Panel[] {
  return PANELS.map(({ figure, cases, ...panel }) => ({
    ...panel,
    rows: cases.flatMap(({ name, label }) => {
      const results = headline[name]
      return results === undefined ? [] : [{ label, ...roundsOf(results.runs, name, figure) }]
    }),
  }))
}
