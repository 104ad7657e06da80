// The last bytes of an active segment, kept in memory so that many small appends share one write. They count as
// written: readers get them through `DeferredView`. Only bytes that are not acknowledged until the journal or an fsync
// has made them durable are deferred (docs/internals/decisions/deferred-writes.md).
//
//   .log   0 ──────────────── position ──────────── end
//          │ in the file      │ deferred            │
//
// A failed write may leave some of the bytes in the file as well. That is harmless, because they never change.

import type { DiskCallback, DiskError, DiskFile } from '../../host/disk.ts'
import type { DeferralBuffers } from '../limits/deferral-buffers.ts'

export class DeferredBytes {
  /** The position of the first byte in the file. */
  position: number
  end: number
  readonly #pool: DeferralBuffers
  readonly #buffers: Uint8Array[] = []
  /** The position that the first buffer stands for. It is that of a block, so blocks are aligned in memory too. */
  #base: number
  #pins = 0

  constructor(pool: DeferralBuffers, position: number) {
    this.#pool = pool
    this.position = position
    this.end = position
    this.#base = pool.areAligned ? position - (position % pool.blockSize) : position
  }

  get size(): number {
    return this.end - this.position
  }

  /** Copies the chunks, which have `size` bytes together. Returns false if there is no room for all of them. */
  add(chunks: readonly Uint8Array[], size: number): boolean {
    const { bufferSize } = this.#pool
    const missingCount = Math.ceil((this.end + size - this.#base) / bufferSize) - this.#buffers.length
    if (missingCount > 0 && !this.#pool.take(missingCount, this.#buffers)) return false
    for (const chunk of chunks) {
      for (let from = 0; from < chunk.length; ) {
        const at = this.end - this.#base
        const partSize = Math.min(chunk.length - from, bufferSize - (at % bufferSize))
        const part = partSize === chunk.length ? chunk : chunk.subarray(from, from + partSize)
        this.#buffers[Math.floor(at / bufferSize)]!.set(part, at % bufferSize)
        from += partSize
        this.end += partSize
      }
    }
    return true
  }

  /** The chunks are valid until their bytes are dropped, or for as long as they are pinned. */
  chunksUpTo(end: number, from = this.position): Uint8Array[] {
    const { bufferSize } = this.#pool
    const chunks: Uint8Array[] = []
    for (let position = from; position < end; ) {
      const at = position - this.#base
      const start = at % bufferSize
      const chunk = this.#buffers[Math.floor(at / bufferSize)]!.subarray(start, start + end - position)
      chunks.push(chunk)
      position += chunk.length
    }
    return chunks
  }

  /** Copies what a read of `target` from `position` needs of these bytes, and returns how many that are. */
  copyTo(target: Uint8Array, position: number): number {
    const from = Math.max(position, this.position)
    let size = 0
    for (const chunk of this.chunksUpTo(Math.min(position + target.length, this.end), from)) {
      target.set(chunk, from - position + size)
      size += chunk.length
    }
    return size
  }

  /** Nothing may be added once all bytes are dropped. */
  dropUpTo(end: number): void {
    this.position = Math.max(this.position, end)
    this.#freeBuffers()
  }

  /** Keeps the buffers from being reused while the thread pool reads them. */
  pin(): void {
    this.#pins++
  }

  unpin(): void {
    this.#pins--
    this.#freeBuffers()
  }

  #freeBuffers(): void {
    if (this.#pins > 0) return
    const { bufferSize } = this.#pool
    while (this.#buffers.length > 0 && (this.size === 0 || this.#base + bufferSize <= this.position)) {
      this.#pool.giveBack(this.#buffers.shift()!)
      this.#base += bufferSize
    }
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
