// The handle of a segment's .log file. It is opened on demand and counts against the broker's limit of open files,
// which may close it at any time unless it is pinned.

import { DiskError, type DiskFile } from '../../host/disk.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import type { FileHolder } from '../limits/open-files.ts'

/** A busy log checks its file this often, and not at every write: the check is a system call. */
const FILE_CHECK_MS = 2

interface NamedSegment {
  path(suffix: string): string
}

export class SegmentFile implements FileHolder {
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
   * The file, for a write at `position`. Throws DiskError if somebody has removed or truncated it: records written then
   * would be acknowledged and lost, or would lie behind a hole.
   */
  openIntact(position: number): DiskFile {
    const file = this.open(true)
    const nowMs = this.#environment.host.clock.monotonic()
    const isDue = nowMs >= this.#nextCheckMs
    // A handle that was opened after the removal has created an empty file.
    if (((isDue ? file.currentSize() : file.size()) ?? -1) < position) {
      throw new DiskError('missing', file.path, 'was removed or truncated while in use; restart the broker')
    }
    if (isDue) this.#nextCheckMs = Math.floor(nowMs) + FILE_CHECK_MS
    return file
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
      done()
    }
    if (this.#pins === 0) run()
    else this.#whenUnpinned = run
  }

  /** Closes the file for good, even if it is pinned. */
  abandon(): void {
    this.#isReleased = true
    this.#file?.close()
    this.#file = null
    this.#environment.files.forget(this)
  }
}
