/**
 * Steps over the batches of a range of log, of any magic, without allocating: one cursor is made once and reset.
 *
 *   cursor.reset(bytes, view, start, end)
 *   while (cursor.next()) use(cursor.position, cursor.size)
 *   if (cursor.fault !== null) …   // what stands at cursor.position is not a whole batch
 *
 * A cut batch at the end is usual in fetched bytes (fault 'truncated'); in a log it is where recovery truncates.
 * next() looks at headers only; the checksum is for verifyCrc().
 */

import {
  type BatchFault,
  batchBaseOffset,
  batchFault,
  batchLastOffset,
  batchMagic,
  batchMaxTimestamp,
  batchSize,
  verifyCrc,
  viewOf,
} from './batch.ts'
import * as at from './layout.ts'
import { legacyBaseOffset, legacyCrcMatches } from './legacy.ts'

export type CursorFault = 'truncated' | 'size' | 'magic'

const NOTHING = new Uint8Array(0)
const NO_VIEW = new DataView(NOTHING.buffer)

export class BatchCursor {
  bytes: Uint8Array = NOTHING
  view: DataView = NO_VIEW
  /** Where the current batch begins; after the last, where the next one would. */
  position = 0
  /** Size in bytes of the current batch. */
  size = 0
  magic = 2
  fault: CursorFault | null = null
  #end = 0

  /** `view` covers the same bytes as `bytes`; [start, end) are positions in them. */
  reset(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    this.bytes = bytes
    this.view = view
    this.position = start
    this.size = 0
    this.fault = null
    this.#end = end
  }

  next(): boolean {
    this.position += this.size
    this.size = 0
    const left = this.#end - this.position
    if (left === 0) return false
    if (left <= at.MAGIC) return this.#stop('truncated')
    const magic = batchMagic(this.view, this.position)
    if (magic < 0 || magic > 2) return this.#stop('magic')
    const size = batchSize(this.view, this.position)
    if (size < at.minSizeOf(magic)) return this.#stop('size')
    if (size > left) return this.#stop('truncated')
    this.magic = magic
    this.size = size
    return true
  }

  /** The bytes of the current batch. */
  get batch(): Uint8Array {
    return this.bytes.subarray(this.position, this.position + this.size)
  }

  /** For a compressed message of magic 0 or 1 this decompresses; lastOffset never does. */
  get baseOffset(): number {
    if (this.magic === 2) return batchBaseOffset(this.view, this.position)
    return legacyBaseOffset(this.bytes, this.view, this.position)
  }

  get lastOffset(): number {
    return batchLastOffset(this.view, this.position)
  }

  /** Whether the current batch's checksum matches, of either kind. */
  verifyCrc(): boolean {
    if (this.magic === 2) return verifyCrc(this.bytes, this.view, this.position)
    return legacyCrcMatches(this.bytes, this.view, this.position)
  }

  /** As batchFault, for a batch of any magic. */
  validate(): BatchFault | null {
    if (this.magic === 2) return batchFault(this.bytes, this.view, this.position, this.#end)
    return this.verifyCrc() ? null : 'crc'
  }

  get maxTimestamp(): number {
    return batchMaxTimestamp(this.view, this.position)
  }

  #stop(fault: CursorFault): false {
    this.fault = fault
    return false
  }
}

export function cursorOver(bytes: Uint8Array): BatchCursor {
  const cursor = new BatchCursor()
  cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
  return cursor
}

/** A cursor at each whole batch in turn, valid until the next one. A fault ends its slice. */
export function* eachBatch(slices: readonly Uint8Array[]): Generator<BatchCursor> {
  for (const slice of slices) for (const cursor = cursorOver(slice); cursor.next();) yield cursor
}
