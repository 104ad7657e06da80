// Batches that are read from a segment only as they are sent (host/file-part.ts). A fetch responds with such a part
// when the batches are in the operating system's page cache.
//
//   offset ──► remembered position ─────────────────────────► an entry of the index: where a batch begins
//              └──────────── whole batches, all below `bound` ──────────────┘
//
// The file may disappear before the last chunk is sent. If the segment is deleted, compacted or moved, the rest is read
// into memory first, within a limit for all parts together. Beyond that limit, or after a truncation, the connection is
// closed, because the announced bytes cannot be sent.

import { DiskError } from '../../host/disk.ts'
import { type FilePart, MAX_PIECE_SIZE } from '../../host/file-part.ts'
import { release, type SlabPool } from '../../host/memory/slab.ts'
import { statedBaseOffset, viewOf } from '../../protocol/records/batch.ts'
import { MAGIC } from '../../protocol/records/layout.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import type { ReadPolicy } from '../read/read-policy.ts'
import type { Segment, SegmentObserver } from './segment.ts'

/** Smaller ranges are read at once: a part costs an index lookup and a read of the following batch header. */
const MIN_PART_SIZE = 64 * 1024
/** The limit for bytes of all parts that were read early because their files were released, and are not sent yet. */
const MAX_REST_SIZE = 64 * 1024 * 1024
/** A batch header up to and including the magic byte. */
const header = new Uint8Array(MAGIC + 1)
const headerView = viewOf(header)

/** The facilities that all logs share for reading. */
export interface ReadWith {
  readonly host: { readonly slabs: SlabPool }
  readonly reads: ReadPolicy
}

/** `nextOffset` is where the next read continues. */
export interface PartFound {
  readonly part: SegmentPart
  readonly nextOffset: number
}

/**
 * Up to `maxSize` bytes from the batch with `offset` on. Returns null if an ordinary read is needed: no earlier read
 * ended at `offset`, the bytes may not be in the page cache, or they are few. Throws DiskError.
 */
export function partFrom(
  reading: ReadWith,
  segment: Segment,
  offset: number,
  maxSize: number,
  bound: number,
): PartFound | null {
  if (maxSize < MIN_PART_SIZE || !reading.reads.isQuick(segment)) return null
  const position = segment.rememberedPosition(offset)
  const index = segment.indexes.offset
  // A part is sent without being verified, so it covers only what this run has written or scanned.
  if (position < segment.inheritedSize || segment.damage.length > 0 || !index.isLoaded) return null
  // A consumer's fetch has to take the fillers out.
  if (segment.hasFillers) return null
  const end = index.positionAtOrBefore(Math.min(position + maxSize, index.lookup(bound)))
  if (end - position < MIN_PART_SIZE) return null
  // The index may be damaged, so the position that it gives is verified.
  const startMs = reading.reads.now()
  const readSize = segment.file().readSync(header, end)
  reading.reads.readInLoop(segment, startMs)
  const nextOffset = readSize < header.length ? null : statedBaseOffset(headerView, 0)
  if (nextOffset === null || nextOffset <= offset || nextOffset > bound) return null
  segment.rememberPosition(nextOffset, end)
  return { part: new SegmentPart(reading, segment, position, end), nextOffset }
}

interface PartRead {
  readonly piece: Uint8Array
  readonly isRest: boolean
  isDone: boolean
}

class SegmentPart implements FilePart, SegmentObserver {
  readonly length: number
  readonly byteLength: number
  leftSize: number
  readonly #reading: ReadWith
  readonly #segment: Segment
  /** The file position of the next read. */
  #position: number
  readonly #end: number
  /** Reads by the thread pool that have not been taken yet, in order. */
  readonly #reads: PartRead[] = []
  #onReady: (() => void) | null = null
  #error: DiskError | null = null

  constructor(reading: ReadWith, segment: Segment, position: number, end: number) {
    this.length = end - position
    this.byteLength = this.length
    this.leftSize = this.length
    this.#reading = reading
    this.#segment = segment
    this.#position = position
    this.#end = end
    segment.addObserver(this)
  }

  take(onReady: () => void): Uint8Array | null {
    if (this.#error !== null) throw this.#error
    const piece = this.#reads.length > 0 ? this.#readBefore() : this.#readNow()
    if (piece === null) {
      this.#onReady = onReady
      return null
    }
    this.leftSize -= piece.length
    if (this.leftSize === 0) this.#segment.removeObserver(this)
    return piece
  }

  drop(): void {
    if (this.leftSize === 0) return
    this.leftSize = 0
    this.#segment.removeObserver(this)
    this.#onReady = null
    for (const read of this.#reads.splice(0)) if (read.isDone) release(this.#taken(read))
  }

  #readBefore(): Uint8Array | null {
    const [read] = this.#reads
    if (read === undefined || !read.isDone) return null
    this.#reads.shift()
    return this.#taken(read)
  }

  /** Returns null if the thread pool has to read. */
  #readNow(): Uint8Array | null {
    const { host, reads } = this.#reading
    const size = this.#nextSize
    if (!reads.isQuick(this.#segment)) {
      this.#readInPool(size, false)
      return null
    }
    const piece = host.slabs.take(size)
    const startMs = reads.now()
    try {
      if (this.#segment.file().readSync(piece, this.#position) < size) throw this.#lost()
    } catch (error) {
      release(piece)
      throw error instanceof DiskError ? this.#fail(error) : error
    }
    reads.readInLoop(this.#segment, startMs)
    this.#position += size
    return piece
  }

  /** Throws DiskError when the file cannot be opened. */
  #readInPool(size: number, isRest: boolean): void {
    const { host, reads } = this.#reading
    const segment = this.#segment
    const file = segment.file()
    const read = { piece: host.slabs.take(size), isRest, isDone: false }
    this.#reads.push(read)
    if (isRest) reads.restSize += size
    const startMs = reads.startInPool()
    segment.pin()
    file.read(read.piece, this.#position, (error, readSize) => {
      read.isDone = true
      reads.readInPool(segment, readSize, startMs)
      if (error !== null) this.#fail(error)
      else if (readSize < size) this.#fail(this.#lost())
      if (this.leftSize === 0) release(this.#taken(read))
      segment.unpin()
      const onReady = this.#onReady
      this.#onReady = null
      onReady?.()
    })
    this.#position += size
  }

  /** The segment's file is about to be closed for good. */
  onRelease(): void {
    if (this.#position === this.#end || this.#error !== null) return
    try {
      if (this.#end - this.#position > MAX_REST_SIZE - this.#reading.reads.restSize) throw this.#lost()
      while (this.#position < this.#end) this.#readInPool(this.#nextSize, true)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#fail(error)
    }
  }

  /** The segment's bytes from `size` on are gone. */
  onTruncation(size: number): void {
    if (size < this.#end) this.#error ??= this.#lost()
  }

  /** The next fetch uses an ordinary read, which reports the error. */
  #fail(error: DiskError): DiskError {
    this.#reading.reads.failed(this.#segment)
    this.#error ??= error
    return this.#error
  }

  #lost(): DiskError {
    return new DiskError('missing', this.#segment.path(LOG_SUFFIX), 'records were deleted while they were being sent')
  }

  get #nextSize(): number {
    return Math.min(MAX_PIECE_SIZE, this.#end - this.#position)
  }

  #taken({ piece, isRest }: PartRead): Uint8Array {
    if (isRest) this.#reading.reads.restSize -= piece.length
    return piece
  }
}
