// Limits the memory of all indexes together. Above the limit, the indexes that were loaded or appended to least
// recently are unloaded. One active index alone can take segment.index.bytes.

import { DiskError } from '../../host/disk.ts'

/** An index whose memory can be reclaimed. */
export interface Unloadable {
  /** Bytes held in memory. */
  readonly memorySize: number
  /** Writes the entries that exist only in memory, and frees the memory. Throws DiskError. */
  unload(): void
}

export class IndexMemory {
  readonly #limit: number
  readonly #sizes = new Map<Unloadable, number>()
  #size = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  get size(): number {
    return this.#size
  }

  touch(index: Unloadable): void {
    const before = this.#sizes.get(index)
    if (before !== undefined) {
      this.#sizes.delete(index)
      this.#size -= before
    }
    this.#sizes.set(index, index.memorySize)
    this.#size += index.memorySize
    if (this.#size <= this.#limit) return
    for (const [oldest, size] of this.#sizes) {
      if (this.#size <= this.#limit || oldest === index) break
      try {
        oldest.unload()
      } catch (error) {
        // On a full disk the unwritten entries stay in memory, above the limit, until they can be written.
        if (!(error instanceof DiskError)) throw error
        break
      }
      this.#sizes.delete(oldest)
      this.#size -= size
    }
  }

  forget(index: Unloadable): void {
    const size = this.#sizes.get(index)
    if (size === undefined) return
    this.#sizes.delete(index)
    this.#size -= size
  }
}
