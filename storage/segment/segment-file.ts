// The handle of a segment's .log file. It is opened on demand and counts against the broker's limit of open files,
// which may close it at any time unless it is pinned. It also keeps the file's deferred bytes (deferred-bytes.ts),
// which outlive the handle and go before every append, unless deferred-writer.ts has written them by then.

import { type DiskCallback, DiskError, type DiskFile, PAGE_SIZE } from '../../host/disk.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import { CACHED_FOR_MS } from '../limits/last-page-reads.ts'
import type { FileHolder } from '../limits/open-files.ts'
import { DeferredBytes } from './deferred-bytes.ts'
import { DeferredWriter } from './deferred-writer.ts'
import { SegmentView, type ViewedFile } from './segment-view.ts'

/** A busy log checks its file this often, and not at every write: the check is a system call. */
const FILE_CHECK_MS = 2

interface NamedSegment {
  readonly hasTemporaryName: boolean
  path(suffix: string): string
}

export class SegmentFile implements FileHolder, ViewedFile {
  /** Bytes appended to the file. Whoever starts an fsync resets it. */
  dirtySize = 0
  readonly #environment: StorageEnvironment
  readonly #segment: NamedSegment
  #file: DiskFile | null = null
  #isReadOnly = false
  #isReleased = false
  #pins = 0
  #whenUnpinned: (() => void) | null = null
  #nextCheckMs = 0
  /** Until this monotonic time the file's last page counts as cached. */
  #cachedUntilMs = 0
  #deferred: DeferredBytes | null = null
  /** The event loop writes the bytes that are deferred at present, however many they are. */
  #isKeptOutOfPool = false
  #writer: DeferredWriter | null = null
  /** A write of `append` is in the thread pool. */
  #isAppending = false

  constructor(environment: StorageEnvironment, segment: NamedSegment) {
    this.#environment = environment
    this.#segment = segment
  }

  /** The file has been deleted or replaced, or the log closed. It must not be opened again. */
  get isReleased(): boolean {
    return this.#isReleased
  }

  get deferred(): DeferredBytes | null {
    if (this.#deferred?.size === 0) this.#deferred = null
    return this.#deferred
  }

  /** null until the thread pool first writes deferred bytes. */
  get writer(): DeferredWriter | null {
    return this.#writer
  }

  get allowsPool(): boolean {
    return this.#writer?.isOff !== true
  }

  get isOpen(): boolean {
    return this.#file !== null
  }

  get isBeingRead(): boolean {
    return this.#file?.isBeingRead === true
  }

  /** Whether a write at `position`, the end of the file, may have to read the page that it continues. */
  needsRead(position: number, nowMs: number): boolean {
    return nowMs >= this.#cachedUntilMs && position % PAGE_SIZE !== 0
  }

  readLastPage(done: () => void): void {
    const lend = (use: (file: DiskFile) => void): void => {
      if (!this.#isReleased) use(this.#handle(true))
    }
    this.#environment.lastPages.read(lend, () => {
      this.#noteCached()
      done()
    })
  }

  #noteCached(): void {
    this.#cachedUntilMs = Math.floor(this.#environment.host.clock.monotonic()) + CACHED_FOR_MS
  }

  /**
   * The open file, valid until control returns to the event loop unless it is pinned. On a read-only disk it can still
   * be opened for reading.
   */
  open(isForWriting = false): DiskFile {
    const file = this.#handle(isForWriting)
    return this.deferred === null && !this.#segment.hasTemporaryName ? file : new SegmentView(this)
  }

  currentHandle(): DiskFile {
    return this.#file ?? this.#handle(false)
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

  /** Writes the bytes that are deferred below `position`, and then `chunks`, which begin there. Throws DiskError. */
  appendSync(chunks: readonly Uint8Array[], position: number): void {
    const { deferred } = this
    this.#handle(true).writeSync(this.#toPageCache(chunks, position), deferred?.position ?? position)
    deferred?.dropUpTo(position)
    this.#noteCached()
  }

  /** As `appendSync`, in the thread pool. No other write may be in flight, and nothing be deferred until `done`. */
  append(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void {
    const file = this.#handle(true)
    const { deferred } = this
    // The event loop may write and drop the deferred bytes meanwhile.
    deferred?.pin()
    this.#isAppending = true
    file.write(this.#toPageCache(chunks, position), deferred?.position ?? position, (error) => {
      this.#isAppending = false
      this.#noteCached()
      if (error === null) deferred?.dropUpTo(position)
      deferred?.unpin()
      done(error)
    })
  }

  /** Puts the deferred bytes before the chunks, and counts both as dirty. */
  #toPageCache(chunks: readonly Uint8Array[], position: number): readonly Uint8Array[] {
    const all = this.deferred?.chunksUpTo(position).concat(chunks) ?? chunks
    for (const chunk of all) this.dirtySize += chunk.length
    return all
  }

  /**
   * Keeps `size` bytes in memory instead of appending them at `position`. Returns false if there is no room. Throws
   * DiskError as `checkIntact` does, because recovery cannot replay the journal behind a hole.
   */
  defer(chunks: readonly Uint8Array[], size: number, position: number): boolean {
    this.checkIntact(position)
    const { deferralBuffers } = this.#environment
    this.#isKeptOutOfPool = false
    this.#deferred = this.deferred ?? new DeferredBytes(deferralBuffers, position)
    if (!this.allowsPool && this.#deferred.size + size > deferralBuffers.bufferSize) return false
    return this.#deferred.add(chunks, size)
  }

  /**
   * Starts a write of the deferred bytes below `upTo` in the thread pool, if they fill `blockCount` blocks, or if
   * the event loop might wait for a read. Returns whether it has. Throws DiskError.
   */
  startInPool(blockCount: number, upTo = Number.POSITIVE_INFINITY): boolean {
    const { deferred } = this
    if (deferred === null) return false
    const { blockSize } = this.#environment.deferralBuffers
    const end = this.#deferredEndAt(upTo)
    const size = end - deferred.position
    const mayWait = this.isBeingRead || this.needsRead(deferred.position, this.#environment.host.clock.monotonic())
    if (size < (mayWait ? 1 : blockCount * blockSize)) return false
    if (this.#isKeptOutOfPool || !this.allowsPool || this.#isAppending || this.#writer?.isWriting) return false
    this.checkIntact(deferred.end)
    const file = this.#handle(true)
    this.#writer ??= new DeferredWriter(this.#environment.host.logger)
    this.dirtySize += size
    this.#writer.start(file, deferred, end)
    this.pin()
    this.#writer.afterWrite(() => {
      this.#noteCached()
      this.unpin()
    })
    return true
  }

  /**
   * Writes the deferred bytes below `position`. Throws DiskError, and the bytes then stay deferred unless the file is
   * damaged.
   */
  writeDeferredUpTo(position: number): void {
    const { deferred } = this
    if (deferred === null) return
    const end = this.#deferredEndAt(position)
    if (end <= deferred.position) return
    this.checkIntact(deferred.end)
    this.appendSync([], end)
  }

  /** A write of the deferred bytes below `position` includes the rest of their last block. */
  #deferredEndAt(position: number): number {
    const { blockSize } = this.#environment.deferralBuffers
    return Math.min(this.#deferred!.end, Math.ceil(position / blockSize) * blockSize)
  }

  #dropDeferred(): void {
    this.#deferred?.dropUpTo(this.#deferred.end)
  }

  /** Removes the bytes from `size` on, deferred or not. None of them may be in flight. Throws DiskError. */
  truncate(size: number): void {
    const file = this.#handle(false)
    if (file.size() > size) file.truncate(size)
    const { deferred } = this
    if (deferred !== null && size > deferred.position) deferred.end = Math.min(deferred.end, size)
    else this.#dropDeferred()
  }

  /** The bytes that are deferred at present will be written on the event loop, unless they are in flight. */
  keepOutOfPool(): void {
    this.#isKeptOutOfPool = true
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
    this.closeHandle()
    return true
  }

  /** Closes even a pinned file. Its calls in the thread pool complete, and a `SegmentView` opens it again. */
  closeHandle(): void {
    this.#file?.close()
    this.#file = null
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
    this.closeHandle()
    this.#environment.files.forget(this)
  }
}
