// Retention on the logs of one directory, some in each turn: a broker may have tens of thousands, and after a start the
// first look at a log reads its indexes.
//
//   expire: which logs begin later now ──► their names ──► log-start-offset-checkpoint ──► their segments go
//
// The syncs of all of them are the pool's. Source: LogManager.cleanupLogs.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { LogRateLimiter } from '../../host/logging/log-rate-limiter.ts'
import { type Coroutine, cancellable, TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { Log } from '../log/log.ts'
import type { RetentionLimit } from '../log/retention.ts'

/** Then others have a turn: retention is in no hurry. */
const SLICE_MS = 2
/** Logs that share one checkpoint, which has a line for each of all: a full disk does not wait for the last of them. */
const LOGS_AT_ONCE = 200
/** Urgent passes after a full disk has room again: logs that had none for a roll need one to roll and one to delete. */
const PASSES_AFTER_FULL = 3

export interface RetainingDirectory {
  readonly isOffline: boolean
  readonly isClosed: boolean
  logs(): Iterable<Log>
  keepLogStartOffsets(): Promise<DiskError | null>
}

export class DirectoryRetention {
  readonly #host: Host
  readonly #directory: RetainingDirectory
  /** What has moved the start of a log whose segments have yet to be deleted. Without an entry DeleteRecords has. */
  readonly #limits = new WeakMap<Log, RetentionLimit>()
  #isRunning = false
  #urgentPassesLeft = 0
  readonly #urgentFailures: LogRateLimiter
  /** The last sync of names: each finds done what the one before it did. */
  #naming: Promise<DiskError | null> = Promise.resolve(null)

  constructor(host: Host, directory: RetainingDirectory) {
    this.#host = host
    this.#directory = directory
    this.#urgentFailures = new LogRateLimiter(host.clock)
  }

  /** All logs, beginning in this turn. Nothing while an earlier call is under way. */
  async apply(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    try {
      const slices = new TimeBudget(this.#host, SLICE_MS)
      const logs = [...this.#directory.logs()]
      for (let from = 0; from < logs.length; from += LOGS_AT_ONCE) {
        const starts = await this.#expire(slices, logs.slice(from, from + LOGS_AT_ONCE))
        if (starts.size > 0) await this.#delete(slices, starts)
      }
    } finally {
      this.#isRunning = false
    }
  }

  /** Called every few seconds. Runs a pass while the disk is full, and some more afterwards. */
  applyIfUrgent(isDiskFull: boolean): void {
    if (this.#isRunning) return
    this.#urgentPassesLeft = isDiskFull ? PASSES_AFTER_FULL + 1 : Math.max(0, this.#urgentPassesLeft - 1)
    if (this.#urgentPassesLeft > 0) void this.apply()
  }

  /** The checkpoint knows logs by their names, which of new ones are not on disk. null: now they are. */
  syncNames(): Promise<DiskError | null> {
    this.#naming = this.#naming.then(() => this.#syncNames())
    return this.#naming
  }

  async #syncNames(): Promise<DiskError | null> {
    const slices = new TimeBudget(this.#host, SLICE_MS)
    for (const log of [...this.#directory.logs()].filter(
      (log) => log.logStartOffset > 0 && log.names.needsDirectorySync,
    )) {
      const error = await this.#run(slices, log, log.names.syncDirectoryEntries())
      if (error !== null) return error
    }
    return null
  }

  /** The logs that have segments to be deleted, and below which offset. */
  async #expire(slices: TimeBudget, logs: readonly Log[]): Promise<Map<Log, number>> {
    const starts = new Map<Log, number>()
    for (const log of logs) {
      if (!this.#isServed(log)) continue
      const now = this.#host.clock.now()
      log.producers.removeExpired(now)
      this.#report(log, await this.#run(slices, log, this.#expiring(log, now)))
      if (hasDeletableSegment(log)) starts.set(log, log.logStartOffset)
    }
    return starts
  }

  async #delete(slices: TimeBudget, starts: ReadonlyMap<Log, number>): Promise<void> {
    const error = await this.#directory.keepLogStartOffsets()
    // Retention is what makes room on a full disk: there it does without.
    if (error !== null && error.reason !== 'full') return
    for (const [log, start] of starts) {
      this.#report(log, await this.#run(slices, log, this.#deleting(log, error === null ? start : null)))
    }
  }

  *#expiring(log: Log, now: number): Coroutine {
    const limit = yield* log.expire(now)
    if (limit !== null) this.#limits.set(log, limit)
  }

  /** Writes one log line for all the segments that it deletes, even when it ends early. */
  *#deleting(log: Log, keptStart: number | null): Coroutine {
    const baseOffsets = log.segments.map(({ baseOffset }) => baseOffset)
    try {
      yield* log.deleteExpired(keptStart)
    } finally {
      const { baseOffset } = log.segments[0]!
      const segments = baseOffsets.filter((offset) => offset < baseOffset).length
      if (segments > 0) {
        const fields = { log: log.directory, reason: this.#reason(log), segments }
        this.#host.logger.info('segments deleted', {
          ...fields,
          firstOffset: baseOffsets[0],
          lastOffset: baseOffset - 1,
        })
      }
      if (!hasDeletableSegment(log)) this.#limits.delete(log)
    }
  }

  #reason(log: Log): string {
    const limit = this.#limits.get(log)
    if (limit === undefined) return 'DeleteRecords'
    return `${limit}=${limit === 'retention.ms' ? log.config.retentionMs : log.config.retentionBytes}`
  }

  /** As long as the log is served: the paths of one that is deleted meanwhile may be another's. */
  async #run(slices: TimeBudget, log: Log, steps: Coroutine): Promise<DiskError | null> {
    if (slices.isOver) await slices.next()
    try {
      if (this.#isServed(log)) await slices.run(cancellable(() => this.#isServed(log), steps))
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
    if (error === null || (this.#urgentPassesLeft > 0 && !this.#urgentFailures.take())) return
    this.#host.logger.warn('retention failed', { log: log.directory, error: error.message })
  }
}

function hasDeletableSegment({ segments, logStartOffset }: Log): boolean {
  const second = segments[1]
  return second !== undefined && second.baseOffset <= logStartOffset
}
