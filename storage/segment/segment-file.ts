// The handle of a segment's .log file. It is opened on demand and counts against the broker's limit of open files,
// which may close it at any time unless it is pinned. It also keeps the file's deferred bytes (deferred-bytes.ts),
// which outlive the handle and go before every append.

import { type DiskCallback, DiskError, type DiskFile } from '../../host/disk.ts'
import { release, retain } from '../../host/memory/slab.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import type { DeferralBuffers } from '../limits/deferral-buffers.ts'
import type { FileHolder } from '../limits/open-files.ts'
import { DeferredBytes, DeferredView, type DeferringFile } from './deferred-bytes.ts'

/** A busy log checks its file this often, and not at every write: the check is a system call. */
const FILE_CHECK_MS = 2

interface NamedSegment {
  path(suffix: string): string
}

export class SegmentFile implements FileHolder, DeferringFile {
  deferred: DeferredBytes | null = null
  readonly #environment: StorageEnvironment
  readonly #segment: NamedSegment
  #file: DiskFile | null = null
  #isReadOnly = false
  #isReleased = false
  #pins = 0
  #whenUnpinned: (() => void) | null = null
  #nextCheckMs = 0

  constructor(environment: StorageEnvironment, segment: NamedSegment) {
    this.#environment = environment
    this.#segment = segment
  }

  /** The file has been deleted or replaced, or the log closed. It must not be opened again. */
  get isReleased(): boolean {
    return this.#isReleased
  }

  get isOpen(): boolean {
    return this.#file !== null
  }

  /**
   * The open file, valid until control returns to the event loop unless it is pinned. On a read-only disk it can still
   * be opened for reading.
   */
  open(isForWriting = false): DiskFile {
    const file = this.#handle(isForWriting)
    return this.deferred === null ? file : new DeferredView(file, this)
  }

  #handle(isForWriting: boolean): DiskFile {
    if (this.#isReleased) throw new Error(`assertion: ${this.#segment.path(LOG_SUFFIX)} is used after its release`)
    if (isForWriting && this.#isReadOnly) this.closeFile()
    this.#file ??= this.#openFile(isForWriting)
    this.#environment.files.touch(this)
    return this.#file
  }

  #openFile(isForWriting: boolean): DiskFile {
    const { disk } = this.#environment.host
    const path = this.#segment.path(LOG_SUFFIX)
    this.#isReadOnly = false
    try {
      return disk.open(path, 'write')
    } catch (error) {
      if (!(error instanceof DiskError) || error.reason !== 'denied' || isForWriting) throw error
      this.#isReadOnly = true
      return disk.open(path, 'read')
    }
  }

  /**
   * Call it before an append at `position`. Throws DiskError if somebody has removed or truncated the file: records
   * written then would be acknowledged and lost, or would lie behind a hole. The deferred bytes then count as lost with
   * the rest of the file. They could never be written, and would block the roll and the fsync that a repair needs.
   */
  checkIntact(position: number): void {
    const file = this.#handle(true)
    const nowMs = this.#environment.host.clock.monotonic()
    const isDue = nowMs >= this.#nextCheckMs
    // A handle that was opened after the removal has created an empty file.
    if (((isDue ? file.currentSize() : file.size()) ?? -1) < (this.deferred?.position ?? position)) {
      this.#dropDeferred()
      throw new DiskError('missing', file.path, 'was removed or truncated while in use; restart the broker')
    }
    if (isDue) this.#nextCheckMs = Math.floor(nowMs) + FILE_CHECK_MS
  }

  /** Writes the deferred bytes and then `chunks`, which begin at `position`. Throws DiskError. */
  appendSync(chunks: readonly Uint8Array[], position: number): void {
    const { deferred } = this
    const start = deferred?.position ?? position
    this.#handle(true).writeSync(deferred === null ? chunks : [deferred.bytes, ...chunks], start)
    this.#dropDeferred()
  }

  /** As `appendSync`, in the thread pool. Nothing may be deferred until `done`. */
  append(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void {
    const file = this.#handle(true)
    if (this.deferred === null) {
      file.write(chunks, position, done)
      return
    }
    const { bytes, position: start } = this.deferred
    // The event loop may write and drop the deferred bytes meanwhile.
    retain(bytes)
    file.write([bytes, ...chunks], start, (error) => {
      release(bytes)
      if (error === null) this.#dropDeferred()
      done(error)
    })
  }

  /**
   * Keeps `size` bytes in memory instead of appending them at `position`. Returns false if there is no room. Throws
   * DiskError as `checkIntact` does, because recovery cannot replay the journal behind a hole.
   */
  defer(chunks: readonly Uint8Array[], size: number, position: number, buffers: DeferralBuffers): boolean {
    this.checkIntact(position)
    if (this.deferred === null) {
      const buffer = buffers.take(size)
      if (buffer === null) return false
      this.deferred = new DeferredBytes(buffers, buffer, position)
    }
    return this.deferred.add(chunks, size)
  }

  /** Throws DiskError, and the bytes then stay deferred unless the file is damaged. */
  writeDeferred(): void {
    if (this.deferred === null) return
    this.checkIntact(this.deferred.end)
    this.appendSync([], this.deferred.end)
  }

  #dropDeferred(): void {
    this.deferred?.release()
    this.deferred = null
  }

  /** Removes the bytes from `size` on, deferred or not. Throws DiskError. */
  truncate(size: number): void {
    const file = this.#handle(false)
    if (file.size() > size) file.truncate(size)
    if (this.deferred !== null && size > this.deferred.position) this.deferred.cut(size)
    else this.#dropDeferred()
  }

  pin(): void {
    this.#pins++
  }

  unpin(): void {
    this.#pins--
    if (this.#pins > 0 || this.#whenUnpinned === null) return
    const run = this.#whenUnpinned
    this.#whenUnpinned = null
    run()
  }

  /** Returns false if the file is pinned. */
  closeFile(): boolean {
    if (this.#pins > 0) return false
    this.#file?.close()
    this.#file = null
    return true
  }

  /** As `closeFile`, and frees the file's place among the open files. */
  unload(): boolean {
    if (!this.closeFile()) return false
    this.#environment.files.forget(this)
    return true
  }

  /** Closes the file for good and calls `done`, as soon as it is not pinned. */
  release(done: () => void): void {
    this.#isReleased = true
    const run = (): void => {
      this.unload()
      this.#dropDeferred()
      done()
    }
    if (this.#pins === 0) run()
    else this.#whenUnpinned = run
  }

  /** Closes the file for good, even if it is pinned. */
  abandon(): void {
    this.#isReleased = true
    this.#dropDeferred()
    this.#file?.close()
    this.#file = null
    this.#environment.files.forget(this)
  }
}
