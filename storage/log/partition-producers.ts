// The producer state of one log, loaded when it is first needed, and what it goes back to when offsets are taken back.

import { runBlocking } from '../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import * as batch from '../../protocol/records/batch.ts'
import { RECORDS } from '../../protocol/records/layout.ts'
import type { StorageEnvironment } from '../environment.ts'
import { firstSequence, type ProducerKey, producerKey } from '../producers/producer-entry.ts'
import { encodeSnapshot } from '../producers/producer-snapshot.ts'
import type { ProducerSnapshots } from '../producers/producer-snapshots.ts'
import type { ActiveProducer, ProducerState } from '../producers/producer-state.ts'
import type { Segment } from '../segment/segment.ts'
import { producerResponse } from './append-assign.ts'
import { type AppendResult, appendError } from './append-result.ts'
import { type AppendOrigin, isClient } from './append-validator.ts'
import type { LocalLog } from './local-log.ts'
import type { LoadedLog } from './recovery.ts'

/** While a disk or a coordinator fails; those before the last ones begin where they like, as ever. */
const MAX_AWAITED = 1000

interface AwaitedBatch {
  epoch: number
  /** The lowest that has been tried. */
  sequence: number
  /** Of the transaction whose coordinator was asked about it; null: the disk has failed. */
  readonly mode: 'verified' | 'added' | null
}

export class PartitionProducers {
  readonly #environment: StorageEnvironment
  readonly #local: LocalLog
  readonly #snapshots: ProducerSnapshots
  /** null until the log is appended to or asked for its last stable offset. */
  #state: ProducerState | null
  /** As of an offset, from one failed write to the next: a full disk must not cost a replay each time. */
  #beforeFailure: { readonly state: ProducerState; readonly writtenEndOffset: number } | null = null
  #highWatermark: number
  /**
   * Producers whose first batch, or first of a transaction, was tried and is not there: it was refused, or taken back
   * when the disk failed. A stranger may begin with any sequence, so what was in flight behind it would be taken
   * without it. Kafka: VerificationStateEntry.
   */
  #awaited: Map<ProducerKey, AwaitedBatch> | null = null

  constructor(
    environment: StorageEnvironment,
    local: LocalLog,
    { snapshots, producers }: Pick<LoadedLog, 'snapshots' | 'producers'>,
    highWatermark: number,
  ) {
    this.#environment = environment
    this.#local = local
    this.#snapshots = snapshots
    this.#state = producers
    this.#highWatermark = highWatermark
    // Recovery has replayed markers that were committed long ago; no later high watermark need ever say so again.
    producers?.onHighWatermark(highWatermark)
    producers?.settle(local.logEndOffset)
  }

  /** Throws DiskError when it has to be read and cannot be. */
  get state(): ProducerState {
    if (this.#state !== null) return this.#state
    // Replayed from the files: what is appended must be in them.
    this.#local.write()
    this.#state = runBlocking(this.#snapshots.rebuild(this.#local.segments, this.#local.logEndOffset))
    this.#state.onHighWatermark(this.#highWatermark)
    this.#state.settle(this.#local.logEndOffset)
    // Of those that it knows it knows the next sequence, too.
    for (const key of this.#awaited?.keys() ?? []) if (this.#state.knows(key)) this.#awaited?.delete(key)
    return this.#state
  }

  /** null: go on. Otherwise an error, or the offsets of a duplicate. The first batch has a producer id. */
  check(bytes: Uint8Array, view: DataView, origin: AppendOrigin): AppendResult | null {
    const { state } = this
    let response = producerResponse(state, bytes, view, origin)
    if (response?.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && state.isPartial(view, 0)) {
      // By a state that comes from a snapshot. What that does not tell, the log does.
      this.#local.write()
      this.written()
      state.complete(this.#snapshots.recent(this.#local.segments))
      response = producerResponse(state, bytes, view, origin)
    }
    if (response !== null || this.#awaited === null || !this.#isAhead(view, origin, this.#awaited)) return response
    const text = `producer ${producerKey(view, 0)}: the batch before was refused and has to come first`
    return appendError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, text)
  }

  /** A batch was refused since the disk has failed. Nothing of it has been validated. */
  refused(bytes: Uint8Array): void {
    if (bytes.length < RECORDS) return
    const view = batch.viewOf(bytes)
    if (batch.batchMagic(view, 0) !== 2 || !batch.hasProducerId(view, 0) || batch.isControl(view, 0)) return
    const key = producerKey(view, 0)
    if (!this.#state?.knows(key)) this.#await(key, batch.batchProducerEpoch(view, 0), batch.batchBaseSequence(view, 0))
  }

  /** The coordinator of its transaction is asked about a batch. */
  awaitVerdict(view: DataView, isAdded: boolean): void {
    const epoch = batch.batchProducerEpoch(view, 0)
    // Of a producer whose epoch the log knows it knows the next sequence, too.
    if (epoch <= this.epochOf(batch.batchProducerId(view, 0))) return
    this.#await(producerKey(view, 0), epoch, batch.batchBaseSequence(view, 0), isAdded ? 'added' : 'verified')
  }

  /** The log follows another leader, which may have taken the batches that were refused here. */
  forgetAwaited(): void {
    this.#awaited = null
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

  /** If not, the batch is appended: it is what was awaited. */
  #isAhead(view: DataView, origin: AppendOrigin, all: Map<ProducerKey, AwaitedBatch>): boolean {
    const key = producerKey(view, 0)
    const awaited = all.get(key)
    if (awaited === undefined) return false
    if (isClient(origin) && batch.batchBaseSequence(view, 0) > awaited.sequence) return true
    const { mode, epoch } = awaited
    // The marker of the transaction before may come later than the first batch of the next.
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

  /** The segment ends at the log's end: recovery will begin there, with the state as it is now. Not synced there. */
  snapshotLater(): () => void {
    const bytes = encodeSnapshot(this.state.entries(), this.state.size)
    const { logEndOffset } = this.#local
    return () => this.#snapshots.writeEncoded(bytes, logEndOffset)
  }

  /** At a close: without it the next start replays a little more. */
  snapshotIfLoaded(): void {
    if (this.#state !== null) this.#snapshots.write(this.#state, this.#local.logEndOffset)
  }

  /** The first segments are deleted. */
  deletedBelow(baseOffset: number): void {
    this.#snapshots.removeBelow(baseOffset)
  }

  /** Segments have become one: the snapshots at the begin of all but the first are of no use. */
  merged(segments: readonly Segment[]): void {
    this.#snapshots.removeAt(segments.slice(1).map(({ baseOffset }) => baseOffset))
  }

  /** Pending bytes are in the file: the state of before is no state to go back to. */
  written(): void {
    this.#beforeFailure = null
    this.#state?.settle(this.#local.writtenEndOffset)
  }

  /** The log has been truncated. */
  truncated(highWatermark: number): void {
    this.#goBackTo(null, highWatermark)
  }

  /** The log has gone back to writtenEndOffset, perhaps not for the first time since something was written. */
  writeFailed(highWatermark: number): void {
    const { writtenEndOffset } = this.#local
    const before = this.#beforeFailure?.writtenEndOffset === writtenEndOffset ? this.#beforeFailure : null
    const current = this.#state
    try {
      // Without a replay where that will do: a full disk fails the writes of all logs, and a segment may be a gigabyte.
      this.#goBackTo(before?.state.clone() ?? current?.before(writtenEndOffset) ?? null, highWatermark)
    } catch (error) {
      // Tried again before the next append; for readers the old state is as good.
      this.#state = current
      this.#beforeFailure = before
      throw error
    }
    this.#beforeFailure = before ?? { state: this.state.clone(), writtenEndOffset }
    for (const entry of current?.entries() ?? []) {
      const sequence = firstSequence(entry)
      if (!this.state.knows(entry.key)) this.#await(entry.key, entry.epoch, sequence)
    }
  }

  #goBackTo(state: ProducerState | null, highWatermark: number): void {
    this.#highWatermark = highWatermark
    this.#snapshots.truncateTo(this.#local.logEndOffset)
    this.#beforeFailure = null
    this.#state = state
    // Loaded now, since appends count on it. A state of before does not know which markers are visible meanwhile.
    this.state.onHighWatermark(highWatermark)
  }
}
