// A log as the list of its records' leader epochs. Equal logs are one object. The product's own code says where two
// logs diverge, where a follower truncates, and what it acknowledges.

import { divergence, endOf } from '../../../broker/replication/elections/log-ends.ts'
import { Follower } from '../../../broker/replication/follower/follower.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { LeaderEpochCache } from '../../../storage/log/epochs/leader-epoch-cache.ts'

const { host } = simulate(1).node('epochs')
let logCount = 0

export class Log {
  static readonly empty = new Log(null, 0)
  readonly id = logCount++
  readonly epochs: readonly number[]
  readonly endOffset: number
  /** A bit for each epoch that has a record. */
  readonly epochBits: number
  readonly #prefixes: readonly Log[]
  readonly #longer: Log[] = []
  readonly #stored = []
  readonly #followers: Follower[] = []

  constructor(shorter: Log | null, epoch: number) {
    this.epochs = shorter === null ? [] : [...shorter.epochs, epoch]
    this.endOffset = this.epochs.length
    this.epochBits = shorter === null ? 0 : shorter.epochBits | (1 << epoch)
    this.#prefixes = shorter === null ? [this] : [...shorter.#prefixes, this]
  }

  append(epoch: number): Log {
    this.#longer[epoch] ??= new Log(this, epoch)
    return this.#longer[epoch]
  }

  /** The records below `offset`. */
  upTo(offset: number): Log {
    return this.#prefixes[offset] ?? this
  }

  startsWith(other: Log): boolean {
    return this.upTo(other.endOffset) === other
  }

  sharedCount(other: Log): number {
    let count = Math.min(this.endOffset, other.endOffset)
    while (this.upTo(count) !== other.upTo(count)) count--
    return count
  }

  get end() {
    return endOf(this.#asStored(-1))
  }

  /** Null if this log has the last record of `other`. `ledEpoch` is the epoch in which its replica leads, or -1. */
  divergenceOf(other: Log, ledEpoch: number): { epoch: number; endOffset: number } | null {
    return divergence(this.#asStored(ledEpoch), other.end)
  }

  /** The product's follower of a replica with this log. It is only read. */
  asFollower(durableEndOffset: number): Follower {
    if (this.#followers[durableEndOffset] === undefined) {
      const log = { ...this.#asStored(-1), durableEndOffset, config: { flushOnAcksAll: true } }
      this.#followers[durableEndOffset] = new Follower({ log }, 0, 0, null)
    }
    return this.#followers[durableEndOffset]
  }

  toString(): string {
    return `[${this.epochs.join(' ')}]`
  }

  #asStored(ledEpoch: number) {
    this.#stored[ledEpoch + 1] ??= storedLog(this.epochs, ledEpoch)
    return this.#stored[ledEpoch + 1]
  }
}

/** As much of the storage's log as the rules for divergence read. */
function storedLog(epochs: readonly number[], ledEpoch: number) {
  const endOffset = epochs.length
  const cache = new LeaderEpochCache(host, '/absent')
  for (const [offset, epoch] of [...epochs, ledEpoch].entries()) {
    if (epoch > cache.latestEpoch) cache.assign(epoch, offset)
  }
  return {
    logStartOffset: 0,
    logEndOffset: endOffset,
    writtenEndOffset: endOffset,
    undeferredEndOffset: endOffset,
    epochForOffset: (offset: number) => cache.epochForOffset(offset),
    endOffsetForEpoch: (epoch: number) => cache.endOffsetFor(epoch, endOffset),
  }
}
