// The permits that one fetch has got for one partition, as the order in which it acquires. In a group that is limited
// by key, each permit is for one record. Otherwise the group's own order chooses the records.
//
//   granted ──acquire──▶ locked ──close──▶ … ──onSent──▶ … ──confirmed, or the time is up──▶ started
//      └──────close───▶ given back
//
// A start can be refunded for as long as its record is locked and its worker has not confirmed it.

import type { Host, Timer } from '../../../host/host.ts'
import type { Acquisition } from '../share/in-flight/acquisition.ts'
import type { FairOrder, Proposal } from '../share/order/fair-order.ts'
import type { KeyedRead, Locked } from '../share/order/keyed-reads.ts'
import type { RecordOrder } from '../share/order/record-order.ts'
import type { Limits } from './limits.ts'

/** A job whose worker has not confirmed its start counts as started after this long. */
export const START_LIMIT_MS = 5000
/** A response leaves within this long of the request for its permits, or not at all. */
const SEND_LIMIT_MS = 5000

export interface Permit extends Proposal {
  /** Its place in the grant. */
  readonly index: number
}

/** What permits need of their limiter. */
export interface PermitOwner {
  readonly limits: Limits
  onLocked(offset: number, permit: Permit, permits: Permits): void
  onUnused(permits: Permits, unused: readonly Permit[]): void
  /** Its jobs have started, or never will. With `isEnded`, none of them can be refunded any more. */
  onAllStarted(permits: Permits, isEnded: boolean): void
}

export class Permits implements RecordOrder {
  readonly id: number
  readonly owner: PermitOwner
  /** null unless the group is limited by key. */
  readonly proposer: FairOrder | null
  /** The limits of the whole group have left nothing, so no other partition need be asked. */
  isRefused = false
  /** Records wait for a limit, of the group or of their keys. */
  isLimited = false
  count = 0
  readonly hasSession: boolean
  readonly #host: Host
  readonly #askedAtMs: number
  readonly #order: RecordOrder
  /** Ascending, if they are for certain records. */
  #left: Permit[] = []
  /** The records whose starts are neither confirmed nor refunded, and those of them that are still locked. */
  #unconfirmedCount = 0
  #refundableCount = 0
  #isTimeUp = false
  #isClosed = false
  #timer: Timer | null = null

  constructor(
    id: number,
    owner: PermitOwner,
    host: Host,
    order: RecordOrder,
    proposer: FairOrder | null,
    hasSession: boolean,
  ) {
    this.id = id
    this.owner = owner
    this.proposer = proposer
    this.hasSession = hasSession
    this.#host = host
    this.#askedAtMs = host.clock.monotonic()
    this.#order = order
  }

  add(granted: readonly Proposal[]): void {
    for (const { offset, key } of granted) this.#left.push({ offset, key, index: this.count++ })
    if (this.proposer !== null) this.#left.sort((a, b) => a.offset - b.offset)
  }

  /** The keys of the permits that are neither used nor given back. */
  get keysLeft(): number[] {
    return this.#left.map(({ key }) => key)
  }

  /** The records must be given back, because the next authority would assume an earlier start (stored-starts.ts). */
  get isLate(): boolean {
    return this.owner.limits.countsStarts && this.#host.clock.monotonic() - this.#askedAtMs > SEND_LIMIT_MS
  }

  endRoundIfIdle(readableEnd: number): void {
    this.#order.endRoundIfIdle(readableEnd)
  }

  canAcquire(): boolean {
    return this.#left.length > 0 && this.#order.canAcquire()
  }

  plan(maxRecords: number): void {
    if (this.proposer === null) this.#order.plan?.(Math.min(maxRecords, this.#left.length))
  }

  get hasPlan(): boolean {
    return this.#left.length > 0 && (this.proposer !== null || this.#order.hasPlan === true)
  }

  nextFetchOffset(): number {
    return this.proposer === null ? this.#order.nextFetchOffset() : (this.#left[0]?.offset ?? Number.POSITIVE_INFINITY)
  }

  acquire(asked: Acquisition, read: KeyedRead): Locked {
    const { proposer, owner } = this
    const left = this.#left
    const maxRecords = Math.min(asked.maxRecords, left.length)
    const ask = { ...asked, maxRecords, isRecordLimit: true, isLockKept: owner.limits.countsLocks }
    const locked = proposer?.lockProposed(left, ask, read) ?? this.#order.acquire(ask, read)
    const passed: Permit[] = []
    let at = 0
    for (const { firstOffset, lastOffset } of locked.acquired) {
      for (let offset = firstOffset; offset <= lastOffset && at < left.length; offset++) {
        while (proposer !== null && left[at]!.offset < offset) passed.push(left[at++]!)
        this.#unconfirmedCount++
        this.#refundableCount++
        owner.onLocked(offset, left[at++]!, this)
      }
    }
    this.#left = left.slice(at)
    // These records have been cancelled or taken since they were proposed.
    if (passed.length > 0) owner.onUnused(this, passed)
    return locked
  }

  /** Gives back the permits that were not used. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.owner.onUnused(this, this.#left.splice(0))
    this.#waitForStarts(SEND_LIMIT_MS + START_LIMIT_MS)
  }

  /** The response is leaving. A worker that confirms starts does so with a renewal or with the job's outcome. */
  onSent(confirmsStarts: boolean): void {
    if (this.#timer !== null) this.#waitForStarts(confirmsStarts ? START_LIMIT_MS : this.owner.limits.marginMs)
  }

  /** Called once for each locked record. A lock that has merely ended does not tell when its job starts. */
  onSettled(isConfirmed: boolean): void {
    this.#refundableCount--
    if (isConfirmed) this.#unconfirmedCount--
    if (this.#isClosed && (this.#unconfirmedCount === 0 || this.#isTimeUp)) this.#onAllStarted()
  }

  #waitForStarts(limitMs: number): void {
    this.#timer?.cancel()
    if (this.#unconfirmedCount === 0 || !this.owner.limits.countsStarts) this.#onAllStarted()
    else this.#timer = this.#host.timers.after(limitMs, () => this.#onAllStarted())
  }

  #onAllStarted(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#isTimeUp = true
    this.owner.onAllStarted(this, this.#refundableCount === 0)
  }
}
