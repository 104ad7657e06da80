// The last bytes of an active segment, kept in memory so that many small appends share one write. They count as
// written: readers get them through `DeferredView`. Only bytes that wait for the journal, or are durable in it, are
// deferred, so a crash loses none that was acknowledged (docs/internals/decisions/deferred-writes.md).
//
//   .log   0 ──────────────── position ──────────── end
//          │ in the file      │ deferred            │
//
// A failed write may leave some of the bytes in the file as well. That is harmless, because they never change.

import type { DiskCallback, DiskError, DiskFile } from '../../host/disk.ts'
import type { DeferralBuffers } from '../limits/deferral-buffers.ts'

export class DeferredBytes {
  /** The position of the first byte in the file. */
  readonly position: number
  readonly #buffers: DeferralBuffers
  readonly #buffer: Uint8Array
  #size = 0

  /** `buffer` was taken from `buffers`. */
  constructor(buffers: DeferralBuffers, buffer: Uint8Array, position: number) {
    this.#buffers = buffers
    this.#buffer = buffer
    this.position = position
  }

  get end(): number {
    return this.position + this.#size
  }

  /** Valid until `release`, unless they are retained. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#size)
  }

  /** Copies the chunks, which have `size` bytes together. Returns false if there is no room for all of them. */
  add(chunks: readonly Uint8Array[], size: number): boolean {
    if (this.#size + size > this.#buffer.length) return false
    for (const chunk of chunks) {
      this.#buffer.set(chunk, this.#size)
      this.#size += chunk.length
    }
    return true
  }

  /** Drops the bytes from `end` on, which must be above `position`. */
  cut(end: number): void {
    this.#size = Math.min(this.#size, end - this.position)
  }

  /** Copies what a read of `target` from `position` needs of these bytes, and returns how many that are. */
  copyTo(target: Uint8Array, position: number): number {
    const from = Math.max(position, this.position)
    const to = Math.min(position + target.length, this.end)
    if (to <= from) return 0
    target.set(this.#buffer.subarray(from - this.position, to - this.position), from - position)
    return to - from
  }

  release(): void {
    this.#buffers.giveBack(this.#buffer)
  }
}

export interface DeferringFile {
  /** null once the bytes are in the file. */
  readonly deferred: DeferredBytes | null
}

/**
 * A segment's file as it will be once its deferred bytes are written. Only reads and sizes differ: a write, an fsync or
 * a truncation concerns the file alone.
 */
export class DeferredView implements DiskFile {
  readonly path: string
  readonly isLinked: boolean
  readonly #file: DiskFile
  readonly #owner: DeferringFile

  constructor(file: DiskFile, owner: DeferringFile) {
    this.path = file.path
    this.isLinked = file.isLinked
    this.#file = file
    this.#owner = owner
  }

  size(): number {
    return this.#withDeferred(this.#file.size())
  }

  currentSize(): number | null {
    const size = this.#file.currentSize()
    return size === null ? null : this.#withDeferred(size)
  }

  /** A file that somebody has truncated keeps its size, so that the damage is noticed. */
  #withDeferred(fileSize: number): number {
    const { deferred } = this.#owner
    return deferred === null || fileSize < deferred.position ? fileSize : Math.max(fileSize, deferred.end)
  }

  readSync(target: Uint8Array, position: number): number {
    const copiedSize = this.#owner.deferred?.copyTo(target, position) ?? 0
    const inFile = this.#partInFile(target, position)
    const readSize = this.#file.readSync(inFile, position)
    return readSize < inFile.length ? readSize : readSize + copiedSize
  }

  read(target: Uint8Array, position: number, done: (error: DiskError | null, readSize: number) => void): void {
    const copiedSize = this.#owner.deferred?.copyTo(target, position) ?? 0
    const inFile = this.#partInFile(target, position)
    this.#file.read(inFile, position, (error, readSize) => {
      done(error, readSize < inFile.length ? readSize : readSize + copiedSize)
    })
  }

  #partInFile(target: Uint8Array, position: number): Uint8Array {
    const { deferred } = this.#owner
    return deferred === null ? target : target.subarray(0, Math.max(0, deferred.position - position))
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.#file.writeSync(chunks, position)
  }

  write(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void {
    this.#file.write(chunks, position, done)
  }

  sync(done: DiskCallback): void {
    this.#file.sync(done)
  }

  syncSync(): void {
    this.#file.syncSync()
  }

  truncate(size: number): void {
    this.#file.truncate(size)
  }

  truncateLater(size: number, done: DiskCallback): void {
    this.#file.truncateLater(size, done)
  }

  close(): void {
    this.#file.close()
  }
}
