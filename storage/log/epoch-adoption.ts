// Gives a copy of a log the leader epochs of its source. The copy's batches do not show where in a gap an epoch began.
//
// The source's epochs decide only within the copy's gaps. A source that has lost its checkpoint lets an epoch begin at
// the start of its own gap (epoch-check.ts), where a less compacted copy still has batches of earlier epochs. A leader
// with such batches would tell its followers to cut whatever they have just fetched.

import { DiskError } from '../../host/disk.ts'
import { releaseAll } from '../../host/memory/slab.ts'
import { lastPassing } from '../../protocol/binary-search.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { NO_LEADER_EPOCH } from '../../protocol/records/layout.ts'
import type { EpochEntry } from './leader-epoch-cache.ts'
import { readLogSync } from './log-reader.ts'
import type { LogState } from './log-state.ts'

/** Blocks for a read at each gap in which an epoch begins. Throws DiskError. */
export function adoptEpochs(state: LogState, entries: readonly EpochEntry[]): void {
  const { epochs, range, local } = state
  if (entries.length === 0) return
  // Reads do not find batches before a gap until they are written.
  state.writeNow()
  // The copy's own entries are the weaker evidence: they follow a damaged epoch field, and miss epochs that fall.
  const adopted = endsEpochEarly(state, entries) ? withinGaps(state, entries) : entries
  epochs.clear()
  for (const { epoch, startOffset } of adopted) epochs.assign(epoch, startOffset)
  epochs.truncateFromStart(range.logStartOffset)
  epochs.truncateFromEnd(local.logEndOffset)
}

/** Whether the log has a batch behind the end that `entries` give to its epoch. The old formats have the epoch -1. */
function endsEpochEarly(state: LogState, entries: readonly EpochEntry[]): boolean {
  const own = [{ epoch: NO_LEADER_EPOCH, startOffset: 0 }, ...state.epochs.entries]
  return own.some(({ epoch, startOffset }, index) => {
    const ownEnd = own[index + 1]?.startOffset ?? state.local.logEndOffset
    return hasBatch(state, Math.max(startOffset, startOf(entries, epoch + 1) ?? ownEnd), ownEnd)
  })
}

/** The epochs of both lists. Each begins as early as `entries` say and the log's batches allow. */
function withinGaps(state: LogState, entries: readonly EpochEntry[]): EpochEntry[] {
  const own = state.epochs.entries
  const known = new Set([...own, ...entries].map(({ epoch }) => epoch))
  return [...known]
    .sort((a, b) => a - b)
    .map((epoch) => {
      const ownStart = startOf(own, epoch) ?? state.local.logEndOffset
      const statedStart = Math.min(startOf(entries, epoch) ?? ownStart, ownStart)
      return { epoch, startOffset: startOfGap(state, statedStart, ownStart) }
    })
}

/** Where the epochs before `epoch` end. */
function startOf(entries: readonly EpochEntry[], epoch: number): number | undefined {
  return entries[lastPassing(entries.length, (index) => entries[index]!.epoch < epoch) + 1]?.startOffset
}

/** The lowest offset, not below `offset`, from which the log has no batch before `endOffset`. */
function startOfGap(state: LogState, offset: number, endOffset: number): number {
  if (!hasBatch(state, offset, endOffset)) return offset
  let [low, high] = [offset + 1, endOffset]
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2)
    if (hasBatch(state, middle, endOffset)) low = middle + 1
    else high = middle
  }
  return low
}

/** Damage counts as a batch, because its repair may bring one. Throws DiskError. */
function hasBatch({ environment, local, range }: LogState, offset: number, endOffset: number): boolean {
  const { logStartOffset } = range
  const from = Math.max(offset, logStartOffset)
  if (from >= endOffset) return false
  let read = { errorCode: ErrorCode.NONE as number, size: 0 }
  readLogSync(environment, local, logStartOffset, from, 1, endOffset, true, (errorCode, slices, size) => {
    releaseAll(slices)
    read = { errorCode, size }
  })
  if (read.errorCode === ErrorCode.NONE) return read.size > 0
  if (read.errorCode === ErrorCode.CORRUPT_MESSAGE) return true
  throw new DiskError('failed', local.directory, `a read has failed with ${errorName(read.errorCode)}`)
}
