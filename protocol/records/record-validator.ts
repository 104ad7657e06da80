/**
 * Validates the records of one produced batch and finds their largest timestamp, without allocating per record. The
 * uncompressed records are written to it whole or in chunks that may end anywhere. Source: DefaultRecord, LogValidator.
 *
 * Records that cannot be parsed throw CorruptBatch. Records that parse but break a rule are collected in `faults`.
 */

import { batchBaseTimestamp, batchRecordCount } from './batch.ts'
import { CorruptBatch } from './errors.ts'
import { MIN_RECORD_SIZE, NO_TIMESTAMP } from './layout.ts'
import { skipHeaders } from './record.ts'
import { NOT_SHORT, RecordReader, shortVarint, shortVarintEnd } from './varint.ts'

/**
 * Returns why a record is refused, or null. `headers` is positioned at the header count of a well-formed record, and
 * `keyStart` is the position of the key's length in the same bytes.
 */
export type RecordCheck = (headers: RecordReader, isKeyNull: boolean, now: number, keyStart: number) => string | null

export interface RecordRules {
  /** Compacted topics require keys. */
  readonly keysRequired: boolean
  /** In ms. A record without a timestamp passes both bounds. */
  readonly oldestTimestamp: number
  readonly newestTimestamp: number
  /** In uncompressed bytes. */
  readonly maxRecordSize: number
  readonly check?: RecordCheck | null
  /** For `check`. */
  readonly now?: number
}

export const NO_RULES: RecordRules = {
  keysRequired: false,
  oldestTimestamp: Number.NEGATIVE_INFINITY,
  newestTimestamp: Number.POSITIVE_INFINITY,
  maxRecordSize: Number.POSITIVE_INFINITY,
}

export interface RecordFault {
  /** The index of the record in its batch. */
  readonly index: number
  readonly kind: 'offset' | 'key' | 'timestamp' | 'check'
  readonly text: string
}

/** Faults reported for one batch; a client that got one record wrong may have got all wrong. */
export const MAX_FAULTS = 100

const MAX_VARINT_SIZE = 5
const EMPTY = new Uint8Array(0)

export class RecordValidator {
  /** At most one per record, as in Kafka. */
  readonly faults: RecordFault[] = []
  /** The largest timestamp of the records, relative to the batch's base timestamp. */
  maxTimestampDelta = Number.NEGATIVE_INFINITY
  readonly #rules: RecordRules
  readonly #count: number
  readonly #baseTimestamp: number
  #index = 0
  /** The beginning of a record that continues in the next chunk, and how many more bytes it needs at least. */
  #partial: Uint8Array = EMPTY
  #partialSize = 0
  #missingSize = 0

  /** `header` begins with the header of the batch. */
  constructor(header: DataView, rules: RecordRules) {
    this.#rules = rules
    this.#count = batchRecordCount(header, 0)
    this.#baseTimestamp = batchBaseTimestamp(header, 0)
  }

  /** Validates `chunk` from `start` on. */
  write(chunk: Uint8Array, start = 0): void {
    let position = start
    while (this.#partialSize > 0 && position < chunk.length) {
      const piece = chunk.subarray(position, position + this.#missingSize)
      position += piece.length
      this.#missingSize -= piece.length
      this.#keep(piece)
      if (this.#missingSize === 0 && this.#validateWhole(this.#partial, 0, this.#partialSize) > 0) this.#partialSize = 0
    }
    position = this.#validateWhole(chunk, position, chunk.length)
    if (position < chunk.length) this.#keep(chunk.subarray(position))
  }

  /** Called after the last chunk. */
  end(): void {
    if (this.#partialSize > 0) throw new CorruptBatch(`the batch ends inside record ${this.#index}`)
    if (this.#index < this.#count)
      throw new CorruptBatch(`the batch states ${this.#count} records and has ${this.#index}`)
  }

  #keep(piece: Uint8Array): void {
    const size = this.#partialSize + piece.length
    if (size > this.#partial.length) {
      // The stated length alone does not make the buffer large: it grows with the bytes that have arrived.
      const larger = new Uint8Array(Math.min(size + this.#missingSize, 16 * size))
      larger.set(this.#partial.subarray(0, this.#partialSize))
      this.#partial = larger
    }
    this.#partial.set(piece, this.#partialSize)
    this.#partialSize = size
  }

  /** Validates the records that lie wholly between two positions, and returns where they end. */
  #validateWhole(bytes: Uint8Array, start: number, end: number): number {
    const simpleEnd = this.#acceptSimple(bytes, start, end)
    if (simpleEnd === end) return end
    const reader = new RecordReader(bytes, simpleEnd, end)
    const { maxRecordSize } = this.#rules
    while (reader.position < end) {
      const { position } = reader
      if (this.#index === this.#count) throw new CorruptBatch(`bytes after the last of ${this.#count} records`)
      if (end - position < MAX_VARINT_SIZE) {
        // No record is this short, and its length may be incomplete.
        this.#missingSize = MAX_VARINT_SIZE - (end - position)
        return position
      }
      const size = reader.varint()
      if (size < MIN_RECORD_SIZE - 1) throw new CorruptBatch(`a record of stated length ${size}`)
      if (size > maxRecordSize)
        throw new CorruptBatch(`a record of ${size} bytes, more than the ${maxRecordSize} allowed`)
      if (size > reader.left) {
        this.#missingSize = size - reader.left
        return position
      }
      this.#validateRecord(reader, reader.position + size)
    }
    return end
  }

  /**
   * A fast path for small records, which takes half the time of #validateRecord. It accepts records without
   * headers whose numbers all take one or two bytes, and returns the position of the first record that is different,
   * incomplete or invalid. It reports nothing, and must accept only what #validateRecord would.
   *
   * `position` only grows, so if the fields end where the record does, every byte that was read belongs to the record.
   */
  #acceptSimple(bytes: Uint8Array, start: number, end: number): number {
    const { keysRequired, maxRecordSize, oldestTimestamp, newestTimestamp, check } = this.#rules
    if (check) return start
    const baseTimestamp = this.#baseTimestamp
    const count = this.#count
    let index = this.#index
    let { maxTimestampDelta } = this
    let recordStart = start
    for (; index < count && recordStart + MIN_RECORD_SIZE <= end; index++) {
      const size = shortVarint(bytes, recordStart)
      let position = shortVarintEnd(bytes, recordStart)
      const recordEnd = position + size
      if (size > maxRecordSize || recordEnd > end) break
      position++ // attributes: unused
      const timestampDelta = shortVarint(bytes, position)
      const timestamp = baseTimestamp + timestampDelta
      if (timestampDelta === NOT_SHORT || timestamp > newestTimestamp || timestamp < oldestTimestamp) break
      position = shortVarintEnd(bytes, position)
      if (shortVarint(bytes, position) !== index) break
      position = shortVarintEnd(bytes, position)
      const keySize = shortVarint(bytes, position)
      // NOT_SHORT is below -1 too.
      if (keySize < -1 || (keySize < 0 && keysRequired)) break
      position = shortVarintEnd(bytes, position) + Math.max(0, keySize)
      const valueSize = shortVarint(bytes, position)
      if (valueSize < -1) break
      position = shortVarintEnd(bytes, position) + Math.max(0, valueSize)
      const endsWithoutHeaders = position + 1 === recordEnd && bytes[position] === 0
      if (!endsWithoutHeaders) break
      if (timestampDelta > maxTimestampDelta) maxTimestampDelta = timestampDelta
      recordStart = recordEnd
    }
    this.#index = index
    this.maxTimestampDelta = maxTimestampDelta
    return recordStart
  }

  #validateRecord(reader: RecordReader, end: number): void {
    reader.position++ // attributes: unused
    const timestampDelta = reader.varlong()
    const offsetDelta = reader.varint()
    const keyStart = reader.position
    const isKeyNull = reader.skipBytes()
    reader.skipBytes()
    const headersStart = reader.position
    skipHeaders(reader)
    if (reader.position !== end) throw new CorruptBatch('a record whose length does not match its fields')
    if (reader.hasSkippedBadNull) throw new CorruptBatch('a key or a value with a length below -1')
    if (timestampDelta > this.maxTimestampDelta) this.maxTimestampDelta = timestampDelta
    const rules = this.#rules
    const timestamp = this.#baseTimestamp + timestampDelta
    if (isKeyNull && rules.keysRequired) this.#report('key', 0)
    else if (timestamp > rules.newestTimestamp || (timestamp < rules.oldestTimestamp && timestamp !== NO_TIMESTAMP)) {
      this.#report('timestamp', timestamp)
    } else if (offsetDelta !== this.#index) this.#report('offset', offsetDelta)
    else if (rules.check && this.faults.length < MAX_FAULTS) {
      const text = rules.check(new RecordReader(reader.bytes, headersStart, end), isKeyNull, rules.now ?? 0, keyStart)
      if (text !== null) this.faults.push({ index: this.#index, kind: 'check', text })
    }
    this.#index++
  }

  #report(kind: keyof typeof FAULT_TEXTS, value: number): void {
    if (this.faults.length < MAX_FAULTS) this.faults.push({ index: this.#index, kind, text: FAULT_TEXTS[kind](value) })
  }
}

const FAULT_TEXTS = {
  key: () => 'a record without a key in a compacted topic',
  timestamp: (timestamp: number) => `timestamp ${timestamp} is out of the range that the topic allows`,
  offset: (delta: number) => `offset delta ${delta} is not the index of the record in its batch`,
}
