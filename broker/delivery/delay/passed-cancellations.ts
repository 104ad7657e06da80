// Finds the cancellations of an inlet whose records the cursor has passed, and forgets them after one more period. A
// long delay holds the log's start, so they cannot wait for that to move.
//
// Nothing is stored. What an earlier forwarder has passed is what the index lacks once it is built again.

import { lastPassing } from '../../../protocol/binary-search.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'

export class PassedCancellations {
  readonly #cancelled: CancelledRecords
  /** While the index is being built again: the cancelled offsets that it covers, and a 1 for each that it has. */
  #inherited: { readonly offsets: readonly number[]; readonly isWaiting: Uint8Array } | null = null
  #recent: number[] = []
  #older: number[] = []

  constructor(cancelled: CancelledRecords) {
    this.#cancelled = cancelled
  }

  get isEmpty(): boolean {
    return this.#recent.length + this.#older.length === 0
  }

  /** The index is about to get every waiting record below `endOffset`. */
  onOpen(endOffset: number): void {
    const { offsets: all } = this.#cancelled
    const offsets = all.slice(0, all.length - this.#cancelled.countFrom(endOffset))
    this.#inherited = { offsets, isWaiting: new Uint8Array(offsets.length) }
  }

  onWaiting(offset: number): void {
    if (this.#inherited === null) return
    const { offsets, isWaiting } = this.#inherited
    const index = lastPassing(offsets.length, (at) => offsets[at]! <= offset)
    if (offsets[index] === offset) isWaiting[index] = 1
  }

  onRebuilt(): void {
    if (this.#inherited === null) return
    const { offsets, isWaiting } = this.#inherited
    this.#recent = this.#recent.concat(offsets.filter((_offset, at) => isWaiting[at] === 0))
    this.#inherited = null
  }

  add(offset: number): void {
    this.#recent.push(offset)
  }

  /** The cursor must be stored. */
  endPeriod(): void {
    this.#cancelled.forget(this.#older)
    this.#older = this.#recent
    this.#recent = []
  }
}
