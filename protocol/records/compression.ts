/**
 * The codecs of record batches, each at once or without blocking the event loop. The functions named InPool use Node's
 * thread pool for gzip and zstd; lz4 and snappy are fast enough to run on the event loop, a piece per turn.
 *
 * Every decompression has a limit on its output. Bytes that cannot be decoded throw CorruptBatch, output beyond the
 * limit throws OversizeBatch, and a library that cannot be loaded throws CodecUnavailable.
 */

import * as zlib from 'node:zlib'
import { lz4Package } from './codec-packages.ts'
import { CodecUnavailable, CorruptBatch } from './errors.ts'
import { freeCopy } from './free-copy.ts'
import { gzipChunks, gzipChunksInPool } from './gzip.ts'
import type { Codec } from './layout.ts'
import { joinLz4Frames, lz4Chunks } from './lz4.ts'
import { OutputLimit } from './output-limit.ts'
import { compressXerial, snappyChunks } from './snappy.ts'
import { POOL_CHUNK_SIZE } from './zlib-calls.ts'
import { zstdChunks, zstdChunksInPool } from './zstd.ts'

/** Resolves when other work on the event loop has had its turn. */
export type NextTurn = () => Promise<void>

/** Reads decompressed bytes. It must not keep a chunk, because its memory is freed. */
export interface ChunkReader {
  write(chunk: Uint8Array): void
}

type Decoder = (bytes: Uint8Array, limit: OutputLimit, chunkSize?: number) => Iterable<Uint8Array>

const DECODERS: Readonly<Record<Exclude<Codec, 'none'>, Decoder>> = {
  gzip: gzipChunks,
  snappy: snappyChunks,
  lz4: lz4Chunks,
  zstd: zstdChunks,
}

/** Uncompressed bytes that lz4 and snappy handle in one turn of the event loop: 1 to 2 ms with their validation. */
const TURN_SIZE = 1024 * 1024
/** Records rarely compress better than this, so an output buffer of this multiple of the input mostly suffices. */
const EXPECTED_RATIO = 16

/** The sizes from which the InPool functions are worth their overhead: 0.2 to 0.5 ms of work. */
const POOLED_FROM: Readonly<Record<Codec, number>> = {
  none: Number.POSITIVE_INFINITY,
  gzip: 4 * 1024,
  snappy: Number.POSITIVE_INFINITY,
  lz4: 64 * 1024,
  zstd: 64 * 1024,
}

/** Whether a caller that can wait should have the pool recompress a batch of this size. */
export const isForPool = (codec: Codec, size: number): boolean => size >= POOLED_FROM[codec]

// The defaults are those of Kafka's `compression.<codec>.level`. Snappy has no levels, and the lz4 package takes none.

const gzipLevel = (level = -1): zlib.ZlibOptions => ({ level })

const zstdLevel = (level = 3): zlib.ZstdOptions => ({ params: { [zlib.constants.ZSTD_c_compressionLevel]: level } })

export function compress(codec: Codec, bytes: Uint8Array, level?: number): Uint8Array {
  switch (codec) {
    case 'none':
      return bytes
    case 'gzip':
      return zlib.gzipSync(bytes, gzipLevel(level))
    case 'snappy':
      return compressXerial(bytes)
    case 'lz4':
      return lz4Package().compressFrameSync(bytes)
    case 'zstd':
      return zlib.zstdCompressSync(bytes, zstdLevel(level))
  }
}

/** Like `compress`; snappy is compressed at once. Without the input size, zstd takes three times as long. */
export async function compressInPool(
  codec: Codec,
  bytes: Uint8Array,
  nextTurn: NextTurn,
  level?: number,
): Promise<Uint8Array> {
  const chunkSize = POOL_CHUNK_SIZE
  if (codec === 'gzip') return await inPool((done) => zlib.gzip(bytes, { ...gzipLevel(level), chunkSize }, done))
  if (codec === 'lz4') return await compressLz4InTurns(bytes, nextTurn)
  if (codec !== 'zstd') return compress(codec, bytes)
  return await inPool((done) =>
    zlib.zstdCompress(bytes, { ...zstdLevel(level), chunkSize, pledgedSrcSize: bytes.length }, done),
  )
}

async function compressLz4InTurns(bytes: Uint8Array, nextTurn: NextTurn): Promise<Uint8Array> {
  const frames: Uint8Array[] = []
  for (let start = 0; start < bytes.length || start === 0; start += TURN_SIZE) {
    await nextTurn()
    frames.push(compress('lz4', bytes.subarray(start, start + TURN_SIZE)))
  }
  return frames.length === 1 ? frames[0]! : joinLz4Frames(frames)
}

function inPool(start: (done: (error: Error | null, result: Uint8Array) => void) => void): Promise<Uint8Array> {
  return new Promise((resolve, reject) => start((error, result) => (error === null ? resolve(result) : reject(error))))
}

export function decompress(codec: Codec, bytes: Uint8Array, maxSize: number): Uint8Array {
  if (codec === 'none') return bytes
  const limit = new OutputLimit(maxSize)
  try {
    return joinChunks([...DECODERS[codec](bytes, limit)])
  } catch (cause) {
    throw decodingError(codec, limit, cause)
  }
}

/**
 * As `decompress`, for a reader that keeps nothing. Returns whether the bytes are portable, which means that the
 * Java client and librdkafka can both decode them.
 */
export function scan(codec: Codec, bytes: Uint8Array, maxSize: number, reader: ChunkReader): boolean {
  const limit = new OutputLimit(maxSize, true)
  if (codec === 'none') reader.write(bytes)
  else for (const chunk of transientChunks(codec, bytes, limit)) reader.write(chunk)
  return limit.isPortable
}

/** As `scan`, without blocking the event loop. */
export async function scanInPool(
  codec: Codec,
  bytes: Uint8Array,
  maxSize: number,
  reader: ChunkReader,
  nextTurn: NextTurn,
): Promise<boolean> {
  const limit = new OutputLimit(maxSize, true)
  if (codec === 'none') reader.write(bytes)
  else if (codec === 'gzip' || codec === 'zstd') {
    for await (const chunk of pooledChunks(codec, bytes, limit, nextTurn)) {
      reader.write(chunk)
      freeCopy(chunk)
    }
  } else for await (const chunk of inTurns(transientChunks(codec, bytes, limit), nextTurn)) reader.write(chunk)
  return limit.isPortable
}

/** A chunk is freed after its use, so that the next one need not touch fresh pages. */
function* transientChunks(codec: Exclude<Codec, 'none'>, bytes: Uint8Array, limit: OutputLimit): Generator<Uint8Array> {
  // From Buffer.poolSize on, a chunk has memory of its own. Freeing one from Node's buffer pool would detach the pool.
  const chunkSize = Math.max(Buffer.poolSize, Math.min(TURN_SIZE, EXPECTED_RATIO * bytes.length))
  try {
    for (const chunk of DECODERS[codec](bytes, limit, chunkSize)) {
      if (chunk.length === 0) continue
      yield chunk
      const { buffer } = chunk
      if (buffer instanceof ArrayBuffer) buffer.transfer(0)
    }
  } catch (cause) {
    throw decodingError(codec, limit, cause)
  }
}

/** As `decompress`, without blocking the event loop. */
export async function decompressInPool(
  codec: Codec,
  bytes: Uint8Array,
  maxSize: number,
  nextTurn: NextTurn,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  for await (const chunk of decompressedChunks(codec, bytes, maxSize, nextTurn)) chunks.push(chunk)
  return joinChunks(chunks)
}

/** As `decompressInPool`, piece by piece: the whole output is never in memory unless the caller keeps it. */
export function decompressedChunks(
  codec: Codec,
  bytes: Uint8Array,
  maxSize: number,
  nextTurn: NextTurn,
): AsyncGenerator<Uint8Array> {
  return pooledChunks(codec, bytes, new OutputLimit(maxSize), nextTurn)
}

async function* pooledChunks(codec: Codec, bytes: Uint8Array, limit: OutputLimit, nextTurn: NextTurn) {
  try {
    if (codec === 'none') yield bytes
    else if (codec === 'gzip') yield* gzipChunksInPool(bytes, limit)
    else if (codec === 'zstd') yield* zstdChunksInPool(bytes, limit)
    else yield* inTurns(DECODERS[codec](bytes, limit), nextTurn)
  } catch (cause) {
    throw decodingError(codec, limit, cause)
  }
}

async function* inTurns(chunks: Iterable<Uint8Array>, nextTurn: NextTurn): AsyncGenerator<Uint8Array> {
  await nextTurn()
  let size = 0
  for (const chunk of chunks) {
    size += chunk.length
    yield chunk
    if (size < TURN_SIZE) continue
    size = 0
    await nextTurn()
  }
}

export function joinChunks(chunks: readonly Uint8Array[]): Uint8Array {
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
}

function decodingError(codec: Codec, limit: OutputLimit, cause: unknown): Error {
  if (cause instanceof CorruptBatch || cause instanceof CodecUnavailable) return cause
  // Under Jest, `Error` is not the class of Node's errors, so `instanceof` cannot be used.
  const hasCode = typeof cause === 'object' && cause !== null && 'code' in cause
  if (hasCode && cause.code === 'ERR_BUFFER_TOO_LARGE') return limit.exceeded()
  return new CorruptBatch(`damaged ${codec} data`, { cause })
}
