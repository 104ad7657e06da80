/**
 * Zstandard (RFC 8878): a sequence of frames, some of which may be skippable.
 *
 *   frame: magic u32 LE | descriptor | window? dictionary id? content size? | blocks | checksum u32?
 *   block: last (1 bit), type (2 bits), size (21 bits), LE | data
 *
 * The frames are delimited here because Node decodes only the first (nodejs/node#64741), and some versions accept a
 * truncated one (nodejs/node#64592).
 */

import * as zlib from 'node:zlib'
import { CorruptBatch } from './errors.ts'
import type { OutputLimit } from './output-limit.ts'
import { streamOptions, syncOptions, transformed } from './zlib-calls.ts'

const FRAME_MAGIC = 0xfd2fb528
/** The lowest four bits of a skippable frame's magic are free. */
const SKIPPABLE_MAGIC = 0x184d2a50
/** No frame of either kind is shorter. */
const MIN_FRAME_SIZE = 8
const SINGLE_SEGMENT_FLAG = 0x20
const CHECKSUM_FLAG = 0x04
const DICTIONARY_ID_SIZES = [0, 1, 2, 4]
const CONTENT_SIZE_SIZES = [0, 2, 4, 8]
const BLOCK_HEADER_SIZE = 3
const RUN_LENGTH_BLOCK = 1
/** zstd refuses a larger window unless the output fits into one step, and Java's steps are smaller than ours. */
const MAX_PORTABLE_WINDOW_SIZE = 128 * 1024 * 1024

export function* zstdChunks(bytes: Uint8Array, limit: OutputLimit, chunkSize?: number): Generator<Uint8Array> {
  for (const frame of frames(bytes, limit)) {
    const plain = zlib.zstdDecompressSync(frame, syncOptions(limit, chunkSize))
    limit.addOutput(plain.length)
    yield plain
  }
}

/** 0 for a single segment, which states none. */
function statedWindowSize(frame: Uint8Array): number {
  return (frame[4]! & SINGLE_SEGMENT_FLAG) !== 0 ? 0 : 2 ** (7 + (frame[5]! >> 3)) * (8 + (frame[5]! & 7))
}

export async function* zstdChunksInPool(bytes: Uint8Array, limit: OutputLimit): AsyncGenerator<Uint8Array> {
  for (const [index, frame] of frames(bytes, limit).entries()) {
    yield* transformed(zlib.createZstdDecompress(streamOptions(index)), frame, limit)
  }
}

/** The frames that hold data. */
function frames(bytes: Uint8Array, limit: OutputLimit): Uint8Array[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const found: Uint8Array[] = []
  let start = 0
  do {
    limit.addFrame()
    if (bytes.length - start < MIN_FRAME_SIZE) throw truncated()
    const magic = view.getUint32(start, true)
    const isSkippable = (magic & ~0xf) === SKIPPABLE_MAGIC
    if (!isSkippable && magic !== FRAME_MAGIC) throw new CorruptBatch('not a zstd frame')
    const end = isSkippable ? start + 8 + view.getUint32(start + 4, true) : frameEnd(bytes, start)
    if (end > bytes.length) throw truncated()
    if (!isSkippable) found.push(bytes.subarray(start, end))
    start = end
  } while (start < bytes.length)
  if (found.some((frame) => statedWindowSize(frame) > MAX_PORTABLE_WINDOW_SIZE)) limit.isPortable = false
  return found
}

function frameEnd(bytes: Uint8Array, start: number): number {
  const descriptor = bytes[start + 4]!
  const contentSizeSize = CONTENT_SIZE_SIZES[descriptor >> 6]!
  // A frame of a single segment has no window byte, and at least one byte of content size.
  const sizesSize = (descriptor & SINGLE_SEGMENT_FLAG) !== 0 ? Math.max(1, contentSizeSize) : 1 + contentSizeSize
  let position = start + 5 + DICTIONARY_ID_SIZES[descriptor & 3]! + sizesSize
  for (;;) {
    if (position + BLOCK_HEADER_SIZE > bytes.length) throw truncated()
    const header = bytes[position]! | (bytes[position + 1]! << 8) | (bytes[position + 2]! << 16)
    position += BLOCK_HEADER_SIZE + (((header >> 1) & 3) === RUN_LENGTH_BLOCK ? 1 : header >> 3)
    if ((header & 1) !== 0) return position + ((descriptor & CHECKSUM_FLAG) !== 0 ? 4 : 0)
  }
}

const truncated = (): CorruptBatch => new CorruptBatch('a truncated zstd frame')
