// Where the leader epochs of a log begin. The batches decide, but they do not show what happened in a gap that
// compaction or damage has left. Hints fill that in: the log's stored checkpoint, or the epochs of a copy's source.
//
//   An epoch begins in the gap before its first batch: at its hint if that lies there, or else as early as it can.
//
// A start that is too late would let a follower keep diverged records, while an early one only makes it copy the log
// again. A start at a batch of an earlier epoch would make followers truncate and fetch that batch for ever.

import { batchLastOffset, batchLeaderEpoch, statedBaseOffset } from '../../../protocol/records/batch.ts'
import { NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import { addEpoch, type EpochEntry } from './leader-epoch-cache.ts'

/** Consecutive batches of one epoch. A last run without batches stands for the log's end, in the current epoch. */
export interface EpochRun extends EpochEntry {
  /** The log has no readable batch from here up to `startOffset`. */
  readonly gapOffset: number
  /** Only a hint lets an epoch begin in damage, because a repair may bring batches of earlier epochs. */
  readonly damageEndOffset?: number
  batchCount: number
}

/** Epochs fall after a restore of the metadata. The earlier, higher ones are then dropped, as a leader drops them. */
export function epochStarts(runs: readonly EpochRun[], hints: readonly EpochEntry[]): EpochEntry[] {
  const starts: EpochEntry[] = []
  let next = 0
  for (const { epoch, gapOffset, damageEndOffset = 0, startOffset, batchCount } of runs) {
    const previous = starts.at(-1)?.epoch ?? NO_LEADER_EPOCH
    const earliestOffset = Math.min(Math.max(gapOffset, damageEndOffset), startOffset)
    for (let hint = hints[next]; hint && hint.epoch <= epoch && hint.startOffset <= startOffset; hint = hints[++next]) {
      if (hint.epoch <= previous && hint.epoch !== epoch) continue
      addEpoch(starts, hint.epoch, hint.startOffset < gapOffset ? earliestOffset : hint.startOffset)
    }
    if (batchCount > 0) addEpoch(starts, epoch, earliestOffset)
  }
  return starts
}

/** Collects the runs of batches that are given in offset order. */
export class EpochRuns<Segment = null> {
  /** Each with the place of its first batch. */
  readonly runs: (EpochRun & { readonly segment: Segment; readonly position: number })[] = []
  /** The offset after the last batch. */
  nextOffset: number

  constructor(startOffset: number) {
    this.nextOffset = startOffset
  }

  add(view: DataView, at: number, segment: Segment, position = at): void {
    const gapOffset = this.nextOffset
    this.nextOffset = batchLastOffset(view, at) + 1
    const startOffset = statedBaseOffset(view, at)
    if (startOffset === null) return
    const epoch = batchLeaderEpoch(view, at)
    const last = this.runs.at(-1)
    if (last?.epoch === epoch) last.batchCount++
    else this.runs.push({ epoch, gapOffset, startOffset, segment, position, batchCount: 1 })
  }
}
