// Copies that take the place of a partition's log, which lies in this log directory or moves here (KIP-113).
//
//   a move         the copy       …-future ──complete, fsynced──▶ topic-0
//                  the old log    topic-0 ────────────────────────────────▶ …-delete
//
//   a replacement  the copy       …-delete ──complete, fsynced──▶ …-future ─────────────▶ topic-0
//                  the old log    topic-0 ────────────────────────────────▶ …-delete
//
// Each rename is durable before the next, so a crash leaves one or two complete logs, never none. Every release, and
// Kafka, removes a `-delete` folder at its start, and takes a `-future` folder for a move that is to go on. If a start
// finds a complete copy and no log, it makes the last rename. Source: LogManager.replaceCurrentWithFutureLog.

import { DiskError } from '../../host/disk.ts'
import { checkpointText, readFile, readTextFile, writeFile } from '../checkpoint.ts'
import {
  join,
  LOG_SUFFIX,
  leadingOffset,
  type PartitionDirectoryName,
  partitionDirectoryName,
  SEGMENT_SUFFIXES,
  SNAPSHOT_SUFFIX,
  segmentFileName,
} from '../file-names.ts'
import { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import type { LogOptions } from '../log/log-options.ts'
import type { DirectoryState } from './directory-state.ts'

/** Tells a complete copy from the future log of a move. It names the partition, which a folder's name may cut short. */
const MARKER = 'milena-replaces'

type Replication = Pick<LogOptions, 'replicatedEpoch'>

/** What a swap needs of LogDirectory. */
interface Directory {
  deleteLog(log: Log): void
  openLog(topic: string, topicId: string, partition: number, config: LogConfig, known: Partial<LogOptions>): Log
}

function offsetsOf({ logStartOffset, highWatermark, cleanedOffset, logEndOffset }: Log): Partial<LogOptions> {
  return { logStartOffset, highWatermark, cleanedOffset, recoveryPoint: logEndOffset }
}

export class StagedLogs {
  readonly #state: DirectoryState
  readonly #directory: Directory
  /** The `-future` folders of an earlier run, by `<topic>-<partition>`. */
  readonly #leftovers = new Map<string, PartitionDirectoryName & { readonly path: string }>()

  constructor(state: DirectoryState, directory: Directory) {
    this.#state = state
    this.#directory = directory
  }

  /** An empty log that is in no checkpoint and uses no journal. It is swapped in or discarded. Throws DiskError. */
  open(old: Log, known: Replication = {}): Log {
    return Log.open(this.#optionsFor(old, known))
  }

  /**
   * As `open`, but the log begins with the closed segments of the old one, which must be durable. They are hard links,
   * so they take no space. Returns null if that fails, as it does on file systems without links.
   */
  openLinked(old: Log, known: Replication): Log | null {
    const { disk, logger } = this.#state.environment.host
    const options = this.#optionsFor(old, known)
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

  #optionsFor(old: Log, known: Replication): LogOptions {
    const { topic, topicId, partition, config } = old
    const { environment } = this.#state
    const isMove = this.#state.log(topic, partition) !== old
    const directory = this.#state.uniquePath(topic, partition, isMove ? 'future' : 'delete')
    return { ...known, environment, directory, topic, partition, topicId: topicId!, config, isStaged: !isMove }
  }

  discard(staged: Log): void {
    staged.abandon()
    this.#remove(staged.directory)
  }

  /** Renames to -delete first, as Kafka does: it would resume a half-removed -future folder as if it were intact. */
  #remove(directory: string): void {
    const { host, removals } = this.#state.environment
    const path = directory.replace(/future$/, 'delete')
    const what = 'an unfinished copy of a log'
    try {
      if (path !== directory && host.disk.exists(directory)) {
        host.disk.rename(directory, path)
        host.disk.syncDirectory(this.#state.path)
      }
      host.timers.after(0, () => removals.add({ path, isDirectory: true, what, isWanted: () => !this.#state.isClosed }))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      host.logger.warn(`${what} stays on disk`, { path: directory, error: error.message })
    }
  }

  /**
   * Returns the partition's new log. `noteMoved` records the move durably in the directory of `source`. Throws
   * DiskError: the old log is then still in use, or its directory is offline and the next start finds one of the two.
   */
  move(source: StagedLogs, old: Log, staged: Log, noteMoved: () => void): Log {
    const name = partitionDirectoryName(old.topic, old.partition)
    const state = this.#state
    const { checkpoints, partitions, names } = state
    if (partitions.has(name)) throw new DiskError('exists', names.pathOf(name), 'is in the way of a move')
    if (!checkpoints.takeOver(name, source.#state.checkpoints)) {
      throw new DiskError('failed', state.path, 'the list of incomplete logs cannot be written')
    }
    staged.close()
    checkpoints.purge(name)
    try {
      // The copy is installed first, because a start looks for the log in the source until it finds it here.
      const log = this.#install(staged.directory, old, offsetsOf(old))
      // Only the source, which is deleted next, knows how far DeleteRecords went into the first segment.
      if (log.logStartOffset > log.segments[0]!.baseOffset) checkpoints.logStartOffsets.write([log])
      // Recovery takes a gap in the last segment for damage, unless the checkpoints cover it.
      if (log.integrity.mayHaveGaps) for (const checkpoint of checkpoints.all) checkpoint.write([log])
      source.#commitMove(name, old, noteMoved)
      return log
    } catch (error) {
      if (!partitions.has(name)) throw error
      const installed = partitions.get(name)
      installed?.abandon()
      if (source.#state.fault === null) this.#uninstall(source, name, old, staged.directory)
      else if (installed) {
        // The next start may take either log, so the copy stays as it is.
        state.visits.remove(installed)
        partitions.set(name, null)
      }
      throw error
    }
  }

  /** The old log may take further records only if no start can find the copy in its place. */
  #uninstall(source: StagedLogs, name: string, old: Log, future: string): void {
    const state = this.#state
    const { disk } = state.environment.host
    state.forget(old.topic, old.partition)
    const failure = state.attempt(`move of ${name}`, () => {
      disk.rename(state.names.pathOf(name), future)
      state.names.release(name)
      disk.syncDirectory(state.path)
    })
    // The controller elects other leaders for a failed directory, but not for a single log.
    if (failure !== null) source.#state.goOffline(failure)
  }

  /** Records the move and deletes the old log. After a DiskError, the log is intact or this directory is offline. */
  #commitMove(name: string, old: Log, noteMoved: () => void): void {
    const state = this.#state
    // A log must be able to leave a full disk, so the note may spend the reserve.
    const note = () => state.environment.space.spendOn(state.path, 'checkpoint', noteMoved)
    const failure = state.attempt(`move of ${name}`, note)
    if (failure !== null) throw failure
    try {
      this.#deleteDurably(name, old)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      state.goOffline(error)
    }
    // The old log had to stay complete until its deletion was durable.
    if (state.fault === null) state.cancelJournalEntries(old)
    if (state.fault !== null) throw state.fault
  }

  #deleteDurably(name: string, old: Log): void {
    const { environment, partitions, path } = this.#state
    this.#directory.deleteLog(old)
    if (partitions.has(name)) throw new DiskError('failed', old.directory, 'cannot be renamed')
    environment.host.disk.syncDirectory(path)
  }

  /**
   * As `move`, within this directory. The old log has to free its name first. Whatever needs disk space comes before
   * the first rename, or may fail.
   */
  replace(old: Log, staged: Log, given: Replication): Log {
    const name = partitionDirectoryName(old.topic, old.partition)
    const known = { ...given, ...offsetsOf(staged) }
    const state = this.#state
    const { disk } = state.environment.host
    const { logStartOffset } = staged
    this.#complete(staged)
    const failure = state.attempt('swap of a log', () => {
      old.leaveJournal()
      // With the old log's line, the cleaner would remove tombstones from the copy, but not the deleted records.
      if (old.cleanedOffset !== null) old.cleanedOffset = Math.min(old.logStartOffset, logStartOffset)
      state.checkpoints.cleanedOffsets.write([old])
    })
    if (failure !== null) throw failure
    const future = staged.directory.replace(/delete$/, 'future')
    disk.rename(staged.directory, future)
    try {
      disk.syncDirectory(state.path)
      this.#deleteDurably(name, old)
      const log = this.#install(future, old, known)
      for (const checkpoint of state.checkpoints.all) state.attempt('checkpoint', () => checkpoint.write([log]))
      state.checkpoints.writeLists()
      return log
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      state.goOffline(error)
      throw error
    }
  }

  #install(future: string, { topic, topicId, partition, config }: Log, known: Partial<LogOptions>): Log {
    this.#promote(future, partitionDirectoryName(topic, partition))
    return this.#directory.openLog(topic, topicId!, partition, config, { ...known, cleanShutdown: true })
  }

  #complete(staged: Log): void {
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

  /** The only way in which a copy gets its partition's name. The partition is registered once it has been renamed. */
  #promote(future: string, name: string): void {
    const { environment, names, partitions, path } = this.#state
    const { disk } = environment.host
    disk.rename(future, names.pathOf(name))
    partitions.set(name, null)
    if (this.#leftovers.get(name)?.path === future) this.#leftovers.delete(name)
    disk.syncDirectory(path)
    disk.remove(join(names.pathOf(name), MARKER))
  }

  // The copies of an earlier run

  /** The partitions that were moving here. Their copies may be incomplete, so the moves begin again. */
  get leftovers(): PartitionDirectoryName[] {
    return [...this.#leftovers.values()]
  }

  /** For a `-future` folder at a start, once all partitions are registered. Throws DiskError. */
  found(path: string, parsed: PartitionDirectoryName): void {
    const { disk, logger } = this.#state.environment.host
    const text = readTextFile(disk, join(path, MARKER))
    const replaced = text?.split('\n')[2] ?? ''
    if (text === checkpointText([replaced]) && !this.#state.partitions.has(replaced)) {
      this.#promote(path, replaced)
      logger.info('a complete copy has replaced its log', { partition: replaced })
      return
    }
    const name = partitionDirectoryName(parsed.topic, parsed.partition)
    const other = this.#leftovers.get(name)
    if (other !== undefined) this.#remove(other.path)
    this.#leftovers.set(name, { ...parsed, path })
  }

  /**
   * For a partition that the metadata assigns to this directory. Kafka assigns it once its copy is complete, and if the
   * source is gone, that copy is the only one (KAFKA-16082). Throws DiskError.
   */
  promoteLeftover(topic: string, partition: number): void {
    const { environment, names, partitions } = this.#state
    const name = partitionDirectoryName(topic, partition)
    const leftover = this.#leftovers.get(name)
    if (leftover === undefined || partitions.has(name)) return
    this.#promote(leftover.path, name)
    const directory = names.pathOf(name)
    environment.host.logger.warn('a partition is served from its future log, because its log is gone', { directory })
  }

  removeLeftovers(isNeeded: (topic: string, partition: number) => boolean): void {
    for (const [name, { topic, partition, path }] of this.#leftovers) {
      if (isNeeded(topic, partition)) continue
      this.#leftovers.delete(name)
      this.#remove(path)
    }
  }
}
