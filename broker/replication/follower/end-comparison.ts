// Finds where a log diverges from its source's if leader epochs cannot tell, because messages of the old formats have
// none. The replica fetches records that it already has, and compares them. Nothing is truncated until that has ended.
//
//   own      a b c d e f        The comparison covers the last record, and all above the high watermark.
//   source   a b c x y z …      After each difference it looks further back, until a range is equal.
//                  └ endOffset
//
// Only an equal record confirms its batch and those before it. An end that the source has compacted counts as
// different. A damaged end is decided by the records before it, because the other log may have its only sound copy.

import { batchLeaderEpoch } from '../../../protocol/records/batch.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import type { LogRecord } from '../../../protocol/records/log-record.ts'
import { readBatch } from '../../../protocol/records/record.ts'
import type { Log } from '../../../storage/log/log.ts'
import { readBlocking } from '../../../storage/log/read/read-once.ts'
import type { FollowedLog, Replica, SourceResponse } from '../role.ts'

/** In offsets. Messages of format 0 have no timestamp, so a few of them may be equal by chance. */
const FIRST_STEP_BACK = 1000

/** A batch that its leader epoch identifies, or one record of a batch that has none. */
interface Item {
  readonly offset: number
  readonly lastOffset: number
  readonly batch: { readonly baseOffset: number; readonly lastOffset: number }
  /** null stands for the offsets at the end of a batch whose records compaction has removed. */
  readonly identity: number | LogRecord | null
}

export class EndComparison {
  /** The next offset to fetch. It lies before the leader's epoch, so that fetch cannot bring a replica into the ISR. */
  offset: number
  /** The source lacks the log's records from here on. */
  endOffset: number
  /** The source's offsets apply only after the comparison, and a fetch session does not send them again. */
  reported = { logStartOffset: 0, highWatermark: -1 }
  /** The source has had all records below this offset, because it was elected from an ISR with this replica. */
  readonly #trustedEndOffset: number
  /** A source that sends nothing may end in a gap up to here, unless it has already shown later records. */
  #gapEndOffset: number
  readonly #log: Log
  #stepBack = FIRST_STEP_BACK
  /** `lackedOffset`: the source has none of the records that were compared from this batch on. */
  #range: { readonly offset: number; equalBatch?: Item['batch']; lackedOffset?: number }

  constructor({ log, isInSync }: Replica, { epochs, endOffset }: FollowedLog) {
    const { logStartOffset, highWatermark, logEndOffset } = log
    // A Kafka that still writes the old formats does not tell where its leadership began.
    this.endOffset = epochs.length === 0 && endOffset === 0 ? highWatermark : Math.min(logEndOffset, endOffset)
    const committedOffset = Math.min(highWatermark, epochs[0]?.startOffset ?? this.endOffset)
    this.offset = Math.max(logStartOffset, Math.min(committedOffset, this.endOffset - 1))
    this.#trustedEndOffset = isInSync ? committedOffset : 0
    this.#gapEndOffset = committedOffset
    this.#log = log
    this.#range = { offset: this.offset }
  }

  get isDone(): boolean {
    return this.offset >= this.endOffset
  }

  /** Either log is damaged at `offset`. */
  skipDamage(): void {
    this.offset = Math.max(this.offset + 1, this.endOffset - 1)
    this.#conclude()
  }

  /** Takes the source's batches from `offset` on, and blocks to read as much of the log. Throws DiskError. */
  take({ batches, logStartOffset, highWatermark }: SourceResponse): void {
    this.reported = { logStartOffset, highWatermark }
    try {
      if (batches.length > 0) this.#compare(batches)
      else if (this.#log.integrity.mayHaveGaps) this.offset = Math.max(this.offset, this.#gapEndOffset)
      this.#conclude()
    } catch (error) {
      if (!(error instanceof CorruptBatch)) throw error
      this.skipDamage()
    }
  }

  #compare(batches: Uint8Array): void {
    const stored = readBlocking(this.#log, this.offset, batches.length)
    if (stored === null) throw new CorruptBatch('the log is damaged')
    if (stored.length === 0) this.offset = this.endOffset
    const others = itemsOf(batches)
    let other = others.next().value
    for (const own of itemsOf(stored)) {
      if (own.batch.lastOffset < this.offset) continue
      this.offset = Math.max(this.offset, own.offset)
      while (other && other.lastOffset < own.offset) other = others.next().value
      if (!other || this.isDone) return
      const verdict = this.#verdictOn(own, other)
      if (verdict === 'different') {
        this.#lookBackFrom(own.batch.baseOffset)
        return
      }
      if (verdict === 'equal') this.#range = { offset: this.#range.offset, equalBatch: own.batch }
      else if (own.identity !== null && own.batch !== this.#range.equalBatch && own.offset >= this.#trustedEndOffset)
        this.#range.lackedOffset ??= own.batch.baseOffset
      this.offset = Math.max(this.offset, own.lastOffset + 1)
    }
  }

  #verdictOn(own: Item, other: Item): 'equal' | 'different' | 'compacted' {
    if (other.offset > own.lastOffset) return 'compacted'
    // Batches are truncated and appended whole, so the common part has to end between two of them in both logs.
    if (Math.max(own.batch.lastOffset, other.batch.lastOffset) >= this.endOffset) return 'different'
    if (own.identity === null || other.identity === null) return 'compacted'
    return areIdentical(own.identity, other.identity) ? 'equal' : 'different'
  }

  /** At the end of a range, begins a longer one unless this one has decided. */
  #conclude(): void {
    const { offset, equalBatch, lackedOffset } = this.#range
    const isDecided =
      lackedOffset === undefined && (equalBatch || offset <= Math.max(this.#log.logStartOffset, this.#trustedEndOffset))
    if (this.isDone && !isDecided) this.#lookBackFrom(lackedOffset ?? this.endOffset)
  }

  #lookBackFrom(endOffset: number): void {
    if (endOffset < this.endOffset) this.#gapEndOffset = 0
    this.endOffset = endOffset
    this.offset = Math.max(this.#log.logStartOffset, endOffset - this.#stepBack)
    this.#stepBack *= 2
    this.#range = { offset: this.offset }
  }
}

function areIdentical(left: number | LogRecord, right: number | LogRecord): boolean {
  if (typeof left === 'number' || typeof right === 'number') return left === right
  return left.timestamp === right.timestamp && areEqual(left.key, right.key) && areEqual(left.value, right.value)
}

function areEqual(left: Uint8Array | null, right: Uint8Array | null): boolean {
  return left === null || right === null ? left === right : Buffer.compare(left, right) === 0
}

/** Replicas compact at different times, so equal records may be stored in different bytes. Throws CorruptBatch. */
function* itemsOf(bytes: Uint8Array): Generator<Item, undefined> {
  for (const cursor = cursorOver(bytes); cursor.next();) {
    if (!cursor.verifyCrc()) throw new CorruptBatch('the checksum does not match')
    const { view, position, baseOffset, lastOffset } = cursor
    const batch = { baseOffset, lastOffset }
    const epoch = batchLeaderEpoch(view, position)
    if (epoch !== NO_LEADER_EPOCH) {
      yield { offset: baseOffset, lastOffset, batch, identity: epoch }
      continue
    }
    const records = readBatch(bytes, view, position)
    for (const record of records) yield { offset: record.offset, lastOffset: record.offset, batch, identity: record }
    const offset = (records.at(-1)?.offset ?? baseOffset - 1) + 1
    if (offset <= lastOffset) yield { offset, lastOffset, batch, identity: null }
  }
}
