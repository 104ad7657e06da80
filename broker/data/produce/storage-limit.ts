// milena.limit.storage.bytes: the limit for all logs of a broker together. At the limit producers are refused. With the
// policy `delete` the oldest segments go first. A follower asks its leader to delete them, and then follows as usual,
// so that all replicas start at the same offset. Under a leader that cannot be asked, such as Kafka,
// it deletes its own copy. overdraft.ts bounds the writes that go on at the limit.

import { DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import { RateLimitedLog } from '../../../host/logging/rate-limited-log.ts'
import { every } from '../../../host/scheduling/every.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { int32, int64, uuid, versions } from '../../../protocol/schema.ts'
import { segmentOverhead } from '../../../storage/limits/append-limit.ts'
import type { Log } from '../../../storage/log/log.ts'
import { lastTime } from '../../../storage/log/removal/retention.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { type PrivateCalls, privateCall, UNKNOWN_CALL } from '../../network/peers/private-calls.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { Overdraft } from './overdraft.ts'

/** Parts of the limit. */
const DELETE_FROM = 0.95
const DELETE_TO = 0.85
/** The measurement finds what followers have copied and what was deleted. Producers' bytes count as they arrive. */
const MEASURE_INTERVAL_MS = 1000
const MIN_MEASURE_INTERVAL_MS = 50
const CALL_TIMEOUT_MS = 5000

/** From a follower at its limit to the leader in this epoch. The next measurement repeats a call that had no effect. */
const DeleteOldest = privateCall(
  'DeleteOldest',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), index: int32(), leaderEpoch: int32(), endOffset: int64() },
  {},
)

export interface StorageLimitOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly replicas: Pick<ReplicaManager, 'directories' | 'partition' | 'partitionById'>
  readonly calls: PrivateCalls
}

/** The part of a log that deleting one more segment removes. */
interface Piece {
  readonly log: Log
  readonly endOffset: number
  readonly size: number
  readonly timeMs: number
}

export class StorageLimit {
  readonly #options: StorageLimitOptions
  #log: RateLimitedLog | null = null
  #limit: number | null = null
  #overdraft: Overdraft | null = null
  #timer: Timer | null = null
  #measuredSize = 0
  #addedSize = 0
  #measuredAtMs = 0
  /** The logs whose leaders have been asked to delete, and have not responded yet. */
  readonly #asked = new Set<Log>()

  constructor(options: StorageLimitOptions) {
    this.#options = options
    this.#configure()
    options.metadata.subscribe(() => this.#configure())
    options.calls.serve(DeleteOldest, ({ topicId, index, leaderEpoch, endOffset }) => {
      const partition = options.replicas.partitionById(topicId, index)
      if (partition?.isLeader && partition.leaderEpoch === leaderEpoch) {
        const offset = Math.min(Number(endOffset), partition.highWatermark)
        if (offset > partition.log.logStartOffset) partition.deleteRecordsBefore(offset)
      }
      return {}
    })
  }

  /** Charges a producer's batch. Returns why it is refused, or null. */
  admit(size: number): string | null {
    const limit = this.#limit
    if (limit === null) return null
    const isDue = () => this.#options.host.clock.monotonic() - this.#measuredAtMs >= MIN_MEASURE_INTERVAL_MS
    if (this.#measuredSize + this.#addedSize >= limit * DELETE_FROM && isDue()) this.#measure(limit)
    if (this.#measuredSize + (this.#deletes ? 0 : this.#addedSize) >= limit) {
      return `The broker's storage of ${limit} bytes is full: delete records or topics, or extend the storage`
    }
    this.#addedSize += size
    return null
  }

  stop(): void {
    this.#timer?.cancel()
    this.#log?.flush()
  }

  get #deletes(): boolean {
    return this.#options.config.get('milena.limit.storage.policy') === 'delete'
  }

  #configure(): void {
    const { config, host } = this.#options
    const limit = config.get('milena.limit.storage.bytes')
    if (limit === this.#limit) return
    this.#limit = limit
    this.#timer?.cancel()
    const warn = this.#warn.bind(this)
    this.#overdraft = limit === null ? null : new Overdraft({ host, config, warn }, limit)
    for (const { space } of this.#options.replicas.directories) space.limit = this.#overdraft
    if (limit === null) return
    this.#timer = every(host.timers, MEASURE_INTERVAL_MS, () => this.#measure(limit))
    this.#measure(limit)
  }

  #measure(limit: number): void {
    const { host, replicas } = this.#options
    const directories = replicas.directories.filter(({ isOffline }) => !isOffline)
    const logs = directories.flatMap((directory) => [...directory.logs()]).filter((log) => !log.isEnding)
    this.#measuredAtMs = host.clock.monotonic()
    try {
      const sizeOnDisk = logs.reduce((all, log) => all + log.size + (log.segments.length - 1) * overheadOf(log), 0)
      let size = sizeOnDisk < limit * DELETE_FROM ? sizeOnDisk : sum(logs.flatMap(piecesOf))
      if (size >= limit * DELETE_FROM && this.#deletes) size -= this.#deleteOldest(logs, size - limit * DELETE_TO)
      if (size < sizeOnDisk) for (const directory of directories) directory.applyRetention()
      if (size >= limit) this.#warn('the storage limit is reached, and producers are refused', { size, limit })
      this.#measuredSize = size
      this.#addedSize = 0
      this.#overdraft?.onMeasured(logs, size)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#warn('the size of the logs cannot be measured', { error: error.message })
    }
  }

  /** Returns the size of what it has deleted. */
  #deleteOldest(logs: readonly Log[], wantedSize: number): number {
    const { configs } = this.#options.metadata.image
    const isDeletable = ({ topic, config }: Log) =>
      config.cleanupPolicy.includes('delete') && !isInternalTopic(topic) && delayTargetOf(configs, topic) === null
    // The limit and its policy may come from old metadata. A tiered log loses only what the bucket has.
    const isHeld = ({ topic, config }: Log) =>
      !config.isTiered && !this.#options.config.confirmation.mayDelete('records', topic)
    const pieces = logs.filter((log) => isDeletable(log) && !isHeld(log)).flatMap(piecesOf)
    const endOffsets = new Map<Log, number>()
    let size = 0
    let keptSize = 0
    for (const { log, endOffset, size: pieceSize } of pieces.sort((a, b) => a.timeMs - b.timeMs)) {
      if (size >= wantedSize) break
      const partition = this.#options.replicas.partition(log.topic, log.partition)
      if (endOffset > log.highWatermark || !(partition?.leader ?? partition?.follower)) continue
      // The active segment would otherwise stay, with the records that are appended next.
      if (endOffset > log.segments.at(-1)!.baseOffset) log.roll()
      if (partition.isLeader) partition.deleteRecordsBefore(endOffset)
      else endOffsets.set(log, endOffset)
      size += pieceSize
      // A tiered log keeps what is not uploaded, which only its leader knows. Newer records do not go in its place.
      if (log.config.isTiered && endOffset > log.logStartOffset) keptSize += pieceSize
    }
    size -= keptSize
    for (const [log, endOffset] of endOffsets) void this.#askLeader(log, endOffset)
    if (size > 0) this.#warn('the oldest records are deleted, because the storage limit is near', { size })
    return size
  }

  async #askLeader(log: Log, endOffset: number): Promise<void> {
    const { replicas, calls, metadata } = this.#options
    if (this.#asked.has(log)) return
    const follower = replicas.partition(log.topic, log.partition)!.follower!
    const { topicId, index, leaderId, leaderEpoch } = follower
    const leader = metadata.image.brokers.get(leaderId)
    const isKafka = leader !== undefined && !isMilena(leader)
    const request = { topicId, index, leaderEpoch, endOffset: BigInt(endOffset) }
    this.#asked.add(log)
    const response = isKafka ? UNKNOWN_CALL : await calls.attempt(leaderId, DeleteOldest, request, CALL_TIMEOUT_MS)
    this.#asked.delete(log)
    if (response === UNKNOWN_CALL && !follower.hasEnded) follower.followLogStart(endOffset)
  }

  #warn(message: string, fields: Record<string, unknown>): void {
    const { logger, timers } = this.#options.host
    this.#log ??= new RateLimitedLog(logger, timers)
    this.#log.write('warn', message, '', fields)
  }
}

const sum = (items: readonly { readonly size: number }[]): number => items.reduce((all, { size }) => all + size, 0)

/** The overhead of each segment but the active one. The number of partitions has a limit of its own. */
const overheadOf = (log: Log): number => (log.segments.length > 1 ? segmentOverhead(log.producers.snapshotSize) : 0)

/** Without the segments below the log start offset. The times never decrease, so sorting keeps a log's order. */
function piecesOf(log: Log): Piece[] {
  const { segments } = log
  const overhead = overheadOf(log)
  let timeMs = 0
  return segments.flatMap((segment, index) => {
    const endOffset = segments[index + 1]?.baseOffset ?? log.logEndOffset
    if (endOffset <= log.logStartOffset) return []
    if (segment.size > 0) timeMs = Math.max(timeMs, lastTime(segment))
    return { log, endOffset, size: segment.size + (index < segments.length - 1 ? overhead : 0), timeMs }
  })
}
