// Reads the original records of dead letters, one chunk at a time: a change may produce many letters, and they often
// share batches.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { OffsetRange } from '../../../../protocol/offset-ranges.ts'
import { isControl } from '../../../../protocol/records/batch.ts'
import { eachBatch } from '../../../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../../../protocol/records/errors.ts'
import { type Headers, memorySizeOf } from '../../../../protocol/records/headers.ts'
import type { LogRecord } from '../../../../protocol/records/log-record.ts'
import { copyRecord, MAX_WALKED_SIZE, walkRecords } from '../../../../protocol/records/record.ts'
import { type ReadDone, STALE_READ } from '../../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../../storage/log/read/read-once.ts'
import type { ReadableLog } from '../../../replication/partition.ts'

const READ_SIZE = 1024 * 1024
/** A chunk ends with the record that reaches this size. */
const MAX_COPIED_SIZE = 4 * 1024 * 1024

export class SourceRecords {
  /** The log is looked up for each read: retries can last minutes, and a move between directories replaces it. */
  readonly #partition: { readonly log: ReadableLog }
  /** Ascending. */
  readonly #wanted: readonly OffsetRange[]
  /** The wanted records of the last chunk read, and the chunk's offset range. */
  #records = new Map<number, LogRecord & Headers>()
  #from = 0
  #end = 0
  /** What the records of the chunk take in memory, in bytes. */
  size = 0

  constructor(partition: { readonly log: ReadableLog }, wanted: readonly OffsetRange[]) {
    this.#partition = partition
    this.#wanted = wanted
  }

  has(offset: number): boolean {
    return offset >= this.#from && offset < this.#end
  }

  /** Undefined if the record was deleted or cannot be parsed. */
  get(offset: number): (LogRecord & Headers) | undefined {
    return this.#records.get(offset)
  }

  /** The records of the last chunk must then be read again, or they would count as deleted. */
  forget(): void {
    this.#records = new Map()
    this.#end = this.#from
    this.size = 0
  }

  /** Reads the chunk that starts at this offset. Rejects if the disk or a key fails, or the log is damaged. */
  async read(offset: number): Promise<void> {
    this.forget()
    const { log } = this.#partition
    const from = Math.max(offset, log.earliestOffset)
    if (offset < from && log.config.isTiered && log.remote === null) {
      throw new Error(`the offset ${offset} may be in tiered storage, which only the leader reads`)
    }
    // A new leader's high watermark lags. The read would return nothing, and the record would count as deleted.
    if (offset === from && from >= log.highWatermark && from < log.logEndOffset) {
      throw new Error(`the offset ${offset} is above the high watermark`)
    }
    const read = (done: ReadDone) => log.read(from, READ_SIZE, log.highWatermark, true, done)
    const end = await readOnce(read, (errorCode, slices, _size, nextOffset) => {
      if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE) {
        throw new Error('the source records cannot be read')
      }
      if (nextOffset === STALE_READ) return null
      return errorCode === ErrorCode.NONE ? this.#collect(slices, from) : from
    })
    // The log was truncated or moved during the read, which returned nothing.
    if (end === null || (end === from && log !== this.#partition.log)) return await this.read(offset)
    this.#from = offset
    this.#end = Math.max(end, offset + 1)
  }

  /** Returns the offset after the last record that was looked at. */
  #collect(slices: readonly Uint8Array[], from: number): number {
    const wanted = this.#wanted
    let end = from
    let index = 0
    let walkedSize = 0
    /** The first range that does not end before `offset`, which only grows. */
    const rangeFrom = (offset: number): OffsetRange | undefined => {
      while (index < wanted.length && wanted[index]!.lastOffset < offset) index++
      return wanted[index]
    }
    for (const cursor of eachBatch(slices)) {
      const { bytes, view, position } = cursor
      const range = rangeFrom(cursor.baseOffset)
      if (range === undefined || walkedSize >= MAX_WALKED_SIZE || this.size >= MAX_COPIED_SIZE) return end
      end = cursor.lastOffset + 1
      if (range.firstOffset >= end || isControl(view, position)) continue
      const start = Math.max(from, range.firstOffset)
      walkedSize += walkReadable(bytes, view, position, start, (record, headers, headersSize) => {
        const first = rangeFrom(record.offset)?.firstOffset
        if (first === undefined || record.offset < first) return first !== undefined
        const copy = copyRecord(record, headers, headersSize)
        this.#records.set(record.offset, copy)
        this.size += memorySizeOf(copy)
        if (this.size >= MAX_COPIED_SIZE) end = record.offset + 1
        return this.size < MAX_COPIED_SIZE
      })
    }
    return end
  }
}

/** A batch with a valid checksum can still hold records that cannot be parsed. */
export function walkReadable(...parameters: Parameters<typeof walkRecords>): number {
  try {
    return walkRecords(...parameters)
  } catch (error) {
    if (!(error instanceof CorruptBatch)) throw error
    return 0
  }
}
