// The calls with which the backup coordinator passes a snapshot barrier through all brokers. A plan is UTF-8 JSON.

import { array, bool, bytes, float64, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { privateCall } from '../../network/peers/private-calls.ts'
import type { BarrierPositions } from './positions.ts'
import type { SavedPartition } from './snapshot.ts'
import type { TopicDefaults } from './topic-defaults.ts'

const V0 = versions(0, 0, { flexible: 0 })

export interface BarrierPlan {
  /** The ids of the topics, as in `Scope`. */
  readonly copied: readonly string[]
  readonly tiered: readonly string[]
  /**
   * A tiered partition uploads up to the barrier if its milena.remote.max.delay.ms is at most this. null means always.
   */
  readonly waitedMs: number | null
  /** The cluster has a master key, so copies are encrypted. */
  readonly isSealed: boolean
  /** How long the uploads may take. */
  readonly limitMs: number
  readonly packing: Packing
}

export interface Packing {
  /** The backup coordinator's marker, after which this barrier's packs are named. */
  readonly marker: string
  /** The keys of the earlier packs to which a report may refer. */
  readonly offered: readonly string[]
  /** As in `Scope`. Every barrier then needs the tiered topics' last records too. */
  readonly isBackup: boolean
  /** By broker, the id of the last barrier whose report the backup coordinator has. */
  readonly knownIds: Readonly<Record<number, string>>
}

export interface PartitionReport {
  readonly leaderEpoch: number
  /** Absent for a coordinator's partition, and if the records before the barrier are not all in the bucket. */
  readonly saved?: SavedPartition
  /** The catalog's revisions of the manifests in `saved`. */
  readonly revisions?: { readonly tier: number; readonly copy: number }
  /** Why the partition is not saved. Absent if its uploads are merely not due. */
  readonly problem?: string
}

export interface BarrierReport {
  readonly metadataOffset: number
  readonly defaults: TopicDefaults
  readonly positions: BarrierPositions
  /** By `partitionKey`. */
  readonly partitions: ReadonlyMap<string, PartitionReport>
  /** The keys of the packs that the broker's tails use, also those of partitions that are not saved. */
  readonly packs: readonly string[]
}

export const BARRIER_STEPS = ['positions', 'records', 'release'] as const

/** Ends any earlier barrier. */
export const PrepareBarrier = privateCall('PrepareCut', V0, { id: string(), plan: bytes() }, { isValid: bool() })

export const AdvanceBarrier = privateCall('AdvanceCut', V0, { id: string(), step: string() }, { isValid: bool() })

/** Waits a moment for the report. Its `size` is 0 until the uploads have ended. */
export const ReadBarrier = privateCall(
  'ReadCut',
  V0,
  { id: string(), position: int32() },
  { isValid: bool(), size: int32(), part: bytes() },
)

/** The newest restore point has these tiered records, so they may leave the disk. */
export const NoteSaved = privateCall(
  'NoteSaved',
  V0,
  { partitions: array({ topicId: uuid(), index: int32(), endOffset: float64() }) },
  {},
)
