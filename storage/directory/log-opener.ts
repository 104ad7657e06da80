// Opens the logs of a log directory, and completes their recovery: once everything recovered is durable, the journal
// records that another recovery would have needed are released. Source: LogManager.loadLog.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { partitionDirectoryName } from '../file-names.ts'
import { Log } from '../log/log.ts'
import { isHighWatermarkDurable, type LogConfig } from '../log/log-config.ts'
import type { DirectoryListener, LogOptions, LossNotes } from '../log/log-options.ts'
import { isOfTopic, readTopicId } from '../log/partition-metadata.ts'
import type { CheckpointWriter } from './checkpoint-writer.ts'
import { isForeign } from './claimed-directory.ts'
import type { DirectoryState } from './directory-state.ts'
import { beginsWithoutEpoch } from './log-checkpoints.ts'
import { lossNotesOf } from './loss-notes.ts'
import type { PartitionDirectories } from './partition-directories.ts'

/** What the caller knows about a log. It overrides the checkpoints. */
export type KnownLog = Partial<
  Pick<
    LogOptions,
    'recoveryPoint' | 'logStartOffset' | 'highWatermark' | 'cleanedOffset' | 'cleanShutdown' | 'replicatedEpoch'
  >
>

const RECOVERED_CHECK_MS = 2

export class LogOpener {
  readonly #state: DirectoryState
  readonly #directories: PartitionDirectories
  readonly #checkpointWriter: CheckpointWriter
  readonly #listener: DirectoryListener
  /** Logs opened after an unclean shutdown whose recovered records may not be durable yet. */
  readonly #recovering: Log[] = []
  /** A log has lost its end: the next recovery must not assume that new appends there were fsynced. */
  #isRecoveryPointAhead = false
  /** The names of logs whose notes of a loss must outlast the start, even if they are not open by then. */
  readonly awaited = new Set<string>()

  constructor(state: DirectoryState, directories: PartitionDirectories, checkpointWriter: CheckpointWriter) {
    this.#state = state
    this.#directories = directories
    this.#checkpointWriter = checkpointWriter
    this.#listener = {
      onChanged: (log) => state.visits.onChanged(log),
      onRecordsDeleted: () => checkpointWriter.scheduleLogStartOffsets(),
      tryToLowerEnds: (topic, partition) => checkpointWriter.tryToLowerEnds(topic, partition),
      lowerCheckpoints: (topic, partition) => checkpointWriter.lowerCheckpoints(topic, partition),
      onDiskFailed: (error) => state.goOffline(error),
    }
  }

  *open(topic: string, topicId: string, partition: number, config: LogConfig, known: KnownLog): Coroutine<Log> {
    const state = this.#state
    const { environment, partitions, checkpoints, journal } = state
    const name = partitionDirectoryName(topic, partition)
    const open = state.log(topic, partition)
    if (open !== null) {
      if (open.topicId !== topicId) throw new Error(`assertion: ${name} is open as ${open.topicId}, not ${topicId}`)
      return open
    }
    // A clean stop has checkpointed the end of each log. The first log may roll while others are still being opened.
    const areGapsCovered = partitions.size === 0 || (state.wasCleanShutdown && checkpoints.areEndsKnown)
    if (areGapsCovered && checkpoints.recoveryPoints.isProvisional) this.#confirm()
    journal.cancelFormerLog(topicId, partition)
    journal.opening(topicId, partition)
    const isReplicated = known.replicatedEpoch !== undefined
    const lossNotes = isReplicated ? lossNotesOf(state, name, () => this.awaited.add(name)) : undefined
    const isTopicIdSound = partitions.has(name) && this.#checkTopicId(topic, topicId, partition, lossNotes)
    // The check may have marked the directory stray, and dropped its checkpoint lines.
    const isOnDisk = partitions.has(name)
    if (!isOnDisk) {
      // The lines of a log whose folder is gone are the sign of its loss.
      const lostEndOffset = checkpoints.lost.get(name)
      if (lostEndOffset !== undefined) lossNotes?.noteLoss(lostEndOffset)
      checkpoints.purge(topic, partition)
    }
    const checkpointed = checkpoints.of(topic, partition)
    let firstAppendOffset = Number.POSITIVE_INFINITY
    function beforeAppendAt(offset: number): void {
      state.lowerCleanedOffset(topic, partition, offset)
      firstAppendOffset = Math.min(firstAppendOffset, offset)
    }
    const log = yield* Log.opening({
      environment,
      directory: state.names.pathOf(name),
      topic,
      partition,
      topicId,
      config,
      ...checkpointed,
      isTopicIdSound,
      cleanShutdown: isOnDisk && state.wasCleanShutdown && !this.#directories.returned.has(name),
      journal,
      setAside: state.setAside,
      lossNotes,
      beforeAppendAt,
      ...(topic === CATALOG_TOPIC && environment.space.hasCatalogPart && { spendsReserve: 'catalog' }),
      directoryListener: this.#listener,
      ...known,
    })
    const replicated = isHighWatermarkDurable(config) ? (checkpointed.highWatermark ?? 0) : 0
    try {
      this.#compareEnd(name, log, Math.max(checkpointed.recoveryPoint ?? 0, replicated), lossNotes)
      beforeAppendAt(log.logEndOffset)
      if (log.recoveryReport !== null)
        state.attempt('journal truncation', () => journal.cancelUnreplayed(topicId, partition, log.logEndOffset))
      if (state.fault !== null) throw state.fault
    } catch (error) {
      log.abandon()
      throw error
    }
    partitions.set(name, log)
    state.visits.add(log)
    journal.opened(topicId, partition)
    this.#isRecoveryPointAhead ||= log.logEndOffset < (checkpointed.recoveryPoint ?? 0)
    if ((log.cleanedOffset ?? 0) > firstAppendOffset) log.cleanedOffset = firstAppendOffset
    if (log.durableEndOffset < log.logEndOffset) this.#recovering.push(log)
    return log
  }

  /** Notes a loss if the log ends below what it once had on disk. Throws DiskError. */
  #compareEnd(name: string, log: Log, checkpointedEndOffset: number, lossNotes: LossNotes | undefined): void {
    const { lost } = this.#state.checkpoints
    const formerEndOffset = Math.max(checkpointedEndOffset, lost.get(name) ?? 0)
    if (log.logEndOffset >= formerEndOffset) lost.delete(name)
    else if (lossNotes !== undefined) lossNotes.noteLoss(formerEndOffset)
    else {
      // A sole replica cannot get the records back, so it opens even if the note cannot be written.
      lost.raise(name, formerEndOffset)
      lost.write()
    }
  }

  /**
   * Returns whether partition.metadata holds `topicId`. The directory of another topic is marked stray. So is a folder
   * of other files, which would otherwise be deleted with the topic.
   */
  #checkTopicId(topic: string, topicId: string, partition: number, lossNotes: LossNotes | undefined): boolean {
    const { environment, names, checkpoints, wasCleanShutdown } = this.#state
    const { disk, logger } = environment.host
    const directory = names.pathOf(partitionDirectoryName(topic, partition))
    if (readTopicId(disk, directory) === topicId) return true
    const { recoveryPoints } = checkpoints
    const wasSynced = wasCleanShutdown || !recoveryPoints.isSound || recoveryPoints.offset(topic, partition) !== 0
    if (isForeign(disk, directory) || !isOfTopic(disk, directory, topicId, wasSynced)) {
      logger.warn('a partition that is not of this topic is set aside', { directory, topicId })
      // A power failure may keep a new log's first segment and lose its partition.metadata.
      if (wasSynced) lossNotes?.noteDamage()
      this.#directories.markStray(topic, partition, true)
      // Marking a log stray drops its notes from memory, and this one belongs to the log that takes its place.
      if (wasSynced) lossNotes?.noteDamage()
    } else if (wasCleanShutdown) {
      logger.warn('partition.metadata is missing or damaged, and is rewritten', { directory, topicId })
    }
    return false
  }

  async whenRecovered(): Promise<void> {
    const state = this.#state
    const { timers } = state.environment.host
    for (;;) {
      // Logs are fsynced in this order, so checking the last ones is enough; there may be thousands.
      while (this.#recovering.at(-1)?.isSyncing === false) this.#recovering.pop()
      if (state.isClosed) return
      if (this.#recovering.length === 0) break
      await sleep(timers, RECOVERED_CHECK_MS)
    }
    // The logs of a failed directory may never have been opened, so the next start needs the journal.
    if (state.fault !== null) return
    this.confirmRecoveryPoints()
    if (this.#isRecoveryPointAhead) this.#checkpointWriter.writeAll(true)
    // Kafka leaves no line by which the loss of a first segment of old messages would show.
    const { logStartOffsets } = state.checkpoints
    const isUnlisted = (log: Log) => !logStartOffsets.has(log.topic, log.partition) && beginsWithoutEpoch(log)
    if ([...state.logs()].some(isUnlisted)) this.#checkpointWriter.write(logStartOffsets)
    state.checkpoints.forgetLost((name) => state.partitions.has(name) || this.awaited.has(name))
    // An offline log needs the journal for its next recovery.
    if (![...state.logs()].some((log) => log.isOffline)) state.journal.recovered()
  }

  /** The recovery point of an open log covers its gaps, so the checkpoint is final once no log is left to open. */
  confirmRecoveryPoints(): void {
    if (this.#state.checkpoints.recoveryPoints.isProvisional && this.#directories.unopened().length === 0)
      this.#confirm()
  }

  /** If the write fails, the next checkpoint makes up for it. */
  #confirm(): void {
    const { recoveryPoints } = this.#state.checkpoints
    recoveryPoints.isProvisional = false
    this.#checkpointWriter.write(recoveryPoints)
  }
}
