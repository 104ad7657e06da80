// Empties the journal's files, so that the records of a deleted partition do not outlive its segments. One erasure
// serves all deletions within a file.delete.delay.ms.
//
//   deletion ── delay ──▶ no new records; logs fsync their own files ── no log depends on the journal ──▶ files emptied
//
// Both files are invalidated before either is emptied, so a crash never leaves half a journal to replay. A pending
// erasure is not recorded on disk: every start after an unclean stop erases.

import { DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import type { JournalFile } from './journal-file.ts'
import type { JournalFiles } from './journal-files.ts'

const POLL_MS = 50

export class JournalErasure {
  /** The files may hold records of a deleted partition. */
  isNeeded: boolean
  readonly #host: Host
  readonly #files: JournalFiles
  readonly #tryErase: () => boolean
  #timer: Timer | null = null
  #dueMs = Number.POSITIVE_INFINITY
  /** Files that had I/O in flight when the journal was closed. */
  #deferred: JournalFile<unknown>[] = []

  /** `tryErase` runs when the delay is over, and is repeated until it returns true. */
  constructor(host: Host, files: JournalFiles, wasCleanShutdown: boolean, tryErase: () => boolean) {
    this.#host = host
    this.#files = files
    this.#tryErase = tryErase
    this.isNeeded = !wasCleanShutdown
  }

  schedule(delayMs: number): void {
    this.isNeeded = true
    const dueMs = this.#host.clock.monotonic() + delayMs
    if (dueMs >= this.#dueMs) return
    this.#dueMs = dueMs
    this.#timer?.cancel()
    this.#timer = this.#host.timers.after(delayMs, () => this.#run())
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#dueMs = Number.POSITIVE_INFINITY
  }

  #run(): void {
    if (this.#tryErase()) this.cancel()
    else this.#timer = this.#host.timers.after(POLL_MS, () => this.#run())
  }

  /** Asks every log that depends on the journal to fsync its own files. */
  drain(): void {
    for (const { dependents } of this.#files.all) for (const log of [...dependents.keys()]) log.syncOwnFile()
  }

  get isDrained(): boolean {
    return this.#files.all.every((file) => file.dependents.size === 0 && file.isQuiet)
  }

  /**
   * Invalidates and empties the files. A file with I/O in flight, as at a close, is left to `eraseDeferred`: the write
   * would put its record back. Throws DiskError.
   */
  erase(): void {
    this.cancel()
    this.#files.invalidate()
    for (const file of this.#files.oldestFirst) {
      if (file.isClosed) continue
      if (file.isQuiet) file.erase()
      else this.#deferred.push(file)
    }
    this.isNeeded = false
  }

  /** Call it when the files are closed and have no I/O in flight. */
  eraseDeferred(): void {
    for (const file of this.#deferred.splice(0)) {
      try {
        file.eraseClosed()
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        const fields = { path: file.path, error: error.message }
        this.#host.logger.warn('cannot erase a journal file: it may hold records of deleted partitions', fields)
      }
    }
  }
}
