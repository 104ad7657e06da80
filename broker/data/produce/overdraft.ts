// How far a broker may go beyond milena.limit.storage.bytes. Producers are refused at the limit. Consumers still have
// to commit then, and replicas and delayed records to be completed, so these writes get a margin, and end with it.
//
// What clients store also stays in memory: groups, offsets, transactions, producers and segments. A broker whose heap
// they have filled could never start again, so the same writes end at milena.limit.heap.bytes.
//
// Each kind of state has its own part of the room, so that one cannot starve another. New groups and transactional ids
// are refused before that part is full, which leaves the rest to those that exist.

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
/** New state is refused from this fraction of its kind's room on, and from this fraction of the heap limit. */
const NEW_STATE_END = 0.75
/** A kind whose logs are below this fraction of the heap limit is not what has filled the heap. */
const SMALL_STATE = 1 / 128
/** In heap limits. Here even a small kind is refused, because members take memory before they are in a log. */
const HEAP_CEILING = 1.2
const HEAP_STAGES = [0, NEW_STATE_END, 1, HEAP_CEILING]
/** A collection stops the broker for up to seconds, so one that has not made room is repeated only after this time. */
const FULL_COLLECTION_INTERVAL_MS = 30_000
/** After a collection that has made room, the next one waits this many times as long as that one took. */
const COLLECTION_SPACING = 10
const PURGE_INTERVAL_MS = 60_000
/** A smaller active segment is not worth a roll. */
const MIN_ROLLED_SIZE = 8 * 1024

/** Tombstones still wait for replicas that are away, and for coordinators that are loading. */
const URGENT = { minCleanableDirtyRatio: 0, deleteRetentionMs: 10_000 }
/** The kinds of state by their topics, with their parts of the room. */
const KINDS: ReadonlyMap<string, { readonly name: string; readonly part: number }> = new Map([
  [GROUP_TOPIC, { name: 'groups and their offsets', part: 0.5 }],
  [TRANSACTION_TOPIC, { name: 'transactional ids', part: 0.25 }],
  [SHARE_TOPIC, { name: 'the delivery states of share groups', part: 0.25 }],
])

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
  readonly #stateSizes = new Map<string, number>()
  #sizeSinceHeapCheck = 0
  #purgedAtMs = 0
  #heapLimit = Number.POSITIVE_INFINITY
  /** The last of HEAP_STAGES that the heap has reached. */
  #heapStage = 0
  #lastCollection = { stage: 0, endMs: Number.NEGATIVE_INFINITY, durationMs: 0 }

  constructor(options: OverdraftOptions, limit: number) {
    this.#options = options
    this.#limit = limit
    this.#marginSize = Math.max(MIN_MARGIN_SIZE, limit * MARGIN)
  }

  refusal(topic: string): string | null {
    const isFull = this.#size >= this.#limit + CEILING * this.#marginSize
    // Groups and topics can be deleted only while the internal logs take records.
    if (!(isFull || this.#heapStage >= 1) || isInternalTopic(topic) || topic === METADATA_TOPIC) return null
    return isFull ? `the broker is far beyond its storage of ${this.#limit} bytes` : "the broker's memory is full"
  }

  stateRefusal(topic: string, isNew: boolean): string | null {
    const kind = KINDS.get(topic)
    if (kind === undefined) return null
    const size = this.#stateSizes.get(topic) ?? 0
    const end = isNew ? NEW_STATE_END : 1
    const heapEnd = size < SMALL_STATE * this.#heapLimit ? HEAP_CEILING : end
    if (this.#heapStage >= heapEnd) return `the broker's memory has no more room for ${kind.name}`
    const isMarginUsed = this.#size >= this.#limit + this.#marginSize
    const room = isMarginUsed ? this.#marginSize : Math.max(this.#marginSize, this.#limit * MAX_STATE)
    const maxSize = Math.floor(end * kind.part * room)
    return size < maxSize ? null : `${kind.name} have used up their ${maxSize} bytes of the broker's storage`
  }

  charge(topic: string, size: number): void {
    if (topic === METADATA_TOPIC) return
    this.#size += size
    if (!KINDS.has(topic)) return
    this.#stateSizes.set(topic, (this.#stateSizes.get(topic) ?? 0) + size)
    this.#sizeSinceHeapCheck += size
    if (this.#sizeSinceHeapCheck >= HEAP_CHECK_SIZE) this.#checkHeap()
  }

  /** `size` is that of all `logs`. Throws DiskError. */
  onMeasured(logs: readonly Log[], size: number): void {
    this.#size = size
    this.#checkHeap()
    const nowMs = this.#options.host.clock.monotonic()
    const mayPurge = nowMs - this.#purgedAtMs >= PURGE_INTERVAL_MS
    for (const [topic, { part }] of KINDS) {
      const ofKind = logs.filter((log) => log.topic === topic)
      const stateSize = ofKind.reduce((sum, log) => sum + log.size, 0)
      this.#stateSizes.set(topic, stateSize)
      const reason = this.stateRefusal(topic, true)
      if (reason !== null) this.#options.warn(`new state is refused: ${reason}`, { size, stateSize })
      const isUrgent = reason !== null || stateSize >= (part * this.#marginSize) / 2
      for (const log of ofKind) this.#fitCompaction(log, isUrgent)
      if (reason === null || !mayPurge) continue
      this.#purgedAtMs = nowMs
      for (const log of ofKind) askForPurging(log)
    }
  }

  /** Compaction usually skips the active segment, waits until half of a log is new, and keeps tombstones for a day. */
  #fitCompaction(log: Log, isUrgent: boolean): void {
    const { minCleanableDirtyRatio, deleteRetentionMs } = isUrgent
      ? URGENT
      : this.#options.config.logConfigFor(log.topic)
    if (log.config.minCleanableDirtyRatio !== minCleanableDirtyRatio) {
      log.config = { ...log.config, minCleanableDirtyRatio, deleteRetentionMs }
    }
    const leastSize = this.stateRefusal(log.topic, false) !== null ? 1 : Math.max(MIN_ROLLED_SIZE, log.size / 4)
    if (isUrgent && log.segments.at(-1)!.size >= leastSize) log.roll()
  }

  #checkHeap(): void {
    const { host, config } = this.#options
    const { heap, clock } = host
    const limit = config.get('milena.limit.heap.bytes')
    this.#sizeSinceHeapCheck = 0
    if (limit === null || heap === undefined) return
    const stageNow = () => HEAP_STAGES.findLast((stage) => heap.oldSize() >= stage * limit) ?? 0
    this.#heapLimit = limit
    this.#heapStage = stageNow()
    // Garbage must not keep the broker closed, and one that refuses its clients has no other reason to collect it.
    const last = this.#lastCollection
    const waitMs = this.#heapStage > last.stage ? last.durationMs * COLLECTION_SPACING : FULL_COLLECTION_INTERVAL_MS
    const startMs = clock.monotonic()
    if (this.#heapStage === 0 || startMs < last.endMs + waitMs) return
    heap.collect()
    const endMs = clock.monotonic()
    this.#heapStage = stageNow()
    this.#lastCollection = { stage: this.#heapStage, endMs, durationMs: endMs - startMs }
  }
}

/** Tombstones go in a later round of compaction, which a log that takes little or nothing new would never get. */
function askForPurging(log: Log): void {
  if (log.segments.at(-1)!.size > 0) log.roll()
  log.wantsPurging = true
}
