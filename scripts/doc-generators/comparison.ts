// The table of `npm run bench -- compare` for docs/reference/performance.md, and its headline figures for README.md.

import { readFileSync } from 'node:fs'
import { caption, comparisonTable, type Results } from '../../bench/compare/table.ts'
import { valuesOf } from '../../bench/goals.ts'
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

export function comparisonSections(): { readonly headline: string; readonly comparison: string } {
  const results: Results = JSON.parse(
    readFileSync(new URL('../../bench/results/compare.json', import.meta.url), 'utf8'),
  )
  const { columns, rows } = comparisonTable(results)
  const cells = rows.map((row) => row.map(String))
  const headline = HEADLINE.map(([label, name, figure, unit]) => [
    label,
    ...(['kafka', 'milena'] as const).map(
      (kind) => `${format(median(valuesOf(results.runs, name, kind, figure)))} ${unit}`,
    ),
  ])
  return {
    headline: table(['Measurement', `Kafka ${results.machine.kafka}`, 'Milena'], headline),
    comparison: `${table(columns, cells)}\n\n${caption(results)}`,
  }
}
