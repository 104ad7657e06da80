// The output of a connection: bytes in memory, and parts of files that are read as the peer receives them. This stands
// in for `sendfile`, which Node lacks. A response of many megabytes is in memory one piece at a time, which is still in
// the CPU cache when it is sent, and a slow peer holds no more than that.

import { release } from './memory/slab.ts'

/** The largest piece that `take` returns. */
export const MAX_PIECE_SIZE = 1024 * 1024

export interface FilePart {
  /** The total size in bytes, including what has been taken. */
  readonly length: number
  readonly byteLength: number
  /** Bytes that have not been taken yet. */
  readonly leftSize: number
  /**
   * Returns the next piece, which the caller must release. If it returns null, `onReady` is called once when the caller
   * should try again. Throws DiskError if the bytes can no longer be read, so the response cannot be completed.
   */
  take(onReady: () => void): Uint8Array | null
  /** Discards the rest. Idempotent. */
  drop(): void
}

export type Chunk = Uint8Array | FilePart

export function isPart(chunk: Chunk): chunk is FilePart {
  return !(chunk instanceof Uint8Array)
}

export function areInMemory(chunks: readonly Chunk[]): chunks is readonly Uint8Array[] {
  for (let index = 0; index < chunks.length; index++) if (isPart(chunks[index]!)) return false
  return true
}

/** Releases chunks that will not be sent. */
export function dropChunks(chunks: readonly Chunk[]): void {
  for (let index = 0; index < chunks.length; index++) {
    const chunk = chunks[index]!
    if (isPart(chunk)) chunk.drop()
    else release(chunk)
  }
}
