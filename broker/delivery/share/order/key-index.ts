// The open records of a FIFO or fair group by their keys, for the part of the log that the group has looked at.
//
//   offsets     0  1  2  3  4  5  6
//   keys        a  a  b  a  c  c  b
//   ranges      └─a─┘ b  a  └─c─┘ b       consecutive records of one key; a key's ranges form its per-key queue
//
// Keys are held as hashes. Two keys with one hash share a queue, which costs parallelism or fairness, never
// order.

import type { PoolHolder } from '../../../../host/memory/memory-pool.ts'
import { batchCodec } from '../../../../protocol/records/batch.ts'
import { isNextHeader, readHeaderValue, skipHeader } from '../../../../protocol/records/headers.ts'
import { KEY_HEADER } from '../../../../protocol/records/queue-headers.ts'
import type { RecordReader } from '../../../../protocol/records/varint.ts'
import { walkReadable } from '../dead-letters/source-records.ts'
import { indexFrom } from '../in-flight/in-flight-run.ts'
import type { ReadBatches } from '../read-batches.ts'

/** The look-ahead: the ranges bound the memory, and the records bound the reading. */
export const MAX_RANGES = 120_000
export const MAX_INDEXED_RECORDS = 1_000_000

/** In bytes. The size of a key includes what its order keeps for it. */
const RANGE_SIZE = 96
const KEY_SIZE = 384
/** So many ranges fit however little memory there is, so that every group advances. */
const MIN_RANGES = 16

/** Records without a key share one per-key queue. */
export const NO_KEY = -1

const KEY = Buffer.from(KEY_HEADER)

export interface KeyRange {
  /** Above `last` once all records of the range are completed. */
  first: number
  readonly keyQueue: KeyQueue
  last: number
  next: KeyRange | null
}

export class KeyQueue {
  readonly keyHash: number
  head: KeyRange | null = null
  tail: KeyRange | null = null
  recordCount = 0
  /** Identifies the per-key queue's entry among those that wait for a consumer; 0 if it has none. */
  generation = 0

  constructor(keyHash: number) {
    this.keyHash = keyHash
  }
}

export class KeyIndex {
  readonly #keyQueues = new Map<number, KeyQueue>()
  /** Ascending. Emptied ranges stay until they are half of all. */
  #ranges: KeyRange[] = []
  #emptyCount = 0
  #recordCount = 0
  /** The records that the order keeps apart from the index. Each counts as a range with a key of its own. */
  apartCount = 0
  readonly #memory: PoolHolder

  constructor(memory: PoolHolder) {
    this.#memory = memory
  }

  get recordCount(): number {
    return this.#recordCount
  }

  /** How many more records fit, whatever their keys. */
  get room(): number {
    return Math.min(MAX_INDEXED_RECORDS - this.#recordCount, this.rangeRoom)
  }

  /** As `room`, without the limit on reading. */
  get rangeRoom(): number {
    return Math.min(MAX_RANGES - this.#rangeCount, this.affordableCount())
  }

  /** As `room`, as far as the broker's memory goes. It also tells the pool what the index takes. */
  affordableCount(): number {
    const [rangeCount, keyCount] = [this.#ranges.length + this.apartCount, this.#keyQueues.size + this.apartCount]
    const room = this.#memory.roomAt(rangeCount * RANGE_SIZE + keyCount * KEY_SIZE)
    return Math.max(Math.floor(room / (RANGE_SIZE + KEY_SIZE)), MIN_RANGES - this.#rangeCount)
  }

  get #rangeCount(): number {
    return this.#ranges.length - this.#emptyCount + this.apartCount
  }

  /** `offset` is above all that were added before. */
  add(offset: number, keyHash: number): KeyQueue {
    let keyQueue = this.#keyQueues.get(keyHash)
    if (keyQueue === undefined) {
      keyQueue = new KeyQueue(keyHash)
      this.#keyQueues.set(keyHash, keyQueue)
    }
    this.#recordCount++
    keyQueue.recordCount++
    const { tail } = keyQueue
    if (tail?.last === offset - 1) {
      tail.last = offset
      return keyQueue
    }
    const range = { first: offset, last: offset, keyQueue, next: null }
    if (tail === null) keyQueue.head = range
    else tail.next = range
    keyQueue.tail = range
    this.#ranges.push(range)
    return keyQueue
  }

  /**
   * Removes the records below `offset` from the per-key queue's first range. A per-key queue without records is
   * forgotten.
   */
  trim(keyQueue: KeyQueue, offset: number): void {
    const head = keyQueue.head!
    const first = Math.min(offset, head.last + 1)
    this.#recordCount -= first - head.first
    keyQueue.recordCount -= first - head.first
    head.first = first
    if (first <= head.last) return
    keyQueue.head = head.next
    if (keyQueue.head === null) {
      keyQueue.tail = null
      this.#keyQueues.delete(keyQueue.keyHash)
    }
    if (++this.#emptyCount * 2 < this.#ranges.length) return
    this.#ranges = this.#ranges.filter((range) => range.first <= range.last)
    this.#emptyCount = 0
  }

  keyQueueAt(offset: number): KeyQueue | undefined {
    const range = this.#ranges[indexFrom(this.#ranges, offset)]
    return range !== undefined && range.first <= offset ? range.keyQueue : undefined
  }

  /** Visits the ranges that hold any of these offsets. */
  forEach(first: number, last: number, visit: (range: KeyRange) => void): void {
    const ranges = this.#ranges
    for (let index = indexFrom(ranges, first); index < ranges.length && ranges[index]!.first <= last; index++) {
      const range = ranges[index]!
      if (range.first <= range.last) visit(range)
    }
  }
}

/** False only if no record has a key. Uncompressed batches are just searched for the header's name. */
export function mayHaveKeys(batches: ReadBatches): boolean {
  let isFound = batches.slices.some(({ buffer, byteOffset, length }) =>
    Buffer.from(buffer, byteOffset, length).includes(KEY),
  )
  batches.forEach((_batch, bytes, view, position) => {
    if (isFound || batchCodec(view, position) === 'none') return
    walkReadable(bytes, view, position, 0, (_record, headers) => {
      isFound = keyHashOf(headers) !== NO_KEY
      return !isFound
    })
  })
  return isFound
}

/** A 52-bit hash of a record's last KEY_HEADER, or NO_KEY. The reader stays at the record's header count. */
export function keyHashOf(headers: RecordReader): number {
  const { position } = headers
  let key: Uint8Array | null = null
  for (let left = headers.varint(); left > 0; left--) {
    if (isNextHeader(headers, KEY)) key = readHeaderValue(headers)
    else skipHeader(headers)
  }
  headers.position = position
  return hashOfKey(key)
}

export function hashOfKey(key: Uint8Array | null): number {
  if (key === null) return NO_KEY
  // The low half is FNV-1a. The high half rotates, so that the two do not collide together.
  let low = 0x811c9dc5
  let high = key.length
  for (const byte of key) {
    low = Math.imul(low ^ byte, 0x01000193)
    high = Math.imul(((high << 13) | (high >>> 19)) ^ byte, 0x9e3779b1)
  }
  return (high >>> 12) * 2 ** 32 + (low >>> 0)
}
