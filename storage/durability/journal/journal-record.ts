// Builds one journal record at a time, in a reused buffer.

import { viewOf } from '../../../protocol/records/batch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { setInt64 } from '../../../protocol/records/int64.ts'
import type { BatchEnd } from './batch-ends.ts'
import {
  at,
  BATCH_END,
  BATCH_END_HEADER_SIZE,
  BATCHES,
  ENTRY_HEADER_SIZE,
  RECORD_HEADER_SIZE,
  RECORD_MAGIC,
  SECTOR_SIZE,
  TOPIC_ID_SIZE,
  TRUNCATION,
  toSectors,
} from './journal-layout.ts'

export class JournalRecord {
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #size = RECORD_HEADER_SIZE
  #entryAt = 0

  constructor(capacity: number) {
    this.#bytes = new Uint8Array(Math.max(SECTOR_SIZE, toSectors(capacity)))
    this.#view = viewOf(this.#bytes)
  }

  get size(): number {
    return this.#size
  }

  get isEmpty(): boolean {
    return this.#size === RECORD_HEADER_SIZE
  }

  /** The bytes left for the batches of one more entry. */
  get room(): number {
    return this.#bytes.length - this.#size - ENTRY_HEADER_SIZE
  }

  clear(): void {
    this.#size = RECORD_HEADER_SIZE
  }

  beginEntry(topicId: string, partition: number, baseOffset: number, kind = BATCHES): void {
    const position = this.#size
    for (let index = 0; index < TOPIC_ID_SIZE; index++) this.#bytes[position + index] = topicId.charCodeAt(index)
    this.#view.setUint16(position + at.KIND, kind)
    this.#view.setUint32(position + at.PARTITION, partition)
    setInt64(this.#view, position + at.BASE_OFFSET, baseOffset)
    this.#entryAt = position
    this.#size = position + ENTRY_HEADER_SIZE
  }

  append(batches: Uint8Array): void {
    this.#bytes.set(batches, this.#size)
    this.#size += batches.length
  }

  endEntry(): void {
    this.#view.setInt32(this.#entryAt + at.ENTRY_SIZE, this.#size - this.#entryAt - ENTRY_HEADER_SIZE)
  }

  addBatchEnd(topicId: string, partition: number, end: BatchEnd): void {
    this.beginEntry(topicId, partition, end.offset, BATCH_END)
    setInt64(this.#view, this.#size + at.SEGMENT_OFFSET, end.segmentOffset)
    this.#view.setUint32(this.#size + at.BATCH_POSITION, end.batchPosition)
    this.#view.setUint32(this.#size + at.POSITION, end.position)
    this.#size += BATCH_END_HEADER_SIZE
    this.append(end.bytes)
    this.endEntry()
  }

  addTruncation(topicId: string, partition: number, offset: number): void {
    this.beginEntry(topicId, partition, offset)
    this.#view.setInt32(this.#entryAt + at.ENTRY_SIZE, TRUNCATION)
  }

  /** Returns the record padded with zeros to whole sectors. The bytes are valid until the next `clear`. */
  finish(generation: number, salt: number): Uint8Array {
    const end = toSectors(this.#size)
    const view = this.#view
    view.setUint32(at.MAGIC, RECORD_MAGIC)
    view.setUint32(at.SIZE, this.#size)
    view.setUint32(at.RECORD_GENERATION, generation)
    view.setUint32(at.RECORD_SALT, salt)
    view.setUint32(at.CRC, crc32c(this.#bytes, at.SIZE, this.#size))
    this.#bytes.fill(0, this.#size, end)
    return this.#bytes.subarray(0, end)
  }
}
