// Selects the journaled batches that recovery must append to a log after a crash, before the log is served.
//
//   segments   [ … a b c ✗                truncated at the first damaged batch
//   journal        b c │ d e │ f          d, e, f are appended; b and c are there
//
// Replay continues at the log's end, without a gap. The log's last batch must match the journal's copy, and the log
// must not have reached a later leader epoch than the batch. Otherwise another broker, such as Apache Kafka, has
// appended to the log since.

import { batchCrc, batchLeaderEpoch } from '../../../protocol/records/batch.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { MAX_DEPTH } from '../commit/sync-pacer.ts'
import type { JournalEntry } from './journal-contents.ts'

/** A batch at position `at` in `bytes`. */
export interface ReplayedBatch {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly at: number
  readonly size: number
  readonly baseOffset: number
  readonly lastOffset: number
  readonly maxTimestamp: number
  /** The batch's entry holds all records of the log from this offset up to the batch. */
  readonly entryOffset: number
}

export interface Replay {
  readonly batches: readonly ReplayedBatch[]
  /** The batches that are not replayed, although the log may lack them. */
  readonly left: readonly ReplayedBatch[]
  /** Why replay stopped early; null if every batch was replayed. */
  readonly reason: string | null
  /**
   * Set if records are missing before `left`. The gap is `torn` if only the last few entries follow it, because a power
   * failure during concurrent journal records leaves that too. Otherwise the missing records had been fsynced.
   */
  readonly gap?: 'torn' | 'lost'
}

/** The end of the log's own files, with the checksum of their last batch (null if unknown). */
export interface LogEnd {
  readonly offset: number
  readonly lastCrc: number | null
  /** The leader epoch at `offset`, according to the log's epoch cache. */
  epochOf(offset: number): number
}

const NOTHING: Replay = { batches: [], left: [], reason: null }

export function batchesBehind(end: LogEnd, entries: readonly JournalEntry[]): Replay {
  const batches: ReplayedBatch[] = []
  let next = end.offset
  const all = [...batchesOf(entries)]
  for (const [index, batch] of all.entries()) {
    if (batch.lastOffset < next) {
      const isLast = batch.lastOffset + 1 === end.offset && batches.length === 0
      if (isLast && end.lastCrc !== null && end.lastCrc !== batchCrc(batch.view, batch.at)) {
        const reason = `the batch at ${batch.baseOffset} differs between the journal and the log`
        return { batches: [], left: all, reason }
      }
      continue
    }
    // A follower copies the gaps that compaction has left in the leader's log.
    if (batch.baseOffset < next || batch.entryOffset > next) {
      const reason = `the log ends at ${next}, but the journal continues at ${batch.baseOffset}`
      const isAmongLast = entries.slice(1 - MAX_DEPTH).some((entry) => entry.batches === batch.bytes)
      const stopped = { batches, left: all.slice(index), reason }
      return batch.entryOffset > next ? { ...stopped, gap: isAmongLast ? 'torn' : 'lost' } : stopped
    }
    const epoch = batchLeaderEpoch(batch.view, batch.at)
    if (epoch >= 0 && epoch < end.epochOf(next)) {
      const reason = `the batch at ${next} has epoch ${epoch}, below the log's ${end.epochOf(next)}`
      return { batches, left: all.slice(index), reason }
    }
    batches.push(batch)
    next = batch.lastOffset + 1
  }
  return batches.length === 0 ? NOTHING : { batches, left: [], reason: null }
}

/** The offset from which on the journal holds the log's records; null if it has none. */
export function firstOffset(entries: readonly JournalEntry[]): number | null {
  for (const { entryOffset } of batchesOf(entries)) return entryOffset
  return null
}

/** Whether the journal has the batch that holds `offset`. */
export function holdsOffset(entries: readonly JournalEntry[], offset: number): boolean {
  for (const { baseOffset, lastOffset } of batchesOf(entries)) {
    if (baseOffset <= offset && offset <= lastOffset) return true
  }
  return false
}

export function bytesOf(batches: readonly ReplayedBatch[]): Uint8Array {
  return Buffer.concat(batches.map(({ bytes, at, size }) => bytes.subarray(at, at + size)))
}

export function* batchesOf(entries: readonly JournalEntry[]): Generator<ReplayedBatch> {
  for (const { batches: bytes, baseOffset: entryOffset, endOffset } of entries) {
    const cursor = cursorOver(bytes)
    while (cursor.next() && cursor.lastOffset < endOffset) {
      const { view, position: at, size, baseOffset, lastOffset, maxTimestamp } = cursor
      yield { bytes, view, at, size, baseOffset, lastOffset, maxTimestamp, entryOffset }
    }
  }
}
