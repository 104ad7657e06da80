// The copies in a log directory that are to take the place of a partition's log (log-swap.ts): how they are opened and
// discarded, and what a start does with those of an earlier run.
//
// Every release, and Kafka, removes a `-delete` folder at its start, and takes a `-future` folder for a move that is to
// go on. So the copy for a move (KIP-113) is filled as `-future`, and the one for a replacement as `-delete`.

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
  suffixedDirectoryName,
} from '../file-names.ts'
import { Log } from '../log/log.ts'
import type { LogOptions } from '../log/log-options.ts'
import type { DirectoryState } from './directory-state.ts'

/** Marks the complete copy of a replacement. It names the partition, which a folder's name may cut short. */
export const MARKER = 'milena-replaces'

export type Replication = Pick<LogOptions, 'replicatedEpoch'>

type Leftover = PartitionDirectoryName & { readonly path: string }

/** Cuts the topic short as the name of a `-future` folder does. */
const keyOf = (topic: string, partition: number): string =>
  suffixedDirectoryName(topic, partition, '0'.repeat(32), 'future')

export class StagedLogs {
  readonly #state: DirectoryState
  /** The `-future` folders of an earlier run, by `keyOf`. */
  readonly #leftovers = new Map<string, Leftover>()

  constructor(state: DirectoryState) {
    this.#state = state
  }

  /** A new place for a copy of the log. */
  pathFor(old: Log): string {
    const { topic, partition } = old
    return this.#state.uniquePath(topic, partition, this.#state.log(topic, partition) === old ? 'delete' : 'future')
  }

  /** An empty log that is in no checkpoint and uses no journal. It is swapped in or discarded. Throws DiskError. */
  open(old: Log, known: Replication, directory = this.pathFor(old)): Log {
    return Log.open(this.#optionsFor(old, known, directory))
  }

  /**
   * As `open`, but the log begins with the closed segments of the old one, which must be durable. They are hard links,
   * so they take no space. Returns null if that fails, as it does on file systems without links.
   */
  openLinked(old: Log, known: Replication): Log | null {
    const { disk, logger } = this.#state.environment.host
    const directory = this.pathFor(old)
    const options = this.#optionsFor(old, known, directory)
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
      this.remove(directory)
      return null
    }
  }

  #optionsFor({ topic, topicId, partition, config }: Log, known: Replication, directory: string): LogOptions {
    const { environment } = this.#state
    const isStaged = directory.endsWith('delete')
    return { ...known, environment, directory, topic, partition, topicId: topicId!, config, isStaged }
  }

  discard(copy: Log): void {
    const { topic, partition } = copy
    const { partitions, checkpoints } = this.#state
    copy.abandon()
    if (!partitions.has(partitionDirectoryName(topic, partition))) checkpoints.dropLines(topic, partition)
    this.remove(copy.directory)
  }

  /** Renames to -delete first, as Kafka does: it would resume a half-removed -future folder as if it were intact. */
  remove(directory: string): void {
    const state = this.#state
    const { host, removals } = state.environment
    const path = directory.replace(/future$/, 'delete')
    const what = 'an unfinished copy of a log'
    const removeFiles = () => removals.add({ path, isDirectory: true, what, isWanted: () => !state.isClosed })
    try {
      if (path === directory) host.timers.after(0, removeFiles)
      else if (host.disk.exists(directory)) {
        host.disk.rename(directory, path)
        state.syncAfterTurn(removeFiles)
      }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      host.logger.warn(`${what} stays on disk`, { path: directory, error: error.message })
    }
  }

  /** The only way in which a copy gets its partition's name. It is durable on return. Throws DiskError. */
  promote(future: string, name: string): void {
    const { environment, names, partitions, path } = this.#state
    const { disk } = environment.host
    environment.space.spendOn(path, 'checkpoint', () => disk.rename(future, names.pathOf(name)))
    partitions.set(name, null)
    for (const [key, leftover] of this.#leftovers) if (leftover.path === future) this.#leftovers.delete(key)
    disk.syncDirectory(path)
    disk.remove(join(names.pathOf(name), MARKER))
  }

  // The copies of an earlier run

  /** The partitions that were moving here. Their copies may be incomplete, so the moves begin again. */
  get leftovers(): PartitionDirectoryName[] {
    return [...this.#leftovers.values()]
  }

  hasLeftover(topic: string, partition: number): boolean {
    return this.#leftovers.has(keyOf(topic, partition))
  }

  /** For a `-future` folder at a start, once all partitions are registered. Throws DiskError. */
  found(path: string, parsed: PartitionDirectoryName): void {
    const { disk, logger } = this.#state.environment.host
    const text = readTextFile(disk, join(path, MARKER))
    const replaced = text?.split('\n')[2] ?? ''
    if (text === checkpointText([replaced]) && !this.#state.partitions.has(replaced)) {
      this.promote(path, replaced)
      logger.info('a complete copy has replaced its log', { partition: replaced })
      return
    }
    const key = keyOf(parsed.topic, parsed.partition)
    const other = this.#leftovers.get(key)
    if (other !== undefined) this.remove(other.path)
    this.#leftovers.set(key, { ...parsed, path })
  }

  /**
   * For a partition that the metadata assigns to this directory. Kafka assigns it once its copy is complete, and if the
   * source is gone, that copy is the only one (KAFKA-16082). Throws DiskError.
   */
  promoteLeftover(topic: string, partition: number): void {
    const { environment, names, partitions } = this.#state
    const name = partitionDirectoryName(topic, partition)
    const leftover = this.#leftovers.get(keyOf(topic, partition))
    if (leftover === undefined || partitions.has(name)) return
    this.promote(leftover.path, name)
    const directory = names.pathOf(name)
    environment.host.logger.warn('a partition is served from its future log, because its log is gone', { directory })
  }

  removeLeftovers(isNeeded: (topic: string, partition: number) => boolean): void {
    for (const [key, { topic, partition, path }] of this.#leftovers) {
      if (isNeeded(topic, partition)) continue
      this.#leftovers.delete(key)
      this.remove(path)
    }
  }
}
