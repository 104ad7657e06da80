// What a log needs of its records in tiered storage. broker/tiering/ implements it for the partitions that a broker
// leads.
//
//   earliestOffset          logStartOffset      endOffset        logEndOffset
//         ├───────── in the bucket ─┼───────────────┤                 │
//                                   ├──────────── on disk ────────────┤
//
// The log on disk stays an ordinary log, whose start is the start of the local tier. Replication, recovery and repair
// see only that log, so a new replica copies only the local records. Consumers read from `earliestOffset` on.

import type { Segment } from '../segment/segment.ts'
import type { AbortedTransaction } from '../segment/transaction-index.ts'
import type { ReadDone } from './read/log-reader.ts'
import type { OffsetAndTimestamp } from './read/time-search.ts'

export interface RemoteTier {
  /**
   * Never above the first offset in the bucket, so that nobody skips a record. It is exact after `whenCurrent`, and
   * then Infinity if the bucket has no records.
   */
  readonly startOffset: number
  /** The records below this offset are recorded as uploaded or as deleted. */
  readonly endOffset: number
  /** The records below this offset are in a restore point, or deleted. Only those may be removed from the disk. */
  readonly evictableOffset: number
  /** The bytes of the records below `endOffset`. */
  readonly size: number
  /** A new leader has yet to learn what its predecessor has uploaded. Rejects with DiskError. */
  whenCurrent(): Promise<void>
  /**
   * Whether a read at this offset would complete at once, with records or an error. If not, the records are loaded,
   * and the partition's watchers are notified when that ends.
   */
  isLoaded(offset: number): boolean
  /** Batches as they are stored. It waits for the store, and fails rather than skips records. */
  read(offset: number, maxSize: number, endOffset: number, minOneBatch: boolean, done: ReadDone): void
  /** To be called when a read at `offset` has just completed. null if that read was not from the bucket. */
  abortedTransactions(offset: number, upperBound: number): AbortedTransaction[] | null
  /** The first record below `endOffset` with this timestamp or a later one. Rejects with DiskError, KeyUnavailable. */
  offsetForTimestamp(timestamp: number, endOffset: number): Promise<OffsetAndTimestamp | null>
  /** The record below `endOffset` with the highest timestamp, if that is at least `minTimestamp`. Rejects likewise. */
  offsetOfMaxTimestamp(minTimestamp: number, endOffset: number): Promise<OffsetAndTimestamp | null>
  /** The local records below this offset are past the retention of both tiers, whether they are uploaded or not. */
  onExpired(offset: number): void
  /** Durably gives up the records below `offset`, which must be committed, in both tiers. Rejects with DiskError. */
  deleteBefore(offset: number): Promise<void>
}

interface TieredLog {
  readonly remote: RemoteTier | null
  readonly logStartOffset: number
}

interface SizedLog extends TieredLog {
  readonly segments: readonly Segment[]
  readonly logEndOffset: number
  readonly size: number
}

/** Counts a record that is in both tiers once. It reads no file, so the segment at the bucket's end is estimated. */
export function sizeOfBothTiers({ remote, segments, logEndOffset, size }: SizedLog): number {
  if (remote === null || remote.size === 0) return size
  const offset = remote.endOffset
  return segments.reduce((all, { baseOffset, indexes, size }, index) => {
    const endOffset = segments[index + 1]?.baseOffset ?? logEndOffset
    if (endOffset <= offset) return all
    if (baseOffset >= offset) return all + size
    if (indexes.offset.isLoaded) return all + size - indexes.offset.lookup(offset)
    return all + Math.round((size * (endOffset - offset)) / (endOffset - baseOffset))
  }, remote.size)
}

type Search = () => Promise<OffsetAndTimestamp | null>

/** Repeats the search if records have left the disk meanwhile, because each tier may then have missed them. */
export async function searchBothTiers(
  log: TieredLog,
  local: Search,
  both: (remote: RemoteTier, localStart: number) => ReturnType<Search>,
): ReturnType<Search> {
  for (;;) {
    const { remote, logStartOffset } = log
    if (remote === null) return await local()
    const found = await both(remote, logStartOffset)
    if (log.logStartOffset === logStartOffset) return found
  }
}
