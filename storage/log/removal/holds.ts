// Why a log keeps records that its retention or compaction would remove. Both ask this list, and operators see it.

import type { HoldReason } from '../../../protocol/messages/cluster/describe-holds.ts'
import type { LogPlace, StorageEnvironment } from '../../environment.ts'
import { parentOf } from '../../file-names.ts'

/** Each number is the offset from which that kind of removal has to wait. */
export interface Hold {
  readonly reason: HoldReason
  /** The expiry of records. A tiered log keeps them in the bucket, and may still evict them. */
  readonly retention?: number
  /** The removal of records from this disk. */
  readonly eviction?: number
  /** The files of segments that the log's start has passed. A full disk overrides this. */
  readonly files?: number
  readonly compaction?: number
  /** Any replacement of a segment, even by a repair or by a compaction that has begun. */
  readonly rewriting?: 0
  /** Tombstones and transaction markers, of which all stay or none. */
  readonly purging?: 0
}

export type Removal = Exclude<keyof Hold, 'reason'>

/** Infinity if nothing holds that kind of removal. */
export const heldFrom = (holds: readonly Hold[], removal: Removal): number =>
  holds.reduce((lowest, hold) => Math.min(lowest, hold[removal] ?? lowest), Number.POSITIVE_INFINITY)

interface HeldLog {
  readonly topic: string
  readonly local: Omit<LogPlace, 'topic'>
  readonly environment: StorageEnvironment
  readonly config: { readonly holds: readonly Hold[]; readonly isTiered: boolean }
  readonly listener: { readonly holds?: readonly Hold[]; readonly remote?: { readonly evictableOffset: number } | null }
}

/** Those of the topic, those that were placed on the partition, and those that follow from the broker's state. */
export function holdsOf({ config, environment, listener, topic, local: { partition, directory } }: HeldLog): Hold[] {
  const holds = [...config.holds, ...(listener.holds ?? [])]
  const letter = environment.heldOffset({ topic, partition, directory })
  if (Number.isFinite(letter)) holds.push({ reason: 'dead-letters', retention: letter, compaction: letter })
  const open = environment.openOffset({ topic, partition, directory })
  // On a full disk the groups may be unable to store their progress until retention has made room.
  const isFull = () => environment.space.reserveOf(parentOf(directory))?.isDiskFull === true
  if (Number.isFinite(open) && !isFull()) holds.push({ reason: 'queue', retention: open })
  const uncopied = environment.moves?.uncopiedOffset({ topic, partition, directory })
  if (Number.isFinite(uncopied)) holds.push({ reason: 'view', retention: uncopied, compaction: uncopied })
  const { remote } = listener
  if (remote || config.isTiered) holds.push({ reason: 'upload', eviction: remote?.evictableOffset ?? 0 })
  return holds
}

/** Only compaction waits for a transaction, so only a compacted log loads its producers for this. Throws DiskError. */
export function holdsOfCompacted(log: { holds: Hold[]; lastStableOffset: number; highWatermark: number }): Hold[] {
  const { holds, lastStableOffset, highWatermark } = log
  return lastStableOffset < highWatermark ? [...holds, { reason: 'transaction', compaction: lastStableOffset }] : holds
}
