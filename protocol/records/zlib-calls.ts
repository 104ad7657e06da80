/** What gzip and zstd share in calling node:zlib. */

import type { InflateRaw, ZstdDecompress } from 'node:zlib'
import type { OutputLimit } from './output-limit.ts'

/** Output of one trip to the thread pool. Node's default of 16 KiB takes zstd twice as long. */
export const POOL_CHUNK_SIZE = 256 * 1024

/** zlib rejects a limit of 0. */
export const syncOptions = (limit: OutputLimit) => ({ maxOutputLength: Math.max(1, limit.left) })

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
