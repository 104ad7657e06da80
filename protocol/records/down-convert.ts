/**
 * Converts stored batches to messages of magic 0 or 1. As in Kafka 3.9 (RecordsUtil.downConvert), the codec is kept,
 * and headers and control batches are left out.
 *
 * Kafka converts whole batches, so its old consumers stop at a batch that exceeds their fetch size. Here the output
 * begins at the fetch offset, and ends with the last message that fits.
 */

import { batchCodec, batchRecordCount, isControl, viewOf } from './batch.ts'
import { joinChunks } from './compression.ts'
import { type Conversion, messageSize } from './conversion.ts'
import { crc32 } from './crc32c.ts'
import { BatchCursor } from './cursor.ts'
import { CodecUnavailable, CorruptBatch } from './errors.ts'
import { setInt64 } from './int64.ts'
import * as at from './layout.ts'
import type { VisitedRecord } from './log-record.ts'

/** Messages are encoded, and wrapped, in groups of about this size before compression. */
const GROUP_SIZE = 128 * 1024

export interface DownLimits {
  readonly magic: 0 | 1
  readonly fromOffset: number
  /** The output is larger only if it is a single message. */
  readonly maxSize: number
  /** No further batch is opened once `Conversion.cost` has reached this, and none gives more bytes of messages. */
  readonly maxCost: number
}

export interface DownConverted {
  readonly messages: Uint8Array
  readonly count: number
  /** The offset after the last batch that was converted completely; `fromOffset` if there is none. */
  readonly nextOffset: number
  /** Why the batch after the messages cannot be converted. The old formats have no number for zstd. */
  readonly obstacle: 'zstd' | CorruptBatch | CodecUnavailable | null
}

interface Format {
  readonly magic: number
  readonly codec: at.Codec
  readonly isAppendTime: boolean
}

/** Each of `slices` holds whole batches of any magic. The output shares no memory with them. */
export async function downConvert(
  slices: readonly Uint8Array[],
  conversion: Conversion,
  limits: DownLimits,
): Promise<DownConverted> {
  const output = new MessageSet(conversion, limits)
  const cursor = new BatchCursor()
  let nextOffset = limits.fromOffset
  const result = (obstacle: DownConverted['obstacle']): DownConverted => {
    return { messages: joinChunks(output.pieces), count: output.count, nextOffset, obstacle }
  }
  try {
    for (const slice of slices) {
      const view = viewOf(slice)
      for (cursor.reset(slice, view, 0, slice.length); cursor.next(); nextOffset = cursor.lastOffset + 1) {
        const { magic, position } = cursor
        if (conversion.spend(at.RECORDS)) await conversion.pause()
        if (magic === 2 && (isControl(view, position) || batchRecordCount(view, position) === 0)) continue
        if (magic === 2 && batchCodec(view, position) === 'zstd') return result('zstd')
        if (!(await output.addBatch(cursor))) return result(null)
      }
    }
    return result(null)
  } catch (error) {
    if (error instanceof CorruptBatch || error instanceof CodecUnavailable) return result(error)
    throw error
  }
}

class MessageSet {
  readonly pieces: Uint8Array[] = []
  count = 0
  #size = 0
  readonly #conversion: Conversion
  readonly #limits: DownLimits

  constructor(conversion: Conversion, limits: DownLimits) {
    this.#conversion = conversion
    this.#limits = limits
  }

  get #isFull(): boolean {
    return this.count > 0 && (this.#size >= this.#limits.maxSize || this.#conversion.cost >= this.#limits.maxCost)
  }

  /** Returns whether all records of the cursor's batch were added. */
  async addBatch(cursor: BatchCursor): Promise<boolean> {
    if (this.#isFull) return false
    const conversion = this.#conversion
    const { codec: stored, appendTime, records } = await conversion.open(cursor, at.MAX_DECOMPRESSED_SIZE)
    const magic = Math.min(cursor.magic, this.#limits.magic)
    // No lz4 frame suits all readers of magic 0: Java needs a wrong header checksum (KAFKA-3160), Sarama a right one.
    const codec = magic === 0 && stored === 'lz4' ? 'none' : stored
    const format = { magic, codec, isAppendTime: magic === 1 && appendTime !== null }
    let group: VisitedRecord[] = []
    let groupSize = 0
    // Reaching the fetch offset in a huge batch must not use up the limit, or each fetch would get a single group.
    let addedSize = 0
    for (const record of records) {
      if (conversion.spend(messageSize(record))) await conversion.pause()
      if (record.offset < this.#limits.fromOffset) continue
      if (groupSize >= GROUP_SIZE) {
        addedSize += groupSize
        if (!(await this.#addGroup(group, format)) || addedSize >= this.#limits.maxCost) return false
        group = []
        groupSize = 0
      }
      group.push(record)
      groupSize += messageSize(record)
    }
    return group.length === 0 || (await this.#addGroup(group, format))
  }

  /** Adds the first records that fit, and returns whether those are all. */
  async #addGroup(records: readonly VisitedRecord[], format: Format): Promise<boolean> {
    const room = this.#limits.maxSize - this.#size
    let piece = format.codec === 'none' ? encode(records, format) : await this.#wrap(records, format)
    if (piece.length > room && records.length > 1) {
      const half = records.length >> 1
      if (!(await this.#addGroup(records.slice(0, half), format))) return false
      return await this.#addGroup(records.slice(half), format)
    }
    // A wrapper can be larger than its only message.
    if (piece.length > room && sizeIn(format.magic, records[0]!) <= room) {
      piece = encode(records, { ...format, codec: 'none' })
    }
    if (piece.length > room && this.count > 0) return false
    this.pieces.push(piece)
    this.#size += piece.length
    this.count += records.length
    return true
  }

  async #wrap(records: readonly VisitedRecord[], format: Format): Promise<Uint8Array> {
    const { magic, codec } = format
    const inner = encode(records, { ...format, codec: 'none' }, magic === 1 ? records[0]!.offset : 0)
    const value = await this.#conversion.compress(codec, inner)
    const timestamp = records.reduce((max, record) => Math.max(max, record.timestamp), at.NO_TIMESTAMP)
    return encode([{ offset: records.at(-1)!.offset, timestamp, key: null, value }], format)
  }
}

const sizeIn = (magic: number, record: VisitedRecord): number =>
  messageSize(record) - at.LEGACY_MIN_SIZE_V1 + at.minSizeOf(magic)

/** One message for each record, with its offset relative to `baseOffset`. */
function encode(records: readonly VisitedRecord[], { magic, codec, isAppendTime }: Format, baseOffset = 0): Uint8Array {
  const bytes = Buffer.allocUnsafe(records.reduce((size, record) => size + sizeIn(magic, record), 0))
  const view = viewOf(bytes)
  const attributes = at.CODECS.indexOf(codec) | (isAppendTime ? at.LOG_APPEND_TIME_FLAG : 0)
  const putBytes = (position: number, field: Uint8Array | null): number => {
    view.setInt32(position, field?.length ?? -1)
    if (field !== null) bytes.set(field, position + 4)
    return position + 4 + (field?.length ?? 0)
  }
  let start = 0
  for (const { offset, timestamp, key, value } of records) {
    const end = putBytes(putBytes(start + (magic === 1 ? at.LEGACY_KEY_V1 : at.LEGACY_KEY_V0), key), value)
    setInt64(view, start + at.BASE_OFFSET, offset - baseOffset)
    view.setInt32(start + at.BATCH_LENGTH, end - start - at.LOG_OVERHEAD)
    view.setInt8(start + at.MAGIC, magic)
    view.setInt8(start + at.LEGACY_ATTRIBUTES, attributes)
    if (magic === 1) setInt64(view, start + at.LEGACY_TIMESTAMP, timestamp)
    view.setUint32(start + at.LEGACY_CRC, crc32(bytes, start + at.MAGIC, end))
    start = end
  }
  return bytes
}
