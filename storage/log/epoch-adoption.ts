// Gives a copy of a log the leader epochs of its source. The copy's batches do not show where in a gap an epoch began.
//
// The source's epochs decide only within the copy's gaps. A source that has lost its checkpoint lets an epoch begin at
// the start of its own gap (epoch-check.ts), where a less compacted copy still has batches of earlier epochs. A leader
// with such batches would tell its followers to cut whatever they have just fetched.

import { releaseAll } from '../../host/memory/slab.ts'
import { lastPassing } from '../../protocol/binary-search.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { EpochEntry } from './leader-epoch-cache.ts'
import { readLogSync } from './log-reader.ts'
import type { LogState } from './log-state.ts'

/** Blocks for a read of one batch at each gap in which an epoch begins. Throws DiskError. */
export function adoptEpochs(state: LogState, entries: readonly EpochEntry[]): void {
  const { epochs, range, local } = state
  if (entries.length === 0) return
  // Reads do not find batches before a gap until they are written.
  state.writeNow()
  const own = epochs.entries
  const known = new Set([...own, ...entries].map(({ epoch }) => epoch))
  const merged = [...known]
    .sort((a, b) => a - b)
    .map((epoch) => {
      const ownStart = startOf(own, epoch) ?? local.logEndOffset
      const statedStart = Math.max(startOf(entries, epoch) ?? ownStart, range.logStartOffset)
      return { epoch, startOffset: startOfGap(state, Math.min(statedStart, ownStart), ownStart) }
    })
  epochs.clear()
  for (const { epoch, startOffset } of merged) epochs.assign(epoch, startOffset)
  epochs.truncateFromStart(range.logStartOffset)
  epochs.truncateFromEnd(local.logEndOffset)
}

/** Where the epochs before `epoch` end. */
function startOf(entries: readonly EpochEntry[], epoch: number): number | undefined {
  return entries[lastPassing(entries.length, (index) => entries[index]!.epoch < epoch) + 1]?.startOffset
}

/** The lowest offset, not below `offset`, from which the log has no batch before `endOffset`. */
function startOfGap(state: LogState, offset: number, endOffset: number): number {
  if (offset === endOffset || !hasBatch(state, offset, endOffset)) return offset
  let [low, high] = [offset + 1, endOffset]
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2)
    if (hasBatch(state, middle, endOffset)) low = middle + 1
    else high = middle
  }
  return low
}

/** Damage counts as a batch, because its repair may bring one. */
function hasBatch({ environment, local, range }: LogState, offset: number, endOffset: number): boolean {
  let isFound = true
  readLogSync(environment, local, range.logStartOffset, offset, 1, endOffset, true, (errorCode, slices, size) => {
    releaseAll(slices)
    isFound = errorCode !== ErrorCode.NONE || size > 0
  })
  return isFound
}
