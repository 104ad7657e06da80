// The de-duplication ids of one partition: a ring of entries in the order of their addition, with a chained hash table
// over it. An entry takes 40 bytes, and the ring has room for up to twice its entries while it grows.
//
// A link is the distance back to the previous entry of the same bucket. Entries leave only at the ring's old end, so a
// chain simply ends where it reaches past that, and removing an entry changes no link but that of its bucket.

import { INITIAL_SIZES } from '../../../host/memory/initial-sizes.ts'
import type { SignedId } from './signed-id.ts'

/** The three words of a fingerprint, the link, and the request's tag with the bit FREED. */
const WORDS = 5
const LINK = 3
const MARK = 4
const FREED = 0x8000_0000
/** The time and the offset. */
const NUMBERS = 2
const NONE = -1
/** In one call, which then takes about a millisecond. */
const MAX_DEFERRED = 50_000

export interface First {
  readonly sentAtMs: number
  readonly offset: number
  readonly requestTag: number
  /** The message is cancelled. */
  readonly isFreed: boolean
}

const wordOf = (fingerprint: string, index: number): number =>
  Number.parseInt(fingerprint.slice(index * 8, index * 8 + 8), 16)

export class IdIndex {
  count = 0
  /** The slot of the oldest entry. */
  #start = 0
  #words = new Uint32Array(INITIAL_SIZES.deduplicationIds * WORDS)
  #numbers = new Float64Array(INITIAL_SIZES.deduplicationIds * NUMBERS)
  /** The slot of each bucket's newest entry. There are as many buckets as slots, a power of two. */
  #buckets = new Int32Array(INITIAL_SIZES.deduplicationIds).fill(NONE)

  /** Of the wanted entries with the fingerprint, the one that was added last. */
  find(fingerprint: string, isWanted: (first: First) => boolean): First | null {
    const slot = this.#slotOf(fingerprint, isWanted)
    return slot === NONE ? null : this.#entryAt(slot)
  }

  add({ fingerprint, sentAtMs }: SignedId, offset: number, requestTag: number): void {
    if (this.count === this.#buckets.length) this.#resize(this.count * 2)
    this.#push(wordOf(fingerprint, 0), wordOf(fingerprint, 1), wordOf(fingerprint, 2), requestTag, sentAtMs, offset)
  }

  /** The entry stays, so that a repeat of its request is still recognized. */
  free({ fingerprint, sentAtMs }: SignedId): void {
    const slot = this.#slotOf(fingerprint, (first) => first.sentAtMs === sentAtMs)
    if (slot !== NONE) this.#words[slot * WORDS + MARK]! |= FREED
  }

  /** Removes entries from the old end, up to the first that was sent after `untilMs`. */
  expire(untilMs: number): void {
    while (this.count > 0 && this.#numbers[this.#start * NUMBERS]! <= untilMs) this.#shift()
    let capacity = this.#buckets.length
    while (capacity > INITIAL_SIZES.deduplicationIds && this.count <= capacity / 4) capacity /= 2
    if (capacity < this.#buckets.length) this.#resize(capacity)
  }

  /** Moves entries from a clock that was ahead to the new end, since they would keep all others from expiring. */
  deferLaterThan(nowMs: number): void {
    for (let left = Math.min(this.count, MAX_DEFERRED); left > 0; left--) {
      const slot = this.#start
      if (this.#numbers[slot * NUMBERS]! <= nowMs) return
      this.#shift()
      this.#pushCopy(this.#words, this.#numbers, slot)
    }
  }

  #slotOf(fingerprint: string, isWanted: (first: First) => boolean): number {
    const words = this.#words
    const mask = this.#buckets.length - 1
    const a = wordOf(fingerprint, 0)
    let slot = this.#buckets[a & mask]!
    while (slot !== NONE) {
      const at = slot * WORDS
      const matches =
        words[at] === a && words[at + 1] === wordOf(fingerprint, 1) && words[at + 2] === wordOf(fingerprint, 2)
      if (matches && isWanted(this.#entryAt(slot))) break
      const link = words[at + LINK]!
      slot = link === 0 || link > ((slot - this.#start) & mask) ? NONE : (slot - link) & mask
    }
    return slot
  }

  #entryAt(slot: number): First {
    const mark = this.#words[slot * WORDS + MARK]!
    const [sentAtMs, offset] = [this.#numbers[slot * NUMBERS]!, this.#numbers[slot * NUMBERS + 1]!]
    return { sentAtMs, offset, requestTag: mark & ~FREED, isFreed: mark >= FREED }
  }

  #shift(): void {
    const mask = this.#buckets.length - 1
    const bucket = this.#words[this.#start * WORDS]! & mask
    if (this.#buckets[bucket] === this.#start) this.#buckets[bucket] = NONE
    this.#start = (this.#start + 1) & mask
    this.count--
  }

  #pushCopy(words: Uint32Array, numbers: Float64Array, slot: number): void {
    const [at, time] = [slot * WORDS, slot * NUMBERS]
    this.#push(words[at]!, words[at + 1]!, words[at + 2]!, words[at + MARK]!, numbers[time]!, numbers[time + 1]!)
  }

  #push(a: number, b: number, c: number, mark: number, sentAtMs: number, offset: number): void {
    const words = this.#words
    const mask = this.#buckets.length - 1
    const slot = (this.#start + this.count++) & mask
    const previous = this.#buckets[a & mask]!
    words[slot * WORDS] = a
    words[slot * WORDS + 1] = b
    words[slot * WORDS + 2] = c
    words[slot * WORDS + LINK] = previous === NONE ? 0 : (slot - previous) & mask
    words[slot * WORDS + MARK] = mark
    this.#numbers[slot * NUMBERS] = sentAtMs
    this.#numbers[slot * NUMBERS + 1] = offset
    this.#buckets[a & mask] = slot
  }

  #resize(capacity: number): void {
    const [words, numbers, start, count] = [this.#words, this.#numbers, this.#start, this.count]
    const mask = this.#buckets.length - 1
    this.#words = new Uint32Array(capacity * WORDS)
    this.#numbers = new Float64Array(capacity * NUMBERS)
    this.#buckets = new Int32Array(capacity).fill(NONE)
    this.#start = 0
    this.count = 0
    for (let index = 0; index < count; index++) this.#pushCopy(words, numbers, (start + index) & mask)
  }
}
