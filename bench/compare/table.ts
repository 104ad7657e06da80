// The comparison as one table: each row has both brokers' medians, their ratio, and whether that meets its targets.

import { type Run, valuesOf } from '../goals.ts'
import type { Kind } from '../load/broker.ts'
import { describe, type Machine } from '../machine.ts'
import { median, spread } from '../statistics.ts'
import { format, type Table } from '../table.ts'
import { type Client, type ClientCase, cases, MODES, type Mode } from './cases.ts'

export interface Results {
  readonly machine: Machine & { readonly kafka: string }
  readonly seconds: number
  readonly scale: number
  readonly runs: readonly Run[]
}

/** Bounds on Milena ÷ Kafka. */
interface Targets {
  readonly sense: '≥' | '≤'
  readonly floor: number
  readonly goal: number
  /** The floor is also met at this share of the disk's limit. */
  readonly diskShare?: number
}

interface Row {
  readonly label: string
  readonly name: string
  readonly figure: string
  readonly unit: string
  readonly targets: Targets | undefined
}

const atLeast = (floor: number, goal: number): Targets => ({ sense: '≥', floor, goal })
const atMost = (floor: number, goal: number): Targets => ({ sense: '≤', floor, goal })

const PRODUCE: Readonly<Record<Mode, readonly [title: string, targets: Targets]>> = {
  defaults: ['Produce, both at their defaults: only Milena fsyncs', { ...atLeast(1, 1.5), diskShare: 0.8 }],
  fsync: ['Produce, both fsync', atLeast(3, 8)],
  'no-fsync': ['Produce, neither fsyncs', atLeast(1, 2.5)],
}
const REPLICATED: Targets = { ...atLeast(1.1, 2), diskShare: 0.8 }
const MEDIUM_BATCHES: Targets = { ...atLeast(1.2, 1.7), diskShare: 0.8 }
const CONSUME = atLeast(0.95, 1.3)
const MEMORY_UNDER_LOAD = atMost(0.25, 0.12)

const CLIENT_NAMES: Readonly<Record<Client, string>> = {
  java: 'Java',
  librdkafka: 'librdkafka',
  'franz-go': 'franz-go',
  'franz-go-16k': 'franz-go, 16 KiB batches',
  'franz-go-128k': 'franz-go, 128 KiB batches',
  kafkajs: 'kafkajs',
}

function row(label: string, name: string, figure: string, targets?: Targets): Row {
  return { label, name, figure, unit: figure.split(' ').at(-1)!, targets }
}

function clientRows(action: ClientCase['action'], mode: Mode, figure: string, targets?: Targets): Row[] {
  return cases.flatMap((each) => {
    if (!('client' in each) || each.action !== action || each.mode !== mode) return []
    const label = `${CLIENT_NAMES[each.client]}${each.isTls ? ', TLS' : ''}${each.nodes === 3 ? ', three nodes' : ''}`
    if (targets !== PRODUCE.defaults[1]) return [row(label, each.name, figure, targets)]
    const ofOneNode = each.client === 'franz-go-128k' ? MEDIUM_BATCHES : targets
    return [row(label, each.name, figure, each.nodes === 3 ? REPLICATED : ofOneNode)]
  })
}

type Section = readonly [title: string, rows: readonly Row[]]

const sections: readonly Section[] = [
  ...MODES.map((mode) => [PRODUCE[mode][0], clientRows('produce', mode, 'MB/s', PRODUCE[mode][1])] as const),
  ["Produce, only Milena fsyncs: the broker's CPU", clientRows('produce', 'defaults', 'CPU s/GB', atMost(0.8, 0.5))],
  ["Produce, neither fsyncs: the broker's CPU", clientRows('produce', 'no-fsync', 'CPU s/GB', atMost(1, 0.25))],
  [
    'Consume',
    [...clientRows('consume', 'defaults', 'MB/s', CONSUME), row('Load generator', 'one/fetch', 'MB/s', CONSUME)],
  ],
  ['Queue: two share consumers receive and accept', clientRows('queue', 'defaults', 'MB/s')],
  [
    'Produce from the load generator',
    [
      row('p99 at 5,000 records/s, acks=all; only Milena fsyncs', 'one/latency', 'ack p99 ms', atMost(0.85, 0.5)),
      row('100-byte records, zstd, acks=all; only Milena fsyncs', 'one/zstd', 'MB/s', atLeast(1, 1.5)),
      row('The same with lz4', 'one/lz4', 'MB/s', atLeast(1, 1.5)),
      row('1 MB batches, acks=1', 'one/large-batches', 'MB/s', atLeast(0.9, 1.5)),
    ],
  ],
  [
    'Start and memory',
    [
      row('Start to first response', 'one/start', 'start to Metadata ms', atMost(0.08, 0.05)),
      row('Idle memory', 'one/start', 'idle MB', atMost(0.19, 0.15)),
      row('Memory under load (franz-go)', 'one/produce/franz-go/defaults', 'peak MB', MEMORY_UNDER_LOAD),
      row('Memory under load, three nodes and etcd', 'three/produce/franz-go/defaults', 'peak MB', MEMORY_UNDER_LOAD),
    ],
  ],
]

const COLUMNS = ['Case', 'Unit', 'Kafka', 'Milena', 'Ratio', 'Floor', 'Goal', 'Disk', 'CPU s/GB', 'Spread']

/** Has only the rows whose cases have run. */
export function measuredSections(runs: readonly Run[]): Section[] {
  return sections
    .map(([title, rows]): Section => [title, rows.filter(({ name }) => runs.some((run) => run.name === name))])
    .filter(([, rows]) => rows.length > 0)
}

export function comparisonTable({ machine, runs }: Results): Table {
  const rows = measuredSections(runs).flatMap(([title, measured]) => [
    COLUMNS.map((_, index) => (index === 0 ? `**${title}**` : '')),
    ...measured.map((each) => cells(each, runs)),
  ])
  return { title: `Milena beside Apache Kafka ${machine.kafka}`, columns: COLUMNS, rows }
}

/** NaN if any round has failed: the median of the others would hide the failure. */
function medianOf(runs: readonly Run[], name: string, kind: Kind, figure: string): number {
  return hasFailed(runs, name, kind) ? Number.NaN : median(valuesOf(runs, name, kind, figure))
}

function hasFailed(runs: readonly Run[], name: string, kind: Kind): boolean {
  return runs.some((run) => run.name === name && run.kind === kind && run.error !== undefined)
}

function cells({ label, name, figure, unit, targets }: Row, runs: readonly Run[]): string[] {
  const value = (kind: Kind, of = figure) => medianOf(runs, name, kind, of)
  const shown = (kind: Kind) => (hasFailed(runs, name, kind) ? 'failed' : format(value(kind)))
  const ratio = value('milena') / value('kafka')
  const isThroughput = unit === 'MB/s'
  // The nodes of a cluster write their replicas to the same disk.
  const replicas = cases.find((each) => each.name === name)?.nodes ?? 1
  const disk = isThroughput ? value('milena', 'disk MB/s') / replicas : value('milena', `disk p99 ${unit}`)
  const rounds = [valuesOf(runs, name, 'kafka', figure), valuesOf(runs, name, 'milena', figure)]
  return [
    label,
    unit,
    shown('kafka'),
    shown('milena'),
    format(ratio),
    ...verdicts(targets, ratio, value('milena') / disk),
    Number.isNaN(disk) ? '' : format(disk),
    isThroughput ? `${format(value('kafka', 'CPU s/GB'))} / ${format(value('milena', 'CPU s/GB'))}` : '',
    rounds.every(({ length }) => length > 1) ? `${Math.round(Math.max(...rounds.map(spread)) * 100)} %` : '',
  ]
}

function verdicts(targets: Targets | undefined, ratio: number, shareOfDisk: number): [floor: string, goal: string] {
  if (targets === undefined) return ['', '']
  const { sense, floor, goal, diskShare = Number.POSITIVE_INFINITY } = targets
  const meets = (bound: number) => (sense === '≥' ? ratio >= bound : ratio <= bound)
  const verdict = (bound: number) => `${sense} ${bound} ${Number.isNaN(ratio) ? '?' : meets(bound) ? '✓' : '✗'}`
  const isDiskBound = !meets(floor) && shareOfDisk >= diskShare
  return [isDiskBound ? `≥ ${diskShare} × disk ✓` : verdict(floor), verdict(goal)]
}

export function caption({ machine, seconds, scale, runs }: Results): string {
  const rounds = Math.max(...runs.map(({ round }) => round))
  const method = rounds === 1 ? 'One round' : `Medians of ${rounds} alternating rounds`
  return [
    `${describe(machine)}; Apache Kafka ${machine.kafka}.`,
    `${method}; a client is measured for at most ${format(seconds * scale)} s.`,
    ...(scale < 1 ? ['**The warm-up was shortened, so these figures are no fair comparison.**'] : []),
    'Records are 1 KiB, topics have 12 partitions, and a case has one node and no TLS unless its row says otherwise.',
    'Ratio is Milena ÷ Kafka.',
    "Floor and Goal are the project's bounds on the ratio of the medians, and ✓ means met. If only Milena fsyncs,",
    "0.8 of the disk's limit also meets the floor. Disk is that limit, measured right after the case: appends with an",
    "fsync each, divided by three for three nodes. CPU s/GB is the brokers', as Kafka / Milena. Spread is",
    '(max − min) ÷ median of the rounds, for the broker where it is larger.',
  ].join('\n')
}
