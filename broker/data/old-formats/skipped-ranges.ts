// Remembers ranges of offsets that have only control batches and empty batches. The old formats cannot tell a consumer
// to move past those, so it keeps asking for the first offset, and each fetch must go on where the last one ended.

import type { Leader } from '../../replication/leader.ts'

/** For each partition. Consumers that have caught up share one range. */
const MAX_RANGES = 64

export class SkippedRanges {
  /** End offsets by start offset, the least recently extended first. A log is not truncated while its leader lives. */
  readonly #ends = new WeakMap<Leader, Map<number, number>>()

  /** The offset at which to read for a consumer that asks for `offset`. */
  endOf(leader: Leader, offset: number): number {
    return this.#ends.get(leader)?.get(offset) ?? offset
  }

  add(leader: Leader, startOffset: number, endOffset: number): void {
    const ends = this.#ends.get(leader) ?? new Map<number, number>()
    this.#ends.set(leader, ends)
    ends.delete(startOffset)
    ends.set(startOffset, endOffset)
    if (ends.size > MAX_RANGES) ends.delete(ends.keys().next().value!)
  }
}
