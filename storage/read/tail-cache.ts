// Keeps the most recently appended batches in memory, so that a consumer at the end of a log never reads the disk. Each
// log has a tail. One capacity covers all tails, and the oldest chunk of any log is evicted first.
//
//   log A   ······│ a1 │ a2 │ a3 │        TailCache, in the order of appending: a1 b1 a2 b2 a3 …
//   log B        ···│ b1 │ b2 │           over the limit, a1 goes: always the head of its own tail
//
// A chunk is the bytes of one append: one batch from a client, or several from a leader. Chunks are immutable, and the
// tail retains them until eviction. A slice keeps its whole buffer alive, so the limit counts slabs. The slices of a
// slab arrive and are evicted at about the same time, unless compaction or a log's close removes most of them. A small
// slice of a large buffer that is not a slab is copied.
//
// The capacity follows the need. It starts small, doubles up to the limit when a reader misses a full cache, and halves
// after much traffic without a miss. Readers that keep up thus cost little memory.
//
// The queue holds a tail once for each of its chunks. The entries of a cleared tail are stale: they are skipped at the
// head of the queue, and swept out when they make up half of it.

import { isPooled, releaseCached, retainCached } from '../../host/memory/slab.ts'

/** Evicted entries are cut off the front of an array once there are this many. */
const COMPACT_AT = 64
/** Arrays up to this length are allocated without spare capacity. Among thousands of logs, most tails are shorter. */
const FEW = 4
const NOTHING = new Uint8Array(0)

/** Shared by all empty tails, and never modified. */
const NO_CHUNKS: Uint8Array[] = []
const NO_OFFSETS: number[] = []

export class Tail {
  readonly #cache: TailCache
  #chunks: Uint8Array[] = NO_CHUNKS
  /** Each chunk ends where the next one begins. */
  #baseOffsets: number[] = NO_OFFSETS
  /** The end offset of the last chunk. */
  #endOffset = 0
  #head = 0
  /** This tail's entries in the cache's queue whose chunks are gone. They precede its live entries. */
  staleCount = 0

  constructor(cache: TailCache) {
    this.#cache = cache
  }

  get count(): number {
    return this.#chunks.length - this.#head
  }

  /** The lowest cached offset; Infinity if the tail is empty. */
  get startOffset(): number {
    return this.#head < this.#baseOffsets.length ? this.#baseOffsets[this.#head]! : Number.POSITIVE_INFINITY
  }

  /** A gap in the offsets, as in a replica of a compacted log, clears the tail first. */
  append(chunk: Uint8Array, baseOffset: number, endOffset: number): void {
    if (baseOffset !== this.#endOffset) this.clear()
    this.#endOffset = endOffset
    const bytes = ownBytes(chunk)
    if (this.#chunks === NO_CHUNKS) {
      // A literal has the exact size, while `push` would allocate room for sixteen more elements.
      this.#chunks = [bytes]
      this.#baseOffsets = [baseOffset]
    } else if (this.#chunks.length < FEW) {
      // `concat` allocates the exact size. A spread would over-allocate, as `push` does.
      this.#chunks = this.#chunks.concat([bytes])
      this.#baseOffsets = this.#baseOffsets.concat(baseOffset)
    } else {
      this.#chunks.push(bytes)
      this.#baseOffsets.push(baseOffset)
    }
    this.#cache.added(this, retainCached(bytes))
  }

  /** A reader has needed an offset below startOffset. */
  noteMiss(): void {
    this.#cache.noteMiss()
  }

  /** The index of the chunk that holds `offset`, which must not be below startOffset. */
  find(offset: number): number {
    const baseOffsets = this.#baseOffsets
    let low = this.#head
    let high = baseOffsets.length - 1
    // Most consumers read the last chunk.
    if (high >= low && baseOffsets[high]! <= offset) return high
    while (low <= high) {
      const middle = (low + high) >>> 1
      if (baseOffsets[middle]! <= offset) low = middle + 1
      else high = middle - 1
    }
    return high
  }

  /** The index of the chunk that begins at `offset`; -1 if there is none. */
  indexOf(offset: number): number {
    if (this.startOffset > offset) return -1
    const index = this.find(offset)
    return this.#baseOffsets[index] === offset ? index : -1
  }

  /** The bytes of the chunks from `index` on that end at or before `endOffset`. Counting stops above `limit`. */
  sizeFrom(index: number, endOffset: number, limit: number): number {
    let size = 0
    while (index < this.#chunks.length && this.endOffsetAt(index) <= endOffset && size <= limit) {
      size += this.#chunks[index++]!.length
    }
    return size
  }

  /** Returns undefined past the last chunk. */
  chunkAt(index: number): Uint8Array | undefined {
    return this.#chunks[index]
  }

  /** `index` must be that of a cached chunk. */
  baseOffsetAt(index: number): number {
    return this.#baseOffsets[index]!
  }

  endOffsetAt(index: number): number {
    return index + 1 < this.#baseOffsets.length ? this.#baseOffsets[index + 1]! : this.#endOffset
  }

  /** Forgets everything: the log was truncated or closed. */
  clear(): void {
    const { count } = this
    if (count === 0) return
    for (let index = this.#head; index < this.#chunks.length; index++) {
      this.#cache.removed(releaseCached(this.#chunks[index]!))
    }
    this.#chunks = NO_CHUNKS
    this.#baseOffsets = NO_OFFSETS
    this.#head = 0
    this.#cache.forget(this, count)
  }

  /** Evicts the chunks that end at or below `offset`, so that readers see the compacted files. */
  clearBelow(offset: number): void {
    let count = 0
    while (this.#head < this.#chunks.length && this.endOffsetAt(this.#head) <= offset) {
      this.#cache.removed(this.dropOldest())
      count++
    }
    if (count > 0) this.#cache.forget(this, count)
  }

  /** Evicts the oldest chunk and returns the bytes freed. Only TailCache and `clearBelow` may call it. */
  dropOldest(): number {
    const chunk = this.#chunks[this.#head]
    if (chunk === undefined) throw new Error('assertion: a tail without a chunk is asked to drop one')
    const size = releaseCached(chunk)
    // The array is compacted later. Clearing the element lets the garbage collector free the chunk earlier.
    this.#chunks[this.#head] = NOTHING
    this.#head++
    if (this.#head >= COMPACT_AT && this.#head * 2 >= this.#chunks.length) {
      this.#chunks = this.#chunks.slice(this.#head)
      this.#baseOffsets = this.#baseOffsets.slice(this.#head)
      this.#head = 0
    }
    return size
  }
}

/** The memory that a chunk needs on top of its bytes: the typed array's header and the cache's entries. */
const CHUNK_OVERHEAD = 200
const MIN_CAPACITY = 4 * 1024 * 1024
/** The capacity halves after this many times the limit has been appended without a miss. */
const SHRINK_AFTER_LIMITS = 8

export class TailCache {
  readonly #limit: number
  readonly #minCapacity: number
  #capacity: number
  /** A chunk has been evicted since the capacity last grew. Until then a miss is not caused by the capacity. */
  #isFull = false
  /** Bytes appended since the last miss, or since the capacity last shrank. */
  #sizeSinceMiss = 0
  #queue: Tail[] = []
  #head = 0
  #size = 0
  /** The number of stale entries in the queue. */
  #staleCount = 0

  /** `limit` in bytes; 0 keeps nothing. */
  constructor(limit: number, minCapacity = MIN_CAPACITY) {
    this.#limit = limit
    this.#minCapacity = Math.min(limit, minCapacity)
    this.#capacity = this.#minCapacity
  }

  get size(): number {
    return this.#size
  }

  /** The number of cached chunks plus stale entries, for tests. */
  get queueLength(): number {
    return this.#queue.length - this.#head
  }

  added(tail: Tail, size: number): void {
    this.#queue.push(tail)
    this.#size += size + CHUNK_OVERHEAD
    this.#sizeSinceMiss += size
    if (this.#sizeSinceMiss > SHRINK_AFTER_LIMITS * this.#limit) {
      this.#sizeSinceMiss = 0
      this.#capacity = Math.max(this.#minCapacity, this.#capacity / 2)
    }
    while (this.#size > this.#capacity && this.#head < this.#queue.length) {
      this.#isFull = true
      const oldest = this.#queue[this.#head]!
      this.#head++
      if (this.#isStale(oldest)) continue
      this.#size -= oldest.dropOldest() + CHUNK_OVERHEAD
    }
    if (this.#head >= COMPACT_AT && this.#head * 2 >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head)
      this.#head = 0
    }
  }

  noteMiss(): void {
    this.#sizeSinceMiss = 0
    if (!this.#isFull) return
    this.#isFull = false
    this.#capacity = Math.min(this.#limit, this.#capacity * 2)
  }

  removed(size: number): void {
    this.#size -= size + CHUNK_OVERHEAD
  }

  /** The tail has dropped `count` chunks by itself, so their queue entries are stale. */
  forget(tail: Tail, count: number): void {
    tail.staleCount += count
    this.#staleCount += count
    if (this.#staleCount < COMPACT_AT || this.#staleCount * 2 < this.#queue.length - this.#head) return
    this.#queue = this.#queue.slice(this.#head).filter((other) => !this.#isStale(other))
    this.#head = 0
  }

  #isStale(tail: Tail): boolean {
    if (tail.staleCount === 0) return false
    tail.staleCount--
    this.#staleCount--
    return true
  }
}

/** A slice of a buffer up to this size keeps little memory alive, and is not worth a copy. */
const SMALL_BUFFER_SIZE = 8192

function ownBytes(chunk: Uint8Array): Uint8Array {
  if (isPooled(chunk)) return chunk
  const { byteLength } = chunk.buffer
  return byteLength > SMALL_BUFFER_SIZE && chunk.length * 2 < byteLength ? new Uint8Array(chunk) : chunk
}
