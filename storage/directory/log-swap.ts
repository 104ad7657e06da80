// Puts a complete copy in the place of a partition's log, within this log directory or from another one (KIP-113).
//
//   1. Both logs are fsynced, and the old one leaves the journal. Nothing is appended from here on.
//   2. The copy is declared complete: by a marker in it, or for a move by a note in the old log's directory.
//   3. The old log   topic-0  ──▶ …-delete
//   4. The copy      …-future ──▶ topic-0
//
// Each step is durable before the next. So no two folders have the partition's name, and while the old log has it, that
// log is complete. No rename is undone: one that fails takes its directory offline, and the next start goes on. Steps 3
// and 4 block the event loop, because neither log can be read between them.
// Source: LogManager.replaceCurrentWithFutureLog.

import { asDiskError, DiskError } from '../../host/disk.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import { checkpointText, writeFile } from '../checkpoint.ts'
import { syncOfDirectory } from '../durability/sync-files.ts'
import { requireDurable } from '../durability/sync-rules.ts'
import { join, LOG_SUFFIX, PARTITION_METADATA, partitionDirectoryName, segmentFileName } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { DirectoryState } from './directory-state.ts'
import type { KnownLog, LogOpener } from './log-opener.ts'
import type { PartitionDirectories } from './partition-directories.ts'
import { MARKER, type Replication, type StagedLogs } from './staged-logs.ts'

/** The record in the source directory that decides a move. Both methods throw DiskError. */
export interface MoveNote {
  readonly path: string
  /** The note has its place afterwards, but its directory still needs an fsync. After an error there is no note. */
  writing(): Coroutine
  /** Durable on return. */
  withdraw(): void
}

function offsetsOf({ logStartOffset, highWatermark, cleanedOffset, logEndOffset }: Log): KnownLog {
  return { logStartOffset, highWatermark, cleanedOffset, recoveryPoint: logEndOffset }
}

/** All methods throw DiskError. */
export class LogSwap {
  readonly #state: DirectoryState
  readonly #directories: PartitionDirectories
  readonly #staged: StagedLogs
  readonly #opener: LogOpener

  constructor(state: DirectoryState, directories: PartitionDirectories, staged: StagedLogs, opener: LogOpener) {
    this.#state = state
    this.#directories = directories
    this.#staged = staged
    this.#opener = opener
  }

  /** All steps within this directory. Returns the new log. After an error, the old one is in use or offline. */
  replace(old: Log, copy: Log, given: Replication): Log {
    const state = this.#state
    const { disk } = state.environment.host
    const { topic, partition, logStartOffset } = copy
    const known = { ...given, ...offsetsOf(copy) }
    if (!copy.hasDirectory) copy.truncateFullyAndStartAt(copy.logEndOffset)
    // Recovery takes a gap in the last segment for damage, unless a checkpoint covers it.
    copy.roll()
    runBlocking(this.#syncing(old, copy))
    writeFile(disk, join(copy.directory, MARKER), checkpointText([partitionDirectoryName(topic, partition)]), true)
    disk.syncDirectory(copy.directory)
    // With the old log's line, the cleaner would remove tombstones from the copy, but not the deleted records.
    if (old.cleanedOffset !== null) old.cleanedOffset = Math.min(old.logStartOffset, logStartOffset)
    const failure = state.attempt('swap of a log', () => state.checkpoints.cleanedOffsets.write([old]))
    if (failure !== null) throw failure
    const future = copy.directory.replace(/delete$/, 'future')
    disk.rename(copy.directory, future)
    state.orGoOffline(() => disk.syncDirectory(state.path))
    this.#verifyDecided(copy, future, join(future, MARKER))
    this.#rename(this, topic, partition, future)
    const log = this.#open(old, known)
    for (const checkpoint of state.checkpoints.all) state.attempt('checkpoint', () => checkpoint.write([log]))
    state.checkpoints.writeLists()
    return log
  }

  /** All steps of a move to this directory. Returns the new log. */
  *moving(source: LogSwap, old: Log, copy: Log, note: MoveNote): Coroutine<Log> {
    const { checkpoints, partitions, names, path, environment } = this.#state
    const from = source.#state
    const { topic, partition } = old
    const name = partitionDirectoryName(topic, partition)
    if (partitions.has(name)) throw new DiskError('exists', names.pathOf(name), 'is in the way of a move')
    if (!checkpoints.takeOver(name, from.checkpoints)) {
      throw new DiskError('failed', path, 'the list of incomplete logs cannot be written')
    }
    yield* source.#syncing(old, copy)
    // Without these lines, a recovery would take the gaps of compaction for damage, and bring deleted records back.
    yield checkpoints.adopt(old)
    yield* from.attempting(`move of ${name}`, () => note.writing())
    try {
      yield syncOfDirectory(environment.host.disk, from.path)
    } catch (error) {
      // The next start may find the note, so the old log must take no further record.
      from.goOffline(asDiskError(error))
    }
    if (from.fault === null) this.#verifyDecided(copy, copy.directory, note.path)
    try {
      this.finishMove(source, topic, partition, copy.directory)
    } catch (error) {
      // The old log is not given up for a copy on a disk that has failed in the meantime.
      if (from.log(topic, partition) === old) from.orGoOffline(() => note.withdraw())
      throw error
    }
    if (copy.logEndOffset !== old.logEndOffset) throw new Error(`assertion: ${name} has changed during its swap`)
    return this.#open(old, offsetsOf(old))
  }

  /** What is left of steps 3 and 4 of a move to this directory. `future` is the folder of the copy. */
  finishMove(source: LogSwap, topic: string, partition: number, future: string): void {
    const state = this.#state
    const from = source.#state
    const { logStartOffsets } = state.checkpoints
    const startOffset =
      from.log(topic, partition)?.logStartOffset ?? from.checkpoints.logStartOffsets.offset(topic, partition)
    const failure = state.attempt('checkpoint', () => {
      if (startOffset <= logStartOffsets.offset(topic, partition)) return
      // Records have been deleted since step 1.
      logStartOffsets.set(topic, partition, startOffset)
      logStartOffsets.write([])
    })
    if (failure !== null) throw failure
    this.#rename(source, topic, partition, future)
  }

  *#syncing(old: Log, copy: Log): Coroutine {
    yield* this.#state.attempting('swap of a log', () => old.leavingJournal())
    yield* copy.closing()
    // A background fsync may still hold a file open, which would prevent the rename on Windows.
    copy.abandon()
    const failed = [old, copy].find(({ isOffline }) => isOffline)
    if (failed !== undefined) throw new DiskError('failed', failed.directory, 'the log is offline')
  }

  /** The old log gives up its name only when a start would find the whole copy, and the record that declares it so. */
  #verifyDecided({ segments }: Log, future: string, record: string): void {
    this.#state.environment.host.verify?.((inspection) => {
      for (const path of [record, join(future, PARTITION_METADATA)]) requireDurable(inspection, path)
      for (const { baseOffset, size } of segments) {
        if (size > 0) requireDurable(inspection, join(future, segmentFileName(baseOffset, LOG_SUFFIX)), 0, size)
      }
    })
  }

  #rename(source: LogSwap, topic: string, partition: number, future: string): void {
    const from = source.#state
    const name = partitionDirectoryName(topic, partition)
    from.orGoOffline(() => {
      const old = from.log(topic, partition)
      if (old !== null) source.#directories.delete(old, false)
      else if (from.partitions.has(name)) source.#directories.deleteFolder(topic, partition, 0)
      if (from.partitions.has(name)) throw new DiskError('failed', from.names.pathOf(name), 'cannot be renamed')
      from.environment.host.disk.syncDirectory(from.path)
    })
    this.#state.orGoOffline(() => this.#staged.promote(future, name))
  }

  #open({ topic, topicId, partition, config }: Log, known: KnownLog): Log {
    const opening = this.#opener.open(topic, topicId!, partition, config, { ...known, cleanShutdown: true })
    return this.#state.orGoOffline(() => runBlocking(opening))
  }
}
