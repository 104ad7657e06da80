// The tables of docs/reference/performance.md that come from bench/results/detail.json. They show only cases that the
// comparison lacks, so that the page has one value for each figure.

import { readFileSync } from 'node:fs'
import { valuesOf } from '../../bench/goals.ts'
import type { Kind } from '../../bench/load/broker.ts'
import type { Comparison } from '../../bench/report.ts'
import { median } from '../../bench/statistics.ts'
import { format } from '../../bench/table.ts'
import { type Sections, table } from './markdown.ts'

const PARTITION_COUNTS = [1000, 5000, 10_000, 20_000]

const PARTITION_FIGURES = {
  'Create them and produce to each, s': 'create to first produce to each s',
  'Clean restart, s': 'clean restart s',
  'Restart after kill -9, s': 'restart after kill -9 s',
  'Memory per partition, KB': 'KB/partition',
}

const STALL_CASES = {
  'Producers at full speed, 16 KiB batches': 'stalls/1024/acksall/p12/none/b16k',
  'Producers at full speed, 1 MB batches': 'stalls/1024/acksall/p12/none/b1m',
  'Retention deletes from 2,000 partitions': 'stalls-retention/2000',
  'Consumers read data that is not in the page cache': 'stalls-cold/p12',
}

const STALL_FIGURES = { 'p99, ms': 'stall p99 ms', 'p99.9, ms': 'stall p99.9 ms', 'Longest, ms': 'stall max ms' }

export function figureSections(): Sections {
  const file = new URL('../../bench/results/detail.json', import.meta.url)
  const { runs }: Comparison = JSON.parse(readFileSync(file, 'utf8'))
  const shown = (name: string, kind: Kind, figure: string) => format(median(valuesOf(runs, name, kind, figure)))
  const both = (name: string, figure: string) =>
    `${shown(name, 'kafka', figure)} / **${shown(name, 'milena', figure)}**`
  return {
    partitions: table(
      ['Partitions', ...Object.keys(PARTITION_FIGURES)],
      PARTITION_COUNTS.map((count) => [
        format(count),
        ...Object.values(PARTITION_FIGURES).map((figure) => both(`parts/${count}`, figure)),
      ]),
    ),
    stalls: table(
      ['Load', ...Object.keys(STALL_FIGURES)],
      Object.entries(STALL_CASES).map(([label, name]) => [
        label,
        ...Object.values(STALL_FIGURES).map((figure) => shown(name, 'milena', figure)),
      ]),
    ),
  }
}
