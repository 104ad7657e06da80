// Compares the transaction index file of a segment with its markers, during one scan of the whole segment.
//
// From the producer snapshot at the segment's start, a replay gives exactly the entries of the file. Without one, or
// after compaction, a transaction may have begun earlier than the segment shows.

import * as batch from '../../../protocol/records/batch.ts'
import { TRANSACTION_INDEX_SUFFIX } from '../../file-names.ts'
import { ProducerState, readMarker } from '../../producers/producer-state.ts'
import type { Segment } from '../../segment/segment.ts'
import type { SegmentScanner } from '../../segment/segment-scanner.ts'
import { type AbortedTransaction, TransactionIndex } from '../../segment/transaction-index.ts'
import type { RepairedLog } from './segment-repair.ts'

const MISMATCH = 'the transaction index does not match the markers'

export class TransactionWalk {
  readonly #log: RepairedLog
  readonly #baseOffset: number
  readonly #entries: readonly AbortedTransaction[]
  #nextEntry = 0
  /** null until the first transactional batch: most segments have none. */
  #replay: { readonly producers: ProducerState; readonly isExact: boolean } | null = null

  /** Throws DiskError. */
  constructor(log: RepairedLog, segment: Segment) {
    this.#log = log
    this.#baseOffset = segment.baseOffset
    this.#entries = new TransactionIndex(log.environment.host.disk, segment.path(TRANSACTION_INDEX_SUFFIX)).entries
  }

  /** Returns what is wrong, or null. Throws DiskError. */
  next({ bytes, view, at }: SegmentScanner): string | null {
    if (!batch.isTransactional(view, at)) return null
    this.#replay ??= this.#beginReplay()
    const { producers, isExact } = this.#replay
    if (!batch.isControl(view, at)) {
      if (batch.batchRecordCount(view, at) > 0) producers.apply(bytes, view, at)
      return null
    }
    const offset = batch.batchBaseOffset(view, at)
    const aborted = producers.apply(bytes, view, at)
    producers.onHighWatermark(offset + 1)
    const entry = this.#entries[this.#nextEntry]
    if (entry?.lastOffset !== offset) return aborted === null ? null : MISMATCH
    this.#nextEntry++
    const isSound = isExact
      ? entry.firstOffset === aborted?.firstOffset && entry.lastStableOffset === aborted.lastStableOffset
      : entry.firstOffset <= (aborted?.firstOffset ?? offset) && readMarker(bytes, view, at)?.isAbort !== false
    return isSound && entry.producerId === batch.batchProducerId(view, at) ? null : MISMATCH
  }

  /** After the last batch. */
  finish(): string | null {
    return this.#nextEntry === this.#entries.length ? null : MISMATCH
  }

  #beginReplay() {
    const { mayHaveGaps, snapshots, environment } = this.#log
    const empty = new ProducerState(environment.producerLimit)
    const known = mayHaveGaps ? null : this.#baseOffset === 0 ? empty : snapshots.at(this.#baseOffset)
    return { producers: known ?? empty, isExact: known !== null }
  }
}
