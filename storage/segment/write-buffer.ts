// The bytes that have been appended to a segment and are not known to be in its file yet.
//
//   .log   0 ──────────────── writtenSize ─────────────────────────────── size
//          │ in the file      │ in flight, in the thread pool │ pending  │

import type { DiskError } from '../../host/disk.ts'
import { releaseAll, retain } from '../../host/memory/slab.ts'
import type { SegmentFile } from './segment-file.ts'

/** Shared by all empty buffers, and never modified. */
const NO_CHUNKS: Uint8Array[] = []

/** `isSuperseded`: the event loop has written the same bytes meanwhile, so the outcome does not matter. */
export type WriteDone = (error: DiskError | null, isSuperseded: boolean) => void

export class WriteBuffer {
  /** A write has failed, and the file may hold a part of it. */
  isTorn = false
  #pending: Uint8Array[] = NO_CHUNKS
  #pendingSize = 0
  /** The chunks of the write in the thread pool. */
  #inFlight: readonly Uint8Array[] | null = null
  /** Bytes of that write; 0 if it has been superseded. They count until `confirmWritten` or `discard`. */
  #inFlightSize = 0

  get size(): number {
    return this.#pendingSize + this.#inFlightSize
  }

  get isWriting(): boolean {
    return this.#inFlight !== null
  }

  /** Retains `bytes` until they are written or dropped. */
  append(bytes: Uint8Array): void {
    retain(bytes)
    if (this.#pendingSize === 0) this.#pending = [bytes]
    else this.#pending.push(bytes)
    this.#pendingSize += bytes.length
  }

  /** Writes everything on the event loop, superseding a write in flight. Throws DiskError. */
  writeSync(segmentFile: SegmentFile, position: number): void {
    const superseded = this.#inFlight !== null && this.#inFlightSize > 0 ? this.#inFlight : NO_CHUNKS
    if (this.#pendingSize === 0 && superseded.length === 0) return
    segmentFile.checkIntact(position)
    this.isTorn = true
    segmentFile.appendSync(superseded.length === 0 ? this.#pending : [...superseded, ...this.#pending], position)
    this.isTorn = false
    this.#inFlightSize = 0
    this.dropPending()
  }

  /** Hands the pending bytes to the file without a write. Returns false if it has no room. Throws DiskError. */
  defer(segmentFile: SegmentFile, position: number): boolean {
    if (this.isTorn || this.isWriting) return false
    if (!segmentFile.defer(this.#pending, this.#pendingSize, position)) return false
    this.dropPending()
    return true
  }

  /** Writes the pending bytes in the thread pool. No other write may be in flight. */
  startWrite(segmentFile: SegmentFile, position: number, done: WriteDone): void {
    segmentFile.checkIntact(position)
    const chunks = this.#pending
    this.#inFlight = chunks
    this.#inFlightSize = this.#pendingSize
    this.#pending = NO_CHUNKS
    this.#pendingSize = 0
    segmentFile.pin()
    segmentFile.append(chunks, position, (error) => {
      releaseAll(chunks)
      this.#inFlight = null
      const isSuperseded = this.#inFlightSize === 0
      if (error !== null && !isSuperseded) this.isTorn = true
      segmentFile.unpin()
      done(error, isSuperseded)
    })
  }

  /** The write in the thread pool has succeeded. */
  confirmWritten(): void {
    this.#inFlightSize = 0
    if (this.#pendingSize === 0) this.isTorn = false
  }

  /** Drops the bytes that are not in flight, and returns how many they were. */
  dropPending(): number {
    const size = this.#pendingSize
    releaseAll(this.#pending)
    this.#pending = NO_CHUNKS
    this.#pendingSize = 0
    return size
  }

  /** Drops everything. An unconfirmed write may have reached the file, so it counts as torn. */
  discard(): void {
    this.isTorn ||= this.#inFlightSize > 0
    this.#inFlightSize = 0
    this.dropPending()
  }
}
