/**
 * The codecs of record batches, each on the calling thread or in Node's thread pool.
 *
 * Every decompression has a limit on its output. Bytes that cannot be decoded throw CorruptBatch, output beyond the
 * limit throws OversizeBatch, and a library that cannot be loaded throws CodecUnavailable.
 */

import * as zlib from 'node:zlib'
import { lz4Package } from './codec-packages.ts'
import { CodecUnavailable, CorruptBatch } from './errors.ts'
import { gzipChunks, gzipChunksInPool } from './gzip.ts'
import type { Codec } from './layout.ts'
import { lz4Chunks, lz4ChunksInPool, repairLz4Header } from './lz4.ts'
import { OutputLimit } from './output-limit.ts'
import { compressXerial, snappyChunks, snappyChunksInPool } from './snappy.ts'
import { POOL_CHUNK_SIZE } from './zlib-calls.ts'
import { requireZstd, zstdChunks, zstdChunksInPool } from './zstd.ts'

const DECODERS = {
  gzip: { sync: gzipChunks, inPool: gzipChunksInPool },
  snappy: { sync: snappyChunks, inPool: snappyChunksInPool },
  lz4: { sync: lz4Chunks, inPool: lz4ChunksInPool },
  zstd: { sync: zstdChunks, inPool: zstdChunksInPool },
} as const

/** The sizes from which the thread pool is worth its overhead: 0.2 to 0.5 ms of work. Snappy never uses it. */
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
      requireZstd()
      return zlib.zstdCompressSync(bytes, zstdLevel(level))
  }
}

/** Like `compress`, in the thread pool except for snappy. Without the input size, zstd takes three times as long. */
export async function compressInPool(codec: Codec, bytes: Uint8Array, level?: number): Promise<Uint8Array> {
  const chunkSize = POOL_CHUNK_SIZE
  if (codec === 'gzip') return await inPool((done) => zlib.gzip(bytes, { ...gzipLevel(level), chunkSize }, done))
  if (codec === 'lz4') return await lz4Package().compressFrame(bytes)
  if (codec !== 'zstd') return compress(codec, bytes)
  requireZstd()
  return await inPool((done) =>
    zlib.zstdCompress(bytes, { ...zstdLevel(level), chunkSize, pledgedSrcSize: bytes.length }, done),
  )
}

function inPool(start: (done: (error: Error | null, result: Uint8Array) => void) => void): Promise<Uint8Array> {
  return new Promise((resolve, reject) => start((error, result) => (error === null ? resolve(result) : reject(error))))
}

/** `legacyLz4`: the bytes are from a message set of magic 0, see `repairLz4Header`. */
export function decompress(codec: Codec, bytes: Uint8Array, maxSize: number, legacyLz4 = false): Uint8Array {
  if (codec === 'none') return bytes
  const limit = new OutputLimit(maxSize)
  const input = codec === 'lz4' && legacyLz4 ? repairLz4Header(bytes) : bytes
  try {
    return joinChunks([...DECODERS[codec].sync(input, limit)])
  } catch (cause) {
    throw decodingError(codec, limit, cause)
  }
}

/** As `decompress`, in the pool. */
export async function decompressInPool(codec: Codec, bytes: Uint8Array, maxSize: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  for await (const chunk of decompressedChunks(codec, bytes, maxSize)) chunks.push(chunk)
  return joinChunks(chunks)
}

/** As `decompressInPool`, piece by piece: the whole output is never in memory unless the caller keeps it. */
export async function* decompressedChunks(
  codec: Codec,
  bytes: Uint8Array,
  maxSize: number,
): AsyncGenerator<Uint8Array> {
  const limit = new OutputLimit(maxSize)
  try {
    yield* codec === 'none' ? [bytes] : DECODERS[codec].inPool(bytes, limit)
  } catch (cause) {
    throw decodingError(codec, limit, cause)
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
