// Logs that are filled beside a partition's log, and then take its place.
//
//   the copy       …-delete ──complete, fsynced──▶ …-future ─────────────▶ topic-0
//   the old log    topic-0 ──────────────────────────────────▶ …-delete
//
// Each rename is durable before the next. Every release, and Kafka, removes a `-delete` folder at its start, so a
// partial copy never becomes the log. If a start finds the complete copy and no log, it makes the last rename.
// Whatever needs disk space comes before the first rename, or may fail.

import { DiskError } from '../../host/disk.ts'
import { checkpointText, readFile, readTextFile, writeFile } from '../checkpoint.ts'
import {
  join,
  LOG_SUFFIX,
  leadingOffset,
  partitionDirectoryName,
  SEGMENT_SUFFIXES,
  SNAPSHOT_SUFFIX,
  segmentFileName,
} from '../file-names.ts'
import { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import type { LogOptions } from '../log/log-options.ts'
import type { DirectoryState } from './directory-state.ts'
import { randomHex } from './meta-properties.ts'

/** Tells a complete copy from the future log of a move. It names the partition, which a folder's name may cut short. */
const MARKER = 'milena-replaces'

/** What a swap needs of LogDirectory. */
interface Directory {
  deleteLog(log: Log): void
  openLog(topic: string, topicId: string, partition: number, config: LogConfig, known: Partial<LogOptions>): Log
  checkpoint(): void
}

export class StagedLogs {
  readonly #state: DirectoryState
  readonly #directory: Directory

  constructor(state: DirectoryState, directory: Directory) {
    this.#state = state
    this.#directory = directory
  }

  /** An empty log that is in no checkpoint and uses no journal. Throws DiskError. */
  open(old: Log, replicatedEpoch: number): Log {
    return Log.open(this.#optionsFor(old, replicatedEpoch))
  }

  /**
   * As `open`, but the log begins with the closed segments of the old one, which must be durable. They are hard links,
   * so they take no space. Returns null if that fails, as it does on file systems without links.
   */
  openLinked(old: Log, replicatedEpoch: number): Log | null {
    const { disk, logger } = this.#state.environment.host
    const options = this.#optionsFor(old, replicatedEpoch)
    const { directory } = options
    const { logStartOffset, cleanedOffset, segments } = old
    const { baseOffset } = segments.at(-1)!
    try {
      disk.makeDirectory(directory)
      for (const segment of segments.slice(0, -1)) {
        for (const suffix of SEGMENT_SUFFIXES.filter((one) => disk.exists(segment.path(one)))) {
          disk.link(segment.path(suffix), join(directory, segmentFileName(segment.baseOffset, suffix)))
        }
      }
      for (const { name, isDirectory } of disk.list(old.directory)) {
        const [from, to] = [join(old.directory, name), join(directory, name)]
        if (name.endsWith(SNAPSHOT_SUFFIX)) disk.link(from, to)
        else if (leadingOffset(name) < 0 && !isDirectory) writeFile(disk, to, readFile(disk, from) ?? '', true)
      }
      writeFile(disk, join(directory, segmentFileName(baseOffset, LOG_SUFFIX)), '')
      return Log.open({ ...options, logStartOffset, cleanedOffset, recoveryPoint: baseOffset, cleanShutdown: true })
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      logger.info('a copy cannot share the segments of its log', { log: old.directory, error: error.message })
      this.#remove(directory)
      return null
    }
  }

  #optionsFor({ topic, topicId, partition, config }: Log, replicatedEpoch: number): LogOptions {
    const { environment, names } = this.#state
    const directory = names.suffixedPath(topic, partition, randomHex(environment.host.random), 'delete')
    return { environment, directory, topic, partition, topicId: topicId!, config, replicatedEpoch, isStaged: true }
  }

  discard(staged: Log): void {
    staged.abandon()
    this.#remove(staged.directory)
  }

  #remove(path: string): void {
    const isWanted = (): boolean => !this.#state.isClosed
    this.#state.environment.removals.add({ path, isDirectory: true, what: 'an unfinished copy of a log', isWanted })
  }

  /**
   * Returns the partition's new log. Throws DiskError: the old log is then still in use, or the directory is offline
   * and the next start finds one of the two.
   */
  swap(old: Log, staged: Log, replicatedEpoch: number): Log {
    const state = this.#state
    const directory = this.#directory
    const { disk } = state.environment.host
    const { topic, topicId, partition, config } = old
    const name = partitionDirectoryName(topic, partition)
    const { logStartOffset, highWatermark, cleanedOffset, logEndOffset: recoveryPoint } = staged
    const known = { logStartOffset, highWatermark, cleanedOffset, recoveryPoint, replicatedEpoch, cleanShutdown: true }
    this.#seal(staged)
    const failure = state.attempt('swap of a log', () => {
      old.leaveJournal()
      // With the old log's line, the cleaner would remove tombstones from the copy, but not the deleted records.
      if (old.cleanedOffset !== null) old.cleanedOffset = Math.min(old.logStartOffset, logStartOffset)
      state.checkpoints.cleanedOffsets.write(state.logs())
    })
    if (failure !== null) throw failure
    const future = staged.directory.replace(/delete$/, 'future')
    disk.rename(staged.directory, future)
    try {
      disk.syncDirectory(state.path)
      directory.deleteLog(old)
      if (state.partitions.has(name)) throw new DiskError('failed', old.directory, 'cannot be renamed')
      disk.syncDirectory(state.path)
      promote(state, future, name)
      const log = directory.openLog(topic, topicId!, partition, config, known)
      directory.checkpoint()
      state.checkpoints.writeLists()
      return log
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // The broker finds the replicas of a failed directory by their logs.
      state.partitions.set(name, old)
      state.goOffline(error)
      throw error
    }
  }

  #seal(staged: Log): void {
    const { disk } = this.#state.environment.host
    if (!staged.hasDirectory) staged.truncateFullyAndStartAt(staged.logEndOffset)
    // Recovery takes a gap in the last segment for damage, unless a checkpoint covers it.
    staged.roll()
    staged.close()
    // A background fsync may still hold a file open, which would prevent the rename on Windows.
    staged.abandon()
    const text = checkpointText([partitionDirectoryName(staged.topic, staged.partition)])
    writeFile(disk, join(staged.directory, MARKER), text, true)
    disk.syncDirectory(staged.directory)
  }
}

/** For a `-future` folder at a start. Returns whether it has become its partition's log. Throws DiskError. */
export function finishSwap(state: DirectoryState, future: string): boolean {
  const { disk, logger } = state.environment.host
  const text = readTextFile(disk, join(future, MARKER))
  const name = text?.split('\n')[2] ?? ''
  if (text !== checkpointText([name]) || state.partitions.has(name)) return false
  promote(state, future, name)
  logger.info('a complete copy has replaced its log', { partition: name })
  return true
}

function promote(state: DirectoryState, future: string, name: string): void {
  const { disk } = state.environment.host
  const directory = state.names.pathOf(name)
  disk.rename(future, directory)
  disk.syncDirectory(state.path)
  disk.remove(join(directory, MARKER))
  state.partitions.set(name, null)
}
