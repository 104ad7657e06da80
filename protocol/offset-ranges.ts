// The search in a list of offset ranges that ascend and do not overlap.

import { lastPassing } from './binary-search.ts'

/** The index of the first range that ends at or after `offset`; the number of ranges if there is none. */
export function firstEndingFrom<Range>(
  ranges: readonly Range[],
  offset: number,
  lastOffsetOf: (range: Range) => number,
): number {
  // Consumers work near the start of their ranges, so it is often the first.
  if (ranges.length === 0 || lastOffsetOf(ranges[0]!) >= offset) return 0
  return lastPassing(ranges.length, (index) => lastOffsetOf(ranges[index]!) < offset) + 1
}
