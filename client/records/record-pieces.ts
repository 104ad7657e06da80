// Decompresses the records of a batch for a reader. A batch of 4 KB can hold 128 MiB, so a large one is decompressed in
// pieces: the event loop stays free, and a reader that stops early has not paid for the rest.

import { batchCodec, batchRecordCount } from '../../protocol/records/batch.ts'
import { decompressedChunks, joinChunks, type NextTurn } from '../../protocol/records/compression.ts'
import type { BatchCursor } from '../../protocol/records/cursor.ts'
import { CorruptBatch, OversizeBatch } from '../../protocol/records/errors.ts'
import { MAX_DECOMPRESSED_SIZE, MIN_RECORD_SIZE, RECORDS } from '../../protocol/records/layout.ts'
import { plainRecords } from '../../protocol/records/record.ts'
import { RecordReader } from '../../protocol/records/varint.ts'

/** `count` whole records, from the reader's position on. */
export interface RecordPiece {
  readonly reader: RecordReader
  readonly count: number
}

/** More than the batches of clients with default settings; gzip inflates it in about 6 ms. */
const SMALL_SIZE = 2 * 1024 * 1024

/** All records of the cursor's batch, which has magic 2; null if it needs `recordsInPieces`. Throws CorruptBatch. */
export function recordsIfSmall({ bytes, view, position }: BatchCursor): RecordPiece | null {
  try {
    return { reader: plainRecords(bytes, view, position, SMALL_SIZE), count: batchRecordCount(view, position) }
  } catch (error) {
    if (error instanceof OversizeBatch) return null
    throw error
  }
}

/** Rejects with CorruptBatch, possibly after some pieces. */
export async function* recordsInPieces(cursor: BatchCursor, nextTurn: NextTurn): AsyncGenerator<RecordPiece> {
  const { bytes, view, position, size } = cursor
  const compressed = bytes.subarray(position + RECORDS, position + size)
  let left = batchRecordCount(view, position)
  /** The chunks since the last whole record, and how many more bytes the next record needs at least. */
  let pending: Uint8Array[] = []
  let missingSize = 0
  const codec = batchCodec(view, position) ?? 'none'
  for await (const chunk of decompressedChunks(codec, compressed, MAX_DECOMPRESSED_SIZE, nextTurn)) {
    pending.push(chunk)
    missingSize -= chunk.length
    if (missingSize > 0) continue
    const plain = joinChunks(pending)
    const whole = wholeRecords(plain, left)
    pending = [plain.subarray(whole.end)]
    missingSize = whole.missingSize
    left -= whole.count
    if (whole.count > 0) yield { reader: new RecordReader(plain, 0, whole.end), count: whole.count }
    if (left <= 0) return
  }
  throw new CorruptBatch(`a batch ends ${left} records early`)
}

/** Counts the whole records with which `plain` begins, up to `maxCount`. */
function wholeRecords(plain: Uint8Array, maxCount: number) {
  const reader = new RecordReader(plain, 0, plain.length)
  let count = 0
  for (; count < maxCount && reader.left >= MIN_RECORD_SIZE; count++) {
    const end = reader.position
    const size = reader.varint()
    if (size < MIN_RECORD_SIZE - 1) throw new CorruptBatch(`a record of stated length ${size}`)
    if (size > reader.left) return { count, end, missingSize: size - reader.left }
    reader.position += size
  }
  return { count, end: reader.position, missingSize: 0 }
}
