// A file in each log directory which says that the cluster has encrypted topics, and lists their ids. By it, a node that
// is started without its encryption settings still knows that it must load the catalog before it appends. A listed
// topic stays encrypted even if both its config and its key in the catalog are lost. Kafka ignores the file.

import { DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import { readTextFile, replaceFile } from '../../../storage/checkpoint.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'

const FILE = 'milena-encrypted'
/** Each further line is a topic id. Release 898b9a1e wrote only the first line, and reads none. */
const HEADER = ['The cluster of this directory has encrypted topics.', 'version 1']
/** A write blocks the event loop for two fsyncs, so the topics of a burst share one. */
const MIN_INTERVAL_MS = 1000

export class KeyMarker {
  /** Whether any directory had the file at the start, or could not be read. */
  readonly wasFound: boolean
  /** The topics that any directory listed at the start. */
  readonly foundTopicIds: ReadonlySet<string>
  readonly #host: Host
  readonly #topicIds: () => Iterable<string>
  /** What the file of each directory is known to list. */
  readonly #listed = new Map<string, ReadonlySet<string>>()
  /** The directories whose file lacks a topic. */
  readonly #outdated = new Set<string>()
  #pause: Timer | null = null
  #isStopped = false

  /** `topicIds` gives all encrypted topics. */
  constructor(host: Host, directories: readonly string[], topicIds: () => Iterable<string>) {
    this.#host = host
    this.#topicIds = topicIds
    const found = directories.map((path) => this.#read(path))
    for (const [index, path] of directories.entries()) this.#listed.set(path, new Set(found[index]))
    this.wasFound = found.some((ids) => ids !== null)
    this.foundTopicIds = new Set(found.flatMap((ids) => ids ?? []))
  }

  /** Durable on return, or within a second after the last write. A failure is logged, and the next call tries again. */
  add(topicId: string): void {
    for (const [path, ids] of this.#listed) if (!ids.has(topicId)) this.#outdated.add(path)
    if (this.#pause === null) this.#write()
  }

  stop(): void {
    this.#pause?.cancel()
    this.#isStopped = true
    this.#write()
  }

  #write(): void {
    this.#pause = null
    if (this.#outdated.size === 0) return
    const { disk, logger, timers } = this.#host
    const ids = new Set(this.#topicIds())
    for (const path of this.#outdated) {
      try {
        replaceFile(disk, path, FILE, `${[...HEADER, ...ids].join('\n')}\n`)
        this.#listed.set(path, ids)
        this.#outdated.delete(path)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        logger.warn(`encryption: ${FILE} cannot be written`, { path, error: error.message })
      }
    }
    if (!this.#isStopped && this.#outdated.size === 0) this.#pause = timers.after(MIN_INTERVAL_MS, () => this.#write())
  }

  /** null if the directory has no such file. */
  #read(path: string): string[] | null {
    const { disk, logger } = this.#host
    try {
      return readTextFile(disk, `${path}/${FILE}`)?.trimEnd().split('\n').slice(HEADER.length) ?? null
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof StorageFault)) throw error
      logger.warn(`encryption: ${FILE} cannot be read`, { path, error: error.message })
      return []
    }
  }
}
