// Finds out whether the source still holds the log that was copied, by comparing the last records that both sides have.
// That detects a truncation after which the source has grown again, and a topic that was created anew, on every version
// of Kafka and without any stored state.
//
// The last copied record usually decides. If compaction has removed it, ever longer ranges before it are read.

import { responseError } from '../../../client/errors.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchRecordCount, viewOf } from '../../../protocol/records/batch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { copyHeaders, walkRecords } from '../../../protocol/records/record.ts'
import { type ReadDone, STALE_READ } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import type { ReadableLog } from '../../replication/partition.ts'
import type { SourceBatch } from './batches.ts'

const RANGE_GROWTH = 16
/** Of a batch with more records, the last ones are compared. */
const MAX_COMPARED = 1000

/** `unknown`: no record is left on both sides. A number is an offset at which the records differ. */
export type Verdict = 'same' | 'unknown' | number

export class Comparison {
  /** Where the source has to be read next. */
  offset: number
  readonly #endOffset: number
  #startOffset: number
  #range: { readonly fromOffset: number; readonly toOffset: number }
  #hasMatch = false

  /** The offsets are those of the copy. */
  constructor(startOffset: number, endOffset: number) {
    this.#startOffset = startOffset
    this.#endOffset = endOffset
    this.offset = Math.max(startOffset, endOffset - 1)
    this.#range = { fromOffset: this.offset, toOffset: endOffset }
  }

  /** The source has deleted the records below this offset. */
  skipTo(sourceStartOffset: number): void {
    this.#startOffset = Math.max(this.#startOffset, sourceStartOffset)
    this.offset = Math.max(this.offset, sourceStartOffset)
  }

  /** Takes what was fetched from `offset`, and needs it only during the call. Resolves to null if it needs more. */
  async take(log: ReadableLog, batches: readonly SourceBatch[]): Promise<Verdict | null> {
    const { fromOffset, toOffset } = this.#range
    const last = batches.findLast((one) => one.baseOffset < toOffset && batchRecordCount(one.view, one.position) > 0)
    const theirs = last
      ? digestsOf(last.bytes, last.position, log.earliestOffset, this.#endOffset)
      : new Map<number, string>()
    this.offset = Math.max(this.offset, batches.at(-1)?.endOffset ?? 0)
    const lastOffset = [...theirs.keys()].at(-1)
    if (lastOffset !== undefined) {
      for (const [offset, digest] of digestsOf(await readBatchAt(log, lastOffset), 0, 0, lastOffset + 1)) {
        if (!theirs.has(offset)) continue
        if (theirs.get(offset) !== digest) return offset
        this.#hasMatch = true
      }
    }
    if (this.offset < toOffset) return null
    if (this.#hasMatch) return 'same'
    if (fromOffset <= this.#startOffset) return 'unknown'
    this.offset = Math.max(this.#startOffset, this.#endOffset - RANGE_GROWTH * (this.#endOffset - fromOffset))
    this.#range = { fromOffset: this.offset, toOffset: fromOffset }
    return null
  }
}

/** By offset. Compaction on either side may have rebuilt the batch, so its bytes cannot be compared. */
function digestsOf(bytes: Uint8Array, position: number, fromOffset: number, toOffset: number): Map<number, string> {
  const digests = new Map<number, string>()
  if (bytes.length === 0) return digests
  const recent: number[] = []
  let count = 0
  walkRecords(bytes, viewOf(bytes), position, fromOffset, ({ offset }) => {
    if (offset < toOffset) recent[count++ % MAX_COMPARED] = offset
    return offset < toOffset
  })
  walkRecords(
    bytes,
    viewOf(bytes),
    position,
    Math.min(...recent),
    ({ offset, timestamp, key, value }, headers, size) => {
      if (offset >= toOffset || digests.size === MAX_COMPARED) return false
      const checksums = [key, value, copyHeaders(headers, size)].map((part) => part && crc32c(part))
      digests.set(offset, `${timestamp} ${checksums}`)
      return true
    },
  )
  return digests
}

function readBatchAt(log: ReadableLog, offset: number): Promise<Uint8Array> {
  const read = (done: ReadDone) => log.read(offset, 1, log.writtenEndOffset, true, done)
  return readOnce(read, (errorCode, slices, _size, nextOffset) => {
    const outcome = nextOffset === STALE_READ ? ErrorCode.OFFSET_NOT_AVAILABLE : errorCode
    if (outcome !== ErrorCode.NONE) throw responseError({ errorCode: outcome }, `offset ${offset} of the copy`)
    return Buffer.concat(slices)
  })
}
