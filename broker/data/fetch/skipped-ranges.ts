// Remembers ranges of offsets in which a consumer gets nothing: fillers, and for the old formats all control batches
// and empty batches. The consumer keeps asking for the first offset, so each fetch must go on where the last one ended.

import type { Follower } from '../../replication/follower/follower.ts'
import type { Leader } from '../../replication/leader/leader.ts'

/** For each partition. Consumers that have caught up share one range. */
const MAX_RANGES = 64

/** A log is not truncated while its leader lives, nor once its follower matches the leader. */
type Role = Leader | Follower

export class SkippedRanges {
  /** End offsets by start offset, the least recently extended first. */
  readonly #ends = new WeakMap<Role, Map<number, number>>()

  /** The offset at which to read for a consumer that asks for `offset`. */
  endOf(role: Role, offset: number): number {
    return this.#ends.get(role)?.get(offset) ?? offset
  }

  add(role: Role, startOffset: number, endOffset: number): void {
    const ends = this.#ends.get(role) ?? new Map<number, number>()
    this.#ends.set(role, ends)
    ends.delete(startOffset)
    ends.set(startOffset, endOffset)
    if (ends.size > MAX_RANGES) ends.delete(ends.keys().next().value!)
  }
}
