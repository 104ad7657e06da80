// Finds where a log diverges from its source's if leader epochs cannot tell, because messages of the old formats have
// none. The replica fetches records that it already has, and compares them. Nothing is truncated until that has ended.
//
//   own      a b c d e f        The comparison covers the last record, and all above the high watermark.
//   source   a b c x y z …      After each difference it looks further back, until a stretch is equal.
//                  └ endOffset

import { DiskError } from '../../host/disk.ts'
import { releaseAll } from '../../host/memory/slab.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { batchLeaderEpoch, viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../protocol/records/errors.ts'
import { NO_LEADER_EPOCH } from '../../protocol/records/layout.ts'
import type { LogRecord } from '../../protocol/records/log-record.ts'
import { readBatch } from '../../protocol/records/record.ts'
import type { Log } from '../../storage/log/log.ts'
import type { FollowedLog, SourceResponse } from './role.ts'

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
  /** A record below this offset that the source does not have counts as compacted there. */
  readonly #trustedEndOffset: number
  #stepBack = FIRST_STEP_BACK

  constructor({ logStartOffset, highWatermark, logEndOffset }: Log, { epochs, endOffset }: FollowedLog) {
    const [first] = epochs
    // A Kafka that still writes the old formats does not tell where its leadership began.
    this.endOffset = first === undefined && endOffset === 0 ? highWatermark : Math.min(logEndOffset, endOffset)
    this.#trustedEndOffset = first === undefined ? this.endOffset : Math.min(highWatermark, first.startOffset)
    this.offset = Math.max(logStartOffset, Math.min(highWatermark, this.#trustedEndOffset, this.endOffset - 1))
  }

  get isDone(): boolean {
    return this.offset >= this.endOffset
  }

  /** Damage in either log is no reason to give records up, so the last one has to decide alone. */
  skipDamage(): void {
    this.offset = Math.max(this.offset + 1, this.endOffset - 1)
  }

  /** Takes the source's batches from `offset` on, and blocks to read as much of the log. Throws DiskError. */
  take(log: Log, { batches, logStartOffset, highWatermark }: SourceResponse): void {
    this.reported = { logStartOffset, highWatermark }
    // Once a difference is found, the source is known to have later records.
    const mayEndInGap = log.integrity.mayHaveGaps && this.#stepBack === FIRST_STEP_BACK
    try {
      if (batches.length > 0) this.#compare(log, batches)
      else if (mayEndInGap) this.offset = Math.max(this.offset, this.#trustedEndOffset)
    } catch (error) {
      if (!(error instanceof CorruptBatch)) throw error
      this.skipDamage()
    }
  }

  #compare(log: Log, batches: Uint8Array): void {
    const stored = readStored(log, this.offset, batches.length)
    if (stored.length === 0) this.offset = this.endOffset
    const others = itemsOf(batches)
    let other = others.next().value
    for (const own of itemsOf(stored)) {
      if (own.lastOffset < this.offset) continue
      this.offset = Math.max(this.offset, own.offset)
      while (other && other.lastOffset < own.offset) other = others.next().value
      if (!other || this.isDone) return
      if (!this.#matches(own, other)) {
        this.endOffset = own.batch.baseOffset
        this.offset = Math.max(log.logStartOffset, this.endOffset - this.#stepBack)
        this.#stepBack *= 2
        return
      }
      this.offset = own.lastOffset + 1
    }
  }

  #matches(own: Item, other: Item): boolean {
    if (other.offset > own.lastOffset) return own.offset < this.#trustedEndOffset
    // Batches are truncated and appended whole, so the common part has to end between two of them in both logs.
    if (Math.max(own.batch.lastOffset, other.batch.lastOffset) >= this.endOffset) return false
    const [left, right] = [own.identity, other.identity]
    if (typeof left === 'number' || typeof right === 'number') return left === right
    if (left === null || right === null) return left === null || own.offset < this.#trustedEndOffset
    return left.timestamp === right.timestamp && areEqual(left.key, right.key) && areEqual(left.value, right.value)
  }
}

function areEqual(left: Uint8Array | null, right: Uint8Array | null): boolean {
  return left === null || right === null ? left === right : Buffer.compare(left, right) === 0
}

/** Replicas compact at different times, so equal records may be stored in different bytes. Throws CorruptBatch. */
function* itemsOf(bytes: Uint8Array): Generator<Item, undefined> {
  const cursor = new BatchCursor()
  for (cursor.reset(bytes, viewOf(bytes), 0, bytes.length); cursor.next(); ) {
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

/** Throws CorruptBatch or DiskError. */
function readStored(log: Log, offset: number, maxSize: number): Uint8Array {
  let read = { errorCode: ErrorCode.NONE as number, bytes: new Uint8Array(0) }
  log.readSync(Math.max(offset, log.logStartOffset), maxSize, log.logEndOffset, true, (errorCode, slices) => {
    read = { errorCode, bytes: Buffer.concat(slices) }
    releaseAll(slices)
  })
  if (read.errorCode === ErrorCode.NONE) return read.bytes
  if (read.errorCode === ErrorCode.CORRUPT_MESSAGE) throw new CorruptBatch('the log is damaged')
  throw new DiskError('failed', log.directory, `a read has failed with ${errorName(read.errorCode)}`)
}
