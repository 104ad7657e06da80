// A segment's file as its readers see it, while the handle alone would not do. Reads and sizes include the deferred
// bytes (deferred-bytes.ts); a write, an fsync or a truncation concerns the file alone. The handle is looked up at each
// call, so the file may be closed and renamed between two reads.

import type { DiskCallback, DiskError, DiskFile } from '../../host/disk.ts'
import type { DeferredBytes } from './deferred-bytes.ts'

export interface ViewedFile {
  readonly deferred: DeferredBytes | null
  /** Throws DiskError. */
  currentHandle(): DiskFile
}

export class SegmentView implements DiskFile {
  readonly path: string
  readonly isLinked: boolean
  readonly modifiedMs: number | undefined
  readonly #owner: ViewedFile

  constructor(owner: ViewedFile) {
    const file = owner.currentHandle()
    this.path = file.path
    this.isLinked = file.isLinked
    this.modifiedMs = file.modifiedMs
    this.#owner = owner
  }

  get #file(): DiskFile {
    return this.#owner.currentHandle()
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
