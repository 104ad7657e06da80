// The results of the sustained benchmark as a table, for the terminal and for the guide to sizing.

import { NOT_MEASURED, stableDigits, stableRatio } from '../compare/digits.ts'
import { type Kind, kinds } from '../load/broker.ts'
import { median } from '../statistics.ts'
import { type StoredCases, storedRounds } from '../stored-cases.ts'
import { BATCH_SIZES_KIB, bottleneckOf, caseName, NODE_COUNTS } from './figures.ts'

const BROKER_NAMES: Readonly<Record<Kind, string>> = { kafka: 'Kafka', milena: 'Milena' }
const CASE_COLUMNS = ['Nodes', 'Batches', 'Broker']
const FIGURE_COLUMNS = [
  'Produced, MB/s',
  '÷ Kafka',
  'Consumed, MB/s',
  'Disk bytes per byte',
  'Disk operations/s',
  'Broker CPU, s/GB',
  'Bottleneck',
]

export function sustainedTable(cases: StoredCases) {
  const rows = NODE_COUNTS.flatMap((nodes) =>
    BATCH_SIZES_KIB.flatMap((batchKiB) =>
      kinds.map((kind) => {
        const figures = figureCells(cases, caseName(nodes, batchKiB), kind)
        return [String(nodes), `${batchKiB} KiB`, BROKER_NAMES[kind], ...figures]
      }),
    ),
  )
  return { title: 'Sustained throughput', columns: [...CASE_COLUMNS, ...FIGURE_COLUMNS], rows }
}

function figureCells(cases: StoredCases, name: string, kind: Kind): string[] {
  const produced = storedRounds(cases, name, 'produced MB/s')
  if (produced === undefined) return FIGURE_COLUMNS.map((_, index) => (index === 0 ? NOT_MEASURED : ''))
  const valuesOf = (figure: string) => storedRounds(cases, name, figure)![kind]
  const others = ['consumed MB/s', 'disk bytes/byte', 'disk operations/s', 'CPU s/GB']
  return [
    stableDigits(produced[kind]),
    kind === 'milena' ? stableRatio(produced) : '',
    ...others.map((figure) => stableDigits(valuesOf(figure))),
    bottleneckOf((figure) => median(valuesOf(figure))),
  ]
}
