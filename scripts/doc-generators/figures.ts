// The benchmark tables of the detailed cases in docs/reference/performance.md, from bench/results/detail.json.

import { readFileSync } from 'node:fs'
import { type Run, valuesOf } from '../../bench/goals.ts'
import type { Kind } from '../../bench/load/broker.ts'
import { describe } from '../../bench/machine.ts'
import type { Comparison } from '../../bench/report.ts'
import { median } from '../../bench/statistics.ts'
import { format } from '../../bench/table.ts'
import { code, type Sections, table } from './markdown.ts'

type Figure = readonly [label: string, benchCase: string, figure: string, unit: string]

const footprint: readonly Figure[] = [
  ['Start to first Metadata response', 'startup/cold', 'start to Metadata ms', 'ms'],
  ['Start to first message produced and consumed', 'startup/first-message', 'start to first message ms', 'ms'],
  ['Idle memory', 'startup/cold', 'idle MB', 'MB'],
  ['Memory with 10,000 connections', 'conns/10000', 'resident MB', 'MB'],
  ['Restart with 1,000 groups', 'many-groups/1000', 'clean restart s', 's'],
]

/** One table each, with a row for every case that matches and a column for every figure. */
const families: Readonly<Record<string, readonly [cases: RegExp, figures: readonly string[]]>> = {
  produce: [/^raw-produce\//, ['MB/s', 'CPU s/GB', 'peak MB']],
  'produce with fsync': [/^sync-produce\//, ['MB/s', 'CPU s/GB', 'request p99 ms']],
  latency: [/^(lat|sync-lat|lat-beside)\//, ['ack p50 ms', 'ack p99 ms', 'ack p99.9 ms', 'CPU µs/record']],
  consume: [/^((raw|tail)-consume\/1024|groups)\//, ['MB/s', 'CPU s/GB']],
  clients: [/^(java|kafkajs|librdkafka)\//, ['produce MB/s', 'consume MB/s']],
  partitions: [
    /^parts\//,
    ['create to first produce to each s', 'clean restart s', 'restart after kill -9 s', 'KB/partition'],
  ],
  stalls: [/^stalls/, ['stall p99 ms', 'stall p99.9 ms', 'stall max ms']],
}

export function figureSections(): Sections {
  const file = new URL('../../bench/results/detail.json', import.meta.url)
  const { machine, runs }: Comparison = JSON.parse(readFileSync(file, 'utf8'))
  const tables = Object.entries(families).map(([name, [cases, figures]]) => [name, familyTable(runs, cases, figures)])
  const both = ([, benchCase, figure, unit]: Figure) =>
    (['kafka', 'milena'] as const).map((kind) => `${shown(runs, benchCase, kind, figure)} ${unit}`)
  return {
    ...Object.fromEntries(tables),
    machine: `${describe(machine)}; Apache Kafka ${machine.kafka}.`,
    footprint: table(
      ['Measurement', 'Case', 'Kafka', 'Milena'],
      footprint.map((row) => [row[0], code(row[1]), ...both(row)]),
    ),
  }
}

function shown(runs: readonly Run[], benchCase: string, kind: Kind, figure: string): string {
  return format(median(valuesOf(runs, benchCase, kind, figure)))
}

function familyTable(runs: readonly Run[], cases: RegExp, figures: readonly string[]): string {
  const names = new Set(runs.map(({ name }) => name).filter((name) => cases.test(name)))
  const rows = [...names].map((name) => [
    code(name),
    ...figures.map((figure) => `${shown(runs, name, 'kafka', figure)} / **${shown(runs, name, 'milena', figure)}**`),
  ])
  return table(['Case', ...figures], rows)
}
