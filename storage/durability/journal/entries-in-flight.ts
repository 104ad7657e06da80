// One log's entries in the journal records that are in flight, one after the other:
//
//   … durable │ first entry │ second entry │ … │ the next entry begins here
//
// Their results arrive in that order. Recovery stops at a gap, so after a failed write neither the later entries nor
// any new one counts until the log's own files have closed the gap. So it is if a batch end lacks its segment's fsync.

interface Entry {
  baseOffset: number
  endOffset: number
}

export class EntriesInFlight {
  /** The end offset of the log's latest entry, in flight or not. */
  endOffset = 0
  /** Oldest first. */
  readonly #entries: Entry[] = []
  /** The journal may lack the log's records below this offset. */
  #gapEndOffset = 0

  get count(): number {
    return this.#entries.length
  }

  nextOffset(durableEndOffset: number): number {
    return this.count > 0 ? Math.max(durableEndOffset, this.endOffset) : durableEndOffset
  }

  hasGap(durableEndOffset: number): boolean {
    return durableEndOffset < this.#gapEndOffset
  }

  added(baseOffset: number, endOffset: number): void {
    this.#entries.push({ baseOffset, endOffset })
    this.endOffset = endOffset
  }

  /** The oldest entry has been fsynced. */
  succeeded(): Readonly<Entry> {
    return this.#entries.shift()!
  }

  /** The oldest entry could not be written. */
  failed(): void {
    this.#entries.shift()
    this.distrust()
  }

  /** No entry so far may count. */
  distrust(): void {
    this.#gapEndOffset = this.endOffset
  }

  truncated(offset: number): void {
    for (const entry of this.#entries) {
      entry.baseOffset = Math.min(entry.baseOffset, offset)
      entry.endOffset = Math.min(entry.endOffset, offset)
    }
    this.endOffset = Math.min(this.endOffset, offset)
    this.#gapEndOffset = Math.min(this.#gapEndOffset, offset)
  }
}
