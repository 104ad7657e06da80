// Finds batches whose leader epoch is damaged. No checksum covers that field, but the neighbouring batches and the
// log's leader epoch cache hold the same facts, so it can be corrected without another replica.

import { batchLastOffset, batchLeaderEpoch, statedBaseOffset, viewOf } from '../../../protocol/records/batch.ts'
import { LEADER_EPOCH, NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import type { Segment } from '../../segment/segment.ts'
import type { SegmentScanner } from '../../segment/segment-scanner.ts'
import type { EpochRun } from './epoch-starts.ts'
import { type EpochEntry, entryIndex } from './leader-epoch-cache.ts'

export const EPOCH_MISMATCH = "a batch's leader epoch is not that of its offset"
/** More wrong fields in one segment are no accident of the medium. */
const MAX_CORRECTIONS = 1000

export interface EpochCorrection {
  /** The position of the batch in its segment. */
  readonly position: number
  readonly offset: number
  readonly found: number
  readonly epoch: number
}

/** The offset by which a batch is looked up. The cache begins at the log start, which may lie inside a batch. */
function coveredOffset(entries: readonly EpochEntry[], view: DataView, at: number): number {
  const baseOffset = statedBaseOffset(view, at) ?? -1
  const startOffset = entries[0]?.startOffset ?? 0
  return baseOffset >= 0 && baseOffset < startOffset ? Math.min(startOffset, batchLastOffset(view, at)) : baseOffset
}

/** False if the batch has no such field, or the cache does not reach back to it. */
export function hasWrongEpoch(entries: readonly EpochEntry[], view: DataView, at: number): boolean {
  const entry = entries[entryIndex(entries, coveredOffset(entries, view, at))]
  return entry !== undefined && entry.epoch !== batchLeaderEpoch(view, at)
}

/** Throws DiskError. */
export function writeEpoch(segment: Segment, position: number, epoch: number): void {
  const field = new Uint8Array(4)
  viewOf(field).setInt32(0, epoch)
  segment.file(true).writeSync([field], position + LEADER_EPOCH)
}

/**
 * For a log whose epochs are not known yet, so that only the order of the batches shows damage:
 *
 *   3 3 67 3 3     the neighbours agree
 *   3 3 67 5 5     it was 3, 4 or 5: `isGuess`, for which the hints are asked
 *   7 7 3 3 3      several batches are no damage: the metadata has been restored from a backup
 */
export function correctRuns<Run extends EpochRun>(
  runs: readonly Run[],
  hints: readonly EpochEntry[],
  leaderEpoch: number,
) {
  let before: number = NO_LEADER_EPOCH
  return runs.map((run, index) => {
    const { epoch: found, startOffset } = run
    const next = runs[index + 1]
    const after = next?.epoch ?? (before <= leaderEpoch ? leaderEpoch : Number.POSITIVE_INFINITY)
    const hint = hints[entryIndex(hints, startOffset)]
    // A hint may have followed a field that is too high, but only a leader records an epoch that falls.
    const isTooLow = found < before && !(hint?.epoch === found && hint.startOffset === startOffset)
    const isDamaged = run.batchCount === 1 && before <= after && (isTooLow || found > after)
    const isGuess = isDamaged && before !== next?.epoch
    const stated = hint !== undefined && hint.epoch <= after ? hint.epoch : 0
    before = isDamaged ? Math.max(before, stated) : found
    return { ...run, epoch: before, found, isGuess }
  })
}

/**
 * For an open log, whose cache is up to date and so also exposes a field that fits its neighbours:
 *
 *   cache      3 3 3 4 4 4
 *   batches    3 3 4 4 4 4      one batch differs: its field is damaged
 *              3 3 3 6 6 6      several differ alike: the cache is wrong, and nothing is corrected
 */
export class EpochScan {
  readonly #entries: readonly EpochEntry[]
  readonly #wrong: EpochCorrection[] = []
  /** The epochs of the cache that a batch has confirmed. */
  readonly #confirmed = new Set<number>()
  /** The epoch of the previous batch, if it was wrong. */
  #previousWrong: number | null = null
  #isCacheWrong = false

  constructor(entries: readonly EpochEntry[]) {
    this.#entries = entries
  }

  note({ view, at, position }: SegmentScanner): void {
    const offset = coveredOffset(this.#entries, view, at)
    const entry = this.#entries[entryIndex(this.#entries, offset)]
    if (entry === undefined || this.#isCacheWrong) return
    const found = batchLeaderEpoch(view, at)
    if (found === entry.epoch) this.#confirmed.add(found)
    else if (found === this.#previousWrong || this.#wrong.length === MAX_CORRECTIONS) this.#isCacheWrong = true
    else this.#wrong.push({ position, offset, found, epoch: entry.epoch })
    this.#previousWrong = found === entry.epoch ? null : found
  }

  /** null if the cache cannot be trusted for this segment. */
  get corrections(): readonly EpochCorrection[] | null {
    return this.#isCacheWrong || !this.#wrong.every((each) => this.#isProven(each)) ? null : this.#wrong
  }

  /** If the field would fit between the neighbouring entries, the entry may be what is damaged. */
  #isProven({ offset, found, epoch }: EpochCorrection): boolean {
    if (this.#confirmed.has(epoch)) return true
    const entries = this.#entries
    const index = entryIndex(entries, offset)
    const [before, after] = [entries[index - 1]?.epoch ?? -1, entries[index + 1]?.epoch ?? epoch + 1]
    return before < epoch && epoch < after && (found <= before || found >= after)
  }
}
