// Iterates over the batches of a segment file, of any magic, reading in chunks: for recovery, truncation and searches
// by time.
//
//   scanner = new SegmentScanner(file, from, to)          headers only
//   scanner = new SegmentScanner(file, from, to, true)    whole batches: checksums and records can be looked at
//   while (scanner.next()) …scanner.position, scanner.size, scanner.lastOffset
//   if (scanner.fault !== null) …                         what stands at scanner.position is no batch, or not whole
//   scanner.close()                                       gives the buffer back
//
// `next` blocks on the file. A long scan runs as a coroutine instead (host/scheduling/coroutines.ts):
//
//   while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) …
//
// `bytes`, `view` and `at` (where the current batch begins in them) are valid until the next call.

import { DiskError, type DiskFile } from '../../host/disk.ts'
import { INITIAL_SIZES } from '../../host/memory/initial-sizes.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import {
  batchLastOffset,
  batchMagic,
  batchMaxTimestamp,
  batchSize,
  statedBaseOffset,
  viewOf,
} from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { getInt64 } from '../../protocol/records/int64.ts'
import * as layout from '../../protocol/records/layout.ts'
import { reading } from './file-reads.ts'
import type { TimeEntry } from './time-index.ts'

/** Each read of whole batches doubles in size up to this limit, which saves round trips to the thread pool. */
const MAX_READ_SIZE = 2 * 1024 * 1024
/** A batch beyond this is damage: message.max.bytes is an int32, and so is a segment. */
const MAX_BATCH_SIZE = 0x7fffffff

export type ScanFault = 'truncated' | 'size' | 'magic'

/** The last buffer, for reuse until it is garbage-collected: startup scans thousands of segments in a row. */
let spare: WeakRef<Uint8Array> | null = null

export class SegmentScanner {
  bytes: Uint8Array
  view: DataView
  /** The position of the current batch in `bytes`. */
  at = 0
  /** The position of the current batch in the file. */
  position: number
  size = 0
  magic = 2
  fault: ScanFault | null = null
  readonly #file: DiskFile
  readonly #end: number
  readonly #whole: boolean
  readonly #cursor = new BatchCursor()
  /** [#start, #start + #length) of the file is in `bytes`. */
  #start = 0
  #length = 0
  /** The bytes from `position` on that must be read before the scan can continue. */
  #neededSize = 0

  constructor(file: DiskFile, from: number, to: number, whole = false) {
    this.#file = file
    this.position = from
    this.#end = to
    this.#whole = whole
    this.bytes = spare?.deref() ?? new Uint8Array(INITIAL_SIZES.scanBytes)
    spare = null
    this.view = viewOf(this.bytes)
  }

  next(): boolean {
    return this.nextInMemory() || runBlocking(this.nextFromFile())
  }

  /** Also returns false if the next batch has not been read yet. */
  nextInMemory(): boolean {
    this.position += this.size
    this.size = 0
    const left = this.#end - this.position
    if (left === 0) return false
    if (left < layout.LEGACY_MIN_SIZE_V0) return this.#stop('truncated')
    if (!this.#holds(Math.min(left, layout.RECORDS))) return false
    const magic = batchMagic(this.view, this.at)
    if (magic < 0 || magic > 2) return this.#stop('magic')
    const size = batchSize(this.view, this.at)
    if (size < layout.minSizeOf(magic) || size > MAX_BATCH_SIZE) return this.#stop('size')
    if (size > left) return this.#stop('truncated')
    if (this.#whole && !this.#holds(size)) return false
    this.magic = magic
    this.size = size
    return true
  }

  /** Reads on after `nextInMemory` has returned false. Throws DiskError. */
  *nextFromFile(): Coroutine<boolean> {
    while (this.#neededSize > 0) {
      yield* this.#read()
      if (this.nextInMemory()) return true
    }
    return false
  }

  get baseOffset(): number {
    return statedBaseOffset(this.view, this.at) ?? this.#current().baseOffset
  }

  get lastOffset(): number {
    return batchLastOffset(this.view, this.at)
  }

  get maxTimestamp(): number {
    return batchMaxTimestamp(this.view, this.at)
  }

  /** The offset field of the batch behind the current one; null at the end. Throws DiskError. */
  *followingOffset(): Coroutine<number | null> {
    const position = this.position + this.size
    if (position + layout.BATCH_LENGTH > this.#end) return null
    if (this.at + this.size + layout.BATCH_LENGTH <= this.#length) return getInt64(this.view, this.at + this.size)
    const field = new Uint8Array(layout.BATCH_LENGTH)
    yield* reading(this.#file, field, position)
    return getInt64(viewOf(field), 0)
  }

  /** Only for a scanner of whole batches. */
  verifyCrc(): boolean {
    return this.#current().verifyCrc()
  }

  close(): void {
    spare = new WeakRef(this.bytes)
    this.bytes = new Uint8Array(0)
    this.view = viewOf(this.bytes)
    this.#length = 0
  }

  #current(): BatchCursor {
    if (!this.#whole) throw new Error('assertion: only a scanner of whole batches has their records')
    this.#cursor.reset(this.bytes, this.view, this.at, this.at + this.size)
    this.#cursor.next()
    return this.#cursor
  }

  /** Whether `size` bytes from the current position on are in `bytes`; sets `at`. */
  #holds(size: number): boolean {
    this.at = this.position - this.#start
    this.#neededSize = this.at >= 0 && this.at + size <= this.#length ? 0 : size
    return this.#neededSize === 0
  }

  *#read(): Coroutine {
    const grownSize = this.#whole ? Math.min(this.#length * 2, MAX_READ_SIZE) : 0
    const size = Math.min(Math.max(INITIAL_SIZES.scanBytes, grownSize, this.#neededSize), this.#end - this.position)
    if (size > this.bytes.length) {
      this.bytes = new Uint8Array(Math.max(size, this.bytes.length * 2))
      this.view = viewOf(this.bytes)
    }
    this.#start = this.position
    this.#length = yield* reading(this.#file, this.bytes.subarray(0, size), this.position)
    if (this.#length < this.#neededSize) {
      const text = `was truncated while in use: it ends at ${this.position + this.#length}, before ${this.#end}`
      throw new DiskError('missing', this.#file.path, text)
    }
  }

  #stop(fault: ScanFault): false {
    this.fault = fault
    return false
  }
}

/**
 * The first batch with the highest timestamp among those in [from, to) that end below `endOffset`; `known` if none has
 * a higher timestamp than it.
 */
export function* latestBatch(
  file: DiskFile,
  from: number,
  to: number,
  known: TimeEntry,
  endOffset = Number.POSITIVE_INFINITY,
): Coroutine<TimeEntry> {
  const scanner = new SegmentScanner(file, from, to)
  let latest = known
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      const { maxTimestamp: timestamp, lastOffset: offset } = scanner
      if (offset >= endOffset) break
      if (timestamp > latest.timestamp) latest = { timestamp, offset }
    }
    return latest
  } finally {
    scanner.close()
  }
}
