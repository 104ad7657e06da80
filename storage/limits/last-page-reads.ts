// Brings the last page of a file into the page cache before the event loop appends to it. Linux would otherwise read
// that page within the write, and every client would wait behind the reads of all consumers. The journal avoids this
// with whole pages, but the files of a segment must not end in padding.

import { asDiskError, type Disk, type DiskFile, withFile } from '../../host/disk.ts'

/**
 * A page counts as cached for this long after its last use. It leaves sooner only if the whole page cache is smaller
 * than what the disks transfer in that time.
 */
export const CACHED_FOR_MS = 1000

/** Lends an open file to `use`, unless there is none any more. Throws DiskError. */
export type FileLender = (use: (file: DiskFile) => void) => void

export class LastPageReads {
  readonly #disk: Disk
  /** Nobody looks at the byte, so all reads share it. */
  readonly #target = new Uint8Array(1)
  /** Oldest first. A log and an index each wait at most once. */
  readonly #waiting = new Set<{ readonly lend: FileLender; readonly done: () => void }>()
  #inFlightCount = 0

  constructor(disk: Disk) {
    this.#disk = disk
  }

  /** Calls `done` after a failure too, because the write that follows reports what is wrong with the file. */
  read(lend: FileLender, done: () => void): void {
    this.#waiting.add({ lend, done })
    this.#startNext()
  }

  /** As `read`, for a file that is not open, and need not exist. */
  readPath(path: string, done: () => void): void {
    this.read((use) => withFile(this.#disk, path, 'read', use), done)
  }

  /** The reads leave threads for the fsyncs of commits. That also limits the files that they keep open. */
  #startNext(): void {
    for (const waiter of this.#waiting) {
      if (this.#inFlightCount > 0 && this.#disk.hasSpareThreads?.() !== true) return
      this.#waiting.delete(waiter)
      if (!this.#start(waiter.lend, waiter.done)) waiter.done()
    }
  }

  #start(lend: FileLender, done: () => void): boolean {
    const countBefore = this.#inFlightCount
    const ended = (): void => {
      this.#inFlightCount--
      this.#startNext()
      done()
    }
    try {
      lend((file) => {
        file.read(this.#target, Math.max(0, file.size() - 1), ended)
        this.#inFlightCount++
      })
    } catch (error) {
      asDiskError(error)
    }
    return this.#inFlightCount > countBefore
  }
}
