// A file in each log directory which says that the cluster has encrypted topics, and lists the ids of those that have
// had a key. By it, a node that is started without its encryption settings still knows that it must load the catalog
// before it appends. A listed topic stays encrypted even if both its config and its key are lost. Kafka ignores
// the file.

import { DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { readTextFile, replaceFile } from '../../../storage/checkpoint.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'

const FILE = 'milena-encrypted'
/** Each further line is a topic id. Release 0.2 wrote only the header. */
const HEADER = ['The cluster of this directory has encrypted topics.', 'version 1']
/** A write blocks the event loop for two fsyncs, so the topics of a burst share one. */
const MIN_INTERVAL_MS = 1000

export class KeyMarker {
  /** Whether any directory had the file at the start, or could not be read. */
  readonly wasFound: boolean
  readonly #host: Host
  readonly #directories: readonly string[]
  readonly #topicIds: Set<string>
  /** The directories whose file is missing, or lacks a topic. */
  readonly #outdated: Set<string>
  readonly #warnings: LogRateLimiter
  #pause: Timer | null = null
  #isStopped = false

  constructor(host: Host, directories: readonly string[], topicExists: (topicId: string) => boolean) {
    this.#host = host
    this.#directories = directories
    this.#warnings = new LogRateLimiter(host.clock)
    const found = directories.map((path) => this.#read(path)?.filter(topicExists))
    this.wasFound = found.some((ids) => ids !== undefined)
    this.#topicIds = new Set(found.flatMap((ids) => ids ?? []))
    this.#outdated = new Set(directories.filter((_path, index) => found[index]?.length !== this.#topicIds.size))
  }

  get topicIds(): ReadonlySet<string> {
    return this.#topicIds
  }

  /** Lists the topic, as soon as `write` would. */
  add(topicId: string): void {
    if (this.#topicIds.has(topicId)) return
    this.#topicIds.add(topicId)
    for (const path of this.#directories) this.#outdated.add(path)
    this.write()
  }

  /** The topic leaves the files with their next write. */
  remove(topicId: string): void {
    this.#topicIds.delete(topicId)
  }

  /** Durable on return, or a second after the last write. A failure is logged, and the write is repeated. */
  write(): void {
    if (this.#pause !== null || this.#outdated.size === 0) return
    const { disk, logger, timers } = this.#host
    for (const path of this.#outdated) {
      try {
        replaceFile(disk, path, FILE, `${[...HEADER, ...this.#topicIds].join('\n')}\n`)
        this.#outdated.delete(path)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        if (this.#warnings.take()) logger.warn(`encryption: ${FILE} cannot be written`, { path, error: error.message })
      }
    }
    if (!this.#isStopped) this.#pause = timers.after(MIN_INTERVAL_MS, () => this.#endPause())
  }

  stop(): void {
    this.#isStopped = true
    if (this.#pause === null) return
    this.#pause.cancel()
    this.#endPause()
  }

  #endPause(): void {
    this.#pause = null
    this.write()
  }

  /** undefined if the directory has no such file. */
  #read(path: string): string[] | undefined {
    const { disk, logger } = this.#host
    try {
      return readTextFile(disk, `${path}/${FILE}`)?.split('\n').slice(HEADER.length)
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof StorageFault)) throw error
      logger.warn(`encryption: ${FILE} cannot be read`, { path, error: error.message })
      return []
    }
  }
}
