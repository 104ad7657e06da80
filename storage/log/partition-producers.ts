// The producer state of one log: loaded on first use, and restored after a truncation or a rollback.

import { CANCELLED, type Coroutine, cancellable, runBlocking } from '../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import * as batch from '../../protocol/records/batch.ts'
import { RECORDS } from '../../protocol/records/layout.ts'
import type { StorageEnvironment } from '../environment.ts'
import { mayBeRetry } from '../producers/evicted-producers.ts'
import {
  entryBelow,
  firstSequenceFrom,
  lastOffsetOf,
  type ProducerKey,
  producerKey,
} from '../producers/producer-entry.ts'
import { encodeSnapshot } from '../producers/producer-snapshot.ts'
import type { ProducerSnapshots } from '../producers/producer-snapshots.ts'
import type { ActiveProducer, ProducerState } from '../producers/producer-state.ts'
import type { Segment } from '../segment/segment.ts'
import { producerResponse } from './append/append-assign.ts'
import { type AppendResult, appendError } from './append/append-result.ts'
import { type AppendOrigin, isClient } from './append/append-validator.ts'
import type { LocalLog } from './local-log.ts'
import type { LoadedLog } from './recovery/recovery.ts'
import { RetrySearches, SEARCHING } from './retry-searches.ts'

/** Bounds `#awaited` while a disk or a coordinator fails. An evicted producer may start with any sequence. */
const MAX_AWAITED = 1000
/** Bounds `snapshotBelow` to 11 MB. The producers that wrote last are kept, since only those may still retry. */
const MAX_PASSED_ON = 100_000

interface AwaitedBatch {
  epoch: number
  /** The lowest sequence that the producer has tried. */
  sequence: number
  /** What the transaction coordinator was asked about the batch; null if a disk failure rejected it. */
  readonly mode: 'verified' | 'added' | null
}

export class PartitionProducers {
  readonly #environment: StorageEnvironment
  readonly #topic: string
  readonly #local: LocalLog
  readonly #snapshots: ProducerSnapshots
  /** null until the log is appended to or asked for its last stable offset. */
  #state: ProducerState | null = null
  #isClosed = false
  /** The state at an offset, cached between failed writes: a full disk must not cost a replay each time. */
  #beforeFailure: { readonly state: ProducerState; readonly writtenEndOffset: number } | null = null
  #highWatermark: number
  #snapshotSize: number | null = null
  /**
   * Producers whose first batch, or first batch of a transaction, was rejected or rolled back. An unknown producer may
   * start with any sequence, so the batches in flight behind that one would be accepted without it. Kafka:
   * VerificationStateEntry.
   */
  #awaited: Map<ProducerKey, AwaitedBatch> | null = null
  #searches: RetrySearches | null = null

  constructor(
    environment: StorageEnvironment,
    topic: string,
    local: LocalLog,
    { snapshots, producers }: Pick<LoadedLog, 'snapshots' | 'producers'>,
    highWatermark: number,
  ) {
    this.#environment = environment
    this.#topic = topic
    this.#local = local
    this.#snapshots = snapshots
    this.#setState(producers)
    this.#highWatermark = highWatermark
    // Recovery has replayed markers that were committed long ago, and the high watermark may never move again.
    producers?.onHighWatermark(highWatermark)
    producers?.settle(local.logEndOffset)
  }

  /** Throws DiskError if the state has to be loaded and cannot be. */
  get state(): ProducerState {
    if (this.#state !== null) return this.#state
    // The state is replayed from the files, so they must hold all appends.
    this.#local.write()
    return this.#loaded(runBlocking(this.#snapshots.rebuild(this.#local.segments, this.#local.logEndOffset)))
  }

  /** The state is loaded, and cannot recognise the retries of some damaged batches (skipped-batches.ts). */
  get lacksSequences(): boolean {
    return this.#state !== null && this.#snapshots.isIncomplete(this.#state)
  }

  /** Loads the state ahead of its use, which may read a whole segment. Gives up if the log changes meanwhile. */
  *loading(): Coroutine {
    const local = this.#local
    const { segments, active, logEndOffset, truncationCount } = local
    const isWanted = (): boolean =>
      this.#state === null &&
      local.segments === segments &&
      local.truncationCount === truncationCount &&
      !active.isReleased
    if (!isWanted()) return
    const state = yield* cancellable(isWanted, this.#snapshots.rebuild(segments, logEndOffset))
    if (state !== CANCELLED) this.#loaded(state)
  }

  /** `state` is a replay of the whole written log, after a repair has restored batches. */
  replace(state: ProducerState): void {
    this.#beforeFailure = null
    this.#loaded(state)
  }

  /** The log's producers no longer count towards the broker's limit. */
  close(): void {
    this.#isClosed = true
    this.#setState(this.#state)
  }

  #setState(state: ProducerState | null): void {
    this.#searches?.clear()
    this.#state?.detach()
    this.#state = state
    if (!this.#isClosed) state?.attach(this.#topic)
  }

  #loaded(state: ProducerState): ProducerState {
    this.#setState(state)
    state.onHighWatermark(this.#highWatermark)
    state.settle(this.#local.logEndOffset)
    // The next sequence of a known producer is checked anyway.
    for (const key of this.#awaited?.keys() ?? []) if (state.knows(key)) this.#awaited?.delete(key)
    return state
  }

  /**
   * Returns an error, the offsets of a duplicate, or null if the append may proceed. The first batch has a producer id.
   */
  check(bytes: Uint8Array, view: DataView, origin: AppendOrigin): AppendResult | null {
    const response = this.checkSequence(bytes, view, origin)
    if (response !== null) {
      // A producer that was evicted and has written again lacks its earlier batches.
      const isOutOfOrder = response.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
      return (isOutOfOrder ? this.#checkEvicted(bytes, view) : null) ?? response
    }
    if (this.#awaited !== null && this.#isAhead(view, origin, this.#awaited)) {
      const text = `producer ${producerKey(view, 0)}: the previous batch was rejected and must be resent first`
      return appendError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, text)
    }
    const key = producerKey(view, 0)
    const isUnknown = isClient(origin) && !this.state.knows(key)
    const refusal = isUnknown ? (this.#checkRoom(bytes, view) ?? this.#checkEvicted(bytes, view)) : null
    if (refusal === null) this.#searches?.onAppend(key)
    return refusal
  }

  /** Refuses a new producer at the limit. One that may have written to this log before is never refused. */
  #checkRoom(bytes: Uint8Array, view: DataView): AppendResult | null {
    const { state } = this
    const limit = this.#environment.producerLimit
    const key = producerKey(view, 0)
    const isNew = batch.batchBaseSequence(view, 0) === 0 && key > (state.evicted?.maxId ?? -1)
    if (!isNew || limit.admits(state)) return null
    this.refused(bytes)
    const awaited = this.#awaited?.get(key)
    limit.onRefused(() => this.#awaited?.get(key) === awaited && this.#awaited?.delete(key))
    const text = `the broker has ${limit.maxCount} active producers (milena.max.producer.ids); reuse producers`
    return appendError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, text)
  }

  /** Returns null if the batch is not the retry of an evicted producer. */
  #checkEvicted(bytes: Uint8Array, view: DataView): AppendResult | null {
    const { evicted } = this.state
    if (evicted === null || !mayBeRetry(evicted, producerKey(view, 0), batch.batchMaxTimestamp(view, 0))) return null
    this.#searches ??= new RetrySearches(this.#local)
    const result = this.#searches.resultFor(view, evicted.lastOffset)
    if (result === SEARCHING) this.refused(bytes)
    return result
  }

  /** As `check`, but only against the batches that are stored. */
  checkSequence(bytes: Uint8Array, view: DataView, origin: AppendOrigin): AppendResult | null {
    const { state } = this
    let response = producerResponse(state, bytes, view, origin)
    const isOutOfOrder = response?.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    const lacksOffsets = response?.duplicate === true && response.baseOffset < 0
    if ((isOutOfOrder || lacksOffsets) && state.isPartial(view, 0)) {
      // The state comes from a snapshot, which may keep only the last batch. The log may have the others.
      this.#local.write()
      this.written()
      state.complete(this.#snapshots.recent(this.#local.segments))
      response = producerResponse(state, bytes, view, origin)
    }
    return response
  }

  /** Notes a batch that was rejected because of a disk failure. The batch has not been validated. */
  refused(bytes: Uint8Array): void {
    if (bytes.length < RECORDS) return
    const view = batch.viewOf(bytes)
    if (!batch.hasProducerId(view, 0) || batch.isControl(view, 0)) return
    const key = producerKey(view, 0)
    if (!this.#state?.knows(key)) this.#await(key, batch.batchProducerEpoch(view, 0), batch.batchBaseSequence(view, 0))
  }

  /** Notes a batch that is being verified with its transaction coordinator. */
  awaitVerdict(view: DataView, isAdded: boolean): void {
    const epoch = batch.batchProducerEpoch(view, 0)
    // If the log knows the producer's epoch, it knows the next sequence too.
    if (epoch <= this.epochOf(batch.batchProducerId(view, 0))) return
    this.#await(producerKey(view, 0), epoch, batch.batchBaseSequence(view, 0), isAdded ? 'added' : 'verified')
  }

  /** The log follows another leader, which may have taken the batches that were refused here. */
  forgetAwaited(): void {
    this.#awaited = null
    this.#searches?.clear()
  }

  /** The log replaces another, so the batches that were refused there still have to come first. */
  inheritAwaited(former: PartitionProducers): void {
    this.#awaited = former.#awaited
  }

  #await(key: ProducerKey, epoch: number, sequence: number, mode: AwaitedBatch['mode'] = null): void {
    if (sequence < 0) return
    this.#awaited ??= new Map()
    const awaited = this.#awaited.get(key)
    if (awaited === undefined) {
      const [oldest] = this.#awaited.keys()
      if (oldest !== undefined && this.#awaited.size >= MAX_AWAITED) this.#awaited.delete(oldest)
      this.#awaited.set(key, { epoch, sequence, mode })
    } else if (epoch > awaited.epoch || (epoch === awaited.epoch && sequence < awaited.sequence)) {
      awaited.epoch = epoch
      awaited.sequence = sequence
    }
  }

  /** Whether the batch is ahead of an awaited one. If not, it is appended, and the producer is no longer awaited. */
  #isAhead(view: DataView, origin: AppendOrigin, all: Map<ProducerKey, AwaitedBatch>): boolean {
    const key = producerKey(view, 0)
    const awaited = all.get(key)
    if (awaited === undefined) return false
    if (isClient(origin) && batch.batchBaseSequence(view, 0) > awaited.sequence) return true
    const { mode, epoch } = awaited
    // The marker of the previous transaction may arrive after the first batch of the next.
    const isEarlier = mode === 'added' && batch.isControl(view, 0) && batch.batchProducerEpoch(view, 0) === epoch
    if ((mode === null || batch.isTransactional(view, 0)) && !isEarlier) all.delete(key)
    if (all.size === 0) this.#awaited = null
    return false
  }

  active(): ActiveProducer[] {
    return this.state.activeProducers()
  }

  /** Whether a transaction of this producer, in this epoch, has written to the log and is not decided. */
  hasOpenTransaction(producerId: bigint, epoch: number): boolean {
    const entry = this.state.find(producerId)
    return entry !== undefined && entry.epoch === epoch && entry.currentTransactionFirstOffset >= 0
  }

  /** The latest epoch that has written; -1: the log does not know the producer. */
  epochOf(producerId: bigint): number {
    return this.state.find(producerId)?.epoch ?? -1
  }

  onHighWatermark(highWatermark: number): void {
    this.#highWatermark = highWatermark
    this.#state?.onHighWatermark(highWatermark)
  }

  removeExpired(now: number): number {
    return this.#state?.removeExpired(now, this.#environment.options.producerIdExpirationMs) ?? 0
  }

  /** The time from which the first producer to expire ages. Infinity if no producer is loaded. */
  get oldestUseMs(): number {
    let oldestMs = Number.POSITIVE_INFINITY
    for (const { lastTimestamp, seenMs } of this.#state?.entries() ?? []) {
      oldestMs = Math.min(oldestMs, Math.max(lastTimestamp, seenMs))
    }
    return oldestMs
  }

  /** Captures the state at a roll, where recovery will start. The returned function writes it, without an fsync. */
  snapshotLater(): () => void {
    const bytes = encodeSnapshot(this.state.snapshotEntries())
    const { logEndOffset } = this.#local
    this.#snapshotSize = bytes.length
    return this.lacksSequences ? () => {} : () => this.#snapshots.writeEncoded(bytes, logEndOffset)
  }

  /** The size of the latest roll's snapshot, or that of the loaded state before the first roll. Throws DiskError. */
  get snapshotSize(): number {
    this.#snapshotSize ??= encodeSnapshot(this.state.entries()).length
    return this.#snapshotSize
  }

  /** The producers' retained batches below `offset`; empty if there are none. Throws DiskError. */
  snapshotBelow(offset: number): Uint8Array {
    const entries = [...this.state.entries()]
      .flatMap((entry) => entryBelow(entry, offset) ?? [])
      .sort((left, right) => lastOffsetOf(left) - lastOffsetOf(right))
    return entries.length === 0 ? new Uint8Array(0) : encodeSnapshot(entries.slice(-MAX_PASSED_ON))
  }

  /** The log has just restarted empty, and begins with the state of another replica's `snapshotBelow`. */
  *adopting(snapshot: Uint8Array): Coroutine {
    const { logEndOffset } = this.#local
    this.#snapshots.writeEncoded(snapshot, logEndOffset)
    yield* this.#snapshots.sync(logEndOffset)
  }

  /** Called at a close. Without the snapshot the next start only replays a little more. */
  snapshotIfLoaded(): void {
    if (this.#state !== null) this.#snapshots.write(this.#state, this.#local.logEndOffset)
  }

  /** The segments below `baseOffset` have been deleted. */
  deletedBelow(baseOffset: number): void {
    this.#snapshots.removeBelow(baseOffset)
  }

  /** Compaction has merged the segments, so only the snapshot at the start of the first is still useful. */
  merged(segments: readonly Segment[]): void {
    this.#snapshots.removeAt(segments.slice(1).map(({ baseOffset }) => baseOffset))
  }

  /** Pending bytes have been written, so no rollback can return to an earlier state. */
  written(): void {
    this.#beforeFailure = null
    this.#state?.settle(this.#local.writtenEndOffset)
  }

  /** The log has been truncated. The state is unloaded until `loading`, or its next use. */
  truncated(highWatermark: number): void {
    this.#highWatermark = highWatermark
    this.#beforeFailure = null
    this.#setState(null)
    this.#snapshots.truncateTo(this.#local.logEndOffset)
  }

  /** The log has been rolled back to writtenEndOffset, possibly not for the first time since the last write. */
  writeFailed(highWatermark: number): void {
    const { writtenEndOffset } = this.#local
    const before = this.#beforeFailure?.writtenEndOffset === writtenEndOffset ? this.#beforeFailure : null
    const current = this.#state
    try {
      // Avoids a replay if possible: a full disk fails the writes of all logs, and a segment may be a gigabyte.
      this.#restore(before?.state.clone() ?? current?.before(writtenEndOffset) ?? null, highWatermark)
    } catch (error) {
      // The rollback is retried before the next append. For readers the old state is good enough.
      this.#setState(current)
      this.#beforeFailure = before
      throw error
    }
    this.#beforeFailure = before ?? { state: this.state.clone(), writtenEndOffset }
    for (const entry of current?.entries() ?? []) {
      // A producer with written batches may be unknown too, because it was evicted.
      const sequence = firstSequenceFrom(entry, writtenEndOffset)
      if (!this.state.knows(entry.key)) this.#await(entry.key, entry.epoch, sequence)
    }
  }

  #restore(state: ProducerState | null, highWatermark: number): void {
    this.#highWatermark = highWatermark
    this.#snapshots.truncateTo(this.#local.logEndOffset)
    this.#beforeFailure = null
    this.#setState(state)
    // Loads the state, because appends rely on it. A restored state does not know which markers have become visible.
    this.state.onHighWatermark(highWatermark)
  }
}
