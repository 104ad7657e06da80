// Fills the journal's files with zeros ahead of the records, so that the fdatasync of a record changes no file size and
// allocates no block. The first part of one file is enough to open the journal; the rest follows on demand.

import { DiskError } from '../../../host/disk.ts'
import type { Timer } from '../../../host/host.ts'
import type { StorageEnvironment } from '../../environment.ts'
import type { JournalFile } from './journal-file.ts'
import type { JournalFiles } from './journal-files.ts'
import type { JournalStatus } from './journal-state.ts'

/** The backoff after a failed write, and while the disk has little free space. */
const RETRY_MS = 1000
/** The pause between two parts, unless room is short: records wait behind the fsync of a part. */
const PART_PAUSE_MS = 50
/** The rest is preallocated after this many times `journalAfterSyncs` records, so a quiet broker writes little. */
const COMPLETE_AFTER_FACTOR = 10

export interface PreallocationOwner extends JournalStatus {
  readonly recordCount: number
  readonly pacer: { readonly isThroughputLimited: boolean }
  /** The first part and the directory entries are durable. The owner moves to `open`. */
  onPrepared(): void
  onPrepareFailed(error: DiskError): void
}

export class JournalPreallocation {
  readonly #environment: StorageEnvironment
  readonly #files: JournalFiles
  readonly #owner: PreallocationOwner
  /** The files that have not reached their full size, in the order in which they are needed. */
  #incomplete: readonly JournalFile<unknown>[] = []
  /** The next part waits until many records have been written, or room is short. */
  #isPaused = false
  #timer: Timer | null = null

  constructor(environment: StorageEnvironment, files: JournalFiles, owner: PreallocationOwner) {
    this.#environment = environment
    this.#files = files
    this.#owner = owner
  }

  /** Creates the files, or reuses those of an earlier run. Throws DiskError. */
  start(): void {
    const { other, current, fileSize } = this.#files
    // The first generation begins in the other file.
    this.#incomplete = [other, current].filter((file) => file.size !== fileSize)
    if (this.#incomplete.length > 0) this.#files.invalidate()
    // A file that an earlier run left shorter is extended: its records belong to invalidated generations.
    for (const file of this.#incomplete) if (file.size === 0 || file.size > fileSize) file.empty()
    // The directory fsync that opens the journal covers the marker, so no record waits for it.
    this.#files.mark()
    this.#writePart()
  }

  /** Continues a paused preallocation if the journal is busy enough, or short of room. Call it for each record. */
  resumeIfNeeded(): void {
    const { state, recordCount, pacer } = this.#owner
    if (!this.#isPaused || state !== 'open') return
    const isBusy = recordCount >= COMPLETE_AFTER_FACTOR * this.#environment.options.journalAfterSyncs
    // On a disk at its limit, the zeros would take their bytes from the producers.
    if ((!isBusy || pacer.isThroughputLimited) && !this.#files.isRoomShort) return
    this.#isPaused = false
    this.#writePart()
  }

  /** No part may be in flight. */
  cancel(): void {
    this.#timer?.cancel()
    this.#isPaused = false
  }

  #writePart(): void {
    const [file] = this.#incomplete
    const { directory, fileSize } = this.#files
    if (file === undefined) {
      if (this.#owner.state === 'preparing') this.#syncDirectory()
      return
    }
    if (this.#owner.state === 'open' && this.#environment.space.reserveOf(directory)?.hasAmpleSpace === false) {
      this.#continueAfter(RETRY_MS)
      return
    }
    try {
      file.preallocate(fileSize, (error, isWritten) => this.#onPartDone(file, error, isWritten))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#onFailed(error, false)
    }
  }

  #onPartDone(file: JournalFile<unknown>, error: DiskError | null, isWritten: boolean): void {
    if (this.#owner.state === 'off') return
    if (error !== null) {
      this.#onFailed(error, isWritten)
      return
    }
    if (file.size === this.#files.fileSize) this.#incomplete = this.#incomplete.slice(1)
    if (this.#owner.state === 'preparing') this.#syncDirectory()
    else this.#continueAfter(this.#files.isRoomShort ? 0 : PART_PAUSE_MS)
  }

  #continueAfter(ms: number): void {
    this.#timer = this.#environment.host.timers.after(ms, () => {
      this.#isPaused = this.#owner.state === 'open'
      this.resumeIfNeeded()
    })
  }

  #syncDirectory(): void {
    this.#environment.host.disk.syncDirectoryLater(this.#files.directory, (error) => {
      if (this.#owner.state !== 'preparing') return
      if (error !== null) {
        this.#onFailed(error, false)
        return
      }
      this.#owner.onPrepared()
      this.#continueAfter(PART_PAUSE_MS)
    })
  }

  /** `isWritten`: the write succeeded and its fsync failed. That fsync may have covered a record too. */
  #onFailed(error: DiskError, isWritten: boolean): void {
    if (this.#owner.state === 'preparing') this.#owner.onPrepareFailed(error)
    else if (isWritten) this.#owner.onSyncFailed(error)
    else this.#continueAfter(RETRY_MS)
  }
}
