// Recognises batches that compaction has passed over. Offsets never change, so every removed record leaves a gap:
// between two batches, or inside one, whose record count is then smaller than its range of offsets.

import { batchBaseOffset, batchLastOffsetDelta, batchRecordCount, viewOf } from './batch.ts'
import { BatchCursor } from './cursor.ts'

export const NO_GAP = -1
/** A mirror gives a longer gap a batch of its own, which share groups pass over. */
export const MAX_SHORT_GAP = 500

const cursor = new BatchCursor()

/**
 * Returns the end offset of the last whole batch that follows a gap or contains one, or NO_GAP. `fromOffset` is where
 * the batches were read from. Only batches of magic 2 are examined, because compaction writes no others.
 */
export function endOfGaps(
  batches: Uint8Array,
  fromOffset: number,
  where: 'anywhere' | 'between batches' = 'anywhere',
): number {
  const view = viewOf(batches)
  let found = NO_GAP
  cursor.reset(batches, view, 0, batches.length)
  for (let expected = fromOffset; cursor.next(); expected = cursor.lastOffset + 1) {
    if (cursor.magic < 2) continue
    const { position } = cursor
    const isComplete = batchRecordCount(view, position) > batchLastOffsetDelta(view, position)
    if ((where === 'anywhere' && !isComplete) || batchBaseOffset(view, position) > expected)
      found = cursor.lastOffset + 1
  }
  return found
}
