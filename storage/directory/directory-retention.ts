// Retention on the logs of one directory, some in each turn: a broker may have tens of thousands, and after a start the
// first look at a log reads its indexes.
//
//   expire: which logs begin later now ──► their names ──► log-start-offset-checkpoint ──► their segments go
//
// The syncs of all of them are the pool's. Source: LogManager.cleanupLogs.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { asLongAs, Slices, type Steps } from '../../host/slices.ts'
import type { Log } from '../log/log.ts'

/** Then others have a turn: retention is in no hurry. */
const SLICE_MS = 2
/** Logs that share one checkpoint, which has a line for each of all: a full disk does not wait for the last of them. */
const LOGS_AT_ONCE = 200

export interface RetainingDirectory {
  readonly isOffline: boolean
  readonly isClosed: boolean
  logs(): Iterable<Log>
  keepLogStartOffsets(): Promise<DiskError | null>
}

export class DirectoryRetention {
  readonly #host: Host
  readonly #directory: RetainingDirectory
  #isRunning = false
  /** The last sync of names: each finds done what the one before it did. */
  #naming: Promise<DiskError | null> = Promise.resolve(null)

  constructor(host: Host, directory: RetainingDirectory) {
    this.#host = host
    this.#directory = directory
  }

  /** All logs, beginning in this turn. Nothing while an earlier call is under way. */
  async apply(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    try {
      const slices = new Slices(this.#host, SLICE_MS)
      const logs = [...this.#directory.logs()]
      for (let from = 0; from < logs.length; from += LOGS_AT_ONCE) {
        const starts = await this.#expire(slices, logs.slice(from, from + LOGS_AT_ONCE))
        if (starts.size > 0) await this.#delete(slices, starts)
      }
    } finally {
      this.#isRunning = false
    }
  }

  /** The checkpoint knows logs by their names, which of new ones are not on disk. null: now they are. */
  syncNames(): Promise<DiskError | null> {
    this.#naming = this.#naming.then(() => this.#syncNames())
    return this.#naming
  }

  async #syncNames(): Promise<DiskError | null> {
    const slices = new Slices(this.#host, SLICE_MS)
    for (const log of [...this.#directory.logs()].filter((log) => log.logStartOffset > 0 && log.names.needsNames)) {
      const error = await this.#run(slices, log, log.names.syncNames())
      if (error !== null) return error
    }
    return null
  }

  /** The logs that have segments to be deleted, and below which offset. */
  async #expire(slices: Slices, logs: readonly Log[]): Promise<Map<Log, number>> {
    const starts = new Map<Log, number>()
    for (const log of logs) {
      if (!this.#isServed(log)) continue
      const now = this.#host.clock.now()
      log.producers.removeExpired(now)
      this.#report(log, await this.#run(slices, log, log.expire(now)))
      const second = log.segments[1]
      if (second !== undefined && second.baseOffset <= log.logStartOffset) starts.set(log, log.logStartOffset)
    }
    return starts
  }

  async #delete(slices: Slices, starts: ReadonlyMap<Log, number>): Promise<void> {
    const error = await this.#directory.keepLogStartOffsets()
    // Retention is what makes room on a full disk: there it does without.
    if (error !== null && error.reason !== 'full') return
    for (const [log, start] of starts) {
      this.#report(log, await this.#run(slices, log, log.deleteExpired(error === null ? start : null)))
    }
  }

  /** As long as the log is served: the paths of one that is deleted meanwhile may be another's. */
  async #run(slices: Slices, log: Log, steps: Steps): Promise<DiskError | null> {
    if (slices.isOver) await slices.next()
    try {
      if (this.#isServed(log)) await slices.run(asLongAs(() => this.#isServed(log), steps))
      return null
    } catch (error) {
      if (error instanceof DiskError) return error
      throw error
    }
  }

  #isServed(log: Log): boolean {
    return !this.#directory.isClosed && !this.#directory.isOffline && !log.isEnding
  }

  /** What fails on one log must not keep retention from the others. */
  #report(log: Log, error: DiskError | null): void {
    if (error !== null) this.#host.logger.warn('retention failed', { log: log.directory, error: error.message })
  }
}
