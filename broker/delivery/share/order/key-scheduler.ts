// Picks the key that a fair group serves next. That is the key of the oldest record, unless
//
//   - that key has clearly more records in flight than another one, or
//   - another key has gone without a delivery for longer than chance explains, as a new key has.
//
// It then picks the key with the fewest in flight, and among those the one that was served longest ago.
// The second rule serves a quiet key even by a single worker, for which no key ever has anything in flight. It gets
// every other delivery at most, so that a stream of new keys does not starve the oldest.
//
// Keys with similar loads are thus served by age. That keeps reads sequential, and the stored state in few ranges.

import { Heap } from '../../../../host/scheduling/heap.ts'

/** A key may have this many more records in flight than another, and at most this share of all in flight. */
const MAX_TOLERANCE = 8
const TOLERATED_SHARE = 1 / 16
const RECENT_DELIVERIES = 4

export const NOTHING_WAITS = Number.POSITIVE_INFINITY

/** Only KeyScheduler changes these fields. */
export class Contender {
  /** The offset of the key's oldest record that can be delivered. */
  nextOffset = NOTHING_WAITS
  inFlightCount = 0
  /** The number of the key's last delivery. */
  lastDelivery = Number.NEGATIVE_INFINITY
  ageIndex = -1
  needIndex = -1
}

function hasMoreNeed(a: Contender, b: Contender): boolean {
  if (a.inFlightCount !== b.inFlightCount) return a.inFlightCount < b.inFlightCount
  return a.lastDelivery === b.lastDelivery ? a.nextOffset < b.nextOffset : a.lastDelivery < b.lastDelivery
}

export class KeyScheduler<Key extends Contender> {
  /** Both heaps hold the keys that have a record to deliver. */
  readonly #byAge = new Heap<Key>(
    (a, b) => a.nextOffset < b.nextOffset,
    (key, index) => {
      key.ageIndex = index
    },
  )
  readonly #byNeed = new Heap<Key>(hasMoreNeed, (key, index) => {
    key.needIndex = index
  })
  #keyCount = 0
  #inFlightCount = 0
  #deliveryCount = 0
  #wasOldestServed = true

  /** The number of keys that have a record to deliver. */
  get keyCount(): number {
    return this.#keyCount
  }

  get oldest(): Key | undefined {
    return this.#byAge.first
  }

  get next(): Key | undefined {
    const oldest = this.#byAge.first
    const neediest = this.#byNeed.first
    if (oldest === undefined || neediest === undefined) return undefined
    return this.exceedsShare(oldest) || (this.#wasOldestServed && this.#mayPass(neediest, oldest)) ? neediest : oldest
  }

  #mayPass(key: Key, oldest: Key): boolean {
    // Of n keys that are mixed at random, each appears within about n ln n records.
    const patience = Math.floor(this.#keyCount * Math.log(this.#keyCount))
    if (this.#deliveryCount - key.lastDelivery < patience) return false
    // A record that comes within that many anyway passes only a key that is being served again and again.
    return (
      key.nextOffset - oldest.nextOffset >= patience || this.#deliveryCount - oldest.lastDelivery < RECENT_DELIVERIES
    )
  }

  /** Whether the key has clearly more in flight than one that waits. */
  exceedsShare(key: Key): boolean {
    const fewest = this.#byNeed.first?.inFlightCount ?? key.inFlightCount
    return key.inFlightCount - fewest > Math.min(MAX_TOLERANCE, this.#inFlightCount * TOLERATED_SHARE)
  }

  /** The key has been served, and now waits with the record at `nextOffset`. */
  onServed(key: Key, nextOffset: number): void {
    this.#wasOldestServed = key === this.#byAge.first
    key.lastDelivery = ++this.#deliveryCount
    key.inFlightCount++
    this.#inFlightCount++
    this.setNextOffset(key, nextOffset)
  }

  addInFlight(key: Key, count: number): void {
    key.inFlightCount += count
    this.#inFlightCount += count
    if (key.needIndex >= 0) this.#byNeed.reorder(key.needIndex)
  }

  setNextOffset(key: Key, nextOffset: number): void {
    const wasWaiting = key.nextOffset !== NOTHING_WAITS
    const isWaiting = nextOffset !== NOTHING_WAITS
    key.nextOffset = nextOffset
    if (wasWaiting && isWaiting) {
      this.#byAge.reorder(key.ageIndex)
      this.#byNeed.reorder(key.needIndex)
    } else if (isWaiting) {
      this.#keyCount++
      this.#byAge.add(key)
      this.#byNeed.add(key)
    } else if (wasWaiting) {
      this.#keyCount--
      this.#byAge.take(key.ageIndex)
      this.#byNeed.take(key.needIndex)
    }
  }
}
