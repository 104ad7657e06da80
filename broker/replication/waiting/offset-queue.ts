// Waiters for a log to reach an offset, in offset order. A ring buffer, so that steady traffic creates no garbage.
//
//   │ 7 8 9 · · · · · 4 5 6 │
//             ▲       ▲
//         head + count  head

/** In most partitions only one append waits at a time. */
const FIRST_CAPACITY = 2
/**
 * An empty ring is freed if a burst grew it beyond this capacity. So is one of the first capacity (128 bytes, plus 64
 * for the queue itself): a broker has thousands of partitions, and the busy ones have larger rings.
 */
const MAX_IDLE_CAPACITY = 1024

/** The shared placeholder for an unallocated ring. Never modified. */
const EMPTY: never[] = []

export class OffsetQueue<T> {
  /** Both arrays have the same length, a power of two. They are empty until the first push. */
  #endOffsets: number[] = EMPTY
  #entries: (T | undefined)[] = EMPTY
  #head = 0
  #count = 0

  get isEmpty(): boolean {
    return this.#count === 0
  }

  /** The queue is empty and has no ring allocated. */
  get isBare(): boolean {
    return this.#entries.length === 0
  }

  /** Usually appends. An entry for an earlier offset (a duplicate of an in-flight batch) is inserted in order. */
  push(endOffset: number, entry: T): void {
    if (this.#count === this.#entries.length) this.#grow()
    const mask = this.#entries.length - 1
    let place = this.#head + this.#count
    while (place > this.#head && this.#endOffsets[(place - 1) & mask]! > endOffset) {
      this.#endOffsets[place & mask] = this.#endOffsets[(place - 1) & mask]!
      this.#entries[place & mask] = this.#entries[(place - 1) & mask]
      place--
    }
    this.#endOffsets[place & mask] = endOffset
    this.#entries[place & mask] = entry
    this.#count++
  }

  /** Takes the next entry whose offset is reached; undefined when there is none. */
  shiftUpTo(endOffset: number): T | undefined {
    const head = this.#head
    if (this.#count === 0 || this.#endOffsets[head]! > endOffset) return undefined
    const entry = this.#entries[head]
    this.#entries[head] = undefined
    this.#head = (head + 1) & (this.#entries.length - 1)
    this.#count--
    if (this.#count === 0) this.#restOf()
    return entry
  }

  /** Visits the entries in (from, to], highest first. Its time does not grow with the entries below them. */
  forEachIn(from: number, to: number, visit: (entry: T) => void): void {
    const mask = this.#entries.length - 1
    for (let place = this.#head + this.#count - 1; place >= this.#head; place--) {
      const endOffset = this.#endOffsets[place & mask]!
      if (endOffset <= from) return
      if (endOffset <= to) visit(this.#entries[place & mask]!)
    }
  }

  /** Removes and returns the entries above `endOffset`, lowest first. */
  takeAbove(endOffset: number): T[] {
    const mask = this.#entries.length - 1
    const taken: T[] = []
    while (this.#count > 0) {
      const last = (this.#head + this.#count - 1) & mask
      if (this.#endOffsets[last]! <= endOffset) break
      taken.push(this.#entries[last]!)
      this.#entries[last] = undefined
      this.#count--
    }
    return taken.reverse()
  }

  #restOf(): void {
    if (this.#entries.length > FIRST_CAPACITY && this.#entries.length <= MAX_IDLE_CAPACITY) return
    this.#entries = EMPTY
    this.#endOffsets = EMPTY
    this.#head = 0
  }

  #grow(): void {
    const from = this.#entries.length
    const capacity = Math.max(FIRST_CAPACITY, from * 2)
    const endOffsets = new Array<number>(capacity).fill(0)
    const entries = new Array<T | undefined>(capacity).fill(undefined)
    for (let index = 0; index < this.#count; index++) {
      const place = (this.#head + index) & (from - 1)
      endOffsets[index] = this.#endOffsets[place]!
      entries[index] = this.#entries[place]
    }
    this.#endOffsets = endOffsets
    this.#entries = entries
    this.#head = 0
  }
}
