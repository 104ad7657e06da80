// Opens the logs of a log directory, and completes their recovery: once everything recovered is durable, the journal
// records that another recovery would have needed are released. Source: LogManager.loadLog.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { partitionDirectoryName } from '../file-names.ts'
import { Log } from '../log/log.ts'
import { isHighWatermarkDurable, type LogConfig } from '../log/log-config.ts'
import type { DirectoryListener, LogOptions } from '../log/log-options.ts'
import { isOfTopic, readTopicId } from '../log/partition-metadata.ts'
import type { CheckpointWriter } from './checkpoint-writer.ts'
import { isForeign } from './claimed-directory.ts'
import type { DirectoryState } from './directory-state.ts'
import { beginsWithoutEpoch } from './log-checkpoints.ts'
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
  /** The names of logs whose fsynced directory was set aside when they were opened. */
  readonly setAside = new Set<string>()
  /** The names of logs that were missing at the start. */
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
    const isTopicIdSound = partitions.has(name) && this.#checkTopicId(topic, topicId, partition)
    // The check may have marked the directory stray, and dropped its checkpoint lines.
    const isOnDisk = partitions.has(name)
    if (!isOnDisk) checkpoints.purge(topic, partition)
    const checkpointed = checkpoints.of(topic, partition)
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
      ...(topic === CATALOG_TOPIC && environment.space.hasCatalogPart && { spendsReserve: 'catalog' }),
      directoryListener: this.#listener,
      ...known,
    })
    if (log.recoveryReport !== null)
      state.attempt('journal truncation', () => journal.cancelUnreplayed(topicId, partition, log.logEndOffset))
    if (state.fault !== null) {
      log.abandon()
      throw state.fault
    }
    partitions.set(name, log)
    state.visits.add(log)
    journal.opened(topicId, partition)
    const replicated = isHighWatermarkDurable(config) ? (checkpointed.highWatermark ?? 0) : 0
    this.#noteLoss(name, log, Math.max(checkpointed.recoveryPoint ?? 0, checkpointed.lostEndOffset ?? 0, replicated))
    this.#isRecoveryPointAhead ||= log.logEndOffset < (checkpointed.recoveryPoint ?? 0)
    if ((log.cleanedOffset ?? 0) > log.logEndOffset) {
      // The log has lost its end, and the records that replace it may not be compacted.
      log.cleanedOffset = log.logStartOffset
      this.#checkpointWriter.write(checkpoints.cleanedOffsets)
    }
    if (log.durableEndOffset < log.logEndOffset) this.#recovering.push(log)
    return log
  }

  #noteLoss(name: string, log: Log, formerEndOffset: number): void {
    const { lost } = this.#state.checkpoints
    if (log.logEndOffset >= formerEndOffset && !log.lacksStart) lost.delete(name)
    else {
      // A log that lacks its start may be empty. The note lies beyond its end, so that the next start keeps the note.
      lost.raise(name, Math.max(formerEndOffset, log.logEndOffset + 1))
      lost.write()
    }
  }

  /**
   * Returns whether partition.metadata holds `topicId`. The directory of another topic is marked stray. So is a folder
   * of other files, which would otherwise be deleted with the topic.
   */
  #checkTopicId(topic: string, topicId: string, partition: number): boolean {
    const { environment, names, checkpoints, wasCleanShutdown } = this.#state
    const { disk, logger } = environment.host
    const directory = names.pathOf(partitionDirectoryName(topic, partition))
    if (readTopicId(disk, directory) === topicId) return true
    const { recoveryPoints } = checkpoints
    const wasSynced = wasCleanShutdown || !recoveryPoints.isSound || recoveryPoints.offset(topic, partition) !== 0
    if (isForeign(disk, directory) || !isOfTopic(disk, directory, topicId, wasSynced)) {
      logger.warn('a partition that is not of this topic is set aside', { directory, topicId })
      this.#directories.markStray(topic, partition, true)
      // A power failure may keep a new log's first segment and lose its partition.metadata.
      if (wasSynced) this.setAside.add(partitionDirectoryName(topic, partition))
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
