// One log's entries in the journal records that are in flight. There are two at most, one after the other:
//
//   … durable │ first entry │ second entry │ the next entry begins here
//
// Their results arrive in that order. Recovery stops at a gap, so after a failed write neither the second entry nor any
// new one counts until the log's own files have closed the gap.

export class EntriesInFlight {
  count = 0
  /** The end offset of the log's latest entry, in flight or not. */
  endOffset = 0
  #previousEndOffset = 0
  /** The journal may lack the log's records below this offset. */
  #gapEndOffset = 0

  nextOffset(durableEndOffset: number): number {
    return this.count > 0 ? Math.max(durableEndOffset, this.endOffset) : durableEndOffset
  }

  hasGap(durableEndOffset: number): boolean {
    return durableEndOffset < this.#gapEndOffset
  }

  added(endOffset: number): void {
    if (this.count === 2) throw new Error('assertion: a log is in three journal records')
    this.count++
    this.#previousEndOffset = this.endOffset
    this.endOffset = endOffset
  }

  /** The oldest entry has been fsynced. Returns its end offset. */
  succeeded(): number {
    return --this.count > 0 ? this.#previousEndOffset : this.endOffset
  }

  /** The oldest entry could not be written. */
  failed(): void {
    this.count--
    this.#gapEndOffset = this.endOffset
  }

  truncated(offset: number): void {
    this.endOffset = Math.min(this.endOffset, offset)
    this.#previousEndOffset = Math.min(this.#previousEndOffset, offset)
    this.#gapEndOffset = Math.min(this.#gapEndOffset, offset)
  }
}
