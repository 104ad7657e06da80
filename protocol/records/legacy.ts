/**
 * Reads messages of magic 0 and 1, which old logs hold and old producers send.
 *
 * A plain message is a batch of one. A compressed one wraps a set of plain messages: in magic 0 with absolute offsets,
 * in magic 1 with offsets from 0 such that the last one is the wrapper's own; a wrapper of LogAppendTime lends its
 * timestamp. Source: AbstractLegacyRecordBatch, LegacyRecord; KIP-31 and KIP-32. Layout: layout.ts.
 */

import { batchBaseOffset, batchMagic, batchSize, viewOf } from './batch.ts'
import { decompress } from './compression.ts'
import { crc32 } from './crc32c.ts'
import { CorruptBatch } from './errors.ts'
import { getInt64 } from './int64.ts'
import * as at from './layout.ts'
import { CODECS, type Codec } from './layout.ts'
import type { LogRecord } from './log-record.ts'
import { repairLz4Header } from './lz4.ts'

/** The limit on the decompressed size of a legacy wrapper message. */
export const MAX_WRAPPED_SIZE = 128 * 1024 * 1024

export function legacyCrcMatches(bytes: Uint8Array, view: DataView, position: number): boolean {
  const end = position + batchSize(view, position)
  return view.getUint32(position + at.LEGACY_CRC) === crc32(bytes, position + at.MAGIC, end)
}

export function legacyCodec(view: DataView, position: number): Codec {
  const codec = CODECS[view.getInt8(position + at.LEGACY_ATTRIBUTES) & at.COMPRESSION_MASK]
  if (codec === undefined || codec === 'zstd') throw new CorruptBatch('a message of an unknown compression type')
  return codec
}

/** The timestamp of a message of LogAppendTime, otherwise null. */
export function legacyAppendTime(view: DataView, position: number): number | null {
  const hasFlag = (view.getInt8(position + at.LEGACY_ATTRIBUTES) & at.LOG_APPEND_TIME_FLAG) !== 0
  return hasFlag && batchMagic(view, position) === 1 ? getInt64(view, position + at.LEGACY_TIMESTAMP) : null
}

/** The offset of the first message; needs to decompress a wrapper. */
export function legacyBaseOffset(bytes: Uint8Array, view: DataView, position: number): number {
  if (legacyCodec(view, position) === 'none') return batchBaseOffset(view, position)
  const records = readLegacyRecords(bytes, view, position, MAX_WRAPPED_SIZE)
  return records[0]!.offset
}

/** The messages of the message at `position`, one unless it is a wrapper; never none. Does not check the checksum. */
export function readLegacyRecords(bytes: Uint8Array, view: DataView, position: number, maxSize: number): LogRecord[] {
  const codec = legacyCodec(view, position)
  if (codec === 'none') return [readMessage(bytes, view, position)]
  return [...innerMessages(view, position, decompress(codec, wrappedBytes(bytes, view, position), maxSize), false)]
}

/** The value of a wrapper, as the decoder of its codec takes it. */
export function wrappedBytes(bytes: Uint8Array, view: DataView, position: number): Uint8Array {
  const { value } = readMessage(bytes, view, position)
  if (value === null) throw new CorruptBatch('a compressed message without a value')
  return batchMagic(view, position) === 0 && legacyCodec(view, position) === 'lz4' ? repairLz4Header(value) : value
}

/** The messages in `inner`, which is the decompressed value of the wrapper at `position`. */
export function* innerMessages(
  view: DataView,
  position: number,
  inner: Uint8Array,
  verifiesCrc: boolean,
): Generator<LogRecord> {
  const magic = batchMagic(view, position)
  const innerView = viewOf(inner)
  const last = lastInnerPosition(innerView, magic)
  const shift = magic === 1 ? batchBaseOffset(view, position) - batchBaseOffset(innerView, last) : 0
  const appendTime = legacyAppendTime(view, position)
  for (let start = 0; start <= last; start += batchSize(innerView, start)) {
    if (batchMagic(innerView, start) !== magic) throw new CorruptBatch('two formats in one compressed message')
    if (legacyCodec(innerView, start) !== 'none') throw new CorruptBatch('a compressed message inside another')
    if (verifiesCrc && !legacyCrcMatches(inner, innerView, start)) {
      throw new CorruptBatch('a wrong checksum inside a compressed message')
    }
    const record = readMessage(inner, innerView, start)
    record.offset += shift
    record.timestamp = appendTime ?? record.timestamp
    yield record
  }
}

/** Throws CorruptBatch unless whole messages fill the view. */
function lastInnerPosition(view: DataView, magic: number): number {
  if (view.byteLength === 0) throw new CorruptBatch('a compressed message that holds none')
  const minSize = at.minSizeOf(magic)
  for (let position = 0; ; position += batchSize(view, position)) {
    const left = view.byteLength - position
    if (left < minSize || batchSize(view, position) < minSize || batchSize(view, position) > left) {
      throw new CorruptBatch('a message of impossible size inside a compressed message')
    }
    if (batchSize(view, position) === left) return position
  }
}

export function readMessage(bytes: Uint8Array, view: DataView, position: number): LogRecord {
  const end = position + batchSize(view, position)
  const hasTimestamp = batchMagic(view, position) === 1
  const keyAt = position + (hasTimestamp ? at.LEGACY_KEY_V1 : at.LEGACY_KEY_V0)
  const key = readBytes(bytes, view, keyAt, end)
  const value = readBytes(bytes, view, keyAt + 4 + (key?.length ?? 0), end)
  return {
    offset: batchBaseOffset(view, position),
    timestamp: hasTimestamp ? getInt64(view, position + at.LEGACY_TIMESTAMP) : at.NO_TIMESTAMP,
    key,
    value,
    headers: [],
  }
}

function readBytes(bytes: Uint8Array, view: DataView, position: number, end: number): Uint8Array | null {
  if (end - position < 4) throw new CorruptBatch('a message that ends before its key or value')
  const length = view.getInt32(position)
  if (length === -1) return null
  const start = position + 4
  if (length < 0 || length > end - start) throw new CorruptBatch(`a length of ${length} with ${end - start} bytes left`)
  return bytes.subarray(start, start + length)
}
