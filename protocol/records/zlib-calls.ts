/** What gzip and zstd share in calling node:zlib. */

import { constants, type InflateRaw, type ZstdDecompress } from 'node:zlib'
import type { OutputLimit } from './output-limit.ts'

/** Output of one trip to the thread pool. Node's default of 16 KiB takes zstd twice as long. */
export const POOL_CHUNK_SIZE = 256 * 1024

/**
 * `chunkSize`: of each buffer that zlib allocates for the output. Every frame takes one, so among several frames it is
 * capped at Buffer.poolSize, which Node still allocates outside its buffer pool. zlib rejects a limit of 0.
 */
export const syncOptions = (limit: OutputLimit, chunkSize = constants.Z_DEFAULT_CHUNK) => ({
  maxOutputLength: Math.max(1, limit.left),
  chunkSize: limit.frameCount > 1 ? Math.min(chunkSize, Buffer.poolSize) : chunkSize,
})

/** Every stream allocates a whole chunk, so only the first frame of a batch gets a large one. */
export const streamOptions = (frameIndex: number) => (frameIndex === 0 ? { chunkSize: POOL_CHUNK_SIZE } : {})

/** The output of `stream` for `input`. The stream is destroyed when the caller stops iterating. */
export async function* transformed(
  stream: InflateRaw | ZstdDecompress,
  input: Uint8Array,
  limit: OutputLimit,
): AsyncGenerator<Uint8Array> {
  stream.end(input)
  for await (const chunk of stream) {
    limit.addOutput(chunk.length)
    yield chunk
  }
}
