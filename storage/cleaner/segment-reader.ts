// Reads a segment sequentially in the thread pool, in chunks of whole batches.

import { awaitIo } from '../../host/disk.ts'
import { viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import type { Segment } from '../segment/segment.ts'
import { StorageFault } from '../storage-fault.ts'
import { CleaningAborted, type Pace } from './pace.ts'

export class SegmentReader {
  /** Iterates over the batches of the last chunk read. */
  readonly cursor = new BatchCursor()
  readonly #pace: Pace
  readonly #size: number
  #buffer: Uint8Array

  /** `size` is the number of bytes per read, unless a batch is larger. */
  constructor(pace: Pace, size: number) {
    this.#pace = pace
    this.#size = size
    this.#buffer = new Uint8Array(size)
  }

  /**
   * Calls `onPiece` for each chunk, with the cursor set, until it resolves to false. The bytes are valid until it
   * resolves. Throws DiskError, StorageFault or CleaningAborted.
   */
  async read(segment: Segment, from: number, onPiece: () => Promise<boolean>): Promise<void> {
    let position = from
    while (position < segment.writtenSize) {
      const { cursor } = this
      const size = await this.#fill(segment, position)
      cursor.reset(this.#buffer, viewOf(this.#buffer), 0, size)
      if (!(await onPiece())) return
      if (cursor.fault === 'size' || cursor.fault === 'magic') throw damage(segment, position + cursor.position)
      if (cursor.position === 0) this.#grow(segment, position, size)
      else position += cursor.position
      if (cursor.position > 0 && this.#buffer.length > this.#size) this.#buffer = new Uint8Array(this.#size)
    }
  }

  async #fill(segment: Segment, position: number): Promise<number> {
    if (segment.isReleased) throw new CleaningAborted()
    const target = this.#buffer.subarray(0, Math.min(this.#buffer.length, segment.writtenSize - position))
    const file = segment.file()
    segment.pin()
    try {
      const size = await awaitIo<number>((done) => file.read(target, position, done))
      await this.#pace.throttle(size)
      this.#pace.resumed()
      return size
    } finally {
      segment.unpin()
    }
  }

  /** Enlarges the buffer for a batch that does not fit. */
  #grow(segment: Segment, position: number, size: number): void {
    const batchSize = size < 12 ? 0 : viewOf(this.#buffer).getInt32(8) + 12
    if (batchSize <= this.#buffer.length || batchSize > segment.writtenSize - position) throw damage(segment, position)
    this.#buffer = new Uint8Array(batchSize)
  }
}

function damage(segment: Segment, position: number): StorageFault {
  return new StorageFault(segment.path(LOG_SUFFIX), `has no whole batch at position ${position}`)
}
