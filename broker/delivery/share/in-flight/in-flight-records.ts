// The records of one partition that a share group has begun with and not ended: a state machine without timers, disk or
// clients. Source: SharePartition of Apache Kafka, KIP-932.
//
//        startOffset                                    nextOffset
//   ─────────┼──────────────────────────────────────────────┼─────────────▶  log
//    all of  │ runs: available, acquired, acknowledged, …   │ not fetched
//    it done │ (in-flight-run.ts)                           │ yet
//
// A change that a member requests is applied at once and stays pending until it is durable; then `settle` completes it
// or rolls it back. No other member gets the record meanwhile. After a rollback the record returns to its member, or
// becomes available if its lock has expired. Locks expire without waiting for the write, as in Kafka: at worst a record
// is delivered once more.
//
// Queue groups differ from Kafka's share groups so that one record cannot stall the others. Their lock limit counts
// open records, not the span from the start offset. A failed record can wait for its retry; meanwhile it is neither
// available nor counted as a lock. Deliveries are persisted too (stored-runs.ts), and the last holder of a record may
// acknowledge it after its lock has ended. A RecordOrder chooses which of the available records are delivered next.

import type { Host } from '../../../../host/host.ts'
import { textSize } from '../../../../host/memory/heap-size.ts'
import { MemoryPool, PoolHolder } from '../../../../host/memory/memory-pool.ts'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { type OffsetRange, subtractRanges } from '../../../../protocol/offset-ranges.ts'
import type { StateBatch } from '../../../../protocol/share-record-state.ts'
import * as state from '../../../../protocol/share-record-state.ts'
import type { CancelledRecords } from '../../cancel/cancelled-records.ts'
import { keepsExpiredLastAttempt, outlivesLeader } from '../../sessionless/holders.ts'
import type { SelectionFilter } from '../selection.ts'
import { type Acknowledgement, acknowledgementFault } from './acknowledgement.ts'
import type { AcquiredRecords, Acquisition, FetchedBatches, Lock, Selection } from './acquisition.ts'
import { acquireAgain, acquiredRanges, newRuns, type Span } from './batch-acquisition.ts'
import { type InFlightRun, isAvailable, isCompleted, isFinishing, NOBODY, InFlightRun as Run } from './in-flight-run.ts'
import { InFlightRuns, listedCount, MAX_LISTED_DELIVERIES } from './in-flight-runs.ts'
import { RestoredAttempts } from './restored-attempts.ts'
import { type RetryPolicy, retryDelayMs } from './retry-delay.ts'
import { isLegal } from './run-transitions.ts'
import { stateBatches } from './stored-runs.ts'

/** Once the reasons of a partition's open records have this many characters, further ones are cut short. */
const MAX_REASONS_LENGTH = 1_000_000
const SHORT_REASON_LENGTH = 50
/** What a run takes in the heap with its holder's id and its places in the indexes, in bytes. */
const RUN_SIZE = 448
/** So many records may be locked or wait for a retry however little memory there is, so that every group advances. */
const MIN_BUSY_RECORDS = 10

/** The group settings that affect delivery. */
export interface DeliverySettings {
  readonly maxDeliveryCount: number
  readonly maxRecordLocks: number
  readonly lockDurationMs: number
  /** Members may renew their acquisition locks. */
  readonly mayRenew: boolean
  /** Records that are rejected, or released too often, are copied to a dead letter queue before they are archived. */
  readonly hasDeadLetters: boolean
  readonly isQueue: boolean
  readonly retryPolicy: RetryPolicy | null
}

/** A lock that is longer than this survives even a crash right after its delivery. */
export const MAX_VOLATILE_LOCK_MS = 300_000

const NOTHING: AcquiredRecords[] = []

export class InFlightRecords {
  /** Two holders, so that an order's look-ahead does not take the memory that the locks need. */
  readonly memory: PoolHolder
  readonly lookAheadMemory: PoolHolder
  #startOffset: number
  #nextOffset: number
  readonly #runs = new InFlightRuns()
  readonly #settings: () => DeliverySettings
  readonly #host: Pick<Host, 'clock' | 'random'>
  /** null unless the loaded state had attempts. */
  #restored: RestoredAttempts | null = null
  /** A cancelled record gets a run only when the next offset reaches it, so those ahead cost a receive nothing. */
  #cancelled: CancelledRecords | null = null
  #acquisitions = 0

  /** `batches` is the persisted state. Offsets missing between them were acquired, and become available. */
  constructor(
    startOffset: number,
    batches: readonly StateBatch[],
    settings: () => DeliverySettings,
    host: Pick<Host, 'clock' | 'random'>,
    pool = new MemoryPool(Number.POSITIVE_INFINITY),
  ) {
    this.memory = new PoolHolder(pool)
    this.lookAheadMemory = new PoolHolder(pool)
    this.#host = host
    this.#settings = settings
    this.#startOffset = startOffset
    this.#nextOffset = startOffset
    for (const { firstOffset, lastOffset, deliveryState, deliveryCount, attempt } of batches) {
      if (firstOffset < this.#nextOffset || lastOffset < firstOffset || !state.isRecordState(deliveryState)) {
        throw new Error(`share state: ${firstOffset}-${lastOffset} ${deliveryState} after ${this.#nextOffset}`)
      }
      if (firstOffset > this.#nextOffset) this.#add(new Run(this.#nextOffset, firstOffset - 1, state.AVAILABLE, 0))
      const kept = deliveryState === state.ACQUIRED ? state.AVAILABLE : deliveryState
      const run = new Run(firstOffset, lastOffset, kept, deliveryCount)
      if (attempt !== undefined && !isCompleted(run)) {
        this.#restored ??= new RestoredAttempts(host.clock)
        const untilMs = kept === state.AVAILABLE ? this.#restored.endOf(attempt) : null
        this.#runs.move(run, { kind: 'restore', attempt, untilMs })
      }
      this.#add(run)
    }
    this.#advance()
  }

  get startOffset(): number {
    return this.#startOffset
  }

  /** After the last record that was ever acquired, or that a look-ahead has passed. */
  get nextOffset(): number {
    return this.#nextOffset
  }

  get runs(): readonly InFlightRun[] {
    return this.#runs.runs
  }

  get isEmpty(): boolean {
    return this.#runs.runs.length === 0
  }

  /** The number of records of each kind, below the next offset. */
  get counts(): Readonly<InFlightRuns['counts']> {
    return this.#runs.counts
  }

  /** See InFlightRuns. Set by an order by key, for as long as it chooses the records to acquire. */
  set onChange(listener: InFlightRuns['onChange']) {
    this.#runs.onChange = listener
  }

  set lockWatcher(watcher: InFlightRuns['lockWatcher']) {
    this.#runs.lockWatcher = watcher
  }

  runAt(offset: number): InFlightRun | undefined {
    return this.#runs.at(offset)
  }

  /** The first run that ends at or after the offset. */
  runFrom(offset: number): InFlightRun | undefined {
    return this.#runs.runs[this.#runs.indexFrom(offset)]
  }

  /** The first available record from an offset on for which `mayBePoison` is as given, or else the next offset. */
  firstAvailable(mayBePoison: boolean, from: number): number {
    let first = this.#nextOffset
    for (let deliveryCount = 0; deliveryCount <= MAX_LISTED_DELIVERIES; deliveryCount++) {
      if (this.mayBePoison({ deliveryCount, releaseCount: 0 }) !== mayBePoison) continue
      first = Math.min(first, this.#runs.firstAvailable(deliveryCount, from))
    }
    return first
  }

  /** How many new records may be acquired. */
  freeLocks(): number {
    if (this.counts.waiting >= state.MAX_WAITING_RECORDS) return 0
    const { locked, waiting } = this.counts
    const affordable = Math.max(Math.floor(this.#room() / RUN_SIZE), MIN_BUSY_RECORDS - locked - waiting)
    return Math.min(this.#settings().maxRecordLocks - this.#inFlightCount(), affordable)
  }

  /** The bytes by which the runs may grow. */
  #room(): number {
    return this.memory.roomAt(this.#runs.runs.length * RUN_SIZE + 2 * this.#runs.reasonsLength)
  }

  /**
   * A record may be poison after two deliveries or three releases, and in any case before its last
   * delivery.
   */
  mayBePoison(run: Pick<InFlightRun, 'deliveryCount' | 'releaseCount'>): boolean {
    const deliveryCount = listedCount(run)
    if (deliveryCount === 0) return false
    return deliveryCount >= Math.min(MAX_LISTED_DELIVERIES, this.#settings().maxDeliveryCount - 1)
  }

  /** The completed records above the start offset (KIP-1226), which do not count towards the lag. */
  deliveryCompleteCount(): number {
    let count = this.counts.finishing + this.counts.completed + this.cancelledAhead
    // The write of such a run's token is the last before its acknowledgement is confirmed.
    for (const run of this.leaving) if (isFinishing(run)) count += run.count
    // A gap in the log counts too, and may exceed the 32 bits of the stored field.
    return Math.min(count, 2 ** 31 - 1)
  }

  /** The first offset from `offset` on that is available, or that was never fetched and is not cancelled. */
  availableFrom(offset: number): number {
    const first = Math.max(offset, Math.min(this.firstAvailable(false, offset), this.firstAvailable(true, offset)))
    return this.#cancelled?.endFrom(first) ?? first
  }

  // Cancelling

  /** The cancelled records from the next offset on. */
  get cancelledAhead(): number {
    return this.#cancelled?.countFrom(this.#nextOffset) ?? 0
  }

  /** Whether the record waits for a worker or for its retry. */
  isWaiting(offset: number): boolean {
    const kind = this.#runs.at(offset)?.indexedKind
    return offset >= this.#nextOffset || kind === 'available' || kind === 'waiting'
  }

  /** Whether the group is durably done with the record. */
  hasEnded(offset: number): boolean {
    const run = this.#runs.at(offset)
    return run === undefined ? offset < this.#nextOffset : isCompleted(run)
  }

  /** The stored state may be older than the cancellations. */
  followCancelled(cancelled: CancelledRecords): void {
    this.#cancelled = cancelled
    if (cancelled.offsets.length > 0) this.dropCancelled(cancelled.offsets)
  }

  dropCancelled(offsets: readonly number[]): void {
    for (const offset of offsets) this.#archive(offset, offset, (run) => isLegal(run, 'skip'))
    this.#advance()
  }

  /** Narrows a filter, so that cancelled records take no room in a response. */
  withoutCancelled(filter: SelectionFilter): SelectionFilter {
    const cancelled = this.#cancelled
    if (cancelled === null || cancelled.countFrom(this.#startOffset) === 0) return filter
    return { accepts: (headers, offset) => !cancelled.has(offset) && filter.accepts(headers, offset) }
  }

  #passCancelled(): void {
    const end = this.#cancelled?.endFrom(this.#nextOffset) ?? 0
    if (end > this.#nextOffset) this.#add(new Run(this.#nextOffset, end - 1, state.ARCHIVED, 0))
  }

  // Acquiring

  acquire(ask: Acquisition, fetched: FetchedBatches, aborted: FetchedBatches | null): AcquiredRecords[] {
    if (fetched.count === 0 || ask.maxRecords <= 0) return NOTHING
    const lastFetched = fetched.lasts[fetched.count - 1]!
    if (lastFetched < this.#startOffset) return NOTHING
    const free = this.freeLocks()
    // Records that became available again can be acquired even at the lock limit.
    const isFull = free <= 0
    if (isFull && ask.fetchOffset >= this.#nextOffset) return NOTHING
    const upTo = isFull ? Math.min(lastFetched, this.#nextOffset - 1) : lastFetched
    const limit = isFull ? ask.maxRecords : Math.min(ask.maxRecords, free)
    const base = fetched.bases[0]!
    if (ask.fetchOffset < base) this.#archiveCompacted(ask.fetchOffset, base)
    this.#acquisitions++
    const from = Math.max(base, this.#startOffset)
    const left = acquireAgain(this.#runs, ask, { from, upTo, limit }, this.#settings().maxDeliveryCount, (run) =>
      this.#give(run, ask),
    )
    if (left > 0 && upTo >= this.#nextOffset) {
      this.#acquireNew(ask, fetched, { from: Math.max(this.#nextOffset, from), upTo, limit: left })
    }
    if (aborted !== null) this.#archiveAborted(aborted)
    return acquiredRanges(this.#runs, this.#acquisitions, from, upTo)
  }

  /** Adds the offsets up to `lastOffset` without acquiring any, and archives the available ones among `skipped`. */
  passOver({ lastOffset, skipped }: Selection): void {
    this.#extendTo(lastOffset)
    this.#archiveSkipped(skipped)
    this.#advance()
  }

  /** Acquires the available record at `first`, with the rest of its run up to `last`. */
  lock(first: number, last: number, ask: Lock): AcquiredRecords {
    const found = this.#runs.at(first)
    if (found === undefined || !isAvailable(found)) {
      throw new Error(`assertion: ${first} is locked while it is ${found?.indexedKind}`)
    }
    const run = this.#runs.runs[this.#acquireRange(this.#runs.indexFrom(first), first, last, ask)]!
    return { firstOffset: first, lastOffset: run.last, deliveryCount: run.deliveryCount }
  }

  /** Acquires one given record, out of order. Returns its delivery count, or 0 if it is not available. */
  claim(offset: number, ask: Lock): number {
    this.#extendTo(offset)
    const index = this.#runs.indexFrom(offset)
    const run = this.#runs.runs[index]
    if (run === undefined || run.first > offset || !isAvailable(run)) return 0
    return this.#runs.runs[this.#acquireRange(index, offset, offset, ask)]!.deliveryCount
  }

  /**
   * As `claim`, also for a record that waits for its retry. The caller must acknowledge it at once. The delivery is
   * counted, because the acknowledgement has to replace a stored delivery that was given back.
   */
  claimWaiting(offset: number, memberId: string, nowMs: number): boolean {
    const run = this.#runs.at(offset)?.isWaiting ? this.#single(offset) : null
    if (run !== null) this.#runs.move(run, { kind: 'due' })
    // If the acknowledgement fails, the lock takes the place of the wait.
    return this.claim(offset, { memberId, nowMs, lockDurationMs: run === null ? 0 : run.dueAtMs - nowMs }) > 0
  }

  /** Adds the offsets that were never fetched: as available records, unless they are cancelled. */
  #extendTo(lastOffset: number): void {
    while (this.#nextOffset <= lastOffset) {
      const last = Math.min(lastOffset, (this.#cancelled?.firstFrom(this.#nextOffset) ?? Infinity) - 1)
      if (last >= this.#nextOffset) this.#add(new Run(this.#nextOffset, last, state.AVAILABLE, 0))
      this.#passCancelled()
    }
  }

  /** Acquires a part of the run at `index`, and returns the index of that part. */
  #acquireRange(index: number, first: number, last: number, ask: Lock): number {
    const at = this.#runs.isolate(index, first, last)
    this.#give(this.#runs.runs[at]!, ask)
    return at
  }

  #acquireNew(ask: Acquisition, fetched: FetchedBatches, span: Span): void {
    if (this.isEmpty) this.#startOffset = span.from
    for (const run of newRuns(ask, fetched, span)) {
      this.#give(run, ask)
      this.#add(run)
    }
  }

  /** Runs are ordered and disjoint, so that no record has two states. */
  #add(run: InFlightRun): void {
    if (run.first <= (this.#runs.runs.at(-1)?.last ?? -1)) {
      throw new Error(`assertion: the run ${run.first}-${run.last} is added at offset ${this.#nextOffset}`)
    }
    this.#runs.push(run)
    this.#nextOffset = run.last + 1
  }

  #give(run: InFlightRun, ask: Lock): void {
    const settings = this.#settings()
    const lockDurationMs = ask.lockDurationMs ?? settings.lockDurationMs
    run.acquisition = this.#acquisitions
    this.#runs.move(run, {
      kind: 'deliver',
      holderId: ask.memberId,
      untilMs: ask.nowMs + lockDurationMs,
      isLockKept: ask.isLockKept || outlivesLeader(ask.memberId) || (ask.lockDurationMs ?? 0) > MAX_VOLATILE_LOCK_MS,
      atMs: settings.isQueue ? this.#host.clock.now() : 0,
    })
  }

  /** Archives the available offsets that compaction has removed. */
  #archiveCompacted(from: number, end: number): void {
    this.#archive(from, end - 1, isAvailable)
    this.#advance()
  }

  #archiveSkipped(skipped: FetchedBatches): void {
    for (let index = 0; index < skipped.count; index++) {
      this.#archive(skipped.bases[index]!, skipped.lasts[index]!, isAvailable)
    }
  }

  #archiveAborted(aborted: FetchedBatches): void {
    const isNew = (run: InFlightRun) => run.state === state.ACQUIRED && run.acquisition === this.#acquisitions
    for (let index = 0; index < aborted.count; index++) {
      this.#archive(aborted.bases[index]!, aborted.lasts[index]!, isNew)
    }
    this.#advance()
  }

  #archive(first: number, last: number, isMeant: (run: InFlightRun) => boolean): void {
    const { runs } = this.#runs
    for (let index = this.#runs.indexFrom(first); index < runs.length; index++) {
      if (runs[index]!.first > last) return
      if (!isMeant(runs[index]!)) continue
      index = this.#runs.isolate(index, first, last)
      this.#runs.move(runs[index]!, { kind: 'skip' })
    }
  }

  // Acknowledging

  /** Applies all acknowledgements, which ascend, or none. Changed runs become pending and are added to `changed`. */
  acknowledge(
    memberId: string,
    acknowledgements: readonly Acknowledgement[],
    nowMs: number,
    changed: InFlightRun[],
  ): ApiError | null {
    const window = { inFlight: this.#runs, startOffset: this.#startOffset, nextOffset: this.#nextOffset }
    const fault = acknowledgementFault(window, memberId, acknowledgements, this.#settings().mayRenew)
    if (fault !== null) return fault
    for (const one of acknowledgements) {
      const { firstOffset, lastOffset, types } = one
      if (types.length === 1) {
        this.#acknowledgeRange(firstOffset, lastOffset, types[0]!, one, nowMs, changed)
        continue
      }
      for (let begin = 0, end = 1; begin < types.length; begin = end++) {
        while (end < types.length && types[end] === types[begin]) end++
        this.#acknowledgeRange(firstOffset + begin, firstOffset + end - 1, types[begin]!, one, nowMs, changed)
      }
    }
    return null
  }

  #acknowledgeRange(
    first: number,
    last: number,
    type: number,
    failure: Pick<Acknowledgement, 'delayMs' | 'reason'>,
    nowMs: number,
    changed: InFlightRun[],
  ): void {
    const { runs } = this.#runs
    const from = Math.max(first, this.#startOffset)
    for (let index = this.#runs.indexFrom(from); index < runs.length; index++) {
      // A run that contains the start offset stays uncut while an earlier run is pending.
      if (runs[index]!.first > last || last < from) return
      index = this.#runs.isolate(index, from, last)
      const run = runs[index]!
      if (type === state.RENEW) {
        const untilMs = nowMs + this.#settings().lockDurationMs
        this.#runs.move(run, { kind: 'renew', untilMs, isLockKept: run.isLockKept })
        continue
      }
      const next = this.#stateFor(run, type)
      const delayMs = next === state.AVAILABLE ? this.#retryDelayMs(run, failure.delayMs) : 0
      this.#runs.move(run, {
        kind: 'acknowledge',
        state: next,
        ending: type === state.REJECT ? 'rejected' : 'failed',
        reason: this.#reasonAfter(run, next, failure.reason),
        dueAtMs: delayMs > 0 ? nowMs + delayMs : null,
      })
      changed.push(run)
    }
  }

  /** A record keeps the last reason that was given, for the dead letter that it may become. */
  #reasonAfter(run: InFlightRun, next: state.RecordState, given: string | undefined): string {
    if (!given || !this.#settings().isQueue) return run.reason
    const hasRoom = this.#runs.reasonsLength + given.length <= MAX_REASONS_LENGTH && this.#room() >= textSize(given)
    if (hasRoom || next === state.ARCHIVING) return given
    const characters = [...given]
    return characters.length <= SHORT_REASON_LENGTH
      ? given
      : `${characters.slice(0, SHORT_REASON_LENGTH - 1).join('')}…`
  }

  #retryDelayMs({ deliveryCount }: InFlightRun, askedMs: number | undefined): number {
    const { isQueue, retryPolicy } = this.#settings()
    return isQueue ? (askedMs ?? retryDelayMs(retryPolicy, deliveryCount, this.#host.random)) : 0
  }

  #stateFor(run: InFlightRun, type: number): state.RecordState {
    switch (type) {
      case state.ACCEPT:
        return state.ACKNOWLEDGED
      case state.RELEASE:
        return this.#releasedState(run)
      case state.REJECT:
        return this.#settings().hasDeadLetters ? state.ARCHIVING : state.ARCHIVED
      default:
        return state.ARCHIVED
    }
  }

  #releasedState({ deliveryCount }: InFlightRun): state.RecordState {
    const { maxDeliveryCount, hasDeadLetters } = this.#settings()
    if (deliveryCount < maxDeliveryCount) return state.AVAILABLE
    return hasDeadLetters ? state.ARCHIVING : state.ARCHIVED
  }

  /** Whether the member has the record, with a lock that has not expired. */
  isHeldBy(memberId: string, offset: number, nowMs: number): boolean {
    const run = this.#runs.at(offset)
    return run?.state === state.ACQUIRED && run.memberId === memberId && run.lockedUntilMs > nowMs
  }

  /** Whether another member has any record, or would get it back from a rollback. */
  hasOtherHolder(memberId: string): boolean {
    return this.#runs.runs.some((run) => (run.state === state.ACQUIRED || run.isPending) && run.holderId !== memberId)
  }

  /**
   * Returns a record to its last holder, without counting a delivery. False if another member has acquired it since, or
   * it was acknowledged. The lock may have ended, so the caller must acknowledge or renew it at once.
   */
  reclaim(memberId: string, offset: number): boolean {
    const found = this.#runs.at(offset)
    if (found?.holderId !== memberId || memberId === NOBODY || !this.#settings().isQueue) return false
    if (!isAvailable(found)) return found.state === state.ACQUIRED
    this.#runs.move(this.#single(offset), { kind: 'reclaim' })
    return true
  }

  /** Sets the end of a held record's lock. */
  renew(offset: number, untilMs: number): void {
    const run = this.#single(offset)
    // Only SQS's workers keep expired last attempts, and they can fail a message only by shortening its lock.
    const isGivenUp = keepsExpiredLastAttempt(run.holderId) && untilMs < run.lockedUntilMs
    this.#runs.move(run, { kind: 'renew', untilMs, isLockKept: true, isGivenUp })
  }

  /** Lets a held record's lock last until at least `untilMs`. A next leader need not know of that. */
  prolong(offset: number, untilMs: number): void {
    const { lockedUntilMs, isLockKept } = this.#runs.at(offset)!
    if (lockedUntilMs < untilMs) this.#runs.move(this.#single(offset), { kind: 'renew', untilMs, isLockKept })
  }

  /** Undoes the delivery of a held record. Returns whether that delivery was persisted, so that this must be too. */
  giveBack(offset: number): boolean {
    const run = this.#single(offset)
    this.#runs.move(run, { kind: 'give-back' })
    return run.revision > 0
  }

  /** As `giveBack`, at a worker's request. With `dueAtMs` the record waits until then, which has to be persisted. */
  postpone(offset: number, dueAtMs: number | null): boolean {
    const run = this.#single(offset)
    this.#runs.move(run, { kind: 'release', dueAtMs })
    return run.revision > 0 || run.isWaiting
  }

  /** Whether `endWaits` would take any record from `from` to before `end`. */
  hasRetries(from: number, end: number): boolean {
    return this.#runs.runs.slice(this.#runs.indexFrom(from), this.#runs.indexFrom(end) + 1).some(isReturned)
  }

  /**
   * Ends the retry delays of these records, or of all. Returns the first offsets of the runs to persist. Those include
   * runs that are due already, because the write of an earlier call may have failed.
   */
  endWaits(offsets: readonly number[] | null): number[] {
    const isMeant = (offset: number) => isReturned(this.#runs.at(offset))
    const runs = offsets?.filter(isMeant).map((offset) => this.#single(offset)) ?? this.#runs.runs.filter(isReturned)
    for (const run of runs) if (run.isWaiting) this.#runs.move(run, { kind: 'due' })
    return runs.map(({ first }) => first)
  }

  /** Makes the offset, which is in a run, a run of its own. */
  #single(offset: number): InFlightRun {
    return this.#runs.runs[this.#runs.isolate(this.#runs.indexFrom(offset), offset, offset)]!
  }

  /** The runs that were merged since the last call, which the next write persists. */
  takeMerged(): InFlightRun[] {
    const { merged } = this.#runs
    const runs = [...merged].sort(byOffset)
    merged.clear()
    return runs
  }

  get hasUnsaved(): boolean {
    return this.#runs.unsaved.size > 0
  }

  /**
   * The runs that the caller will persist: those of the offsets, or else all whose delivery is not persisted yet. Runs
   * that are being written or have ended are left out.
   */
  takeUnsaved(offsets?: readonly number[]): InFlightRun[] {
    const { unsaved } = this.#runs
    const runs = [...(offsets === undefined ? unsaved : this.#runsAt(offsets))]
    for (const run of runs) unsaved.delete(run)
    return runs
      .filter((run) => run.state === state.ACQUIRED || (run.state === state.AVAILABLE && !run.isPending))
      .sort(byOffset)
  }

  #runsAt(offsets: readonly number[]): Set<InFlightRun> {
    return new Set(offsets.map((offset) => this.#runs.at(offset)).filter((run) => run !== undefined))
  }

  /** The member is gone: all that it has acquired is released, and pending. */
  release(memberId: string, changed: InFlightRun[]): void {
    for (const run of this.#runs.runs) {
      if (run.state !== state.ACQUIRED || run.holderId !== memberId) continue
      const next = this.#releasedState(run)
      this.#runs.move(run, { kind: 'acknowledge', state: next, ending: run.ending, reason: run.reason, dueAtMs: null })
      changed.push(run)
    }
  }

  /** Completes the pending change if it is durable, and rolls it back otherwise. */
  settle(changed: readonly InFlightRun[], isKept: boolean, nowMs: number): void {
    for (const run of changed) {
      // A failed write may have taken effect, and no success could replace ARCHIVING in the stored state.
      const stands = isKept || (run.state === state.ARCHIVING && this.#settings().isQueue)
      this.#runs.move(run, { kind: stands ? 'commit' : 'roll-back' })
      if (!stands && nowMs >= run.lockedUntilMs && !this.#keepsExpiredLastAttempt(run)) this.#timeOut(run)
    }
    this.#dropBelowStart()
    this.#advance()
  }

  #timeOut(run: InFlightRun): void {
    this.#runs.move(run, { kind: 'time-out', state: this.#releasedState(run) })
  }

  #keepsExpiredLastAttempt(run: InFlightRun): boolean {
    return (
      keepsExpiredLastAttempt(run.holderId) && this.#releasedState(run) === state.ARCHIVING && this.#settings().isQueue
    )
  }

  /** Ends the last attempts that have outlasted their locks, as `expire` does with others. Returns their runs. */
  endExpiredLastAttempts(isMeant: (run: InFlightRun) => boolean): InFlightRun[] {
    const runs = [...this.#runs.expiredLastAttempts].filter(isMeant).sort(byOffset)
    for (const run of runs) this.#timeOut(run)
    this.#advance()
    return runs
  }

  /** Ends locks and retry delays. The runs whose lock has ended are added to `changed`, but do not become pending. */
  expire(nowMs: number, changed: InFlightRun[]): void {
    const runs = this.#runs
    this.#restored?.followClock(runs)
    for (let run = runs.firstToEnd; run !== undefined && run.deadlineMs <= nowMs; run = runs.firstToEnd) {
      if (run.isWaiting) runs.move(run, { kind: 'due' })
      else if (!run.isExpiredLastAttempt && this.#keepsExpiredLastAttempt(run))
        runs.move(run, { kind: 'expire-last-attempt' })
      else {
        this.#timeOut(run)
        changed.push(run)
      }
    }
    changed.sort(byOffset)
    this.#advance()
  }

  /** Makes the locks below `endOffset` end at the next `expire`. Returns whether there are any. */
  shortenLocksBefore(endOffset: number, nowMs: number): boolean {
    const below = this.#runs.runs.slice(0, this.#runs.indexFrom(endOffset))
    const locked = below.filter((run) => run.state === state.ACQUIRED)
    for (const run of locked) this.#runs.move(run, { kind: 'shorten', untilMs: nowMs })
    return locked.length > 0
  }

  /** When `expire` has to be called next; Infinity while there is no lock or retry delay. */
  firstLockEndMs(): number {
    const run = this.#runs.firstToEnd
    if (run === undefined) return Number.POSITIVE_INFINITY
    return Math.min(run.deadlineMs, this.#restored?.nextCheckMs ?? run.deadlineMs)
  }

  /** The runs that are becoming dead letters or being moved, in no order. */
  get leaving(): ReadonlySet<InFlightRun> {
    return this.#runs.leaving
  }

  /** Infinity if no run is leaving. */
  firstLeavingOffset(): number {
    let offset = Number.POSITIVE_INFINITY
    for (const { first } of this.leaving) offset = Math.min(offset, first)
    return offset
  }

  /** Gives locked records, or dead letters, the idempotency token of their copy. Returns their runs. */
  leave(ranges: readonly Pick<StateBatch, 'firstOffset' | 'lastOffset'>[], token: string): InFlightRun[] {
    const { runs } = this.#runs
    const left: InFlightRun[] = []
    for (const { firstOffset, lastOffset } of ranges) {
      for (let at = this.#runs.indexFrom(firstOffset); at < runs.length && runs[at]!.first <= lastOffset; at++) {
        at = this.#runs.isolate(at, firstOffset, lastOffset)
        this.#runs.move(runs[at]!, { kind: 'leave', token })
        left.push(runs[at]!)
      }
    }
    return left
  }

  /** The run's copy has failed. One that was being moved is locked again, or without `isHeld` given back. */
  stay(run: InFlightRun, isHeld: boolean): void {
    this.#runs.move(run, { kind: 'stay' })
    if (!isHeld && run.state === state.ACQUIRED) this.#runs.move(run, { kind: 'give-back' })
  }

  /** The lowest offset that nobody has been given. */
  firstUndelivered(): number {
    return Math.min(this.#runs.firstAvailable(0, 0), this.#nextOffset)
  }

  /** The offsets below `endOffset` that are not completed, nor about to be. */
  openBefore(endOffset: number): OffsetRange[] {
    if (endOffset <= this.#startOffset) return []
    const below = this.#runs.runs.slice(0, this.#runs.indexFrom(endOffset) + 1)
    const ended = stateBatches(below.filter((run) => state.isTerminal(run.state) || run.isMoving))
    return subtractRanges([{ firstOffset: this.#startOffset, lastOffset: endOffset - 1 }], ended)
  }

  /**
   * Ends the records below `endOffset` that are available or wait for a retry, and returns their new states. With
   * `isReadable`, those that were delivered before become dead letters, if the group has dead letters.
   */
  expireBefore(endOffset: number, isReadable: boolean): StateBatch[] {
    if (endOffset <= this.#startOffset) return []
    this.#extendTo(endOffset - 1)
    const makesLetters = isReadable && this.#settings().hasDeadLetters
    const { runs } = this.#runs
    const ended: InFlightRun[] = []
    for (let index = 0; index < runs.length && runs[index]!.first < endOffset; index++) {
      const run = runs[index]!
      if (run.state !== state.AVAILABLE || run.isPending) continue
      this.#runs.isolate(index, run.first, endOffset - 1)
      const next = makesLetters && wasDelivered(run) ? state.ARCHIVING : state.ARCHIVED
      this.#runs.move(run, { kind: 'expire', state: next })
      ended.push(run)
    }
    const batches = stateBatches(ended)
    this.#advance()
    return batches
  }

  /** Called when the run's copy is committed, or never will be. */
  archive(run: InFlightRun): void {
    if (run.state === state.ARCHIVING) this.#runs.move(run, { kind: 'archive' })
  }

  /** Advances the start offset. Called once the change made by `archive` is durable. */
  advance(): void {
    this.#advance()
  }

  /** Follows the log start offset: records below it can no longer be delivered. */
  moveStart(logStartOffset: number): void {
    if (logStartOffset <= this.#startOffset) return
    this.#startOffset = logStartOffset
    this.#dropBelowStart()
    if (this.#nextOffset < logStartOffset) this.#nextOffset = logStartOffset
    this.#advance()
  }

  /** Pending runs stay until they are settled. */
  #dropBelowStart(): void {
    const { runs } = this.#runs
    const start = this.#startOffset
    let count = 0
    while (count < runs.length && runs[count]!.last < start && !runs[count]!.isPending) count++
    if (count > 0) this.#runs.removeFirst(count)
    const [run] = runs
    if (run === undefined || run.first >= start || run.isPending) return
    // The run keeps its identity: a dead letter write may be in flight, and archives this object when it ends.
    this.#runs.trim(run, start)
  }

  #advance(): void {
    this.#passCancelled()
    const { runs } = this.#runs
    if (this.#settings().isQueue) this.#runs.mergeCompleted()
    else this.#runs.keepCompleted()
    let done = 0
    while (done < runs.length && isCompleted(runs[done]!)) done++
    if (done === 0) return
    this.#runs.removeFirst(done)
    this.#startOffset = Math.max(this.#startOffset, runs[0]?.first ?? this.#nextOffset)
  }

  #inFlightCount(): number {
    const { available, locked, finishing, other } = this.counts
    // Under an order by key, the available records are its look-ahead, which has a limit of its own.
    if (this.#settings().isQueue) return (this.#runs.onChange === null ? available : 0) + locked + finishing + other
    return this.isEmpty ? 0 : this.#nextOffset - this.#startOffset
  }
}

/** A release or a postponement does not count as a delivery, but a persisted one leaves a revision. */
const wasDelivered = (run: InFlightRun): boolean => run.deliveryCount + run.releaseCount + run.revision > 0

/** The record has come back from a worker, and is available or waits for its retry. */
const isReturned = (run: InFlightRun | undefined): boolean =>
  run?.state === state.AVAILABLE && !run.isPending && wasDelivered(run)

const byOffset = (one: InFlightRun, other: InFlightRun): number => one.first - other.first
