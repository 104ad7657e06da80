// The table of `npm run bench -- compare` for docs/reference/performance.md, and its headline figures for README.md.

import { readFileSync } from 'node:fs'
import { comparisonTable, type Results } from '../../bench/compare/table.ts'
import { valuesOf } from '../../bench/goals.ts'
import { describe } from '../../bench/machine.ts'
import { median } from '../../bench/statistics.ts'
import { format } from '../../bench/table.ts'
import { table } from './markdown.ts'

const HEADLINE = [
  ['Start to first response', 'one/start', 'start to Metadata ms', 'ms'],
  ['Idle memory', 'one/start', 'idle MB', 'MB'],
  ['Java producer, only Milena fsyncs', 'one/produce/java/defaults', 'MB/s', 'MB/s'],
  ['Java producer, both fsync', 'one/produce/java/fsync', 'MB/s', 'MB/s'],
  ['Java producer, neither fsyncs', 'one/produce/java/no-fsync', 'MB/s', 'MB/s'],
  ['franz-go producer, only Milena fsyncs', 'one/produce/franz-go/defaults', 'MB/s', 'MB/s'],
  ['The same with three replicas', 'three/produce/franz-go/defaults', 'MB/s', 'MB/s'],
  ['p99 latency at 5,000 records/s, only Milena fsyncs', 'one/latency', 'ack p99 ms', 'ms'],
  ['Java consumer', 'one/consume/java', 'MB/s', 'MB/s'],
] as const

/** The other columns, such as the project's goals, are only in bench/results/compare.md. */
const COLUMNS = ['Case', 'Unit', 'Kafka', 'Milena', 'Ratio', 'Spread']

export function comparisonSections(): { readonly headline: string; readonly comparison: string } {
  const results: Results = JSON.parse(
    readFileSync(new URL('../../bench/results/compare.json', import.meta.url), 'utf8'),
  )
  const { columns, rows } = comparisonTable(results)
  const cells = rows.map((row) => COLUMNS.map((column) => String(row[columns.indexOf(column)])))
  const headline = HEADLINE.map(([label, name, figure, unit]) => [
    label,
    ...(['kafka', 'milena'] as const).map(
      (kind) => `${format(median(valuesOf(results.runs, name, kind, figure)))} ${unit}`,
    ),
  ])
  return {
    headline: table(['Measurement', `Kafka ${results.machine.kafka}`, 'Milena'], headline),
    comparison: `${table(COLUMNS, cells)}\n\n${caption(results)}`,
  }
}

function caption({ machine, seconds, scale, runs }: Results): string {
  const rounds = Math.max(...runs.map(({ round }) => round))
  const method = rounds === 1 ? 'one measurement' : `the median of ${rounds} alternating rounds`
  return [
    `Measured on ${describe(machine)}; Apache Kafka ${machine.kafka}.`,
    `Each figure is ${method}, and a client is measured for at most ${format(seconds * scale)} s.`,
  ].join('\n')
}
