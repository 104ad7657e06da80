// Background compaction: one worker for all log directories. It cleans the dirtiest log, then the next, and sleeps for
// log.cleaner.backoff.ms when there is none.
//
//   look at due logs ──► the dirtiest ──► recovery points on disk ──► cleanLog ──► cleaner-offset-checkpoint ──┐
//       ▲                └ none: backoff                              └ damaged: uncleanable, and logged       │
//       └──────────────────────────────────────────────────────────────────────────────────────────────────────┘
//
// Recovery points are checkpointed first: recovery treats a gap between segments above them as damage, and compaction
// makes such gaps. A log that cannot be cleaned is not tried again until it is repaired or the broker restarts. After a
// full disk it is retried after the other logs. A log whose tombstones were held back for a replica is cleaned again
// once that replica has caught up, whatever its dirty ratio. Unlike in Kafka, max.compaction.lag.ms also rolls an idle
// log, and removes its expired tombstones. Source: LogCleaner, LogCleanerManager.

import { DiskError } from '../../host/disk.ts'
import { earliestTime } from '../../host/earliest-time.ts'
import { Task } from '../../host/scheduling/task.ts'
import { CodecUnavailable } from '../../protocol/records/errors.ts'
import type { StorageEnvironment } from '../environment.ts'
import type { Log } from '../log/log.ts'
import type { LogVisits, Visits } from '../log/log-visits.ts'
import { heldFrom } from '../log/removal/holds.ts'
import { KeyUnavailable } from '../log-cipher.ts'
import { StorageFault } from '../storage-fault.ts'
import { AwaitsRepair, cleanChecked } from './checked-cleaning.ts'
import type { CleanedLog, CleaningBounds } from './clean-log.ts'
import { cleanable, isDirtyEnough, type LogToClean, rollDueMs } from './cleanable.ts'
import { CleaningAborted, Pace } from './pace.ts'
import { cleanableInlet, sampleInlet } from './released-records.ts'

export interface CleanedDirectory {
  readonly isOffline: boolean
  readonly isClosed: boolean
  readonly visits: LogVisits
  logs(): Iterable<Log>
  /** Resolves to null once the log's recovery point is durable, or to the error. */
  persistRecoveryPoint(log: Log): Promise<DiskError | null>
  checkpointCleanedOffset(log: Log): void
}

/** Read at each use, because all settings may change while the broker runs. */
export interface CleanerSettings extends CleaningBounds {
  readonly isEnabled: boolean
  readonly backoffMs: number
  readonly maxBytesPerSecond: number
}

export class LogCleaner {
  readonly #environment: StorageEnvironment
  readonly #directories: ReadonlyMap<CleanedDirectory, Visits>
  readonly #settings: () => CleanerSettings
  readonly #uncleanable = new Set<Log>()
  /** Logs whose last round ran out of disk space. All others come first, since they may be on another disk. */
  readonly #postponed = new Set<Log>()
  readonly #heldBack = new Set<Log>()
  /** The uncleanable logs that are damaged. */
  readonly #awaitingRepair = new Set<Log>()
  readonly #task: Task
  #round: Promise<number> | null = null
  /** As of each log's last visit. */
  readonly #ratios = new WeakMap<Log, number>()
  /** Totals since the broker started. */
  readonly totals = { logs: 0, bytesRead: 0, bytesWritten: 0, recordsRead: 0, recordsKept: 0 }

  constructor(
    environment: StorageEnvironment,
    directories: readonly CleanedDirectory[],
    settings: () => CleanerSettings,
  ) {
    this.#environment = environment
    this.#directories = new Map(directories.map((directory) => [directory, directory.visits.forJob()]))
    this.#settings = settings
    const step = async (): Promise<number> => {
      this.#round = this.clean()
      return (await this.#round) > 0 ? 0 : settings().backoffMs
    }
    this.#task = new Task(environment.host, step, 'compacting')
  }

  /** Kafka's max-dirty-percent, as a fraction. */
  get dirtiestRatio(): number {
    let highest = 0
    for (const directory of this.#directories.keys()) {
      for (const log of directory.isOffline ? [] : directory.logs())
        highest = Math.max(highest, this.#ratios.get(log) ?? 0)
    }
    return highest
  }

  get uncleanable(): ReadonlySet<Log> {
    return this.#uncleanable
  }

  /** Logs that keep tombstones or transaction markers for a replica that is behind. */
  get heldBack(): ReadonlySet<Log> {
    return this.#heldBack
  }

  start(): void {
    this.#task.schedule(this.#settings().backoffMs)
  }

  /** Once this resolves, the cleaner does no more I/O. */
  async stop(): Promise<void> {
    this.#task.stop()
    await this.#round
  }

  /** Cleans the dirtiest log, if there is one. Returns how many logs were cleaned. */
  async clean(): Promise<number> {
    if (!this.#settings().isEnabled) return 0
    try {
      const found = await this.#dirtiest()
      if (found === null) return 0
      return (await this.#clean(found.target, found.directory)) ? 1 : 0
    } catch (error) {
      if (error instanceof CleaningAborted) return 0
      throw error
    }
  }

  async #dirtiest(): Promise<{ target: LogToClean; directory: CleanedDirectory } | null> {
    const { host } = this.#environment
    const pace = new Pace(
      host,
      () => this.#settings().maxBytesPerSecond,
      () => this.#task.isStopped,
      this.#task,
    )
    await this.#sampleInlets(pace)
    let best: { target: LogToClean; directory: CleanedDirectory } | null = null
    let bestRank = Number.NEGATIVE_INFINITY
    for (const [directory, visits] of this.#directories) {
      if (directory.isOffline || directory.isClosed) continue
      for (const log of visits.due(earliestTime(host.clock))) {
        if (pace.isOver) await pace.pause()
        const now = earliestTime(host.clock)
        const target = this.#examine(log, visits, now)
        this.#ratios.set(log, target?.ratio ?? 0)
        if (target === null) continue
        const rank = target.ratio - (this.#postponed.has(log) ? 1 : 0)
        const isReleased = (this.#heldBack.has(log) || log.wantsPurging || target.purgeDueMs < now) && log.mayPurge
        if (!(isDirtyEnough(target, now) || isReleased) || rank <= bestRank) continue
        best = { target, directory }
        bestRank = rank
      }
    }
    this.#forgetGone()
    return best
  }

  /** Sampling takes several turns, so it has to end before the logs are examined. */
  async #sampleInlets(pace: Pace): Promise<void> {
    for (const log of [...this.#directories.values()].flatMap((visits) => visits.due())) {
      if (!log.config.isInlet || !isCompacted(log) || !log.isCleanable || this.#uncleanable.has(log)) continue
      await sampleInlet(this.#environment, log, pace).catch((error: unknown) => this.#failed(log, error))
      if (pace.isOver) await pace.pause()
    }
  }

  /** Rolls the log if that is due, and lets it rest if there is nothing to do before some time. */
  #examine(log: Log, visits: Visits, now: number): LogToClean | null {
    if (!isCompacted(log)) visits.rest(log)
    if (!isCompacted(log) || !log.isCleanable || this.#uncleanable.has(log)) return null
    try {
      const rollMs = rollDueMs(log)
      if (rollMs < now) log.integrity.tryRoll()
      const target = log.config.isInlet ? cleanableInlet(this.#environment, log) : cleanable(log, now)
      const dueMs = target === null ? rollMs : Math.min(rollMs, target.overdueMs, target.purgeDueMs)
      if (dueMs > now && this.#mayRest(log, target, now)) visits.rest(log, dueMs)
      return target
    } catch (error) {
      this.#failed(log, error)
      return null
    }
  }

  #mayRest(log: Log, target: LogToClean | null, now: number): boolean {
    if (target === null || log.config.isInlet) return log.segments.length < 2
    const isWaiting = target.upperOffset < log.segments.at(-1)!.baseOffset || this.#heldBack.has(log)
    return !isWaiting && !isDirtyEnough(target, now) && !log.wantsPurging
  }

  async #clean(target: LogToClean, directory: CleanedDirectory): Promise<boolean> {
    const { log } = target
    const { host } = this.#environment
    // After a truncation the map may hold keys of records that are gone, and would drop their older values.
    const { truncationCount } = log
    const isAborted = (): boolean =>
      log.truncationCount !== truncationCount ||
      this.#task.isStopped ||
      !log.isCleanable ||
      !isCompacted(log) ||
      directory.isClosed ||
      directory.isOffline
    const pace = new Pace(host, () => this.#settings().maxBytesPerSecond, isAborted, this.#task)
    const startMs = host.clock.monotonic()
    try {
      const error = await directory.persistRecoveryPoint(log)
      if (error !== null) throw error
      // Retention may have deleted meanwhile what was to be cleaned.
      if (log.segments[0]!.baseOffset > target.firstDirtyOffset) throw new CleaningAborted()
      const result = await cleanChecked(this.#environment, target, this.#settings(), pace)
      if (log.truncationCount !== truncationCount) throw new CleaningAborted()
      log.cleanedOffset = Math.max(result.endOffset, target.firstDirtyOffset)
      log.wantsPurging = false
      this.#noteHeldBack(log, result.isHeldBack)
      this.#postponed.delete(log)
      directory.checkpointCleanedOffset(log)
      this.#report(target, result, host.clock.monotonic() - startMs)
      return true
    } catch (error) {
      this.#failed(log, error)
      return false
    }
  }

  #noteHeldBack(log: Log, isHeldBack: boolean): void {
    if (!isHeldBack) this.#heldBack.delete(log)
    else if (!this.#heldBack.has(log)) {
      this.#heldBack.add(log)
      const message = 'tombstones are kept until all replicas of the partition are in sync'
      this.#environment.host.logger.warn(message, { log: log.directory })
    }
  }

  /** An error that comes from neither a disk, a log, a key nor a codec's package is a bug, and is rethrown. */
  #failed(log: Log, error: unknown): void {
    // A log that was deleted meanwhile has moved its files.
    if (error instanceof CleaningAborted || log.isEnding) return
    const lacksMeans = error instanceof CodecUnavailable || error instanceof KeyUnavailable
    if (!(error instanceof DiskError) && !(error instanceof StorageFault) && !lacksMeans) throw error
    const { logger } = this.#environment.host
    const passes = error instanceof DiskError && (error.reason === 'full' || error.reason === 'exhausted')
    if (passes || lacksMeans) {
      this.#postponed.add(log)
      this.#environment.host.failures?.repeated('compacting', error, this.#settings().backoffMs, log.topic)
      logger.warn('compaction failed and will be retried', { log: log.directory, error: error.message })
      return
    }
    this.#uncleanable.add(log)
    if (error instanceof AwaitsRepair) this.#awaitingRepair.add(log)
    logger.error('a log cannot be compacted and is left alone until the next start', {
      log: log.directory,
      error: error.message,
    })
  }

  #report({ log, firstDirtyOffset }: LogToClean, result: CleanedLog, elapsedMs: number): void {
    const { totals } = this
    totals.logs++
    totals.bytesRead += result.bytesRead
    totals.bytesWritten += result.bytesWritten
    totals.recordsRead += result.recordsRead
    totals.recordsKept += result.recordsKept
    this.#environment.host.logger.info('log compacted', {
      log: log.directory,
      from: firstDirtyOffset,
      ...result,
      elapsedMs: Math.round(elapsedMs),
    })
  }

  #forgetGone(): void {
    for (const log of this.#awaitingRepair) {
      if (!log.isEnding && log.segments.some(({ damage }) => damage.length > 0)) continue
      this.#awaitingRepair.delete(log)
      this.#uncleanable.delete(log)
    }
    for (const logs of [this.#uncleanable, this.#postponed]) {
      for (const log of logs) if (log.isEnding) logs.delete(log)
    }
    for (const log of this.#heldBack) if (log.isEnding || !isCompacted(log)) this.#heldBack.delete(log)
  }
}

/** cleanup.policy may change while a log is being cleaned. */
const isCompacted = ({ config }: Log): boolean =>
  config.cleanupPolicy.includes('compact') && heldFrom(config.holds, 'compaction') > 0
