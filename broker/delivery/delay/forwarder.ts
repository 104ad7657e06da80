// Moves records from a partition that this node leads to a target partition, exactly once.
//
//   claim ──▶ repeat the stored intent ──▶ select ──▶ commit cursor and intent ──▶ append to the target ──┐
//                                            ▲          (moves-store.ts)            (append-moved.ts)     │
//                                            └────────────────────────────────────────────────────────────┘
//
// A batch is appended only after its intent is committed, and the next intent is written only after the batch is. So a
// fenced forwarder can append nothing that its successor does not append too, and the target drops the second copy.

import { earliestTime } from '../../../host/earliest-time.ts'
import type { Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { type MemoryPool, PoolHolder } from '../../../host/memory/memory-pool.ts'
import { randomUuid } from '../../../host/random/random-uuid.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatchWithin } from '../../../protocol/records/builder.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import { ClaimMove, WriteMove } from '../../coordinator/moves/calls.ts'
import {
  decodeProgress,
  encodeProgress,
  type Intent,
  moveKey,
  NO_PROGRESS,
  type Progress,
  withinLog,
} from '../../coordinator/moves/progress.ts'
import type { Partition } from '../../replication/partition.ts'
import type { PartitionWatcher } from '../../replication/waiting/watchers.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'
import { signedIdRetentionMs } from '../cancel/configs.ts'
import { SEARCH_ENDED } from '../copy/calls.ts'
import type { Reservation } from '../copy/copy-memory.ts'
import { MAX_SPAN } from '../copy/target.ts'
import { AppendMoved, INTENT_LAPSED, ReadTargetEnd, type WaitingKeysResult, waitingKeysResult } from './calls.ts'
import { type DueEntry, isMoved } from './due-heap.ts'
import { InletSelector } from './inlet-selector.ts'
import type { DelayParts } from './parts.ts'
import { type Selector, Step } from './selector.ts'
import { recordsAt } from './source-log.ts'
import { WaitingKeys } from './waiting-keys.ts'

const MAX_BATCH_SIZE = 1024 * 1024
/** How often a cursor that has moved is stored without an intent, which allows trimming. */
const CHECKPOINT_MS = 1_000
/** Timers run on the monotonic clock, so a step of the wall clock is noticed after this long. */
const MAX_SLEEP_MS = 1_000
const CALL_TIMEOUT_MS = 7_000
const RETRY = { firstMs: 5, maxMs: 1_000 }
/** A batch that has waited is built again. A delayed record's retention would otherwise pass during an outage. */
const MAX_BATCH_AGE_MS = 10_000
/** A new producer id is taken before the sequence could wrap. */
const MAX_SEQUENCE = 2 ** 30

export interface Move {
  readonly source: Partition
  readonly target: { readonly name: string; readonly id: string; readonly index: number }
  readonly newSelector: (memory: PoolHolder) => Selector
  readonly onMoved: (step: Step) => void
}

interface Built {
  /** null if all the records have been deleted from a view's source. */
  readonly batch: Uint8Array | null
  readonly timestamp: number
}

/** The batch for the first attempt. Each further attempt builds its own, so that none is held between them. */
interface Prepared {
  built: Built | null
  readonly reservation: Reservation
}

export class Forwarder implements PartitionWatcher {
  waitIndex = -1
  readonly move: Move
  readonly leaderEpoch: number
  selector: Selector
  /** The last attempt at something has failed. */
  isRetrying = false
  /** Until then, `hasMoved` is false for the records of an earlier forwarder too. */
  hasResumed = false
  readonly #parts: DelayParts
  readonly #key: string
  readonly #warnings: LogRateLimiter
  readonly #keys: WaitingKeys
  readonly #indexMemory: PoolHolder
  readonly #cancelled: CancelledRecords
  #progress = NO_PROGRESS
  /** The latest progress that is known to be committed. */
  #committed = NO_PROGRESS
  #isStopped = false
  /** The source has changed since the last selection began. */
  #hasNews = false
  #wake: (() => void) | null = null
  #isSyncAwaited = false
  /** The records below this offset are to be dropped. */
  #discardEnd = 0
  /** The records below `agedEnd` have left the de-duplication window. Those below `end` were there at `atMs`. */
  #ages = { agedEnd: 0, end: 0, atMs: Number.NEGATIVE_INFINITY }

  constructor(parts: DelayParts, move: Move, pool: MemoryPool) {
    const { source, target } = move
    this.#parts = parts
    this.move = move
    this.leaderEpoch = source.leaderEpoch
    this.#indexMemory = new PoolHolder(pool)
    this.selector = move.newSelector(this.#indexMemory)
    this.#key = moveKey(source.topicId, source.index, target.id)
    this.#warnings = new LogRateLimiter(parts.host.clock)
    this.#cancelled = parts.shares.cancelledIn(source)
    this.#keys = new WaitingKeys(parts, source, this.#cancelled, new PoolHolder(pool))
    source.watch(this)
    void this.#run()
  }

  stop(): void {
    this.#isStopped = true
    this.move.source.unwatch(this)
    this.#indexMemory.close()
    this.#keys.memory.close()
    this.#wake?.()
  }

  onProgress(): void {
    this.#hasNews = true
    this.#wake?.()
  }

  /** Starts to drop the records below this offset that are not moved yet. Returns true once that is committed. */
  discardBefore(endOffset: number): boolean {
    if (this.#committed.cursor.floor >= endOffset) return true
    this.#discardEnd = Math.max(this.#discardEnd, Math.min(endOffset, this.move.source.committedOffset))
    this.onProgress()
    return false
  }

  /**
   * Cancels those of an inlet's records that wait. Returns true if all others are in the target, and false if the
   * caller has to ask again, because some are on their way or not indexed yet.
   */
  cancel(records: readonly Pick<DueEntry, 'due' | 'offset'>[]): boolean {
    const { selector } = this
    if (this.#isStopped || !(selector instanceof InletSelector)) return false
    const { cursor, index } = selector
    const isIndexed = (offset: number) => offset < cursor.seen && selector.hasIndexed(offset + 1)
    const waiting = records.filter((record) => isIndexed(record.offset) && !isMoved(cursor, record))
    this.#cancelled.add(waiting.map(({ offset }) => offset))
    for (const { due } of waiting) index.onCancelled(due)
    return records.every((record) => this.#cancelled.has(record.offset) || this.hasMoved(record))
  }

  /** Whether an inlet's record is known to be committed in the target, or dropped. */
  hasMoved(record: Pick<DueEntry, 'due' | 'offset'>): boolean {
    return isMoved(this.#keys.moved, record)
  }

  findWaiting(keyHashes: readonly number[], wantsLease: boolean): Promise<WaitingKeysResult> {
    return this.#keys.find(keyHashes, wantsLease).catch((error: unknown) => {
      if (this.#warnings.take()) {
        const fields = { source: this.move.source.topic, error: String(error) }
        this.#parts.host.logger.warn('delay: the keys of waiting records cannot be read', fields)
      }
      return waitingKeysResult(ErrorCode.KAFKA_STORAGE_ERROR)
    })
  }

  /** After a failure the selector may be ahead of what is stored, so the forwarder starts again from the claim. */
  async #run(): Promise<void> {
    await this.#untilWritten()
    for (const backoff = new Backoff(RETRY); !this.#isStopped;) {
      try {
        await this.#resume()
        await this.#moveRecords()
      } catch (error) {
        if (this.#isStopped) return
        this.#onFailure(error instanceof Error ? error.message : String(error), backoff.delayMs)
        this.selector = this.move.newSelector(this.#indexMemory)
        await sleep(this.#parts.host.timers, backoff.next())
      }
    }
  }

  /** Most inlets never get a record, and a claim costs a replicated write. The first forwarder creates the topic. */
  async #untilWritten(): Promise<void> {
    if (this.#parts.metadata.image.topics.byName(MOVES_TOPIC) === undefined) return
    while (!this.#isStopped && this.move.source.log.logEndOffset === 0) {
      this.#hasNews = false
      await this.#sleep(Infinity)
    }
  }

  async #resume(): Promise<void> {
    const { host, calls, metadata, moves } = this.#parts
    if (this.#cancelled.needsLoad) {
      await this.#untilDone('reading the cancellations', async () => ({ errorCode: await this.#cancelled.load() }))
    }
    const request = { key: this.#key, leaderEpoch: this.leaderEpoch, owner: randomUuid(host.random) }
    const { progress } = await this.#untilDone(`claiming its entry in ${MOVES_TOPIC}`, () => {
      if (metadata.image.topics.byName(MOVES_TOPIC) === undefined) void moves.topic.create()
      return calls.toLeader(MOVES_TOPIC, 0, ClaimMove, request, CALL_TIMEOUT_MS)
    })
    this.#progress = withinLog(decodeProgress(progress!), this.move.source)
    this.#onCommitted(this.#progress)
    const { cursor, intent } = this.#progress
    if (intent !== null) await this.#append(intent, MAX_BATCH_SIZE, null)
    this.#checkRunning()
    this.#keys.onMoved(cursor)
    this.hasResumed = true
    await this.selector.open(cursor, () => this.#isStopped)
  }

  async #targetEnd(): Promise<number> {
    const { name, id: topicId, index } = this.move.target
    const read = () => this.#parts.calls.toLeader(name, index, ReadTargetEnd, { topicId, index })
    return (await this.#untilDone('appending', read)).offset
  }

  async #moveRecords(): Promise<void> {
    const { host, config } = this.#parts
    let producer = { producerId: '', sequence: MAX_SEQUENCE }
    let checkpointAt = host.clock.monotonic() + CHECKPOINT_MS
    let hasMoved = true
    for (;;) {
      if (producer.sequence >= MAX_SEQUENCE) producer = { producerId: await this.#newProducerId(), sequence: 0 }
      this.#checkRunning()
      this.#hasNews = false
      this.#awaitSync()
      if (this.#discardEnd > this.#committed.cursor.floor) await this.#discard()
      this.#keys.onMoved(this.selector.cursor)
      const { maxMessageBytes } = config.logConfigFor(this.move.target.name)
      const step = new Step(Math.min(MAX_BATCH_SIZE, maxMessageBytes) - RECORDS)
      await this.selector.select(step)
      this.isRetrying = false
      if (step.offsets.length > 0) {
        const intent = { ...producer, offsets: step.offsets, targetOffset: await this.#targetEnd() }
        await this.#storeAndAppend(intent, step.size)
        producer.sequence += step.offsets.length
        this.move.onMoved(step)
        hasMoved = true
      }
      hasMoved ||= step.droppedCount > 0 || this.selector.cursor.seen > this.#progress.cursor.seen
      hasMoved ||= host.clock.monotonic() >= this.#forgetAtMs
      if (hasMoved && host.clock.monotonic() >= checkpointAt) {
        await this.#checkpoint()
        checkpointAt = host.clock.monotonic() + CHECKPOINT_MS
        hasMoved = false
      }
      const untilCheckpoint = (hasMoved ? checkpointAt : this.#forgetAtMs) - host.clock.monotonic()
      await this.#sleep(step.offsets.length > 0 ? 0 : Math.min(step.nextAt - earliestTime(host.clock), untilCheckpoint))
    }
  }

  /** The records below the floor count as moved, so a selector that starts from a higher floor does not know them. */
  async #discard(): Promise<void> {
    const { cursor } = this.selector
    const floor = Math.max(cursor.floor, this.#discardEnd)
    this.selector = this.move.newSelector(this.#indexMemory)
    await this.selector.open({ ...cursor, floor, seen: Math.max(cursor.seen, floor) }, () => this.#isStopped)
    this.#checkRunning()
    await this.#checkpoint()
  }

  async #checkpoint(): Promise<void> {
    this.selector.raiseFloor()
    await this.#store(null)
    this.#checkRunning()
    this.#age()
    const { logStartOffset } = this.move.source.log
    this.selector.trim(this.#cancelled.firstFrom(Math.max(this.#ages.agedEnd, this.#discardEnd, logStartOffset)))
  }

  /** A cancelled record and its cancellation are kept for as long as its de-duplication id may count. */
  #age(): void {
    const atMs = this.#parts.host.clock.monotonic()
    if ((this.#cancelled.offsets.length === 0 && this.#forgetAtMs === Infinity) || atMs < this.#periodEndMs) return
    this.#ages = { agedEnd: this.#ages.end, end: this.move.source.log.logEndOffset, atMs }
    if (this.selector instanceof InletSelector) this.selector.passed.endPeriod()
  }

  get #periodEndMs(): number {
    return this.#ages.atMs + signedIdRetentionMs(this.#parts.metadata.image, this.move.source.topic)
  }

  /** On the monotonic clock; Infinity if no cancellation waits for that. */
  get #forgetAtMs(): number {
    return this.selector instanceof InletSelector && !this.selector.passed.isEmpty ? this.#periodEndMs : Infinity
  }

  async #store(intent: Intent | null, cursor = this.selector.cursor): Promise<void> {
    // A cursor that moved back would release records twice.
    if (cursor.seen < this.#progress.cursor.seen) throw new Error(`assertion: the cursor of ${this.#key} moves back`)
    const progress = { ...this.#progress, step: this.#progress.step + 1, cursorEpoch: this.leaderEpoch, cursor, intent }
    this.#progress = progress
    const { whenSaved } = this.#cancelled
    if (whenSaved !== null && !(await whenSaved)) throw new Error('this node no longer leads the source')
    const request = { key: this.#key, progress: encodeProgress(progress) }
    await this.#untilDone(`writing to ${MOVES_TOPIC}`, () =>
      this.#parts.calls.toLeader(MOVES_TOPIC, 0, WriteMove, request, CALL_TIMEOUT_MS),
    )
    this.#onCommitted(progress)
  }

  #onCommitted(progress: Progress): void {
    this.#committed = progress
    if (!this.#isStopped) this.#parts.moved.note(this.move.source, this.#key, progress)
  }

  async #build({ producerId, sequence, offsets }: Intent): Promise<Built> {
    const { host, config } = this.#parts
    const records = (await recordsAt(this.move.source, offsets, this.#nextTurn)).map((record) =>
      this.selector.convert(record),
    )
    this.#checkRunning()
    const timestamp = host.clock.now()
    if (records.length === 0) return { batch: null, timestamp }
    const { compressionType, maxMessageBytes } = config.logConfigFor(this.move.target.name)
    const compression = compressionType === 'producer' ? 'none' : compressionType
    const producer = { producerId: BigInt(producerId), producerEpoch: 0, baseSequence: sequence }
    return { batch: buildBatchWithin(maxMessageBytes, { records, timestamp, compression, ...producer }), timestamp }
  }

  /** If there is memory for the batch, it is built while the intent is being stored. */
  async #storeAndAppend(intent: Intent, size: number): Promise<void> {
    const reservation = this.#parts.shares.copyMemory.tryReserve(size)
    const prepared: Prepared | null = reservation && { built: null, reservation }
    const build = async () => {
      if (prepared !== null) prepared.built = await this.#build(intent)
    }
    try {
      await Promise.all([build(), this.#store(intent)])
      await this.#append(intent, size, prepared)
    } finally {
      reservation?.release()
    }
  }

  async #append(intent: Intent, size: number, prepared: Prepared | null): Promise<void> {
    if (this.#committed.intent === null || this.#committed.step < this.#progress.step) {
      throw new Error(`assertion: ${this.#key} appends a batch whose intent is not committed`)
    }
    const { host, calls, encryption, shares } = this.#parts
    const { source, target } = this.move
    await encryption.inherit(source.topic, target.name, target.index)
    // An intent of release 0.4 does not say where its batch may lie, so it is sought among the target's last records.
    let targetOffset = intent.targetOffset ?? Math.max(0, (await this.#targetEnd()) - MAX_SPAN / 2)
    let from = targetOffset
    const call = async () => {
      const attempt = prepared?.built ? prepared : { built: null, reservation: await shares.copyMemory.reserve(size) }
      try {
        const { built } = attempt
        const isFresh = built !== null && host.clock.now() - built.timestamp <= MAX_BATCH_AGE_MS
        const { batch } = isFresh ? built : await this.#build(intent)
        if (batch === null) return { errorCode: ErrorCode.NONE, next: SEARCH_ENDED }
        const request = { topicId: target.id, index: target.index, batch, targetOffset, from }
        return await calls.toLeader(target.name, target.index, AppendMoved, request, CALL_TIMEOUT_MS)
      } finally {
        attempt.built = null
        attempt.reservation.release()
      }
    }
    for (; ; await this.#nextTurn()) {
      const { errorCode, next } = await this.#untilDone('appending', call, INTENT_LAPSED)
      if (errorCode === INTENT_LAPSED) {
        targetOffset = await this.#targetEnd()
        await this.#store({ ...intent, targetOffset }, this.#progress.cursor)
        from = targetOffset
      } else if (next === SEARCH_ENDED) return
      else from = next
    }
  }

  async #newProducerId(): Promise<string> {
    const id = await this.#parts.producerIds.next()
    if (typeof id === 'number') throw new Error(`allocating a producer id: ${errorName(id)}`)
    return String(id)
  }

  /** Repeats a call until it succeeds or gets `finalCode`. Throws if the forwarder is fenced or stopped. */
  async #untilDone<Response extends { errorCode: number }>(
    what: string,
    call: () => Promise<Response | null>,
    finalCode: number = ErrorCode.NONE,
  ) {
    for (const backoff = new Backoff(RETRY); ;) {
      this.#checkRunning()
      const response = await call()
      if (response !== null && [ErrorCode.NONE, finalCode].includes(response.errorCode)) return response
      const problem = `${what}: ${response === null ? 'no leader responds' : errorName(response.errorCode)}`
      if (response?.errorCode === ErrorCode.FENCED_LEADER_EPOCH) throw new Error(problem)
      this.#onFailure(problem, backoff.delayMs)
      await sleep(this.#parts.host.timers, backoff.next())
    }
  }

  readonly #nextTurn = () => new TimeBudget(this.#parts.host, 'bulk', 'delayed messages').next()

  /** Always yields to the event loop, because a read from the tail cache does not. */
  #sleep(delayMs: number): Promise<void> {
    const { timers } = this.#parts.host
    if (delayMs <= 0 || this.#hasNews || this.#isStopped) return this.#nextTurn()
    return new Promise((resolve) => {
      let timer: Timer | null = null
      this.#wake = () => {
        this.#wake = null
        timer?.cancel()
        resolve()
      }
      if (delayMs !== Infinity) timer = timers.after(Math.min(delayMs, MAX_SLEEP_MS), this.#wake)
    })
  }

  /**
   * Records produced with acks=1 are visible before they are durable, and only durable ones are moved. Watchers are not
   * told of an fsync, so this must be called before the selection: one that completes during it would be missed.
   */
  #awaitSync(): void {
    const { source } = this.move
    if (this.#isStopped || this.#isSyncAwaited || source.committedOffset >= source.highWatermark) return
    this.#isSyncAwaited = true
    source.requestSync()
    source.whenCommitted(source.highWatermark, {
      onOffset: (errorCode) => {
        this.#isSyncAwaited = false
        if (errorCode === ErrorCode.NONE) this.onProgress()
      },
    })
  }

  #checkRunning(): void {
    if (this.#isStopped || !this.move.source.isLeader) throw new Error('this node no longer leads the source')
  }

  /** A change of leader explains short failures, so only lasting ones are logged. */
  #onFailure(problem: string, retryMs: number): void {
    this.isRetrying = true
    const { source, target } = this.move
    this.#parts.host.failures?.repeated('delivering delayed or filtered records', problem, RETRY.maxMs, target.name)
    if (retryMs < RETRY.maxMs || !this.#warnings.take()) return
    const fields = { source: source.topic, partition: source.index, target: target.name, problem }
    this.#parts.host.logger.warn('delay: records cannot be moved; retrying', fields)
  }
}
