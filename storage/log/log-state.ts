// The mutable state of one log, and how it changes when a write or an fsync completes or fails. Only the files of
// this folder see it; everybody else goes through `Log`.
//
// A failed write rolls the log back to writtenEndOffset, with its producer state and leader epochs, before
// listener.onFailed. A failed fsync takes the log offline, because the contents of the disk are then unknown.

import { BackgroundRun } from '../../host/scheduling/background-run.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../environment.ts'
import { parentOf } from '../file-names.ts'
import type { AppendLimit } from '../limits/append-limit.ts'
import type { DiskReserve } from '../limits/disk-reserve.ts'
import { isDiskFailure, isNoSpace } from '../limits/disk-space.ts'
import type { LogCipher } from '../log-cipher.ts'
import type { Segment } from '../segment/segment.ts'
import { AppendGate, type GatedLog } from './append/append-gate.ts'
import { LogWrites, type WrittenLog } from './append/log-writes.ts'
import type { LeaderEpochCache } from './epochs/leader-epoch-cache.ts'
import { IO_JOBS } from './io-jobs.ts'
import { LocalLog, type SyncOwner } from './local-log.ts'
import type { LogConfig } from './log-config.ts'
import { IDLE_LISTENER, type LogListener, type LogOptions } from './log-options.ts'
import { PartitionProducers } from './partition-producers.ts'
import type { LoadedLog, RecoveryReport } from './recovery/recovery.ts'
import { VisibleRange } from './visible-range.ts'

/** A deferred write cannot be refused any more, so the disk must be far from full. */
const DEFER_FROM_FREE_SIZE = 512 * 1024 * 1024

export class LogState implements SyncOwner, WrittenLog, GatedLog {
  readonly environment: StorageEnvironment
  readonly topic: string
  readonly recoveryReport: RecoveryReport | null
  readonly local: LocalLog
  readonly epochs: LeaderEpochCache
  readonly range: VisibleRange
  readonly producers: PartitionProducers
  readonly writes: LogWrites
  readonly gate: AppendGate
  readonly directoryListener: LogOptions['directoryListener']
  readonly setAside: LogOptions['setAside']
  config: LogConfig
  cleanedOffset: number | null
  listener: LogListener = IDLE_LISTENER
  /** The files are released, so reads have ended as well as appends. */
  isClosed = false
  /** The truncation that is under way in the thread pool. */
  truncation: BackgroundRun | null = null
  /** Counts the truncations. The rollback of a failed write is none. */
  truncationCount = 0
  /** A truncation has removed records, and its last step has not succeeded yet (log-truncation.ts). */
  hasUnfinishedTruncation = false
  /** The segment that compaction or a repair is writing, which is not yet a part of the log. */
  replacement: Segment | null = null
  /** null if the directory has no reserve, or the log may spend it. */
  readonly #reserve: DiskReserve | null
  readonly #isStaged: boolean

  constructor(options: LogOptions, loaded: LoadedLog) {
    const { environment, directory } = options
    this.environment = environment
    this.topic = options.topic
    this.recoveryReport = loaded.report
    this.directoryListener = options.directoryListener
    this.setAside = options.setAside
    this.#isStaged = options.isStaged ?? false
    this.config = options.config
    this.cleanedOffset = options.cleanedOffset ?? null
    this.epochs = loaded.epochs
    this.local = new LocalLog(options, loaded, this)
    this.range = new VisibleRange(this.local, loaded.epochs, loaded.logStartOffset, options.highWatermark ?? 0)
    loaded.snapshots.range = this.range
    this.#reserve = options.spendsReserve ? null : environment.space.reserveOf(parentOf(directory))
    this.gate = new AppendGate(environment.host.clock, this, this.#reserve)
    this.writes = new LogWrites(environment.writer, this.local, this)
    this.producers = new PartitionProducers(environment, this.topic, this.local, loaded, this.range.highWatermark)
  }

  get isOffline(): boolean {
    return this.gate.fault !== null
  }

  get limit(): AppendLimit | null {
    return this.#isStaged ? null : this.environment.space.limit
  }

  get topicId(): string | null {
    return this.local.topicId
  }

  get partition(): number {
    return this.local.partition
  }

  get cipher(): LogCipher | null {
    return this.environment.ciphers?.of(this) ?? null
  }

  advanceLogStart(offset: number): void {
    if (offset <= this.range.logStartOffset) return
    this.local.sync.recordsRemoved(offset)
    this.range.advanceLogStart(offset)
    this.listener.onChanged?.()
  }

  onDamaged(): void {
    this.listener.onDamaged?.()
  }

  // Writes

  get isWritable(): boolean {
    return !this.isClosed && !this.isOffline && this.gate.isRolledBack
  }

  /** Writes buffered appends on the event loop, unless they are waiting to be rolled back. Throws DiskError. */
  writeNow(): void {
    if (!this.gate.isRolledBack || !this.local.hasUnwritten) return
    this.local.write()
    this.producers.written()
  }

  mayDefer(nowMs: number): boolean {
    if (this.local.spendsReserve !== null || this.listener.mayDefer?.() !== true) return false
    return this.#reserve === null || this.#reserve.recentFreeSize(nowMs) >= DEFER_FROM_FREE_SIZE
  }

  written(): void {
    this.range.assertInvariants()
    this.producers.written()
    this.listener.onWritten()
    this.local.sync.queue()
  }

  writeFailed(cause: unknown): void {
    const error = cause instanceof Error ? cause : new Error(String(cause))
    const { gate, local } = this
    gate.writeFailed(error, local.writtenEndOffset)
    // Rolled segments may have been written before the failure.
    local.sync.queue()
    const offline = this.isOffline
    const fields = { log: local.directory, error: error.message, logEndOffset: local.logEndOffset, offline }
    this.environment.host.failures?.repeated(IO_JOBS.write, error)
    if (gate.logLimiter.take() || offline) this.environment.host.logger.error('write failed', fields)
    if (!offline) this.listener.onFailed(error)
    this.#reportDiskError(gate.fault ?? error)
  }

  rollBackUnwritten(): void {
    this.local.rollBackUnwritten()
    this.range.truncated()
  }

  rollBackProducers(): void {
    this.producers.writeFailed(this.range.highWatermark)
  }

  hideUnwritten(): void {
    this.local.hideUnwritten()
  }

  // Fsyncs

  requestSync(): void {
    this.local.sync.want(this.local.logEndOffset)
    if (this.local.sync.isDue) this.listener.onChanged?.()
    if (!this.writes.isScheduled) this.local.sync.queue()
  }

  onSynced(): void {
    this.range.assertInvariants()
    this.listener.onDurable()
  }

  onSyncFailed(error: Error): void {
    this.gate.fault = error
    const fields = { log: this.local.directory, error: error.message }
    this.environment.host.logger.error('sync failed: log is offline', fields)
    this.listener.onFailed(error)
    this.#reportDiskError(error)
  }

  // Truncation

  /** Rejects with DiskError. */
  runTruncation(steps: Coroutine): Promise<void> {
    this.truncation?.finish()
    const onError = (error: unknown): void => this.onTruncationFailed(error)
    return new Promise((resolve, reject) => {
      const onEnded = (error: unknown): void => {
        this.truncation = null
        onError(error)
        if (error === null) resolve()
        else reject(error)
      }
      this.truncation = new BackgroundRun(steps, onEnded, onError)
      this.truncation.start()
    })
  }

  /** The log stays online after a transient error, unless that has left its files unknown. */
  onTruncationFailed(error: unknown): void {
    if (error instanceof Error && (isDiskFailure(error) || this.local.hasUnknownFiles)) this.onFilesUnknown(error)
  }

  // Going offline

  /** A change of the log's files has failed halfway, which only the next start can sort out. */
  onFilesUnknown(error: Error): void {
    if (this.isOffline || this.isClosed) return
    this.local.sync.stop()
    this.onSyncFailed(error)
  }

  goOffline(error: Error): void {
    if (this.isOffline || this.isClosed) return
    this.gate.fault = error
    this.hideUnwritten()
    this.onOffline(error)
  }

  onOffline(error: Error): void {
    this.local.sync.stop()
    this.listener.onFailed(error)
  }

  #reportDiskError(error: Error): void {
    const { directory, hasDirectory } = this.local
    if (isDiskFailure(error) && hasDirectory) this.directoryListener?.onDiskFailed(error)
    if (!isNoSpace(error)) return
    const { space } = this.environment
    space.reserveOf(parentOf(directory))?.noteFull(error)
    if (this.isOffline && !this.isClosed) space.offlineLogs.add(directory)
  }
}
