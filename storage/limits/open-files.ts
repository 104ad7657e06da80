// Bounds the open segment files of all logs together: a partition at rest holds none. The segment used longest ago
// gives its handle back first; it is opened again when needed. A segment with I/O under way is pinned and keeps it.
// Below that bound, files are closed in the same order whenever the process runs short of descriptors.

export interface FileHolder {
  /** False: I/O is under way. */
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
   * Closes the idle file that was used longest ago. False: there is none. The file used last stays open, because its
   * user may be the one who is opening an index beside it.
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
