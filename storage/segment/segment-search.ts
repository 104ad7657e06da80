// Searches over the segments of a log, which are sorted by base offset.

import { lastPassing } from '../../protocol/binary-search.ts'
import type { Segment } from './segment.ts'
import { summaryOf } from './segment-summary.ts'
import type { AbortedTransaction } from './transaction-index.ts'

/** The last segment that begins at or below `offset`; the first when none does. */
export function segmentIndexFor(segments: readonly Segment[], offset: number): number {
  const last = lastPassing(segments.length, (index) => segments[index]!.baseOffset <= offset)
  return Math.max(0, last)
}

/** undefined for the last segment, and for one that has left the log. */
export function segmentAfter(segments: readonly Segment[], segment: Segment): Segment | undefined {
  const index = segmentIndexFor(segments, segment.baseOffset)
  return segments[index] === segment ? segments[index + 1] : undefined
}

/** The aborted transactions that overlap [offset, upperBound), sorted by first offset as consumers expect. */
export function abortedTransactions(
  segments: readonly Segment[],
  offset: number,
  upperBound: number,
): AbortedTransaction[] {
  const found: AbortedTransaction[] = []
  const summary = summaryOf(segments)
  for (let index = segmentIndexFor(segments, offset); index < segments.length; index++) {
    index = summary.nextWithAborts(index)
    if (segments[index]!.indexes.transactions.collect(offset, upperBound, found)) break
  }
  return found.sort((a, b) => a.firstOffset - b.firstOffset)
}
