// Holds one share partition to its group's limits. A fetch gets permits from the authority before it acquires, and the
// limiter reports when their jobs have started and their locks have ended. No permit is kept for a later fetch, so none
// lies idle at one partition while another has the jobs.
//
// One report is in flight at a time, and carries all asks and changes since the last. After any failure the next report
// is a full one. While records wait for a limit, the authority says when to report again.

import type { Host, Timer } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { InFlightRecords } from '../share/in-flight/in-flight-records.ts'
import { LEASE_MS } from '../share/leader-lease.ts'
import type { FairOrder, KeyBlocking, Proposal } from '../share/order/fair-order.ts'
import { NO_KEY } from '../share/order/key-index.ts'
import { type Answer, FULL_REPORT, type Report, refusal, VERDICT } from './calls.ts'
import { CountedLocks } from './counted-locks.ts'
import type { LimitedShare } from './limited-share.ts'
import type { Limits } from './limits.ts'
import { type Permit, type PermitOwner, Permits, START_LIMIT_MS } from './permits.ts'

/** How a broker's limiters reach their authorities. */
export interface AuthorityLink {
  /** A number that is higher than all before it. */
  nextId(): number
  send(topic: string, report: Report, timeoutMs: number): Promise<Answer | null>
}

const REPORT_TIMEOUT_MS = 3000
/** After a failure, and while the authority is opening. */
const RETRY_MS = 200
/** While records wait. An authority that has crashed sends no notification. */
const HEARTBEAT_MS = 1000
/** A fetch waits this long for a new authority, which mostly needs only the reports of all partitions. */
const OPENING_WAIT_MS = 2000
/** Until other fetches try records that one could not acquire. At once, they would spin while memory is short. */
const RETRY_UNUSED_MS = 5
/** Both bound the time of one fetch. Each further round follows the refusal of a key. */
const MAX_PERMITS = 1000
const MAX_ROUNDS = 8
const UNREACHABLE = refusal(ErrorCode.REQUEST_TIMED_OUT)
const ANY_RECORD: Proposal = { offset: -1, key: NO_KEY }

interface Ask {
  readonly permits: Permits
  readonly proposals: readonly Proposal[]
  readonly done: (hasRefusedKey: boolean) => void
}

export class Limiter implements PermitOwner, KeyBlocking {
  readonly limits: Limits
  readonly isFifo: boolean
  /** The keys that the authority has refused, and not freed since. */
  readonly blockedKeys = new Set<number>()
  /** Records wait for a limit of the whole group, or for the authority. */
  isThrottled = false
  readonly #host: Host
  readonly #link: AuthorityLink
  readonly #share: LimitedShare
  readonly #records: InFlightRecords
  readonly #onBug: (error: unknown) => void
  readonly #locks: CountedLocks
  /** Nobody confirms the starts of jobs that were handed out before this limiter, so they count as late as possible. */
  readonly #earlierStartsEndMs: number
  /** The grants with a permit that is not used yet, or whose job may not have started. */
  readonly #open = new Set<Permits>()
  /** The records that fetches have asked for, and neither locked nor given up. */
  #reservedCount = 0
  #asks: Ask[] = []
  #endedKeys: number[] = []
  #endedGrants: number[] = []
  #unused: Report['unused'] = []
  #follows = FULL_REPORT
  #room = 0
  #droppedAtMs = Number.NEGATIVE_INFINITY
  /** null while the authority is open. */
  #opening: { readonly ended: Promise<void>; readonly end: () => void } | null = null
  #isReportDue = false
  #isReporting = false
  #reportTimer: Timer | null = null
  #wakeTimer: Timer | null = null
  #isClosed = false

  constructor(host: Host, link: AuthorityLink, share: LimitedShare, onBug: (error: unknown) => void) {
    this.limits = share.settings.limits!
    this.isFifo = share.settings.isFifo
    this.#host = host
    this.#link = link
    this.#share = share
    this.#records = share.records!
    this.#onBug = onBug
    this.#locks = new CountedLocks(host, share, this.limits, (key) => this.#onEnded(key))
    this.#earlierStartsEndMs = host.clock.monotonic() + LEASE_MS + START_LIMIT_MS + this.limits.marginMs
  }

  // Choosing

  /** How many records a fetch could ask for now, at most. */
  #waitingCount(): number {
    const { orders, readableEnd, partition } = this.#share
    if (orders === null) return 0
    const order = orders.current
    order.endRoundIfIdle(readableEnd)
    if (this.#isClosed || !order.canAcquire()) return 0
    const offset = this.limits.isByKey ? orders.lookAhead!.order!.nextProposalOffset() : order.nextFetchOffset()
    if (offset >= readableEnd || !partition.log.isLoaded(offset)) return 0
    return this.#records.counts.available + Math.max(0, readableEnd - this.#records.nextOffset) - this.#reservedCount
  }

  /** Whether a fetch could get records, as far as this leader knows. */
  get hasRecords(): boolean {
    if (this.isThrottled) return false
    return this.#waitingCount() > 0 || (this.limits.isByKey && this.#share.orders?.lookAhead?.canReadMore === true)
  }

  /** A fetch also asks if keys are blocked, or a partition that hears of a freed key sooner would always get it. */
  get isWorthAsking(): boolean {
    return this.blockedKeys.size > 0 || this.#waitingCount() > 0
  }

  /** Resolves to at most `maxCount` permits, perhaps none. The caller must close them. */
  async request(maxCount: number, hasSession: boolean): Promise<Permits> {
    const orders = this.#share.orders!
    const proposer = this.limits.isByKey ? orders.lookAhead!.order : null
    const permits = new Permits(this.#link.nextId(), this, this.#host, orders.current, proposer, hasSession)
    const wanted = () => Math.min(Math.min(maxCount, MAX_PERMITS) - permits.count, this.#waitingCount())
    if (proposer !== null && wanted() <= 0) this.#dropEnded(proposer)
    // A fair order must not propose records for which the group has no room, because it would count them as served.
    const room = () => (proposer === null && this.#room > 0 ? MAX_PERMITS : this.#room)
    if (room() < wanted() || wanted() <= 0) {
      await this.#ask(permits, [])
      await this.#opening?.ended
    }
    for (let round = 0; round < MAX_ROUNDS && !this.#isClosed; round++) {
      const count = Math.max(0, Math.min(wanted(), room()))
      const proposals = proposer?.propose(count, permits.count === 0) ?? Array(count).fill(ANY_RECORD)
      if (proposals.length === 0 || !(await this.#ask(permits, proposals))) break
    }
    // Another fetch may have taken the room, and the authority must know that this one waits.
    if (permits.count === 0 && this.#room === 0 && !this.isThrottled && wanted() > 0) await this.#ask(permits, [])
    permits.isRefused = permits.count === 0 && this.isThrottled
    permits.isLimited = this.isThrottled || this.blockedKeys.size > 0
    return permits
  }

  /** Records that were purged or have expired must not fill the look-ahead for as long as their keys are blocked. */
  #dropEnded(order: FairOrder): void {
    const nowMs = this.#host.clock.monotonic()
    if (nowMs < this.#droppedAtMs + HEARTBEAT_MS) return
    this.#droppedAtMs = nowMs
    order.dropEnded()
    if (this.blockedKeys.size === 0 || !order.isExhausted || this.#share.orders?.lookAhead?.isComplete) return
    const error = `the look-ahead of the group ${this.#share.key.groupId} is full, so later messages of all keys wait`
    this.#host.failures?.repeated('looking past keys at their limits', error, 0, this.#share.partition.topic)
  }

  #ask(permits: Permits, proposals: readonly Proposal[]): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false)
    this.#reservedCount += proposals.length
    return new Promise((done) => {
      this.#asks.push({ permits, proposals, done })
      this.reportSoon()
    })
  }

  // Following the permits

  onLocked(offset: number, { key, index }: Permit, permits: Permits): void {
    this.#reservedCount--
    this.#locks.add(offset, key, { permits, index })
  }

  onStarted(offset: number): void {
    this.#locks.closeGrant(offset)
  }

  /** Refunds the start of a locked record whose job will not run. */
  refund(offset: number): void {
    const grant = this.#locks.closeGrant(offset)
    if (grant === null || !this.limits.countsStarts) return
    this.#unused.push({ grantId: grant.permits.id, indexes: [grant.index] })
    this.reportSoon()
  }

  onUnused(permits: Permits, unused: readonly Permit[]): void {
    if (unused.length === 0 || this.#isClosed) return
    this.#withdraw(permits, unused)
    if (this.limits.countsStarts) this.#unused.push({ grantId: permits.id, indexes: unused.map(({ index }) => index) })
    for (const { key } of unused) this.#onEnded(key)
    this.reportSoon()
    this.#wakeTimer ??= this.#host.timers.after(RETRY_UNUSED_MS, () => {
      this.#wakeTimer = null
      this.#share.wake()
    })
  }

  #withdraw({ proposer }: Permits, proposals: readonly Proposal[]): void {
    this.#reservedCount -= proposals.length
    proposer?.withdraw(proposals)
  }

  onAllStarted(permits: Permits, isEnded: boolean): void {
    const wasOpen = this.#open.delete(permits)
    if (!this.limits.countsStarts || permits.count === 0) return
    if (isEnded) this.#endedGrants.push(permits.id)
    if (isEnded || wasOpen) this.reportSoon()
  }

  #onEnded(key: number): void {
    if (!this.limits.countsLocks) return
    this.#endedKeys.push(key)
    this.reportSoon()
  }

  // Reporting

  /** The fetches that wait for room need not wait for the report too. */
  onNotified(room: number): void {
    this.reportSoon()
    if (room === 0 || !this.isThrottled) return
    this.#room = room
    this.isThrottled = false
    this.#share.wake()
  }

  reportSoon(): void {
    this.#isReportDue = true
    if (this.#isReporting || this.#isClosed) return
    this.#isReporting = true
    // The changes and asks of requests that have arrived together share a report.
    this.#host.timers.endOfTurn(() => void this.#reportWhileDue().catch(this.#onBug))
  }

  async #reportWhileDue(): Promise<void> {
    const { timers } = this.#host
    this.#reportTimer?.cancel()
    while (this.#isReportDue && !this.#isClosed) {
      const isReady = this.#locks.isComplete || (await within(timers, REPORT_TIMEOUT_MS, this.#locks.complete(), false))
      if (this.#isClosed) return
      this.#isReportDue = false
      const asks = this.#asks.splice(0)
      const report = this.#reportOf(asks)
      const sent = isReady ? this.#link.send(this.#share.partition.topic, report, REPORT_TIMEOUT_MS) : null
      const answer = sent && (await within(timers, REPORT_TIMEOUT_MS, sent, null))
      if (this.#isClosed) for (const { done } of asks) done(false)
      else this.#onAnswer(report, asks, answer ?? UNREACHABLE)
    }
    this.#isReporting = false
    if (this.#isClosed || (!this.isThrottled && this.blockedKeys.size === 0)) return
    this.#reportTimer = timers.after(this.#opening === null ? HEARTBEAT_MS : RETRY_MS, () => this.reportSoon())
  }

  #reportOf(asks: readonly Ask[]): Report {
    // A purge ends locks.
    this.#share.followLogStart()
    const { key, partition } = this.#share
    const { signature, countsLocks, countsStarts } = this.limits
    const [endedKeys, unused, open] = [this.#endedKeys, this.#unused, [...this.#open]]
    this.#endedKeys = []
    this.#unused = []
    const isFull = this.#follows === FULL_REPORT && countsLocks
    return {
      groupId: key.groupId,
      topicId: key.topicId,
      partition: key.partition,
      leaderEpoch: partition.leaderEpoch,
      sequence: this.#link.nextId(),
      follows: this.#follows,
      signature,
      keys: isFull ? [...this.#locks.keys(), ...open.flatMap(({ keysLeft }) => keysLeft)] : endedKeys,
      openGrants: countsStarts ? open.map(({ id }) => id) : [],
      earlierStartsInMs: Math.max(0, this.#earlierStartsEndMs - this.#host.clock.monotonic()),
      endedGrants: this.#endedGrants.splice(0),
      unused,
      asks: asks.map(({ permits, proposals }) => ({ grantId: permits.id, keys: proposals.map(({ key }) => key) })),
      hasDemand: this.#waitingCount() > 0,
      hasSessionAsk: asks.some(({ permits }) => permits.hasSession),
    }
  }

  #onAnswer(report: Report, asks: readonly Ask[], { errorCode, isOpening, room, verdicts, freedKeys }: Answer): void {
    const isAnswered = errorCode === ErrorCode.NONE
    // A new authority does not know which keys wait here.
    const freed = isAnswered && report.follows === FULL_REPORT ? [...this.blockedKeys] : freedKeys
    for (const key of freed) this.#setBlocked(key, false)
    if (!isAnswered) this.#unused.push(...report.unused)
    let at = 0
    for (const { permits, proposals, done } of asks) {
      const own = verdicts.slice(at, at + proposals.length)
      at += proposals.length
      const refused = proposals.filter((_, index) => own[index] !== VERDICT.GRANTED)
      for (const [index, { key }] of proposals.entries())
        if (own[index] === VERDICT.KEY_FULL) this.#setBlocked(key, true)
      this.#withdraw(permits, refused)
      // The authority may have granted them, and a long window would miss them for long.
      const indexes = isAnswered ? [] : proposals.map((_, index) => permits.count + index)
      if (indexes.length > 0) this.#unused.push({ grantId: permits.id, indexes })
      permits.add(proposals.filter((_, index) => own[index] === VERDICT.GRANTED))
      if (permits.count > 0) this.#open.add(permits)
      done(own.includes(VERDICT.KEY_FULL))
    }
    const wasThrottled = this.isThrottled
    this.#follows = isAnswered ? report.sequence : FULL_REPORT
    this.#room = room
    this.isThrottled = room === 0 && (report.hasDemand || (isAnswered ? verdicts.includes(VERDICT.GROUP_FULL) : at > 0))
    // The authority has only missed a report, or is new.
    this.#isReportDue ||= !isAnswered && report.follows !== FULL_REPORT
    this.#setOpening(isOpening)
    if (freed.length > 0 || (wasThrottled && !this.isThrottled)) this.#share.wake()
  }

  #setBlocked(key: number, isBlocked: boolean): void {
    if (isBlocked) this.blockedKeys.add(key)
    else this.blockedKeys.delete(key)
    this.#share.orders?.lookAhead?.order?.onBlockingChanged(key)
  }

  #setOpening(isOpening: boolean): void {
    if (isOpening && this.#opening === null) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#opening = { ended: within(this.#host.timers, OPENING_WAIT_MS, promise, undefined), end: resolve }
    } else if (!isOpening) {
      this.#opening?.end()
      this.#opening = null
    }
  }

  /** The account stays with the authority until the next limiter of the partition reports. */
  close(): void {
    this.#isClosed = true
    this.#locks.close()
    this.#reportTimer?.cancel()
    this.#wakeTimer?.cancel()
    this.#setOpening(false)
    for (const { done } of this.#asks.splice(0)) done(false)
  }
}
