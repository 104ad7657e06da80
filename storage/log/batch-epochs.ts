// Checks the leader epoch of stored batches. No checksum covers that field, but the log's leader epoch cache holds the
// same facts, so a damaged field can be corrected without another replica.
//
//   cache      3 3 3 4 4 4
//   batches    3 9 3 4 4 4      one batch differs: its field is damaged
//              3 3 3 6 6 6      several differ alike: the cache is wrong, and nothing is corrected

import { lastPassing } from '../../protocol/binary-search.ts'
import { batchLeaderEpoch, statedBaseOffset } from '../../protocol/records/batch.ts'
import type { SegmentScanner } from '../segment/segment-scanner.ts'
import type { EpochEntry } from './leader-epoch-cache.ts'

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

/** False if the batch has no such field, or the cache does not reach back to it. */
export function hasWrongEpoch(entries: readonly EpochEntry[], view: DataView, at: number): boolean {
  const entry = entries[entryIndex(entries, statedBaseOffset(view, at) ?? -1)]
  return entry !== undefined && entry.epoch !== batchLeaderEpoch(view, at)
}

/** The last entry that starts at or below `offset`; -1 if there is none. */
function entryIndex(entries: readonly EpochEntry[], offset: number): number {
  return lastPassing(entries.length, (index) => entries[index]!.startOffset <= offset)
}

/** Decides, from all batches of a segment, whether the batches or the cache are wrong. */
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
    const offset = statedBaseOffset(view, at) ?? -1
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
