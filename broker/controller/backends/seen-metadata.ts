// What a broker has seen of the metadata, in this process and in earlier ones. It decides which metadata the broker
// accepts, and keeps the files of metadata-copy.ts up to date.

import type { Host, Timer } from '../../../host/host.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { replaceFile } from '../../../storage/checkpoint.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { METADATA_COPY } from '../../../storage/file-names.ts'
import { continues, positionOf, type Seen, stalenessOf, supersedingRestore, termsOf } from '../../metadata/history.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { LogMark } from '../../metadata/observer.ts'
import { OutageLog } from '../../metadata/outage-log.ts'
import { writeSnapshotFile } from '../log/snapshot-file.ts'
import { partitionsOf } from '../partitions/partition-change.ts'
import {
  CONTROLLER_COPY,
  type CopyMark,
  copyOf,
  encodeCopy,
  imageOf,
  METADATA_POSITION,
  readBrokerFiles,
  replacedName,
  type StoredCopy,
} from './metadata-copy.ts'
import { isForkOf } from './recovery/choice.ts'

/** The delay between a change and the write of the copy. It grows with the copy, which bounds the share of CPU time. */
const MIN_DELAY_MS = 1000
const BYTES_PER_MS = 200
/** The changes of this time share one write of the position. */
const POSITION_DELAY_MS = 20
const RETRY_MS = 10_000

export const RECOVER = 'run milena metadata recover, as docs/guides/recover.md says'

/** `endOffset` is that of a node's copy, or null if it has none. */
export const copyText = (endOffset: number | null): string =>
  endOffset === null
    ? 'this node has no copy of the metadata'
    : `this node's copy of the metadata ends at offset ${endOffset}`

export const restoreAdvice = (endOffset: number | null): string =>
  `${copyText(endOffset)}; ${endOffset === null ? '' : 'to write it back, '}${RECOVER}, and then restart this node`

interface Node {
  readonly nodeId: number
  readonly hostOf: (part: 'metadata') => Host
  readonly shutdownHooks: (() => void | Promise<void>)[]
}

interface Storage {
  readonly clusterId: string
  readonly directories: readonly LogDirectory[]
  readonly first: LogDirectory
}

export class SeenMetadata implements Seen {
  readonly nodeId: number
  copied: CopyMark | null
  applied: CopyMark | null
  /** The broker had a copy at its start, and the metadata has every change that it has ever seen. */
  isContinuous = false
  readonly #host: Host
  readonly #brokerId: number
  readonly #storage: Storage
  readonly #copy: DelayedFile
  readonly #positions: readonly DelayedFile[]
  #hasAdopted = false
  /** Otherwise a restart would let an empty node vouch for whatever metadata it has found. */
  #isBorrowed: boolean
  /** The file does not give this node a vote yet (assembly/lone-start.ts). */
  #lacksVote: boolean
  #last: { readonly image: MetadataImage; readonly mark: CopyMark } | null = null

  /** `isController`: the metadata log is on this node. Such a node writes its position only with its copy. */
  constructor({ hostOf, nodeId, shutdownHooks }: Node, storage: Storage, isController = false) {
    const host = hostOf('metadata')
    this.#host = host
    this.#brokerId = nodeId
    this.#storage = storage
    this.nodeId = nodeOf(nodeId)
    const { copy, applied } = this.#readFiles()
    this.copied = copy?.mark ?? null
    this.applied = applied
    this.#isBorrowed = copy === null || copy.mark.isBorrowed === true
    this.#lacksVote = this.#isBorrowed
    const positionDelayMs = isController ? MIN_DELAY_MS : POSITION_DELAY_MS
    this.#copy = new DelayedFile(host, storage.first, isController ? CONTROLLER_COPY : METADATA_COPY, MIN_DELAY_MS)
    this.#positions = storage.directories.map((one) => new DelayedFile(host, one, METADATA_POSITION, positionDelayMs))
    shutdownHooks.push(() => this.flush())
  }

  /** Whether a start of this broker may use the image. A running broker accepts only one that continues its own. */
  readonly accepts = (image: MetadataImage): boolean => stalenessOf(image, this) === null

  /** For the operator. */
  get description(): string {
    return copyText(this.copied?.endOffset ?? null)
  }

  /** The metadata continues a copy that the broker had before its start, and that was once confirmed. */
  get hasOwnCopy(): boolean {
    return this.isContinuous && !this.#isBorrowed
  }

  /** The other nodes or the operator have confirmed the metadata, so the copy counts as this broker's own. */
  confirm(): void {
    if (!this.#isBorrowed) return
    this.#isBorrowed = false
    if (this.#last !== null) this.#writeCopy(this.#last.image, this.#last.mark)
  }

  /** The first call must come before any log is opened, and may throw DiskError. */
  update(image: MetadataImage, mark: LogMark & Pick<CopyMark, 'controllers' | 'etcdPrefix'>): void {
    if (!this.#hasAdopted) this.#adopt(image)
    this.#hasAdopted = true
    const seen = { ...mark, ...positionOf(image), clusterId: this.#storage.clusterId, brokerId: this.#brokerId }
    this.copied = seen
    this.applied = seen
    this.#writeCopy(image, seen)
    for (const file of this.#positions) file.update(async () => ({ mark: seen, snapshot: new Uint8Array(0) }))
  }

  /** Resolves when the last update is on disk, or its failure is logged. */
  async flush(): Promise<void> {
    await Promise.all([this.#copy, ...this.#positions].map((file) => file.flush()))
  }

  #writeCopy(image: MetadataImage, mark: CopyMark): void {
    this.#last = { image, mark }
    this.#copy.update(() => copyOf(this.#host, image, { ...mark, isBorrowed: this.#isBorrowed || undefined }))
    if (!this.#lacksVote || this.#isBorrowed || image.brokers.size < 2) return
    // After a power failure, a majority may need this node's vote.
    this.#lacksVote = false
    this.#copy.flushUntilWritten()
  }

  #readFiles() {
    const { directories, clusterId } = this.#storage
    const paths = directories.map(({ path }) => path)
    return readBrokerFiles(this.#host, paths, clusterId)
  }

  /** Leaves behind what a restore has given up. */
  #adopt(image: MetadataImage): void {
    const { copied, applied } = this
    const isContinued = applied === null || continues(image, applied)
    this.isContinuous = copied !== null && isContinued
    // A broker can serve a fork and crash before it has written any position, so without one every restore counts.
    const restores = termsOf(image).filter(({ offset }) => offset >= (applied?.endOffset ?? 0))
    const isForked = restores.some(({ restore }) => restore?.forkedIds.includes(this.#brokerId))
    if (isForked) this.#distrustReplicas(image)
    if (isContinued) return
    const { disk, logger } = this.#host
    const copy = copied === null || continues(image, copied) ? null : this.#readFiles().copy
    const keptAs = copy && replacedName(copy.mark)
    if (copy !== null) replaceFile(disk, this.#storage.first.path, keptAs!, encodeCopy(copy))
    logger.warn('the metadata was restored without some changes that this node has seen', { keptAs })
    const restore = supersedingRestore(image, applied, this.nodeId)
    const isUnheard = copy !== null && restore?.withoutIds.includes(this.nodeId) === true
    if (!isForked && isUnheard && isForkOf(imageOf(copy), image)) this.#distrustReplicas(image)
  }

  /** Replicas compare their logs by leader epochs, and would not notice that two histories have used the same ones. */
  #distrustReplicas(image: MetadataImage): void {
    const shared = [...partitionsOf(image)].filter(({ partition }) => partition.replicas.length > 1)
    for (const directory of this.#storage.directories) {
      const here = shared.filter(({ topic, index }) => directory.holdsLog(topic.name, topic.id, index))
      directory.distrust(here.map(({ topic, index }) => ({ topic: topic.name, partition: index })))
      const fields = { count: here.length, in: directory.path }
      this.#host.logger.warn(
        'replicas that have served other metadata are set aside if another replica can lead',
        fields,
      )
    }
  }
}

/** A file that is replaced some time after each change. A write that fails is repeated. */
class DelayedFile {
  readonly #host: Host
  readonly #directory: LogDirectory
  readonly #name: string
  readonly #minDelayMs: number
  readonly #outage: OutageLog
  #unwritten: (() => Promise<StoredCopy>) | null = null
  #timer: Timer | null = null
  #retry: Timer | null = null
  #writing: Promise<void> = Promise.resolve()
  #size = 0

  constructor(host: Host, directory: LogDirectory, name: string, minDelayMs: number) {
    this.#host = host
    this.#directory = directory
    this.#name = name
    this.#minDelayMs = minDelayMs
    const what = `the ${name === METADATA_POSITION ? 'position in' : 'copy of'} the metadata`
    this.#outage = new OutageLog(host, {
      job: `writing ${what}`,
      failing: `${what} cannot be written`,
      recovered: `${what} is written again`,
    })
  }

  update(content: () => Promise<StoredCopy>): void {
    this.#unwritten = content
    const delayMs = Math.max(this.#minDelayMs, this.#size / BYTES_PER_MS)
    this.#timer ??= this.#host.timers.after(delayMs, () => this.flushUntilWritten())
  }

  flushUntilWritten(): void {
    void this.flush()
    this.#retry = this.#host.timers.after(RETRY_MS, () => {
      if (this.#unwritten !== null && this.#timer === null) this.flushUntilWritten()
    })
  }

  flush(): Promise<void> {
    this.#retry?.cancel()
    this.#timer?.cancel()
    this.#timer = null
    this.#writing = this.#writing.then(() => this.#write())
    return this.#writing
  }

  async #write(): Promise<void> {
    const content = this.#unwritten
    if (content === null || this.#directory.isOffline) return
    const bytes = encodeCopy(await content())
    this.#size = bytes.length
    const error = await new Promise<Error | null>((done) => {
      writeSnapshotFile(this.#host.disk, this.#directory.path, this.#name, [bytes], done)
    })
    if (error !== null) return this.#outage.failed(error.message)
    if (this.#unwritten === content) this.#unwritten = null
    this.#outage.succeeded()
  }
}
