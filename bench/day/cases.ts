// The loads of an ordinary day, and the clusters that take them. test/clients/go/day plays the loads.

import type { Kind } from '../load/broker.ts'
import type { Machine } from '../machine.ts'
import type { Figures } from '../statistics.ts'

export const PARTS = {
  quiet: 'Nothing',
  fleet: '100 services, each with a producer and a group',
  transactions: '100 transactions per second',
  bulk: 'A producer of 40 MB/s',
  'bulk-zstd': 'A producer of 60,000 records/s, with zstd',
  replay: 'A replay of 600 MB from the disk',
  logins: '500 logins at once',
  monitor: 'A lag monitor',
  topics: 'Creating and deleting 25 topics',
  compaction: '30,000 records/s into a compacted topic',
  'many-logins': '3,000 logins at once',
} as const

export type Part = keyof typeof PARTS

export interface Side {
  readonly label: string
  readonly kind: Kind
  /** These partitions are idle, except in the part `fleet`. */
  readonly partitions: number
  readonly checkout?: string
}

export interface Case {
  readonly nodes: 1 | 3
  /** The bystander's records per second. */
  readonly rate: number
  readonly parts: readonly Part[]
  /** A ratio is the second side's figure ÷ the first's. */
  readonly sides: readonly [Side, Side]
}

const besideKafka = (partitions: number): Case['sides'] => [
  { label: 'Kafka', kind: 'kafka', partitions },
  { label: 'Milena', kind: 'milena', partitions },
]

export const CASES: Readonly<Record<string, Case>> = {
  one: {
    nodes: 1,
    rate: 200,
    parts: ['quiet', 'fleet', 'bulk', 'replay', 'logins', 'monitor', 'compaction'],
    sides: besideKafka(1200),
  },
  three: { nodes: 3, rate: 50, parts: ['quiet'], sides: besideKafka(100) },
  idle: {
    nodes: 3,
    rate: 50,
    parts: ['quiet'],
    sides: [
      { label: '100 partitions', kind: 'milena', partitions: 100 },
      { label: '12,000 partitions', kind: 'milena', partitions: 12_000 },
    ],
  },
}

/** One side's figures in one round, by part. */
export type Round = Readonly<Record<string, Figures>>

export interface Results {
  readonly machine: Machine & { readonly kafka: string }
  readonly seconds: number
  readonly sides: readonly {
    readonly label: string
    /** The brokers' CPU time in each step of the warm-up. */
    readonly warmUpCpuMs: readonly number[]
    readonly rounds: readonly Round[]
  }[]
}
