// What searches have learnt about the closed segments of a log, so that later searches skip segments without visiting
// them. Without it, reading N segments one after another costs N squared visits.
//
// A summary belongs to one array of segments. A log only ever pushes onto its array; deletion, truncation and
// compaction replace the array, and with it the summary. The last segment still changes and is never summarised.

import { lastPassing } from '../../protocol/binary-search.ts'
import type { Segment } from './segment.ts'
import { NO_TIMESTAMP } from './time-index.ts'

let summaries = new WeakMap<readonly Segment[], SegmentSummary>()

export function summaryOf(segments: readonly Segment[]): SegmentSummary {
  return summaries.getOrInsertComputed(segments, () => new SegmentSummary(segments))
}

/** After a repair, which can change any index. Reads in flight may hold older arrays, so all summaries are dropped. */
export function dropSummaries(): void {
  summaries = new WeakMap()
}

export class SegmentSummary {
  readonly #segments: readonly Segment[]
  /** From index to a later index: the segments between them, the first included, have no aborted transactions. */
  readonly #withoutAborts = new Map<number, number>()
  /**
   * At index i, the max timestamp of the segments 1 to i. Segment 0 is left out and always visited, because the log
   * start offset may lie within it.
   */
  readonly #maxTimestamps: number[] = [NO_TIMESTAMP]

  constructor(segments: readonly Segment[]) {
    this.#segments = segments
  }

  /** The first segment from `start` on with an aborted transaction, or else the last segment. Throws DiskError. */
  nextWithAborts(start: number): number {
    const segments = this.#segments
    const passed: number[] = []
    let index = start
    while (index < segments.length - 1) {
      const known = this.#withoutAborts.get(index)
      if (known === undefined && segments[index]!.indexes.transactions.entries.length > 0) break
      passed.push(index)
      index = known ?? index + 1
    }
    for (const from of passed) this.#withoutAborts.set(from, index)
    return index
  }

  /** Records the max timestamp of the segment at `index`, which a search by time has visited. */
  noteMaxTimestamp(index: number): void {
    const segment = this.#segments[index]!
    const isClosed = index < this.#segments.length - 1 && segment.unwrittenSize === 0
    const isVerified = segment.inheritedSize === 0 || segment.isMaxTimestampChecked
    if (index !== this.#maxTimestamps.length || !isClosed || !isVerified) return
    this.#maxTimestamps.push(Math.max(this.#maxTimestamps[index - 1]!, segment.maxTimestamp))
  }

  /** The first segment after `index` that may have a record with this timestamp or a later one. */
  nextReaching(index: number, timestamp: number): number {
    // The search leaves out the first segment, which cannot follow another.
    const lastBelow = 1 + lastPassing(this.#maxTimestamps.length - 1, (at) => this.#maxTimestamps[at + 1]! < timestamp)
    return Math.max(index, lastBelow) + 1
  }

  /** The first segment after `index` that may have the highest timestamp of the offsets in [from, to). */
  nextLatest(index: number, from: number, to: number): number {
    const count = this.#maxTimestamps.length
    if (index + 1 >= count) return index + 1
    const isWithin = this.#segments[1]!.baseOffset >= from && this.#segments[count]!.baseOffset <= to
    if (!isWithin) return index + 1
    const latest = this.nextReaching(0, this.#maxTimestamps[count - 1]!)
    return index < latest ? latest : count
  }
}
