// The offsets of a log that consumers may read, and the invariants that tie them to the log's other offsets:
//
//   logStartOffset ≤ highWatermark ≤ logEndOffset
//   durableEndOffset ≤ writtenEndOffset ≤ logEndOffset
//
// They are asserted once per write and per fsync, and whenever the range moves. An append only raises logEndOffset, so
// it cannot break them and is not checked.

import type { LeaderEpochCache } from './epochs/leader-epoch-cache.ts'
import type { LocalLog } from './local-log.ts'

export class VisibleRange {
  readonly #local: LocalLog
  readonly #epochs: LeaderEpochCache
  #logStartOffset: number
  #highWatermark: number

  /** `highWatermark` comes from a checkpoint, and may lie outside the log. */
  constructor(local: LocalLog, epochs: LeaderEpochCache, logStartOffset: number, highWatermark: number) {
    this.#local = local
    this.#epochs = epochs
    this.#logStartOffset = logStartOffset
    this.#highWatermark = Math.max(logStartOffset, Math.min(highWatermark, local.logEndOffset))
    this.assertInvariants()
  }

  get logStartOffset(): number {
    return this.#logStartOffset
  }

  get highWatermark(): number {
    return this.#highWatermark
  }

  updateHighWatermark(offset: number): void {
    const { logEndOffset, directory } = this.#local
    if (offset > logEndOffset) {
      throw new Error(`assertion: high watermark ${offset} above log end ${logEndOffset} of ${directory}`)
    }
    this.#highWatermark = Math.max(offset, this.#logStartOffset)
  }

  advanceLogStart(offset: number): void {
    if (offset <= this.#logStartOffset) return
    this.#logStartOffset = offset
    this.#epochs.truncateFromStart(offset)
    this.assertInvariants()
  }

  /** The log end offset has moved back. */
  truncated(): void {
    const { logEndOffset } = this.#local
    this.#logStartOffset = Math.min(this.#logStartOffset, logEndOffset)
    this.#highWatermark = Math.min(this.#highWatermark, logEndOffset)
    this.#epochs.truncateFromEnd(logEndOffset)
    this.assertInvariants()
  }

  /** The log is empty, and starts at `offset`. */
  restartAt(offset: number): void {
    this.#logStartOffset = offset
    this.#highWatermark = offset
    this.#epochs.clear()
  }

  assertInvariants(): void {
    const { directory, logEndOffset, writtenEndOffset } = this.#local
    const { durableEndOffset } = this.#local.sync
    const isRangeInOrder = this.#logStartOffset <= this.#highWatermark && this.#highWatermark <= logEndOffset
    if (isRangeInOrder && durableEndOffset <= writtenEndOffset && writtenEndOffset <= logEndOffset) return
    throw new Error(
      `assertion: offsets of ${directory} are out of order: start ${this.#logStartOffset}, ` +
        `high watermark ${this.#highWatermark}, durable ${durableEndOffset}, written ${writtenEndOffset}, ` +
        `end ${logEndOffset}`,
    )
  }
}
