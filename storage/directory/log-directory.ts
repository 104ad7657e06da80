// One of log.dirs, as the broker and the cleaner see it. Source: LogManager.
//
//   .lock                             one broker at a time
//   meta.properties                   cluster, node and directory ids
//   .kafka_cleanshutdown              present after a clean shutdown, so no recovery is needed; removed at startup
//   recovery-point-offset-checkpoint  how far each log is on disk
//   log-start-offset-checkpoint       makes DeleteRecords survive a restart
//   replication-offset-checkpoint     high watermarks
//   cleaner-offset-checkpoint         how far each log is compacted
//   .milena-lost-records              logs that have lost records, until the controller knows
//   <topic>-<partition>/              logs
//
// A log is opened when the metadata assigns it to this broker, so that its configuration is known; a partition that is
// never opened is stray. Checkpoints keep the lines of logs that are not open. A directory whose checkpoints cannot be
// written is offline.

import { DiskError, type DiskLock } from '../../host/disk.ts'
import type { Timer } from '../../host/host.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import type { Journal } from '../durability/journal/journal.ts'
import { type PartitionDirectoryName, partitionDirectoryName } from '../file-names.ts'
import type { DiskSpace } from '../limits/disk-space.ts'
import type { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import type { LogVisits } from '../log/log-visits.ts'
import type { SetAside } from '../set-aside/set-aside.ts'
import { CheckpointWriter } from './checkpoint-writer.ts'
import { claimDirectory } from './claimed-directory.ts'
import { cleanShutdownEpoch, removeCleanShutdown } from './clean-shutdown.ts'
import { DirectoryNames } from './directory-names.ts'
import { DirectoryRetention } from './directory-retention.ts'
import { shutDown } from './directory-shutdown.ts'
import { DirectoryState } from './directory-state.ts'
import { startTimers } from './directory-timers.ts'
import { intervalsOf, type LogDirectoryOptions } from './log-directory-options.ts'
import type { LogList } from './log-list.ts'
import { type KnownLog, LogOpener } from './log-opener.ts'
import { LogSwap } from './log-swap.ts'
import type { MetaProperties } from './meta-properties.ts'
import { PartitionDirectories } from './partition-directories.ts'
import { StagedLogs } from './staged-logs.ts'

export class LogDirectory {
  readonly path: string
  readonly properties: MetaProperties
  readonly staged: StagedLogs
  readonly swap: LogSwap
  readonly wasCleanShutdown: boolean
  /** The broker epoch at the last clean shutdown, or -1. The broker sends it when it registers (KIP-966). */
  readonly previousBrokerEpoch: number
  /** Called once, when the directory goes offline. */
  onOffline: ((directory: LogDirectory, error: Error) => void) | null = null
  /** Shared by all directories of the broker. */
  readonly space: DiskSpace
  readonly #lock: DiskLock
  readonly #state: DirectoryState
  readonly #directories: PartitionDirectories
  readonly #retention: DirectoryRetention
  readonly #checkpointWriter: CheckpointWriter
  readonly #opener: LogOpener
  readonly #timers: readonly Timer[]

  /** Takes the lock. Throws DiskError 'locked', or StorageFault if the directory belongs to another cluster or node. */
  static open(options: LogDirectoryOptions): LogDirectory {
    return new LogDirectory(options)
  }

  private constructor(options: LogDirectoryOptions) {
    const { environment, path } = options
    const { host } = environment
    this.path = path
    this.space = environment.space
    const { lock, properties } = claimDirectory(host, path, options)
    this.#lock = lock
    this.properties = properties
    const names = new DirectoryNames(host.disk, path)
    let state: DirectoryState | undefined
    try {
      const epoch = cleanShutdownEpoch(host.disk, path)
      this.wasCleanShutdown = epoch !== null
      this.previousBrokerEpoch = epoch ?? -1
      const onOffline = (error: DiskError): void => this.onOffline?.(this, error)
      state = new DirectoryState(environment, path, names, this.wasCleanShutdown, onOffline)
      this.#state = state
      this.#directories = new PartitionDirectories(this.#state, () => this.#checkpointWriter.dropDeletedEndOffsets())
      this.staged = new StagedLogs(state)
      this.#directories.scan(this.staged)
      if (this.wasCleanShutdown) removeCleanShutdown(host.disk, path)
    } catch (error) {
      // The scan may have scheduled the removal of deleted partitions.
      if (state !== undefined) state.isClosed = true
      lock.release()
      throw error
    }
    const retention = new DirectoryRetention(environment, this)
    const checkpointWriter = new CheckpointWriter(this.#state, () => retention.syncNewLogs())
    const opener = new LogOpener(this.#state, this.#directories, checkpointWriter)
    this.#retention = retention
    this.#checkpointWriter = checkpointWriter
    this.#opener = opener
    this.swap = new LogSwap(this.#state, this.#directories, this.staged, opener)
    this.#timers = startTimers(this.#state, intervalsOf(options), { checkpointWriter, opener, retention })
  }

  get clusterId(): string {
    return this.properties.clusterId
  }

  get directoryId(): string {
    return this.properties.directoryId
  }

  get isOffline(): boolean {
    return this.#state.fault !== null
  }

  /** Why the directory is offline. */
  get fault(): DiskError | null {
    return this.#state.fault
  }

  get isClosed(): boolean {
    return this.#state.isClosed
  }

  /** For a failure of the disk that the directory has not seen itself. */
  goOffline(error: DiskError): void {
    this.#state.goOffline(error)
  }

  /** After an unclean shutdown, a new log may exist only in the journal. */
  get journal(): Pick<Journal, 'has' | 'opening' | 'problem'> {
    return this.#state.journal
  }

  /** The records that were truncated from the directory's logs. */
  get setAside(): SetAside {
    return this.#state.setAside
  }

  /** Records written to the journal since the process started. */
  get journalRecordCount(): number {
    return this.#state.journal.recordCount
  }

  // Finding logs

  get logCount(): number {
    return this.#state.partitions.size
  }

  hasLog(topic: string, partition: number): boolean {
    return this.#state.partitions.has(partitionDirectoryName(topic, partition))
  }

  /** Whether a log that is not open has segments here, or lies wholly in the journal. */
  holdsLog(topic: string, topicId: string, partition: number): boolean {
    return this.#directories.holdsLog(topic, topicId, partition)
  }

  /** Whether the partition's folder is that of an earlier topic with the same name. */
  holdsOtherTopic(topic: string, topicId: string, partition: number): boolean {
    return this.#directories.holdsOtherTopic(topic, topicId, partition)
  }

  /** Whether the checkpoints show that a log which is not open has had records here. */
  hasHadRecords(topic: string, partition: number): boolean {
    // The high watermark proves nothing here: a power failure may take a segment that was never fsynced.
    const { recoveryPoint = 0, logStartOffset = 0 } = this.#state.checkpoints.of(topic, partition)
    return this.hasLostRecords(topic, partition) || recoveryPoint > logStartOffset
  }

  /** The log is missing and may return, so the note of its loss outlasts the start. */
  awaitLog(topic: string, partition: number): void {
    this.#opener.awaited.add(partitionDirectoryName(topic, partition))
  }

  /** Returns null if the log is not here, or not open. */
  log(topic: string, partition: number): Log | null {
    return this.#state.log(topic, partition)
  }

  logs(): IterableIterator<Log> {
    return this.#state.logs()
  }

  get visits(): LogVisits {
    return this.#state.visits
  }

  /** Partitions found at startup that have not been opened since. Folders that hold other files do not count. */
  unopened(): PartitionDirectoryName[] {
    return this.#directories.unopened()
  }

  // Opening and deleting logs

  /** Opens or creates a partition's log. A directory of the same name with another topic id is marked stray. */
  openLog(topic: string, topicId: string, partition: number, config: LogConfig, known: KnownLog = {}): Log {
    return runBlocking(this.#opener.open(topic, topicId, partition, config, known))
  }

  /** As `openLog`, as a coroutine; nobody else may open the log meanwhile. Throws DiskError if the directory fails. */
  openingLog(
    topic: string,
    topicId: string,
    partition: number,
    config: LogConfig,
    known: KnownLog = {},
  ): Coroutine<Log> {
    return this.#opener.open(topic, topicId, partition, config, known)
  }

  /** Whether the log was opened without records that it had on disk. It stays so across restarts until forgotten. */
  hasLostRecords(topic: string, partition: number): boolean {
    return this.#state.checkpoints.lost.get(partitionDirectoryName(topic, partition)) !== undefined
  }

  /** False if the recovery points were missing or damaged at the start, so that a lost end of a log does not show. */
  get areEndsKnown(): boolean {
    return this.#state.checkpoints.areEndsKnown
  }

  /** Whether the log was set aside until this start, or has been noted as damaged, also before this start. */
  showsDamage(topic: string, partition: number): boolean {
    const name = partitionDirectoryName(topic, partition)
    const isListed = this.#state.checkpoints.damaged.get(name) !== undefined
    return isListed || this.#directories.returned.has(name)
  }

  /** For signs that the log's own files do not show. Without the note, the next start would take it for intact. */
  setDamaged(topic: string, partition: number, isDamaged: boolean): void {
    const { damaged } = this.#state.checkpoints
    if (isDamaged) damaged.set(partitionDirectoryName(topic, partition), 0)
    else damaged.delete(partitionDirectoryName(topic, partition))
    this.#writeAfterTurn(damaged)
  }

  forgetLostRecords(topic: string, partition: number): void {
    const { lost } = this.#state.checkpoints
    lost.delete(partitionDirectoryName(topic, partition))
    this.#writeAfterTurn(lost)
  }

  /** Another replica has committed records up to `endOffset`. A start that finds the log shorter reports a loss. */
  noteLostRecords(topic: string, partition: number, endOffset: number): void {
    const { lost } = this.#state.checkpoints
    lost.raise(partitionDirectoryName(topic, partition), endOffset)
    this.#writeAfterTurn(lost)
  }

  /** Notes durably that the records of these unopened logs must give way to another replica's. Throws DiskError. */
  distrust(logs: readonly { readonly topic: string; readonly partition: number }[]): void {
    const { distrusted } = this.#state.checkpoints
    const names = logs.map(({ topic, partition }) => partitionDirectoryName(topic, partition))
    for (const name of names) distrusted.set(name, 0)
    distrusted.write()
    if (names.some((name) => !distrusted.isWritten(name))) throw new DiskError('failed', this.path, 'cannot be written')
  }

  isDistrusted(topic: string, partition: number): boolean {
    return this.#state.checkpoints.distrusted.get(partitionDirectoryName(topic, partition)) !== undefined
  }

  /** For a distrusted log that has been emptied or elected. */
  trust(topic: string, partition: number): void {
    const { distrusted } = this.#state.checkpoints
    distrusted.delete(partitionDirectoryName(topic, partition))
    this.#writeAfterTurn(distrusted)
  }

  isPartialCopy(topic: string, partition: number): boolean {
    return this.#state.checkpoints.copiedGaps.get(partitionDirectoryName(topic, partition)) !== undefined
  }

  /** One write covers all changes of an event-loop turn. */
  #writeAfterTurn(list: LogList): void {
    const state = this.#state
    state.environment.host.timers.endOfTurn(() => {
      if (!state.isClosed) list.write()
    })
  }

  /** Resolves when everything recovered is durable. Until then clients must not see it. */
  whenRecovered(): Promise<void> {
    return this.#opener.whenRecovered()
  }

  /**
   * Deletes a log; its files are removed after file.delete.delay.ms. A directory that cannot be renamed stays as an
   * unopened one: the next start, or a new log of this name, marks it stray. `mayReturn`: the partition still exists,
   * and may be assigned here again. That costs an fsync if the log has used the journal.
   */
  deleteLog(log: Log, mayReturn = false): void {
    this.#directories.delete(log, mayReturn)
    if (mayReturn) void this.#checkpointWriter.dropDeletedEndOffsets()
  }

  /** Renames an unopened partition to …-stray, and lists it in `setAside`. `mayReturn` allows `takingBack`. */
  markStray(topic: string, partition: number, { mayReturn = false } = {}): void {
    this.#directories.markStray(topic, partition, mayReturn && !this.isDistrusted(topic, partition))
  }

  /** After `markStray`: makes stray logs of the journal's entries that belong to no replica and no stray log. */
  keepJournaledLogs(isReplica: (topicId: string, partition: number) => boolean): void {
    this.#directories.keepJournaledLogs(isReplica)
  }

  /** Before opening a partition that has no log: uses its stray log, if that may return. Throws DiskError. */
  takingBack(topic: string, topicId: string, partition: number, config: LogConfig): Coroutine {
    return this.#directories.takingBack(topic, topicId, partition, config)
  }

  /** The partition has left this broker while its log was missing. A later log of its name must inherit nothing. */
  forgetAwaited(topic: string, partition: number): void {
    this.forgetLostRecords(topic, partition)
    if (!this.hasLog(topic, partition)) return
    this.#state.attempt('renaming of a stray log', () => this.markStray(topic, partition))
  }

  /** After `markStray`: a partition that returns after a crash would take its old lines for proof of lost records. */
  dropStrayEndOffsets(): void {
    const { recoveryPoints, highWatermarks } = this.#state.checkpoints
    for (const checkpoint of [recoveryPoints, highWatermarks]) this.#checkpointWriter.write(checkpoint)
  }

  // Checkpoints and retention

  /** Resolves to null once the log start offsets are durable. DeleteRecords and segment deletion wait for it. */
  persistLogStartOffsets(): Promise<DiskError | null> {
    return this.#checkpointWriter.persistLogStartOffsets()
  }

  /** Resolves to null once the log's recovery point is durable, as it must be before compaction leaves gaps. */
  persistRecoveryPoint(log: Log): Promise<DiskError | null> {
    return this.#checkpointWriter.persistRecoveryPoint(log)
  }

  /** Writes in the background: if a crash loses the checkpoint, the logs are only compacted again. */
  checkpointCleanedOffset(log: Log): void {
    this.#checkpointWriter.writeLater(this.#state.checkpoints.cleanedOffsets, this.#state.ifOpen(log))
  }

  /** Writes every checkpoint that has changed, on the event loop. */
  checkpoint(): void {
    this.#checkpointWriter.writeAll(true)
  }

  /** Starts a retention pass over all logs. */
  applyRetention(): void {
    this.#retention.applyToAll()
  }

  /** Retention now applies to this log, although the log itself has not changed. */
  onElected(topic: string, partition: number): void {
    const log = this.log(topic, partition)
    if (log !== null) this.visits.onChanged(log)
  }

  /**
   * Closes all logs, writes checkpoints and the clean-shutdown marker, and releases the lock. `brokerEpoch` is -1 if
   * the broker had not finished starting: then the marker is written only if it was there at startup.
   */
  async close(brokerEpoch: number): Promise<void> {
    if (this.#state.isClosed) return
    this.#state.isClosed = true
    for (const timer of this.#timers) timer.cancel()
    // After an unclean shutdown, a log that has not been opened since has not been recovered.
    const isRecovered =
      this.wasCleanShutdown || (brokerEpoch >= 0 && this.unopened().length === 0 && !this.#state.journal.isNeeded)
    const epoch = brokerEpoch < 0 ? this.previousBrokerEpoch : brokerEpoch
    await shutDown(this.#state, this.#checkpointWriter, isRecovered, epoch)
    this.#lock.release()
  }
}
