// An open file of a simulated process.

import type { DiskCallback, DiskError, DiskFile } from '../disk.ts'
import { attempted, diskError, type PoolCall } from './disk-options.ts'
import type { FileContent, SyncSnapshot } from './file.ts'
import type { FileSession } from './file-session.ts'
import type { Medium } from './medium.ts'

export class OpenFile implements DiskFile {
  readonly path: string
  readonly isLinked: boolean
  readonly #session: FileSession
  readonly #medium: Medium
  readonly #content: FileContent
  readonly #onClose: () => void
  readonly #mode: 'read' | 'write'
  #isClosed = false
  #pooledCount = 0
  #readCount = 0
  /** The file's failed syncs that this handle has reported, or that preceded its open. */
  #reportedFailureCount: number

  constructor(path: string, session: FileSession, content: FileContent, mode: 'read' | 'write') {
    this.path = path
    this.isLinked = content.linkCount > 1
    this.#session = session
    this.#medium = session.mediumOf(path)
    this.#content = content
    this.#mode = mode
    this.#onClose = session.opened(content)
    this.#reportedFailureCount = content.failureCount
  }

  get isBeingRead(): boolean {
    return this.#readCount > 0
  }

  size(): number {
    return this.#content.size
  }

  currentSize(): number {
    return this.#content.size
  }

  readSync(target: Uint8Array, position: number): number {
    this.#checkOpen()
    this.#session.check('read', this.path)
    this.#session.block('cache', this.#medium)
    const error = this.#sectorError(position, target.length)
    if (error !== null) throw error
    return this.#content.read(target, position)
  }

  #sectorError(position: number, size: number): DiskError | null {
    const isHit = this.#content.unreadablePositions.some((bad) => bad >= position && bad < position + size)
    return isHit ? diskError('failed', this.path) : null
  }

  read(target: Uint8Array, position: number, done: (error: DiskError | null, readSize: number) => void): void {
    this.#checkOpen()
    this.#readCount++
    this.#later('read', () => {
      this.#readCount--
      const error = this.#session.attempt('read', this.path) ?? this.#sectorError(position, target.length)
      done(error, error === null ? this.#content.read(target, position) : 0)
    })
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.#checkOpen()
    const error = this.#write(concatenate(chunks), position)
    this.#session.block('cache', this.#medium)
    if (error !== null) throw error
  }

  write(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void {
    this.#checkOpen()
    const { random } = this.#medium
    const untrack = this.#session.track(() => {
      const bytes = concatenate(chunks)
      const size = random.pick([0, bytes.length, random.below(bytes.length + 1)])
      if (size > 0) this.#write(bytes.subarray(0, size), position)
    })
    this.#later('write', () => {
      untrack()
      done(this.#write(concatenate(chunks), position))
    })
  }

  sync(done: DiskCallback): void {
    this.#checkOpen()
    const snapshot = this.#content.beginSync()
    this.#later('sync', () => {
      done(this.#endSync(snapshot))
    })
  }

  syncSync(): void {
    this.#checkOpen()
    const error = this.#endSync(this.#content.beginSync())
    this.#session.block('sync', this.#medium)
    if (error !== null) throw error
  }

  /** A sync that failed on another handle is reported on this one too, once, by its next sync to complete. */
  #endSync(snapshot: SyncSnapshot): DiskError | null {
    if (this.#mode === 'read' && this.#medium.options.hasWindowsRules) return diskError('denied', this.path)
    const error = this.#session.attempt('sync', this.path)
    if (error === null) this.#content.completeSync(snapshot)
    else this.#content.failSync()
    const isTold = this.#reportedFailureCount === this.#content.failureCount
    this.#reportedFailureCount = this.#content.failureCount
    return error ?? (isTold ? null : diskError('failed', this.path))
  }

  truncate(size: number): void {
    this.#checkOpen()
    this.#session.check('truncate', this.path)
    const before = this.#content.allocatedSize
    this.#content.truncate(size)
    this.#medium.grow(this.#content.allocatedSize - before)
  }

  truncateLater(size: number, done: DiskCallback): void {
    this.#checkOpen()
    this.#later('write', () => done(attempted(() => this.truncate(size))))
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#pooledCount === 0) this.#onClose()
  }

  /** A real file stays open until its calls in the thread pool have ended. That makes a difference only on Windows. */
  #later(call: PoolCall, run: () => void): void {
    const staysOpen = this.#medium.options.hasWindowsRules
    if (staysOpen) this.#pooledCount++
    this.#session.later(call, this.#medium, () => {
      if (staysOpen && --this.#pooledCount === 0 && this.#isClosed) this.#onClose()
      run()
    })
  }

  /** A failed write is partial: it stops where the disk is full, or at a random position. */
  #write(bytes: Uint8Array, position: number): DiskError | null {
    const medium = this.#medium
    let error = this.#session.attempt('write', this.path)
    const size = error === null ? bytes.length : medium.random.below(bytes.length + 1)
    const fittingSize = this.#content.fittingSize(position, size, medium.freeSize())
    if (fittingSize < size) error ??= diskError('full', this.path)
    const before = this.#content.allocatedSize
    this.#content.write(bytes.subarray(0, fittingSize), position)
    medium.grow(this.#content.allocatedSize - before)
    return error
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new Error(`${this.path} is used after its close`)
  }
}

function concatenate(chunks: readonly Uint8Array[]): Uint8Array {
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
}
