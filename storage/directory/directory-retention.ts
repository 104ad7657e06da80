// Retention on the logs of one directory, a few per event-loop turn: a broker may have tens of thousands, and the first
// check of a log after startup reads its indexes.
//
//   advance log start offsets ──► fsync new logs' directories ──► log-start-offset-checkpoint ──► delete segments
//
// All fsyncs run in the thread pool. Source: LogManager.cleanupLogs.

import { asDiskError, type DiskError } from '../../host/disk.ts'
import { earliestTime } from '../../host/earliest-time.ts'
import type { Host } from '../../host/host.ts'
import { LogRateLimiter } from '../../host/logging/log-rate-limiter.ts'
import { type Coroutine, cancellable, TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../environment.ts'
import type { Log } from '../log/log.ts'
import type { LogVisits, Visits } from '../log/log-visits.ts'
import { keptMs, lastTime, type RetentionLimit } from '../log/removal/retention.ts'

/** Logs per checkpoint write. The checkpoint lists all logs, but a full disk must not wait for the last of them. */
const LOGS_AT_ONCE = 200
/** Urgent passes after a full disk has room again: a log that could not roll needs one to roll and one to delete. */
const PASSES_AFTER_FULL = 3

export interface RetainingDirectory {
  readonly isOffline: boolean
  readonly isClosed: boolean
  readonly visits: LogVisits
  logs(): Iterable<Log>
  persistLogStartOffsets(): Promise<DiskError | null>
}

export class DirectoryRetention {
  readonly #host: Host
  readonly #directory: RetainingDirectory
  readonly #options: StorageEnvironment['options']
  readonly #visits: Visits
  /** The setting as of the last pass. When it changes, the resting logs are examined again. */
  #producerIdExpirationMs = 0
  /** The limit that advanced the start of a log with segments still to delete. No entry means DeleteRecords. */
  readonly #limits = new WeakMap<Log, RetentionLimit>()
  #isRunning = false
  #urgentPassesLeft = 0
  #hasPassFailed = false
  readonly #urgentFailures: LogRateLimiter
  /** The latest run of directory fsyncs. Runs are chained, so that none repeats the work of the previous one. */
  #directorySyncs: Promise<DiskError | null> = Promise.resolve(null)

  constructor({ host, options }: StorageEnvironment, directory: RetainingDirectory) {
    this.#host = host
    this.#directory = directory
    this.#options = options
    this.#visits = directory.visits.forJob()
    this.#urgentFailures = new LogRateLimiter(host.clock)
  }

  applyToAll(): void {
    this.#visits.wakeAll()
    void this.apply()
  }

  /** Runs a pass over the logs that are due, starting in this turn. Does nothing while another pass is running. */
  async apply(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#hasPassFailed = false
    try {
      const budget = new TimeBudget(this.#host, 'background', 'retention')
      if (this.#producerIdExpirationMs !== this.#options.producerIdExpirationMs) this.#visits.wakeAll()
      this.#producerIdExpirationMs = this.#options.producerIdExpirationMs
      const logs = this.#visits.due(earliestTime(this.#host.clock))
      for (let from = 0; from < logs.length; from += LOGS_AT_ONCE) {
        const starts = await this.#expire(budget, logs.slice(from, from + LOGS_AT_ONCE))
        if (starts.size > 0) await this.#delete(budget, starts)
      }
      if (!this.#hasPassFailed) this.#host.failures?.clear(this)
    } finally {
      this.#isRunning = false
    }
  }

  /** Called every few seconds. Runs a pass while the disk is full, and some more afterwards. */
  applyIfUrgent(isDiskFull: boolean): void {
    if (this.#isRunning) return
    this.#urgentPassesLeft = isDiskFull ? PASSES_AFTER_FULL + 1 : Math.max(0, this.#urgentPassesLeft - 1)
    if (this.#urgentPassesLeft > 0) this.applyToAll()
  }

  /** Makes the directories of new logs durable, because the checkpoint refers to them. Resolves to null on success. */
  syncNewLogs(): Promise<DiskError | null> {
    this.#directorySyncs = this.#directorySyncs.then(() => this.#syncNewLogs())
    return this.#directorySyncs
  }

  async #syncNewLogs(): Promise<DiskError | null> {
    const budget = new TimeBudget(this.#host, 'background', 'retention')
    const logs = [...this.#directory.logs()].filter(
      (log) => log.logStartOffset > 0 && log.directoryEntries.needsDirectorySync,
    )
    for (const log of logs) {
      const error = await this.#run(budget, log, log.directoryEntries.syncDirectoryEntries())
      if (error !== null) return error
    }
    return null
  }

  /** The logs that have segments to be deleted, and below which offset. */
  async #expire(budget: TimeBudget, logs: readonly Log[]): Promise<Map<Log, number>> {
    const starts = new Map<Log, number>()
    for (const log of logs) {
      if (!this.#isServed(log)) continue
      const now = earliestTime(this.#host.clock)
      log.producers.removeExpired(now)
      this.#report(log, await this.#run(budget, log, this.#expiring(log, now)))
      if (hasDeletableSegment(log)) starts.set(log, log.logStartOffset)
      else this.#limits.delete(log)
    }
    return starts
  }

  async #delete(budget: TimeBudget, starts: ReadonlyMap<Log, number>): Promise<void> {
    const error = await this.#directory.persistLogStartOffsets()
    // Retention is what frees a full disk, so there it proceeds without the checkpoint.
    if (error !== null && error.reason !== 'full') return
    for (const [log, start] of starts) {
      this.#report(log, await this.#run(budget, log, this.#deleting(log, error === null ? start : null)))
    }
  }

  *#expiring(log: Log, now: number): Coroutine {
    const limit = yield* log.expire(now)
    if (limit !== null) this.#limits.set(log, limit)
    const dueMs = Math.min(nextExpiryMs(log), log.producers.oldestUseMs + this.#producerIdExpirationMs)
    if (dueMs > now) this.#visits.rest(log, dueMs)
  }

  /** Writes one log line for all the segments that it deletes, even when it ends early. */
  *#deleting(log: Log, checkpointedStart: number | null): Coroutine {
    const baseOffsets = log.segments.map(({ baseOffset }) => baseOffset)
    try {
      yield* log.deleteExpired(checkpointedStart)
    } finally {
      const { baseOffset } = log.segments[0]!
      const segments = baseOffsets.filter((offset) => offset < baseOffset).length
      if (segments > 0) {
        this.#directory.visits.onChanged(log)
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
    if (limit === 'leader') return "the leader's log start offset"
    if (log.config.isTiered) return `local.${limit}`
    return `${limit}=${limit === 'retention.ms' ? log.config.retentionMs : log.config.retentionBytes}`
  }

  /** Cancels the steps once the log is not served: the paths of a deleted log may belong to a new one. */
  async #run(budget: TimeBudget, log: Log, steps: Coroutine): Promise<DiskError | null> {
    if (budget.isOver) await budget.next()
    try {
      if (this.#isServed(log)) await budget.run(cancellable(() => this.#isServed(log), steps))
      return null
    } catch (error) {
      return asDiskError(error)
    }
  }

  #isServed(log: Log): boolean {
    return !this.#directory.isClosed && !this.#directory.isOffline && !log.isEnding
  }

  /** A failure on one log must not stop retention on the others. */
  #report(log: Log, error: DiskError | null): void {
    if (error === null) return
    this.#hasPassFailed = true
    this.#host.failures?.failed(this, 'applying retention', error)
    if (this.#urgentPassesLeft > 0 && !this.#urgentFailures.take()) return
    this.#host.logger.warn('retention failed', { log: log.directory, error: error.message })
  }
}

/** A time before which retention deletes nothing from the log, unless that changes or is elected. Throws DiskError. */
function nextExpiryMs(log: Log): number {
  const { config, segments, logStartOffset, logEndOffset } = log
  const first = segments[0]!
  if (segments.length === 1 && first.baseOffset === logEndOffset) return Number.POSITIVE_INFINITY
  if (hasDeletableSegment(log) || logStartOffset === logEndOffset) return 0
  if (log.listener.isLeader === false) return Number.POSITIVE_INFINITY
  // Uploads decide what a tiered log may delete.
  if (config.isTiered || log.remote !== null) return 0
  if (!config.cleanupPolicy.includes('delete')) return Number.POSITIVE_INFINITY
  if (config.retentionBytes >= 0 && log.size - first.size >= config.retentionBytes) return 0
  if (keptMs(config) < 0) return Number.POSITIVE_INFINITY
  const isChecked = segments.length === 1 || first.inheritedSize === 0 || first.isMaxTimestampChecked
  const isAgeKnown = first.size > 0 && first.damage.length === 0 && isChecked
  return isAgeKnown ? lastTime(first) + keptMs(config) : 0
}

function hasDeletableSegment({ segments, logStartOffset }: Log): boolean {
  const second = segments[1]
  return second !== undefined && second.baseOffset <= logStartOffset
}
