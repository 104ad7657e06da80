// What is written to a connection: bytes in memory, and parts of files, which are read as the peer takes them. Other
// runtimes have `sendfile` for that. Of an answer of many megabytes one piece at a time is in memory, still in the
// processor's cache when it is sent; and a peer that is slow keeps no more than that.

import { release } from './memory/slab.ts'

/** What a part brings at a time, at most. */
export const MAX_PIECE_SIZE = 1024 * 1024

export interface FilePart {
  /** Bytes, whatever has been taken. */
  readonly length: number
  readonly byteLength: number
  /** Of them, those that have yet to be taken. */
  readonly leftSize: number
  /**
   * The next piece, held for the caller. Null: it must be waited for; `onReady` is called once, to ask again. Throws
   * DiskError when the bytes cannot be had any more: what was announced cannot be sent.
   */
  take(onReady: () => void): Uint8Array | null
  /** What is left is not wanted. Idempotent. */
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

/** They are not going to be sent. */
export function dropChunks(chunks: readonly Chunk[]): void {
  for (let index = 0; index < chunks.length; index++) {
    const chunk = chunks[index]!
    if (isPart(chunk)) chunk.drop()
    else release(chunk)
  }
}
