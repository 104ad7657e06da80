// The results of `npm run bench -- compare` for docs/reference/performance.md.

import { readFileSync } from 'node:fs'
import { roundsOf, stableDigits, stableRatio } from '../../bench/compare/digits.ts'
import { measuredSections, type Results } from '../../bench/compare/table.ts'
import { ONE_NODE_CASES } from '../../bench/headline/results.ts'
import { describe } from '../../bench/machine.ts'
import { resultFile } from '../../bench/result-file.ts'
import { format } from '../../bench/table.ts'
import { type Sections, table } from './markdown.ts'

const COLUMNS = ['Case', 'Unit', 'Kafka', 'Milena', 'Milena ÷ Kafka']

const heading = (title: string) => COLUMNS.map((_, index) => (index === 0 ? `**${title}**` : ''))

export function comparisonSections(): Sections {
  const results: Results = JSON.parse(readFileSync(resultFile('compare.json'), 'utf8'))
  // The manual has one value for each case, and the headline's rounds are longer.
  const runs = results.runs.filter((run) => !ONE_NODE_CASES.some((name) => name === run.name))
  const rows = measuredSections(runs).flatMap(([title, measured]) => [
    heading(title),
    ...measured.map(({ label, unit, name, figure }) => {
      const rounds = roundsOf(runs, name, figure)
      return [label, unit, stableDigits(rounds.kafka), stableDigits(rounds.milena), stableRatio(rounds)]
    }),
  ])
  return { comparison: `${table(COLUMNS, rows)}\n\n${caption(results)}` }
}

function caption({ machine, seconds, scale, runs }: Results): string {
  const rounds = Math.max(...runs.map(({ round }) => round))
  const method = rounds === 1 ? 'One round' : `Medians of ${rounds} alternating rounds`
  return `${method} of at most ${format(seconds * scale)} s, on ${describe(machine)}; Apache Kafka ${machine.kafka}.`
}
