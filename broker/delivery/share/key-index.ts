// The open records of a FIFO or fair group by their keys, for the part of the log that the group has looked at.
//
//   offsets     0  1  2  3  4  5  6
//   keys        a  a  b  a  c  c  b
//   stretches   └─a─┘ b  a  └─c─┘ b       consecutive records of one key; a key's stretches form its lane
//
// Keys are held as hashes. Two keys with one hash share a lane, which costs parallelism or fairness, never order.

import { batchCodec } from '../../../protocol/records/batch.ts'
import { isNextHeader, readHeaderValue, skipHeader } from '../../../protocol/records/headers.ts'
import { KEY_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import { indexFrom } from './in-flight-run.ts'
import type { ReadBatches } from './read-batches.ts'
import { walkReadable } from './source-records.ts'

/** The look-ahead: the stretches bound the memory, and the records bound the reading. */
export const MAX_STRETCHES = 120_000
export const MAX_INDEXED_RECORDS = 1_000_000

/** Records without a key share one lane. */
export const NO_KEY = -1

const KEY = Buffer.from(KEY_HEADER)

export interface Stretch {
  /** Above `last` once all records of the stretch are completed. */
  first: number
  readonly lane: Lane
  last: number
  next: Stretch | null
}

export class Lane {
  readonly keyHash: number
  head: Stretch | null = null
  tail: Stretch | null = null
  recordCount = 0
  /** Identifies the lane's entry among those that wait for a consumer; 0 if it has none. */
  generation = 0

  constructor(keyHash: number) {
    this.keyHash = keyHash
  }
}

export class KeyIndex {
  readonly #lanes = new Map<number, Lane>()
  /** Ascending. Emptied stretches stay until they are half of all. */
  #stretches: Stretch[] = []
  #emptyCount = 0
  #recordCount = 0

  get recordCount(): number {
    return this.#recordCount
  }

  /** How many more records fit, whatever their keys. */
  get room(): number {
    const stretchCount = this.#stretches.length - this.#emptyCount
    return Math.min(MAX_STRETCHES - stretchCount, MAX_INDEXED_RECORDS - this.#recordCount)
  }

  /** `offset` is above all that were added before. */
  add(offset: number, keyHash: number): Lane {
    let lane = this.#lanes.get(keyHash)
    if (lane === undefined) {
      lane = new Lane(keyHash)
      this.#lanes.set(keyHash, lane)
    }
    this.#recordCount++
    lane.recordCount++
    const { tail } = lane
    if (tail?.last === offset - 1) {
      tail.last = offset
      return lane
    }
    const stretch = { first: offset, last: offset, lane, next: null }
    if (tail === null) lane.head = stretch
    else tail.next = stretch
    lane.tail = stretch
    this.#stretches.push(stretch)
    return lane
  }

  /** Removes the records below `offset` from the lane's first stretch. A lane without records is forgotten. */
  trim(lane: Lane, offset: number): void {
    const head = lane.head!
    const first = Math.min(offset, head.last + 1)
    this.#recordCount -= first - head.first
    lane.recordCount -= first - head.first
    head.first = first
    if (first <= head.last) return
    lane.head = head.next
    if (lane.head === null) {
      lane.tail = null
      this.#lanes.delete(lane.keyHash)
    }
    if (++this.#emptyCount * 2 < this.#stretches.length) return
    this.#stretches = this.#stretches.filter((stretch) => stretch.first <= stretch.last)
    this.#emptyCount = 0
  }

  laneAt(offset: number): Lane | undefined {
    const stretch = this.#stretches[indexFrom(this.#stretches, offset)]
    return stretch !== undefined && stretch.first <= offset ? stretch.lane : undefined
  }

  /** Visits the stretches that hold any of these offsets. */
  forEach(first: number, last: number, visit: (stretch: Stretch) => void): void {
    const stretches = this.#stretches
    for (
      let index = indexFrom(stretches, first);
      index < stretches.length && stretches[index]!.first <= last;
      index++
    ) {
      const stretch = stretches[index]!
      if (stretch.first <= stretch.last) visit(stretch)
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
