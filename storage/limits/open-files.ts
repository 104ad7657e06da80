// Limits the open segment files of all logs together, so that an idle partition needs none. The least recently used
// file is closed first, and reopened on demand. A segment with I/O in flight is pinned and stays open. Below the limit,
// files are closed in the same order whenever the process runs short of descriptors.

export interface FileHolder {
  /** Returns false if I/O is in flight. */
  closeFile(): boolean
}

export class OpenFiles {
  readonly #limit: number
  readonly #holders = new Set<FileHolder>()
  #latest: FileHolder | null = null

  constructor(limit: number) {
    this.#limit = limit
  }

  get count(): number {
    return this.#holders.size
  }

  /** `holder` has just opened or used its file. */
  touch(holder: FileHolder): void {
    this.#holders.delete(holder)
    this.#holders.add(holder)
    this.#latest = holder
    if (this.#holders.size <= this.#limit) return
    for (const oldest of this.#holders) {
      if (oldest === holder || this.#holders.size <= this.#limit) break
      if (oldest.closeFile()) this.#holders.delete(oldest)
    }
  }

  /**
   * Closes the least recently used idle file, or returns false if there is none. The most recently used file stays
   * open, because its user may be the caller, opening that segment's index.
   */
  closeIdleFile(): boolean {
    for (const oldest of this.#holders) {
      if (oldest !== this.#latest && oldest.closeFile()) return this.#holders.delete(oldest)
    }
    return false
  }

  forget(holder: FileHolder): void {
    if (this.#latest === holder) this.#latest = null
    this.#holders.delete(holder)
  }
}
