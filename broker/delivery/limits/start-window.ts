// Counts the starts of each key in a sliding window. A permit counts from its grant until a period after the authority
// has learned that its job has started, so the time that a delivery takes cannot bring two starts closer together.
//
//   granted          started   reported                         period
//      ├────────────────┼─────────┼──────────────────────────────────────────────┤  the permit is free again
//
// The starts of a key that are granted at about the same time share an entry, so a high limit takes no more memory than
// a low one. A key without an entry takes none.

import { Heap } from '../../../host/scheduling/heap.ts'
import type { Rate } from '../../../protocol/group-limits.ts'

/** An entry takes starts for this share of a period. */
const ENTRY_SHARE = 1 / 50

export class Starts {
  readonly key: number
  /** Times are on the monotonic clock. */
  readonly firstGrantMs: number
  lastStartMs = Number.NEGATIVE_INFINITY
  count = 0
  /** The permits among them that may not have started yet. The entry expires only without any. */
  openCount = 0
  heapIndex = -1
  /** Its place and its revision in StoredStarts; -1 until it is stored. */
  id = -1
  revision = 0

  constructor(key: number, firstGrantMs: number) {
    this.key = key
    this.firstGrantMs = firstGrantMs
  }
}

export class StartWindow {
  rate: Rate
  entryCount = 0
  readonly #keys = new Map<number, { count: number; entryCount: number; last: Starts }>()
  readonly #expiring = new Heap<Starts>(
    (a, b) => a.lastStartMs < b.lastStartMs,
    (starts, index) => {
      starts.heapIndex = index
    },
  )

  constructor(rate: Rate) {
    this.rate = rate
  }

  /** Infinity if no entry will expire. */
  get nextExpiryMs(): number {
    return (this.#expiring.first?.lastStartMs ?? Number.POSITIVE_INFINITY) + this.rate.periodMs
  }

  roomOf(key: number): number {
    return this.rate.count - (this.#keys.get(key)?.count ?? 0)
  }

  /** Counts a permit. `settle` must follow. */
  take(key: number, nowMs: number): Starts {
    const last = this.#keys.get(key)?.last
    const isRecent =
      last !== undefined && last.count > 0 && nowMs - last.firstGrantMs < this.rate.periodMs * ENTRY_SHARE
    const starts = isRecent ? last : this.#add(new Starts(key, nowMs))
    if (starts.heapIndex >= 0) this.#expiring.take(starts.heapIndex)
    starts.openCount++
    this.#count(starts, 1)
    return starts
  }

  /** The permit's job starts no later than `startedMs`. With null it was refunded. */
  settle(starts: Starts, startedMs: number | null): void {
    if (startedMs !== null) starts.lastStartMs = Math.max(starts.lastStartMs, startedMs)
    if (--starts.openCount === 0) this.#expiring.add(starts)
  }

  /** Before or after `settle`. False if the entry has expired. */
  refund(starts: Starts): boolean {
    if (starts.count === 0) return false
    this.#count(starts, -1)
    return true
  }

  /** Adds an entry of an earlier authority. */
  restore(starts: Starts, count: number): void {
    this.#count(this.#add(starts), count)
    this.#expiring.add(starts)
  }

  /** Removes and yields the entries that have left the window. */
  *expire(nowMs: number): Generator<Starts> {
    while (this.nextExpiryMs <= nowMs) {
      const starts = this.#expiring.take()!
      this.#count(starts, -starts.count)
      this.entryCount--
      if (--this.#keys.get(starts.key)!.entryCount === 0) this.#keys.delete(starts.key)
      yield starts
    }
  }

  #add(starts: Starts): Starts {
    const ofKey = this.#keys.getOrInsertComputed(starts.key, () => ({ count: 0, entryCount: 0, last: starts }))
    ofKey.last = starts
    ofKey.entryCount++
    this.entryCount++
    return starts
  }

  #count(starts: Starts, change: number): void {
    starts.count += change
    this.#keys.get(starts.key)!.count += change
  }
}
