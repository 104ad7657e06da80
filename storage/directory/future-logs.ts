// Copies that are to replace logs of other directories, in one log directory (KIP-113):
//
//   <topic>-<partition>.<32 hex digits>-future/       under way; not one of the directory's logs, and in no checkpoint
//   <topic>-<partition>/                              adopted: LogDirectory.adopt
//
// What a broker before has left is a part of a copy, worth no more than none: it goes, and the copy begins anew. But
// where the metadata says already that the partition lies here, the copy was whole; and when what was copied is gone,
// it is all there is (KAFKA-16082).

import { DiskError } from '../../host/disk.ts'
import type { StorageEnvironment } from '../environment.ts'
import { join, parsePartitionDirectory, partitionDirectoryName, suffixedDirectoryName } from '../file-names.ts'
import { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import { randomHex } from './meta-properties.ts'

export class FutureLogs {
  readonly #environment: StorageEnvironment
  readonly #path: string
  /** By the name of the partition's directory; null: one that a broker before has left. */
  readonly #logs = new Map<string, Log | null>()

  /** What a broker before has left, by the same names: the names of their own directories. */
  readonly #left = new Map<string, string>()

  constructor(environment: StorageEnvironment, path: string) {
    this.#environment = environment
    this.#path = path
  }

  /** By the names of their partitions' directories; null: begun by a broker before. */
  get logs(): ReadonlyMap<string, Log | null> {
    return this.#logs
  }

  /** At the start. */
  found(topic: string, partition: number, directoryName: string): void {
    const name = partitionDirectoryName(topic, partition)
    const other = this.#left.get(name)
    if (other !== undefined) this.#remove(join(this.#path, other))
    this.#logs.set(name, null)
    this.#left.set(name, directoryName)
  }

  /** Renames the copy to the partition's own directory; false: there is none. Throws DiskError. */
  promoteLeftover(name: string): boolean {
    const left = this.#left.get(name)
    if (left === undefined) return false
    const { disk, logger } = this.#environment.host
    const directory = join(this.#path, name)
    disk.rename(join(this.#path, left), directory)
    this.#left.delete(name)
    this.#logs.delete(name)
    disk.syncDirectory(this.#path)
    logger.warn('a partition is served from a copy that was under way: its log is gone', { directory })
    return true
  }

  /** Once partitions have their logs; for one that has none yet it may be wanted still. */
  removeLeft(isOver: (topic: string, partition: number) => boolean): void {
    for (const [name, directoryName] of this.#left) {
      const parsed = parsePartitionDirectory(name)
      if (parsed !== null && !isOver(parsed.topic, parsed.partition)) continue
      this.#left.delete(name)
      this.#remove(join(this.#path, directoryName))
    }
  }

  open(topic: string, topicId: string, partition: number, config: LogConfig): Log {
    const environment = this.#environment
    const name = suffixedDirectoryName(topic, partition, randomHex(environment.host.random), 'future')
    const log = Log.open({ environment, directory: join(this.#path, name), topic, partition, topicId, config })
    this.#logs.set(partitionDirectoryName(topic, partition), log)
    return log
  }

  /** It comes to nothing, or has become the partition's. */
  forget(log: Log, isGivenUp: boolean): void {
    this.#logs.delete(partitionDirectoryName(log.topic, log.partition))
    if (!isGivenUp) return
    log.abandon()
    if (log.hasDirectory) this.#remove(log.directory)
  }

  /** As Kafka, under another name: by this one it would go on with what is left, and take that for the partition. */
  #remove(directory: string): void {
    const { host, removals } = this.#environment
    const path = directory.replace(/future$/, 'delete')
    const what = 'a copy that came to nothing'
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
