// The future logs of one log directory: copies that will replace logs of other directories (KIP-113).
//
//   <topic>-<partition>.<32 hex digits>-future/       in progress; not among the directory's logs or checkpoints
//   <topic>-<partition>/                              adopted: LogDirectory.adopt
//
// A copy left by an earlier run is incomplete, so it is deleted and started again. The exception is a partition that
// the metadata already assigns to this directory: its copy was complete, and if the source is gone it is the only one
// (KAFKA-16082).

import { DiskError } from '../../host/disk.ts'
import type { StorageEnvironment } from '../environment.ts'
import { join, parsePartitionDirectory, partitionDirectoryName } from '../file-names.ts'
import { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import type { DirectoryNames } from './directory-names.ts'
import { randomHex } from './meta-properties.ts'

export class FutureLogs {
  readonly #environment: StorageEnvironment
  readonly #path: string
  readonly #names: DirectoryNames
  /** Future logs by the name of their partition's directory; null for one left by an earlier run. */
  readonly #logs = new Map<string, Log | null>()

  /** The directory names of the copies left by an earlier run, with the same keys. */
  readonly #leftovers = new Map<string, string>()

  constructor(environment: StorageEnvironment, path: string, names: DirectoryNames) {
    this.#environment = environment
    this.#path = path
    this.#names = names
  }

  /** Future logs by the name of their partition's directory; null for one left by an earlier run. */
  get logs(): ReadonlyMap<string, Log | null> {
    return this.#logs
  }

  /** Registers a copy found at startup. */
  found(topic: string, partition: number, directoryName: string): void {
    const name = partitionDirectoryName(topic, partition)
    const other = this.#leftovers.get(name)
    if (other !== undefined) this.#remove(join(this.#path, other))
    this.#logs.set(name, null)
    this.#leftovers.set(name, directoryName)
  }

  /** Renames a leftover copy to the partition's directory. Returns false if there is none. Throws DiskError. */
  promoteLeftover(name: string): boolean {
    const left = this.#leftovers.get(name)
    if (left === undefined) return false
    const { disk, logger } = this.#environment.host
    const directory = this.#names.pathOf(name)
    disk.rename(join(this.#path, left), directory)
    this.#leftovers.delete(name)
    this.#logs.delete(name)
    disk.syncDirectory(this.#path)
    logger.warn('a partition is served from its future log, because its log is gone', { directory })
    return true
  }

  /** Deletes the leftover copies of partitions that have their log. A partition without one may still need its copy. */
  removeLeft(isOver: (topic: string, partition: number) => boolean): void {
    for (const [name, directoryName] of this.#leftovers) {
      const parsed = parsePartitionDirectory(name)
      if (parsed !== null && !isOver(parsed.topic, parsed.partition)) continue
      this.#leftovers.delete(name)
      this.#remove(join(this.#path, directoryName))
    }
  }

  open(topic: string, topicId: string, partition: number, config: LogConfig): Log {
    const environment = this.#environment
    const directory = this.#names.suffixedPath(topic, partition, randomHex(environment.host.random), 'future')
    const log = Log.open({ environment, directory, topic, partition, topicId, config })
    this.#logs.set(partitionDirectoryName(topic, partition), log)
    return log
  }

  /** The copy has been abandoned, or has become the partition's log. */
  forget(log: Log, isAbandoned: boolean): void {
    this.#logs.delete(partitionDirectoryName(log.topic, log.partition))
    if (!isAbandoned) return
    log.abandon()
    if (log.hasDirectory) this.#remove(log.directory)
  }

  /** Renames to -delete first, as Kafka does: it would resume a half-removed -future directory as if it were intact. */
  #remove(directory: string): void {
    const { host, removals } = this.#environment
    const path = directory.replace(/future$/, 'delete')
    const what = 'an abandoned future log'
    try {
      host.disk.rename(directory, path)
      host.disk.syncDirectory(this.#path)
      host.timers.after(0, () => removals.add({ path, isDirectory: true, what }))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      host.logger.warn(`${what} stays on disk`, { path: directory, error: error.message })
    }
  }
}
