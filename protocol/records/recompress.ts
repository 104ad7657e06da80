/**
 * The same batch under another codec, for topics with a `compression.type` of their own and for compaction. Header and
 * records stay as they are, byte for byte; only the codec's bits, the length and the checksum change.
 */

import * as batch from './batch.ts'
import { compress, compressInPool, decompressInPool, type NextTurn } from './compression.ts'
import { crc32c } from './crc32c.ts'
import { CorruptBatch } from './errors.ts'
import * as at from './layout.ts'
import { CODECS, type Codec, MAX_DECOMPRESSED_SIZE } from './layout.ts'
import { plainRecords } from './record.ts'

/** A new batch, of magic 2; throws CorruptBatch where the records cannot be decompressed. */
export function recompressBatch(bytes: Uint8Array, view: DataView, position: number, codec: Codec): Uint8Array {
  const plain = plainRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)
  return withRecords(bytes, position, codec, compress(codec, plain.bytes.subarray(plain.position, plain.end)))
}

/** As recompressBatch, for a batch that has records, without blocking the event loop. */
export async function recompressInPool(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  codec: Codec,
  nextTurn: NextTurn,
): Promise<Uint8Array> {
  const before = batch.batchCodec(view, position)
  if (before === undefined) throw new CorruptBatch('a batch of an unknown compression type')
  const records = bytes.subarray(position + at.RECORDS, position + batch.batchSize(view, position))
  const plain = await decompressInPool(before, records, MAX_DECOMPRESSED_SIZE, nextTurn)
  return withRecords(bytes, position, codec, await compressInPool(codec, plain, nextTurn))
}

/** The header of the batch at `position` around `records`, which are compressed with `codec`. */
export function withRecords(bytes: Uint8Array, position: number, codec: Codec, records: Uint8Array): Uint8Array {
  const changed = new Uint8Array(at.RECORDS + records.length)
  changed.set(bytes.subarray(position, position + at.RECORDS))
  changed.set(records, at.RECORDS)
  const header = batch.viewOf(changed)
  header.setInt32(at.BATCH_LENGTH, changed.length - at.LOG_OVERHEAD)
  const attributes = batch.batchAttributes(header, 0) & ~at.COMPRESSION_MASK
  header.setInt16(at.ATTRIBUTES, attributes | CODECS.indexOf(codec))
  header.setUint32(at.CRC, crc32c(changed, at.ATTRIBUTES))
  return changed
}
