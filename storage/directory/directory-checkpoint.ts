// An offset checkpoint of a log directory: a map in memory, and a file that follows it.
//
//   map     version 7 ──change──► 8 ──change──► 9
//   file    ……… version 7 ────────── being written: 8 ──► written: 8        9 is due
//
// `write` is durable on return. `persist` writes in the thread pool, for a response or a deletion that waits for it.
// `writeLater` does so with nobody waiting: after a crash, an older high watermark or recovery point only costs more
// scanning. A write in the pool that a `write` has superseded stops before its rename, which would restore older lines.
//
// A line must not outlive its log: a topic that is deleted and recreated would inherit the old log start offset and
// recovery point. So the names of deleted logs whose lines may still be in the file are remembered, and `purge`
// rewrites the file before a new log gets such a name.

import { asDiskError, type DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import {
  hasChecksum,
  type OffsetCheckpoint,
  offsetCheckpointText,
  readFile,
  readOffsetCheckpoint,
  replaceFile,
  replaceLater,
} from '../checkpoint.ts'
import { join, partitionDirectoryName } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import { StorageFault } from '../storage-fault.ts'

/** Differs from replaceFile's suffix, because both writes may be in flight. */
const NEXT_SUFFIX = '.next'
const METADATA_TOPIC = '__cluster_metadata'
/** The topic of the line that marks a file as provisional. No such partition exists, so Kafka ignores the line. */
const PROVISIONAL = '__milena_provisional'

const encoder = new TextEncoder()

interface BackgroundWrite {
  readonly version: number
  isSuperseded: boolean
  /** Resolves to the write's error, or null. */
  readonly ended: Promise<DiskError | null>
}

export class DirectoryCheckpoint {
  readonly #host: Host
  readonly #directory: string
  readonly #name: string
  /** Returns null for a log that needs no line. */
  readonly #offsetOf: (log: Log) => number | null
  readonly #offsets: OffsetCheckpoint
  /** The lines of the topics that have not changed since the last write. */
  readonly #texts = new Map<string, string>()
  /** False if the file was damaged at startup. */
  isSound = true
  /** The file at startup was Milena's, and was not provisional. */
  wasFinal = false
  #isProvisional = false
  #version = 1
  #writtenVersion = 0
  /** Directory names of deleted logs, with the first version that has no line for them. */
  readonly #deleted = new Map<string, number>()
  #later: BackgroundWrite | null = null
  #isStopped = false

  constructor(host: Host, directory: string, name: string, offsetOf: (log: Log) => number | null) {
    this.#host = host
    this.#directory = directory
    this.#name = name
    this.#offsetOf = offsetOf
    this.#offsets = this.#read()
  }

  /** A damaged checkpoint counts as empty. Logs are then scanned, and start at their first segment. */
  #read(): OffsetCheckpoint {
    const { disk, logger } = this.#host
    const path = join(this.#directory, this.#name)
    try {
      // Kafka creates the file empty at startup, and writes it a minute later or when it has an entry.
      const bytes = readFile(disk, path)
      this.isSound = bytes?.length !== 0
      if (bytes === null || !this.isSound) return new Map()
      const offsets = readOffsetCheckpoint(disk, path)
      this.wasFinal = !offsets.delete(PROVISIONAL) && hasChecksum(bytes)
      return offsets
    } catch (error) {
      if (!(error instanceof StorageFault)) throw error
      logger.warn('a checkpoint is not used', { path: error.path, reason: error.reason })
      this.isSound = false
      return new Map()
    }
  }

  get isProvisional(): boolean {
    return this.#isProvisional
  }

  /** A provisional file tells the next start that its offsets may have been passed by another broker's work. */
  set isProvisional(isProvisional: boolean) {
    if (isProvisional !== this.#isProvisional) this.#version++
    this.#isProvisional = isProvisional
  }

  offset(topic: string, partition: number): number {
    return this.#offsets.get(topic)?.get(partition) ?? 0
  }

  has(topic: string, partition: number): boolean {
    return this.#offsets.get(topic)?.has(partition) === true
  }

  /** Whether the file may have a higher offset for this log. */
  mayExceed(log: Log): boolean {
    const isFileBehind = this.#writtenVersion > 0 ? this.#version !== this.#writtenVersion : this.#version > 1
    return isFileBehind || this.offset(log.topic, log.partition) > (this.#offsetOf(log) ?? 0)
  }

  /** Whether the file may still have lines of logs that are gone. */
  get hasDeletedLines(): boolean {
    return this.#deleted.size > 0
  }

  *entries(): Generator<[topic: string, partition: number, offset: number]> {
    for (const [topic, partitions] of this.#offsets) {
      for (const [partition, offset] of partitions) yield [topic, partition, offset]
    }
  }

  /** Drops the lines of logs whose directory is missing: removed, or deleted just before a crash. */
  retain(hasDirectory: (name: string) => boolean): void {
    for (const [topic, partitions] of [...this.#offsets]) {
      for (const partition of [...partitions.keys()]) {
        if (!hasDirectory(partitionDirectoryName(topic, partition))) this.forget(topic, partition)
      }
    }
  }

  get name(): string {
    return this.#name
  }

  /** For a log that is not open. */
  set(topic: string, partition: number, offset: number): void {
    this.#offsets.set(topic, (this.#offsets.get(topic) ?? new Map()).set(partition, offset))
    this.#changed(topic)
  }

  /** Durably lowers the offset of a log that is not open. After a DiskError, the next call writes the file again. */
  lower(topic: string, partition: number, offset: number): void {
    const formerOffset = this.offset(topic, partition)
    if (formerOffset <= offset) return
    this.set(topic, partition, offset)
    try {
      this.write([])
    } catch (error) {
      this.set(topic, partition, formerOffset)
      throw error
    }
  }

  /** The log is gone. */
  forget(topic: string, partition: number): void {
    const partitions = this.#offsets.get(topic)
    // Even if the map has no line, the file may have one until it is up to date.
    if (partitions?.delete(partition) !== true && this.#version === this.#writtenVersion) return
    if (partitions?.size === 0) this.#offsets.delete(topic)
    this.#changed(topic)
    this.#deleted.set(partitionDirectoryName(topic, partition), this.#version)
  }

  /** Removes a deleted log's line from the file before a new log takes its name. Throws DiskError. */
  purge(name: string): void {
    if (this.#deleted.has(name)) this.write([])
  }

  /** Durable at return, if there is anything to write. Throws DiskError. */
  write(logs: Iterable<Log>): void {
    this.#collect(logs)
    if (this.#version === this.#writtenVersion) return
    if (this.#later !== null) this.#later.isSuperseded = true
    replaceFile(this.#host.disk, this.#directory, this.#name, this.#text())
    this.#written(this.#version)
  }

  /** Resolves to null once the logs' current offsets are durable, or to the error that prevents it. */
  async persist(logs: Iterable<Log>): Promise<DiskError | null> {
    this.#collect(logs)
    const wanted = this.#version
    // The write in flight may hold an older version.
    while (this.#writtenVersion < wanted && !this.#isStopped) {
      const later = this.#later ?? this.#startLater()
      const error = await later.ended
      if (error !== null && later.version >= wanted && this.#writtenVersion < wanted) return error
    }
    return null
  }

  /** Writes nothing while another write is in flight: the next interval catches up. */
  writeLater(logs: Iterable<Log>, onFailed: (error: DiskError) => void): void {
    this.#collect(logs)
    if (this.#later !== null || this.#version === this.#writtenVersion) return
    this.#startLater().ended.then((error) => {
      if (error !== null) onFailed(error)
    })
  }

  #startLater(): BackgroundWrite {
    const path = join(this.#directory, this.#name)
    const chunks = [encoder.encode(this.#text())]
    const ended = replaceLater(this.#host.disk, path, NEXT_SUFFIX, chunks, () => !later.isSuperseded)
      .then(() => null, asDiskError)
      .then((error) => {
        this.#later = null
        if (error === null && !later.isSuperseded) this.#written(later.version)
        return error
      })
    const later: BackgroundWrite = { version: this.#version, isSuperseded: false, ended }
    this.#later = later
    return later
  }

  /** Afterwards no write is in flight, and only `write` replaces the file. */
  async stop(): Promise<void> {
    this.#isStopped = true
    if (this.#later === null) return
    this.#later.isSuperseded = true
    await this.#later.ended
  }

  /** Takes the log's current offset into the map. */
  update(log: Log): void {
    if (setOffset(this.#offsets, log.topic, log.partition, this.#offsetOf(log))) this.#changed(log.topic)
  }

  #collect(logs: Iterable<Log>): void {
    for (const log of logs) this.update(log)
  }

  #changed(topic: string): void {
    this.#texts.delete(topic)
    this.#version++
  }

  #text(): string {
    const texts = this.#isProvisional ? [`${PROVISIONAL} 0 0`] : []
    let lineCount = texts.length
    for (const [topic, partitions] of this.#offsets) {
      if (topic === METADATA_TOPIC || partitions.size === 0) continue
      let text = this.#texts.get(topic)
      if (text === undefined) {
        text = Array.from(partitions, ([partition, offset]) => `${topic} ${partition} ${offset}`).join('\n')
        this.#texts.set(topic, text)
      }
      texts.push(text)
      lineCount += partitions.size
    }
    return offsetCheckpointText(texts, lineCount)
  }

  #written(version: number): void {
    this.#writtenVersion = version
    for (const [name, without] of this.#deleted) if (without <= version) this.#deleted.delete(name)
  }
}

/** Sets a line, or removes it for null. Returns whether anything changed. */
function setOffset(offsets: OffsetCheckpoint, topic: string, partition: number, offset: number | null): boolean {
  let partitions = offsets.get(topic)
  if (partitions === undefined) {
    if (offset === null) return false
    partitions = new Map()
    offsets.set(topic, partitions)
  }
  if (offset === null) return partitions.delete(partition)
  if (partitions.get(partition) === offset) return false
  partitions.set(partition, offset)
  return true
}
