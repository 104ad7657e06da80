// The four offset checkpoints of a log directory, and what they know of a log that is about to be opened.

import type { Host } from '../../host/host.ts'
import type { IoWait } from '../../host/scheduling/coroutines.ts'
import {
  CLEANER_OFFSET_CHECKPOINT,
  join,
  LOG_START_OFFSET_CHECKPOINT,
  partitionDirectoryName,
  RECOVERY_POINT_CHECKPOINT,
  REPLICATION_OFFSET_CHECKPOINT,
} from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { LogOptions } from '../log/log-options.ts'
import { DirectoryCheckpoint } from './directory-checkpoint.ts'
import { LogList } from './log-list.ts'

type CheckpointedLog = Pick<
  LogOptions,
  | 'lostEndOffset'
  | 'recoveryPoint'
  | 'mayBeCompactedFurther'
  | 'logStartOffset'
  | 'isStartCheckpointed'
  | 'highWatermark'
  | 'cleanedOffset'
>

/** No leader epoch shows where a log of the old message formats begins, should it lose its first segment. */
export function beginsWithoutEpoch(log: Log): boolean {
  return log.segments.length > 1 && log.epochForOffset(log.logStartOffset) < 0
}

export class LogCheckpoints {
  /**
   * Milena compacts only below these offsets, and Kafka also beyond them. So they are provisional wherever Kafka may
   * have had the logs open since: from a clean stop on, and if the file is not Milena's. That ends when the offsets are
   * known to cover all gaps again (LogOpener.confirmRecoveryPoints).
   */
  readonly recoveryPoints: DirectoryCheckpoint
  readonly logStartOffsets: DirectoryCheckpoint
  readonly highWatermarks: DirectoryCheckpoint
  readonly cleanedOffsets: DirectoryCheckpoint
  readonly all: readonly DirectoryCheckpoint[]
  /**
   * The logs that lack records which they once had on disk, with their former end offsets. The checkpoints that prove a
   * loss are soon rewritten, so without this list a second restart would let the replica pass for complete before the
   * controller knows of the loss.
   */
  readonly lost: LogList
  /** The logs of followers of release 0.3 that hold a part of a compacted log. No entry is added any more. */
  readonly copiedGaps: LogList
  /** The logs that were written under metadata which a recovery has not taken. */
  readonly distrusted: LogList
  /** The replicas in which a start has found damage, until they have been compared with others. */
  readonly damaged: LogList
  readonly #lists: readonly LogList[]
  /** False if the recovery points were missing or damaged at startup: a log that has lost its end then passes. */
  readonly areEndsKnown: boolean

  constructor(host: Host, directory: string, wasCleanShutdown: boolean) {
    const checkpoint = (name: string, offsetOf: (log: Log) => number | null): DirectoryCheckpoint =>
      new DirectoryCheckpoint(host, directory, name, offsetOf)
    this.recoveryPoints = checkpoint(RECOVERY_POINT_CHECKPOINT, (log) => log.recoveryPoint)
    this.recoveryPoints.isProvisional = !this.recoveryPoints.wasFinal
    // Kafka omits an offset that equals the first segment's base offset. But a crash may undo the deletion of segments.
    this.logStartOffsets = checkpoint(
      LOG_START_OFFSET_CHECKPOINT,
      (log) => log.logStartOffset || (beginsWithoutEpoch(log) ? 0 : null),
    )
    this.highWatermarks = checkpoint(REPLICATION_OFFSET_CHECKPOINT, (log) => log.highWatermarkToCheckpoint)
    this.cleanedOffsets = checkpoint(CLEANER_OFFSET_CHECKPOINT, (log) => log.cleanedOffset)
    this.all = [this.logStartOffsets, this.recoveryPoints, this.highWatermarks, this.cleanedOffsets]
    this.lost = new LogList(host, directory, '.milena-lost-records')
    this.copiedGaps = new LogList(host, directory, '.milena-copied-gaps')
    this.distrusted = new LogList(host, directory, '.milena-distrusted-logs')
    this.damaged = new LogList(host, directory, '.milena-damaged-logs')
    this.#lists = [this.lost, this.copiedGaps, this.distrusted, this.damaged]
    this.#adoptUnfinishedCopies(new LogList(host, directory, '.milena-unfinished-copies'))
    this.areEndsKnown = this.recoveryPoints.entries().next().done !== true
    if (wasCleanShutdown) this.#checkLogStartOffsets(host, directory)
  }

  /** Release 0.3 lists there the logs that it has emptied for a copy, with the offsets that they must reach. */
  #adoptUnfinishedCopies(list: LogList): void {
    for (const name of list.names) this.lost.raise(name, list.get(name)!)
    this.lost.write()
    for (const name of list.names) if (this.lost.isWritten(name)) list.delete(name)
    list.write()
  }

  /** After a clean shutdown no log starts past its end. Obeying such a line would delete the whole log. */
  #checkLogStartOffsets({ disk, logger }: Host, directory: string): void {
    const path = join(directory, LOG_START_OFFSET_CHECKPOINT)
    const { recoveryPoints, highWatermarks, logStartOffsets } = this
    if (!disk.exists(path) && disk.exists(join(directory, RECOVERY_POINT_CHECKPOINT))) {
      logger.warn('a checkpoint is missing: deleted records may be readable again', { path })
    }
    for (const [topic, partition, offset] of [...logStartOffsets.entries()]) {
      const endOffset = this.#endOffset(topic, partition)
      const isEndKnown = recoveryPoints.has(topic, partition) && highWatermarks.has(topic, partition)
      if (!isEndKnown || offset <= endOffset) continue
      logger.warn('a log start offset beyond the end of its log is ignored', { path, topic, partition, offset })
      logStartOffsets.forget(topic, partition)
    }
  }

  #endOffset(topic: string, partition: number): number {
    return Math.max(this.recoveryPoints.offset(topic, partition), this.highWatermarks.offset(topic, partition))
  }

  /** The log's directory is gone. If the log is opened all the same, it reports what it has lost. */
  #noteLost(topic: string, partition: number): void {
    this.lost.raise(partitionDirectoryName(topic, partition), this.#endOffset(topic, partition))
  }

  /** Startup has opened all logs: a later log with the name of one that is not here belongs to a new topic. */
  forgetLost(isHere: (name: string) => boolean): void {
    for (const list of this.#lists) for (const name of list.names) if (!isHere(name)) list.delete(name)
    this.writeLists()
  }

  writeLists(): void {
    for (const list of this.#lists) list.write()
  }

  /** As `LogList.takeOver`, for all lists. */
  takeOver(name: string, source: LogCheckpoints): boolean {
    return this.#lists.every((list, place) => list.takeOver(name, source.#lists[place]!))
  }

  of(topic: string, partition: number): CheckpointedLog {
    const { recoveryPoints, cleanedOffsets } = this
    return {
      lostEndOffset: this.lost.get(partitionDirectoryName(topic, partition)) ?? 0,
      recoveryPoint: recoveryPoints.offset(topic, partition),
      mayBeCompactedFurther: recoveryPoints.isProvisional,
      logStartOffset: this.logStartOffsets.offset(topic, partition),
      isStartCheckpointed: this.logStartOffsets.has(topic, partition),
      highWatermark: this.highWatermarks.offset(topic, partition),
      cleanedOffset: cleanedOffsets.has(topic, partition) ? cleanedOffsets.offset(topic, partition) : null,
    }
  }

  /**
   * Drops the lines of logs that have no directory. Those that were not deleted by this broker are lost, and keep their
   * lines if the note of that cannot be written.
   */
  retain(hasDirectory: (name: string) => boolean, wasDeleted: (name: string) => boolean): void {
    for (const [topic, partition] of [...this.recoveryPoints.entries(), ...this.highWatermarks.entries()]) {
      const name = partitionDirectoryName(topic, partition)
      if (!hasDirectory(name) && !wasDeleted(name)) this.#noteLost(topic, partition)
    }
    this.lost.write()
    for (const each of this.all) each.retain((name) => hasDirectory(name) || !this.lost.isWritten(name))
  }

  /** Lists the fsynced copy of a log that is about to move here. Fails with DiskError. */
  adopt(log: Log): IoWait {
    for (const each of this.all) each.update(log)
    this.recoveryPoints.set(log.topic, log.partition, log.logEndOffset)
    return {
      inLoop: () => {
        for (const each of this.all) each.write([])
      },
      inPool: (done) => {
        const written = Promise.all(this.all.map((each) => each.persist([])))
        void written.then((errors) => done(errors.find((error) => error !== null) ?? null))
      },
    }
  }

  /** For a partition that has no log here, but may have had the copy of a move. */
  dropLines(topic: string, partition: number): void {
    for (const each of this.all) if (each.has(topic, partition)) each.forget(topic, partition)
  }

  /** A new log must inherit no line, not even after a crash. Throws DiskError. */
  purge(topic: string, partition: number): void {
    this.dropLines(topic, partition)
    for (const each of this.all) each.purge(partitionDirectoryName(topic, partition))
  }

  forget(topic: string, partition: number): void {
    for (const each of this.all) each.forget(topic, partition)
    for (const list of this.#lists) list.delete(partitionDirectoryName(topic, partition))
  }

  /** Afterwards no background write is in flight, and none will replace the files. */
  async stop(): Promise<void> {
    for (const each of this.all) await each.stop()
  }
}
