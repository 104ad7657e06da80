// The cases of the sustained benchmark, and how a round's counters become its figures.

import { RECORD_SIZE } from '../compare/cases.ts'
import type { Figures } from '../statistics.ts'
import { VOLUME_LIMITS, type Writes } from './volume.ts'

export const NODE_COUNTS = [1, 3] as const
export type NodeCount = (typeof NODE_COUNTS)[number]

/** The Java client's default, which Milena may write twice, and a size that it always writes once. */
export const BATCH_SIZES_KIB = [16, 256] as const
export type BatchSizeKiB = (typeof BATCH_SIZES_KIB)[number]

export const caseName = (nodes: NodeCount, batchKiB: BatchSizeKiB) => `${nodes === 1 ? 'one' : 'three'}/b${batchKiB}k`

/** A resource of which at least this share is in use counts as the bottleneck. */
const SATURATED_SHARE = 0.9

/** Counters at one moment of a round. */
export interface Sample {
  readonly seconds: number
  readonly producedRecords: number
  readonly consumedRecords: number
  /** One entry for each node's volume. */
  readonly writes: readonly Writes[]
  readonly brokerCpuSeconds: number
  /** The busy time of the machine's average core, which includes the clients and the kernel's work for the volumes. */
  readonly busySeconds: number
}

/** The disk's figures are those of the average volume, and the CPU time is the sum of all nodes. */
export function figuresBetween(first: Sample, last: Sample): Figures {
  const growth = (counter: (sample: Sample) => number) => counter(last) - counter(first)
  const ofAverageVolume = (field: keyof Writes) =>
    growth(({ writes }) => writes.reduce((sum, each) => sum + each[field], 0) / writes.length)
  const seconds = growth((sample) => sample.seconds)
  const producedSize = growth((sample) => sample.producedRecords) * RECORD_SIZE
  if (producedSize === 0) throw new Error('no record was acknowledged during the round')
  return {
    'produced MB/s': producedSize / 1e6 / seconds,
    'consumed MB/s': (growth((sample) => sample.consumedRecords) * RECORD_SIZE) / 1e6 / seconds,
    'disk MB/s': ofAverageVolume('bytes') / 1e6 / seconds,
    'disk bytes/byte': ofAverageVolume('bytes') / producedSize,
    'disk operations/s': ofAverageVolume('operations') / seconds,
    'CPU s/GB': (growth((sample) => sample.brokerCpuSeconds) * 1e9) / producedSize,
    'machine busy share': growth((sample) => sample.busySeconds) / seconds,
  }
}

export type Bottleneck = 'disk throughput' | 'disk operations' | 'CPU' | 'waiting'

/** `waiting` means that no resource is used up, so the time that each request takes limits the producer. */
export function bottleneckOf(figure: (name: string) => number): Bottleneck {
  if (figure('disk MB/s') * 1e6 >= SATURATED_SHARE * VOLUME_LIMITS.bytesPerSecond) return 'disk throughput'
  if (figure('disk operations/s') >= SATURATED_SHARE * VOLUME_LIMITS.operationsPerSecond) return 'disk operations'
  return figure('machine busy share') >= SATURATED_SHARE ? 'CPU' : 'waiting'
}
