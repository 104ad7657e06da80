// Limits the memory of all indexes together. Above the limit, the indexes that were loaded or appended to least
// recently are unloaded. One active index alone can take segment.index.bytes.

import { DiskError } from '../../host/disk.ts'
import type { LastPageReads } from './last-page-reads.ts'

/** An index whose memory can be reclaimed. */
export interface Unloadable {
  /** Bytes held in memory. */
  readonly memorySize: number
  readonly path: string
  readonly isFlushed: boolean
  readonly endsInPage: boolean
  /** Writes the entries that exist only in memory, and frees the memory. Throws DiskError. */
  unload(): void
}

export class IndexMemory {
  readonly #limit: number
  readonly #sizes = new Map<Unloadable, number>()
  readonly #lastPages: LastPageReads
  /** Indexes that are unloaded as soon as their last page has been read. They no longer count. */
  readonly #leaving = new Set<Unloadable>()
  #size = 0

  constructor(limit: number, lastPages: LastPageReads) {
    this.#limit = limit
    this.#lastPages = lastPages
  }

  get size(): number {
    return this.#size
  }

  touch(index: Unloadable): void {
    this.forget(index)
    this.#add(index)
    if (this.#size <= this.#limit) return
    for (const oldest of this.#sizes.keys()) {
      if (this.#size <= this.#limit || oldest === index) break
      if (!oldest.isFlushed && oldest.endsInPage) this.#unloadAfterRead(oldest)
      else if (unload(oldest)) this.forget(oldest)
      else break
    }
  }

  #add(index: Unloadable): void {
    this.#sizes.set(index, index.memorySize)
    this.#size += index.memorySize
  }

  #unloadAfterRead(index: Unloadable): void {
    this.forget(index)
    this.#leaving.add(index)
    this.#lastPages.readPath(index.path, () => {
      if (this.#leaving.delete(index) && !unload(index)) this.#add(index)
    })
  }

  forget(index: Unloadable): void {
    this.#leaving.delete(index)
    const size = this.#sizes.get(index)
    if (size === undefined) return
    this.#sizes.delete(index)
    this.#size -= size
  }
}

/** Returns false on a full disk. The entries then stay in memory, above the limit, until they can be written. */
function unload(index: Unloadable): boolean {
  try {
    index.unload()
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return false
  }
}
