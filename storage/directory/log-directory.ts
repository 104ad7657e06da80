// One of log.dirs: which partitions lie in it, and what is known of them together.
//
//   .lock                             one broker at a time
//   meta.properties                   cluster, node, directory
//   .kafka_cleanshutdown              there after a clean stop: nothing needs to be scanned; removed at the start
//   recovery-point-offset-checkpoint  up to where each log is on disk
//   log-start-offset-checkpoint       DeleteRecords outlives a restart by this
//   replication-offset-checkpoint     high watermarks
//   cleaner-offset-checkpoint         up to where each log is compacted
//   <topic>-<partition>/              logs
//
// A log is opened when the metadata says that it is ours (openLog), so that its settings are known; what was never
// asked for is stray. Checkpoints keep the lines of logs that are not open. A directory whose checkpoints cannot be
// written is offline. Source: LogManager.

import { DiskError, type DiskLock } from '../../host/disk.ts'
import type { Timer } from '../../host/host.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import { every } from '../../host/scheduling/every.ts'
import { Journal } from '../durability/journal/journal.ts'
import type { StorageEnvironment } from '../environment.ts'
import {
  join,
  METADATA_LOG,
  type PartitionDirectoryName,
  parsePartitionDirectory,
  partitionDirectoryName,
  setAsideDirectoryName,
} from '../file-names.ts'
import { Log } from '../log/log.ts'
import { type LogConfig, UNLIMITED } from '../log/log-config.ts'
import type { LogOptions } from '../log/log-options.ts'
import { isOfTopic, readTopicId, removeUnreadableTopicId } from '../log/partition-metadata.ts'
import { claimDirectory, isForeign } from './claimed-directory.ts'
import { cleanShutdownEpoch, markCleanShutdown, removeCleanShutdown } from './clean-shutdown.ts'
import { closeLogs } from './close-logs.ts'
import type { DirectoryCheckpoint } from './directory-checkpoint.ts'
import { DirectoryRetention } from './directory-retention.ts'
import { FutureLogs } from './future-logs.ts'
import { LogCheckpoints } from './log-checkpoints.ts'
import { type DirectoryIntervals, intervalsOf, type LogDirectoryOptions } from './log-directory-options.ts'
import { type MetaProperties, randomHex } from './meta-properties.ts'

/** What the one who opens a log knows better than the checkpoints. */
type KnownLog = Partial<
  Pick<LogOptions, 'recoveryPoint' | 'logStartOffset' | 'highWatermark' | 'cleanedOffset' | 'cleanShutdown'>
>

const RECOVERED_CHECK_MS = 2
/** Retention is what frees a full disk, so there it does not wait for log.retention.check.interval.ms. */
const FULL_DISK_RETENTION_MS = 2000

export class LogDirectory {
  readonly path: string
  readonly properties: MetaProperties
  readonly futures: FutureLogs
  /** The one before ended in order. */
  readonly wasCleanShutdown: boolean
  /** Of the broker that ended in order; -1 otherwise. A registration tells it to the controller (KIP-966). */
  readonly previousBrokerEpoch: number
  readonly #environment: StorageEnvironment
  readonly #intervals: DirectoryIntervals
  readonly #lock: DiskLock
  /** Directories of partitions: opened ones, and those that nobody has asked for yet. */
  readonly #names = new Map<string, Log | null>()
  readonly #checkpoints: LogCheckpoints
  readonly #journal: Journal
  readonly #retention: DirectoryRetention
  /** Opened after an unclean stop, with something that may not be on disk. */
  readonly #recovering: Log[] = []
  /** Segments that compaction had replaced, by path, with their partition: they go when the recovery has ended. */
  readonly #leftovers = new Map<string, string>()
  readonly #timers: Timer[] = []
  #isClosed = false
  #fault: DiskError | null = null
  #isLogStartCheckpointDue = false
  #isNameSyncDue = false
  /** A log has lost its end: the next recovery must not take what is appended there for synced. */
  #isRecoveryPointAhead = false
  /** The directory has become offline. */
  onOffline: ((directory: LogDirectory, error: Error) => void) | null = null

  /** Of its journal, since the process began. */
  get journalRecordCount(): number {
    return this.#journal.recordCount
  }

  /**
   * Takes the lock. Throws DiskError 'locked', or StorageFault when the directory belongs to another cluster or node.
   */
  static open(options: LogDirectoryOptions): LogDirectory {
    return new LogDirectory(options)
  }

  private constructor(options: LogDirectoryOptions) {
    const { environment, path } = options
    const { disk } = environment.host
    this.#environment = environment
    this.path = path
    this.futures = new FutureLogs(environment, path)
    this.#intervals = intervalsOf(options)
    const { lock, properties } = claimDirectory(environment.host, path, options)
    this.#lock = lock
    this.properties = properties
    try {
      const epoch = cleanShutdownEpoch(disk, path)
      this.wasCleanShutdown = epoch !== null
      this.previousBrokerEpoch = epoch ?? -1
      this.#checkpoints = new LogCheckpoints(environment.host, path, this.wasCleanShutdown)
      this.#journal = new Journal(environment, path, this.wasCleanShutdown, (error) => this.#goOffline(error))
      this.#findPartitions()
      this.#checkpoints.retain((name) => this.#names.has(name))
      if (this.wasCleanShutdown) removeCleanShutdown(disk, path)
    } catch (error) {
      this.#lock.release()
      throw error
    }
    this.#retention = new DirectoryRetention(environment.host, this)
    this.#startTimers()
  }

  get clusterId(): string {
    return this.properties.clusterId
  }

  get directoryId(): string {
    return this.properties.directoryId
  }

  get isOffline(): boolean {
    return this.#fault !== null
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get logCount(): number {
    return this.#names.size
  }

  hasLog(topic: string, partition: number): boolean {
    return this.#names.has(partitionDirectoryName(topic, partition))
  }

  /** null: not here, or not opened. */
  log(topic: string, partition: number): Log | null {
    return this.#names.get(partitionDirectoryName(topic, partition)) ?? null
  }

  *logs(): IterableIterator<Log> {
    for (const log of this.#names.values()) if (log !== null) yield log
  }

  /**
   * Opens the log of a partition, or creates it. One that lies here under the same name with another topic id is set
   * aside.
   */
  openLog(topic: string, topicId: string, partition: number, config: LogConfig, known: KnownLog = {}): Log {
    return runBlocking(this.openingLog(topic, topicId, partition, config, known))
  }

  /** The same in steps: nobody else may open it meanwhile. Throws DiskError when the directory has failed by then. */
  *openingLog(
    topic: string,
    topicId: string,
    partition: number,
    config: LogConfig,
    known: KnownLog = {},
  ): Coroutine<Log> {
    const name = partitionDirectoryName(topic, partition)
    const open = this.#names.get(name)
    if (open !== undefined && open !== null) {
      if (open.topicId !== topicId) throw new Error(`assertion: ${name} is open as ${open.topicId}, not ${topicId}`)
      return open
    }
    const { disk, logger } = this.#environment.host
    const directory = join(this.path, name)
    this.#journal.opening(topicId, partition)
    const { recoveryPoints } = this.#checkpoints
    const isNever = recoveryPoints.isSound && recoveryPoints.offset(topic, partition) === 0
    const wasSynced = this.wasCleanShutdown || !isNever
    const isTopicIdSound = open === null && readTopicId(disk, directory) === topicId
    if (open === null && !isTopicIdSound && !isOfTopic(disk, directory, topicId, wasSynced)) {
      logger.warn('a partition that is not of this topic is set aside', { directory, topicId })
      this.markStray(topic, partition)
    } else if (open === null && !isTopicIdSound && this.wasCleanShutdown) {
      logger.warn('partition.metadata is missing or damaged, and is written anew', { directory, topicId })
    }
    const isKnown = this.#names.has(name)
    if (!isKnown) this.#checkpoints.settle(name, () => this.logs())
    // Not those of the one that was set aside.
    const checkpointed = this.#checkpoints.of(topic, partition)
    const log = yield* Log.opening({
      environment: this.#environment,
      directory,
      topic,
      partition,
      topicId,
      config,
      ...checkpointed,
      isTopicIdSound,
      cleanShutdown: isKnown && this.wasCleanShutdown,
      journal: this.#journal,
      removeOnceRecovered: (path) => this.#leftovers.set(path, name),
      directoryListener: {
        onRecordsDeleted: this.#logStartMoved,
        onTruncated: this.#writeRecoveryPoints,
        onDiskFailed: this.#goOffline,
      },
      ...known,
    })
    if (this.#fault !== null) {
      log.abandon()
      throw this.#fault
    }
    this.#names.set(name, log)
    this.#journal.opened(topicId, partition)
    this.#isRecoveryPointAhead ||= log.logEndOffset < (checkpointed.recoveryPoint ?? 0)
    if (log.durableEndOffset < log.logEndOffset) this.#recovering.push(log)
    return log
  }

  /** After an unclean stop: what there is of a log may be here alone. */
  get journal(): Pick<Journal, 'has' | 'opening'> {
    return this.#journal
  }

  /** Resolves when all that was recovered is on disk. Before that nobody may be told of it. */
  async whenRecovered(): Promise<void> {
    const { timers } = this.#environment.host
    const hasRecovered = this.#recovering.length > 0
    for (;;) {
      // Not all of them at each look: thousands are synced in this order.
      while (this.#recovering.at(-1)?.isSyncing === false) this.#recovering.pop()
      if (this.#isClosed) return
      if (this.#recovering.length === 0) {
        if (hasRecovered) this.#removeLeftovers()
        if (this.#isRecoveryPointAhead) this.checkpoint()
        this.#checkpoints.forgetLost()
        // One that is offline has to be recovered once more.
        if (![...this.logs()].some((log) => log.isOffline)) this.#journal.recovered()
        return
      }
      await new Promise<void>((resolve) => timers.after(RECOVERED_CHECK_MS, resolve))
    }
  }

  /**
   * The partition is not ours any more. Its files go after file.delete.delay.ms. A directory that cannot be renamed
   * stays, as one that nobody has opened: the next start, or a new log of this name, sets it aside.
   */
  deleteLog(log: Log): void {
    const name = partitionDirectoryName(log.topic, log.partition)
    if (this.#names.get(name) !== log) throw new Error(`assertion: ${name} is not open in ${this.path}`)
    log.abandon()
    if (!log.hasDirectory) {
      this.#forget(name, log.topic, log.partition)
      return
    }
    this.#names.set(name, null)
    this.#attempt(`deletion of ${name}`, () => {
      const path = this.#moveAway(log.topic, log.partition, 'delete')
      this.#removeLater(path, log.config.fileDeleteDelayMs)
    })
  }

  /** After a crash too what was deleted is so. Where that fails, the directory goes offline with what is left in it. */
  syncDeletions(): void {
    this.#attempt('sync of names', () => this.#environment.host.disk.syncDirectory(this.path))
  }

  /** One of `futures` is whole and closed: it becomes the partition's log here, durably. Throws DiskError. */
  adopt(future: Log, known: KnownLog): Log {
    const { topic, partition, topicId, config } = future
    const name = partitionDirectoryName(topic, partition)
    const { disk } = this.#environment.host
    this.#checkpoints.settle(name, () => this.logs())
    const path = join(this.path, name)
    disk.rename(future.directory, path)
    try {
      disk.syncDirectory(this.path)
      this.#names.set(name, null)
      const log = this.openLog(topic, topicId ?? '', partition, config, { ...known, cleanShutdown: true })
      // What DeleteRecords took out of the first segment is known to the source alone, which goes next.
      if (log.logStartOffset > log.segments[0]!.baseOffset) this.#checkpoints.logStartOffsets.write(this.logs())
      this.futures.forget(future, false)
      return log
    } catch (error) {
      // The other one goes on: the next start must not find two.
      this.log(topic, partition)?.abandon()
      this.#forget(name, topic, partition)
      disk.rename(path, future.directory)
      throw error
    }
  }

  /** Before it is opened: a copy that a broker before has left is the log, where there is none. Throws DiskError. */
  promoteFutureLog(topic: string, partition: number): void {
    const name = partitionDirectoryName(topic, partition)
    if (!this.#names.has(name) && this.futures.giveLeft(name)) this.#names.set(name, null)
  }

  /** Partitions that were here at the start and that nobody has opened since. Other people's folders are none. */
  unopened(): PartitionDirectoryName[] {
    const found: PartitionDirectoryName[] = []
    for (const [name, log] of this.#names) {
      const parsed = log === null ? parsePartitionDirectory(name) : null
      if (parsed !== null && !this.#isForeign(name)) found.push(parsed)
    }
    return found
  }

  #isForeign(name: string): boolean {
    try {
      return isForeign(this.#environment.host.disk, join(this.path, name))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // One that cannot be listed may be a partition, which then still has to be recovered.
      return false
    }
  }

  /** Renames an unopened partition to …-stray, for the operator to look at. */
  markStray(topic: string, partition: number): void {
    if (this.log(topic, partition) !== null) throw new Error(`assertion: ${topic}-${partition} is open and set aside`)
    removeUnreadableTopicId(this.#environment.host.disk, join(this.path, partitionDirectoryName(topic, partition)))
    this.#moveAway(topic, partition, 'stray')
  }

  #moveAway(topic: string, partition: number, kind: 'delete' | 'stray'): string {
    const { disk, random } = this.#environment.host
    const name = partitionDirectoryName(topic, partition)
    const path = join(this.path, setAsideDirectoryName(topic, partition, randomHex(random), kind))
    disk.rename(join(this.path, name), path)
    this.#forget(name, topic, partition)
    this.#syncNames()
    return path
  }

  #forget(name: string, topic: string, partition: number): void {
    this.#names.delete(name)
    this.#checkpoints.forget(topic, partition)
  }

  /** Once for a thousand partitions. Where a crash loses the new names, the next start sets the old ones aside. */
  #syncNames(): void {
    if (this.#isNameSyncDue) return
    this.#isNameSyncDue = true
    const { disk, timers } = this.#environment.host
    timers.endOfTurn(() => {
      this.#isNameSyncDue = false
      if (this.#isClosed) return
      disk.syncDirectoryLater(this.path, (error) => {
        if (error !== null && !this.#isClosed) this.#failed('sync of names', error)
      })
    })
  }

  /** On a full disk they stay until the next checkpoint. */
  #removeLeftovers(): void {
    if (this.#leftovers.size === 0) return
    // What tells gaps of compaction from damage goes: the next recovery must not look at them again.
    if (this.#writeRecoveryPoints() !== null || this.isOffline) return
    const isWanted = (): boolean => !this.#isClosed
    for (const [path, name] of this.#leftovers) {
      // One that the disk has not given yet is still to be recovered.
      if (this.#names.get(name) === null) continue
      this.#environment.removals.add({ path, isDirectory: false, what: 'a replaced segment', isWanted })
      this.#leftovers.delete(path)
    }
  }

  #removeLater(path: string, delayMs: number): void {
    const { host, removals } = this.#environment
    const isWanted = (): boolean => !this.#isClosed
    const removal = { path, isDirectory: true, what: 'a deleted partition', isWanted }
    host.timers.after(delayMs, () => removals.add(removal))
    this.#journal.eraseLater(delayMs)
  }

  #findPartitions(): void {
    for (const entry of this.#environment.host.disk.list(this.path)) {
      // Kafka keeps the metadata log out of LogManager; so does this.
      if (!entry.isDirectory || entry.name === METADATA_LOG) continue
      const parsed = parsePartitionDirectory(entry.name)
      if (parsed === null) continue
      if (parsed.kind === 'partition') this.#names.set(entry.name, null)
      else if (parsed.kind === 'delete') this.#removeLater(join(this.path, entry.name), 0)
      else if (parsed.kind === 'future') this.futures.found(parsed.topic, parsed.partition, entry.name)
    }
  }

  // Checkpoints

  readonly #logStartMoved = (): void => {
    if (this.#isLogStartCheckpointDue) return
    this.#isLogStartCheckpointDue = true
    // Once for all that move in the same turn.
    this.#environment.host.timers.endOfTurn(() => {
      this.#isLogStartCheckpointDue = false
      if (!this.#isClosed) void this.keepLogStartOffsets()
    })
  }

  /** Null when they outlive a restart. */
  readonly #writeRecoveryPoints = (): DiskError | null =>
    this.#attempt('checkpoint', () => this.#checkpoints.recoveryPoints.write(this.logs()))

  /** For what waits for it, DeleteRecords or the deletion of segments: null when it outlives a restart. */
  async keepLogStartOffsets(): Promise<DiskError | null> {
    const unnamed = await this.#retention.syncNames()
    if (this.#fault !== null) return this.#fault
    const freeSpaceFor = this.#environment.space.spender(this.path, 'checkpoint')
    const keep = () => this.#checkpoints.logStartOffsets.keep(this.logs())
    let error = unnamed ?? (await keep())
    while (unnamed === null && !this.#isClosed && freeSpaceFor(error)) error = await keep()
    if (error !== null) this.#failed('checkpoint', error)
    return error
  }

  /** Before compaction makes gaps below them: null when they outlive a restart. */
  async keepRecoveryPoints(): Promise<DiskError | null> {
    const error = await this.#checkpoints.recoveryPoints.keep(this.logs())
    if (error !== null) this.#failed('checkpoint', error)
    return error
  }

  /** Nobody waits for it: what is lost of it is compacted once more. */
  checkpointCleanedOffsets(): void {
    this.#checkpointLater([this.#checkpoints.cleanedOffsets])
  }

  /** Writes all checkpoints, each if it has changed. `areSynced` false: the last recovery points hold. */
  checkpoint(areSynced = true): void {
    const { all: every, recoveryPoints } = this.#checkpoints
    const all = every.filter((each) => areSynced || each !== recoveryPoints)
    for (const each of all) this.#attempt('checkpoint', () => each.write(this.logs()))
  }

  #checkpointLater(checkpoints: readonly DirectoryCheckpoint[]): void {
    if (this.#fault !== null) return
    for (const each of checkpoints) each.writeLater(this.logs(), (error) => this.#failed('checkpoint', error))
  }

  #attempt(what: string, run: () => void): DiskError | null {
    if (this.#fault !== null) return this.#fault
    try {
      run()
      return null
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#failed(what, error)
      return error
    }
  }

  /** A full disk is no reason to stop serving, nor are too many open files: the next attempt may do. */
  #failed(what: string, error: DiskError): void {
    const passes = error.reason === 'full' || error.reason === 'exhausted'
    this.#environment.host.logger.error(`${what} failed`, { directory: this.path, error: error.message, passes })
    if (!passes) this.#goOffline(error)
  }

  readonly #goOffline = (error: DiskError): void => {
    if (this.#fault !== null) return
    this.#fault = error
    // Half alive, they would promise what no checkpoint can keep.
    for (const log of this.logs()) log.goOffline(error)
    this.onOffline?.(this, error)
  }

  // Periodic work

  #startTimers(): void {
    const intervals = this.#intervals
    const repeat = (intervalMs: number, run: () => void, firstMs = intervalMs) => {
      this.#timers.push(every(this.#environment.host.timers, intervalMs, run, firstMs))
    }
    repeat(intervals.checkpointIntervalMs, () => {
      this.#checkpointLater(this.#checkpoints.all)
      if (this.#recovering.length === 0) this.#removeLeftovers()
      for (const log of this.logs()) log.names.settleNames()
    })
    const { highWatermarks } = this.#checkpoints
    repeat(intervals.highWatermarkCheckpointIntervalMs, () => this.#checkpointLater([highWatermarks]))
    repeat(intervals.retentionCheckIntervalMs, () => this.applyRetention(), intervals.firstRetentionCheckMs)
    repeat(FULL_DISK_RETENTION_MS, () => {
      this.#retention.applyIfUrgent(this.#environment.space.reserveOf(this.path)?.isDiskFull === true)
    })
    repeat(intervals.flushCheckIntervalMs, () => {
      const now = this.#environment.host.clock.now()
      for (const log of this.logs()) if (log.config.flushMs < UNLIMITED) log.syncIfDue(now)
    })
  }

  /** Retention on all logs. Also from a timer. */
  applyRetention(): void {
    void this.#retention.apply()
  }

  /**
   * A clean stop: all logs to disk, checkpoints, the marker that says so, the lock.
   *
   * `brokerEpoch` -1: the broker had not started wholly. Then the marker comes back only if it was there before.
   */
  async close(brokerEpoch: number): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    const { disk } = this.#environment.host
    for (const timer of this.#timers) timer.cancel()
    let isClean = this.#fault === null && this.#isKnownToBeClean(brokerEpoch)
    const areClosed = await closeLogs(this.#environment.host, [...this.logs()], () => this.#checkpoints.stop())
    this.checkpoint(areClosed)
    isClean &&= areClosed && this.#fault === null
    const failure = this.#attempt('stop', () => this.#journal.close(isClean))
    // The pool may be at it, and the directory may be another broker's in a moment.
    await this.#journal.quiet()
    if (isClean && failure === null) {
      const epoch = brokerEpoch < 0 ? this.previousBrokerEpoch : brokerEpoch
      this.#attempt('stop', () => markCleanShutdown(disk, this.path, epoch))
    }
    this.#lock.release()
  }

  /**
   * After an unclean start only what has been opened since has been scanned; where a log has not, or the metadata log
   * is not closed in order, the next start must scan.
   */
  #isKnownToBeClean(brokerEpoch: number): boolean {
    for (const directory of this.#environment.unclosed) if (directory.endsWith(`/${METADATA_LOG}`)) return false
    if (this.wasCleanShutdown) return true
    return brokerEpoch >= 0 && this.unopened().length === 0 && !this.#journal.isNeeded
  }
}
