// How far a broker may go beyond milena.limit.storage.bytes. Producers are refused at the limit. Consumers still have
// to commit then, and replicas and delayed records to be completed, so these writes get a margin, and end with it.
//
// What clients store also stays in memory: groups, offsets, transactions, producers and segments. A broker whose heap
// they have filled could never start again, so the same writes end at milena.limit.heap.bytes.

import type { Host } from '../../../host/host.ts'
import {
  GROUP_TOPIC,
  isInternalTopic,
  METADATA_TOPIC,
  SHARE_TOPIC,
  TRANSACTION_TOPIC,
} from '../../../protocol/internal-topics.ts'
import type { AppendLimit } from '../../../storage/limits/append-limit.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'

const MEBIBYTE = 1024 * 1024
/** Parts of the limit: the margin for the coordinators' state, and the most that this state may take. */
const MARGIN = 0.1
const MAX_STATE = 0.5
const MIN_MARGIN_SIZE = 4 * MEBIBYTE
/** In margins. Replicas go on after the state has been refused. */
const CEILING = 2.5
/** Offsets take ten times as much in the heap as in a log, so the heap is looked at after this many appended bytes. */
const HEAP_CHECK_SIZE = MEBIBYTE
/** A collection stops the broker for up to seconds, so one that has not made room is repeated only after this time. */
const FULL_COLLECTION_INTERVAL_MS = 30_000
/** After a collection that has made room, the next one waits this many times as long as that one took. */
const COLLECTION_SPACING = 10
const PURGE_INTERVAL_MS = 60_000
/** A smaller active segment is not worth a roll. */
const MIN_ROLLED_SIZE = 8 * 1024

/** Tombstones still wait for replicas that are away, and for coordinators that are loading. */
const URGENT = { minCleanableDirtyRatio: 0, deleteRetentionMs: 10_000 }
const STATE_TOPICS: ReadonlySet<string> = new Set([GROUP_TOPIC, TRANSACTION_TOPIC, SHARE_TOPIC])

export interface OverdraftOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly warn: (message: string, fields: Record<string, unknown>) => void
}

export class Overdraft implements AppendLimit {
  readonly #options: OverdraftOptions
  readonly #limit: number
  readonly #marginSize: number
  /** As measured, with what has been appended since. */
  #size = 0
  #stateSize = 0
  #sizeSinceHeapCheck = 0
  #purgedAtMs = 0
  #isHeapFull = false
  #nextCollectionAtMs = Number.NEGATIVE_INFINITY

  constructor(options: OverdraftOptions, limit: number) {
    this.#options = options
    this.#limit = limit
    this.#marginSize = Math.max(MIN_MARGIN_SIZE, limit * MARGIN)
  }

  refusal(topic: string): string | null {
    const isFull = this.#size >= this.#limit + CEILING * this.#marginSize
    // Groups and topics can be deleted only while the internal logs take records.
    if (!(isFull || this.#isHeapFull) || isInternalTopic(topic) || topic === METADATA_TOPIC) return null
    return isFull ? `the broker is far beyond its storage of ${this.#limit} bytes` : "the broker's memory is full"
  }

  refusesState(): boolean {
    if (this.#isHeapFull) return true
    if (this.#stateSize < this.#marginSize) return false
    return this.#stateSize >= this.#limit * MAX_STATE || this.#size >= this.#limit + this.#marginSize
  }

  charge(topic: string, size: number): void {
    if (topic === METADATA_TOPIC) return
    this.#size += size
    if (!STATE_TOPICS.has(topic)) return
    this.#stateSize += size
    this.#sizeSinceHeapCheck += size
    if (this.#sizeSinceHeapCheck >= HEAP_CHECK_SIZE) this.#checkHeap()
  }

  /** `size` is that of all `logs`. Throws DiskError. */
  onMeasured(logs: readonly Log[], size: number): void {
    const stateLogs = logs.filter(({ topic }) => STATE_TOPICS.has(topic))
    this.#size = size
    this.#stateSize = stateLogs.reduce((sum, log) => sum + log.size, 0)
    this.#checkHeap()
    if (this.refusesState()) {
      const fields = { size, stateSize: this.#stateSize, limit: this.#limit, isHeapFull: this.#isHeapFull }
      this.#options.warn('groups and transactions have no room, and are refused', fields)
      this.#askForPurging(stateLogs)
    }
    for (const log of stateLogs) this.#fitCompaction(log, this.#stateSize >= this.#marginSize / 2)
  }

  /** Compaction usually skips the active segment, waits until half of a log is new, and keeps tombstones for a day. */
  #fitCompaction(log: Log, isUrgent: boolean): void {
    const { minCleanableDirtyRatio, deleteRetentionMs } = isUrgent
      ? URGENT
      : this.#options.config.logConfigFor(log.topic)
    if (log.config.minCleanableDirtyRatio !== minCleanableDirtyRatio) {
      log.config = { ...log.config, minCleanableDirtyRatio, deleteRetentionMs }
    }
    const leastSize = this.refusesState() ? 1 : Math.max(MIN_ROLLED_SIZE, log.size / 4)
    if (isUrgent && log.segments.at(-1)!.size >= leastSize) log.roll()
  }

  /** Tombstones go in a later round of compaction, which a log that takes nothing new would never get. */
  #askForPurging(logs: readonly Log[]): void {
    const nowMs = this.#options.host.clock.monotonic()
    if (nowMs - this.#purgedAtMs < PURGE_INTERVAL_MS) return
    this.#purgedAtMs = nowMs
    for (const log of logs) log.wantsPurging = true
  }

  #checkHeap(): void {
    const { host, config } = this.#options
    const { heap, clock } = host
    const limit = config.get('milena.limit.heap.bytes')
    this.#sizeSinceHeapCheck = 0
    if (limit === null || heap === undefined) return
    // Garbage must not keep the broker closed, and one that refuses its clients has no other reason to collect it.
    const startMs = clock.monotonic()
    if (heap.oldSize() >= limit && startMs >= this.#nextCollectionAtMs) {
      heap.collect()
      const endMs = clock.monotonic()
      const waitMs = heap.oldSize() >= limit ? FULL_COLLECTION_INTERVAL_MS : (endMs - startMs) * COLLECTION_SPACING
      this.#nextCollectionAtMs = endMs + waitMs
    }
    this.#isHeapFull = heap.oldSize() >= limit
  }
}
