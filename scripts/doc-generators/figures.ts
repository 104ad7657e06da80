// The table of event-loop stalls in docs/reference/performance.md, which comes from bench/results/detail.json.

import { readFileSync } from 'node:fs'
import { valuesOf } from '../../bench/goals.ts'
import type { Comparison } from '../../bench/report.ts'
import { median } from '../../bench/statistics.ts'
import { format } from '../../bench/table.ts'
import { type Sections, table } from './markdown.ts'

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
  const shown = (name: string, figure: string) => format(median(valuesOf(runs, name, 'milena', figure)))
  return {
    stalls: table(
      ['Load', ...Object.keys(STALL_FIGURES)],
      Object.entries(STALL_CASES).map(([label, name]) => [
        label,
        ...Object.values(STALL_FIGURES).map((figure) => shown(name, figure)),
      ]),
    ),
  }
}
