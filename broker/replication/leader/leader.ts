// A partition while this broker leads it: appends, the high watermark, and the requests that wait for an offset.
//
//   logStartOffset    committedOffset    highWatermark      written     logEndOffset
//   ──┼─────────────────────┼──────────────────┼───────────────┼─────────────┼──▶
//     │              consumers read            │               │
//     │                        followers read                  │
//
// The high watermark passes an append once every in-sync follower has it, and the leader has fsynced it (acks=all) or
// written it (acks 0 or 1). A consumer therefore does not see what an acks=all producer may have to send again after a
// crash, unless a later acks=1 append takes it along; the acks=all response still waits for the fsync.
//
// Followers read only what is written: after a failed write the log gives the offsets above that out again in the same
// leader epoch, which no epoch check would detect.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type AppendResult, appendError } from '../../../storage/log/append/append-result.ts'
import type { AppendOrigin } from '../../../storage/log/append/append-validator.ts'
import type { LogListener } from '../../../storage/log/log-options.ts'
import type { IsrProposer, Replica } from '../role.ts'
import { OffsetQueue } from '../waiting/offset-queue.ts'
import { HandOver, LIFETIME_MS } from './hand-over.ts'
import {
  type Assignment,
  type EligibleEpoch,
  type FollowerFetch,
  type FollowerReport,
  Isr,
  type IsrProposal,
  type LiveSession,
} from './isr.ts'

export const ACKS_ALL = -1
const BELOW_ALL_OFFSETS = -1
/** One append in this time is timed, so that a burst of them is known by its first. */
const TIMING_INTERVAL_MS = 100

export interface OffsetWaiter {
  /** The offset is reached, or never will be under this leader, and the error code says why. */
  onOffset(errorCode: number): void
  /** For metrics: the commit no longer waits for the leader's disk, but only for followers. */
  onAwaitingFollowers?(): void
}

/** The ISR without the means to change it. */
export type IsrView = Pick<
  Isr,
  'members' | 'replicas' | 'followers' | 'follower' | 'epochStartOffset' | 'accepts' | 'isAwaited' | 'replicatedOffset'
>

export class Leader implements LogListener, IsrProposer {
  readonly #replica: Replica
  readonly #isr: Isr
  #epoch: number
  #hasResigned = false
  #handOver: HandOver | null = null
  #handOverSteps: Set<() => boolean> | null = null
  #leavingUntilMs = Number.NEGATIVE_INFINITY
  /** Followers that have copied a part of what a repair has since replaced. */
  #outdated: Set<number> | null = null
  /** Each is null while nothing waits, which saves memory with thousands of idle partitions. */
  #awaitingWrite: OffsetQueue<OffsetWaiter> | null = null
  #awaitingCommit: OffsetQueue<OffsetWaiter> | null = null
  /** The end of the last append that need not be fsynced to become visible. */
  #visibleOnceWritten: number
  /** The waiters up to this offset know that the leader has fsynced their records. */
  #reportedDurableOffset = 0
  /** While it is set, the high watermark does not pass this offset. */
  #heldOffset: number | null = null
  /** The base offset of a recent append, and its monotonic time. */
  #timedOffset = 0
  #timedAtMs = Number.NEGATIVE_INFINITY

  /** `isRecovered`: the log was just opened, and no client is served before all of it is on disk. */
  constructor(replica: Replica, assignment: Assignment, isRecovered: boolean) {
    const { log, broker } = replica
    this.#replica = replica
    this.#epoch = assignment.leaderEpoch
    this.#isr = new Isr(broker.nodeId, assignment, log.logEndOffset, broker.clock.monotonic())
    this.#visibleOnceWritten = isRecovered || !log.config.flushOnAcksAll ? log.logEndOffset : 0
    if (this.#visibleOnceWritten < log.logEndOffset) log.requestSync()
  }

  get topic(): string {
    return this.#replica.topic
  }

  get topicId(): string {
    return this.#replica.topicId
  }

  get index(): number {
    return this.#replica.index
  }

  get isr(): IsrView {
    return this.#isr
  }

  get isBelowMinIsr(): boolean {
    return this.#isr.isBelowMinimum(this.#replica.log.config.minInsyncReplicas) || this.#awaitsRestoredReplicas
  }

  get #awaitsRestoredReplicas(): boolean {
    const { broker, topic } = this.#replica
    return broker.awaitsRestoredReplicas(topic, this.#isr.members)
  }

  /**
   * Every follower has shown in this leader epoch that it holds all that compaction can reach. Followers that copy
   * a compacted log rely on this rule (follower.ts).
   */
  mayPurge(): boolean {
    const { highWatermark } = this.#replica.log
    return this.#isr.followers.every(({ endOffset }) => endOffset >= highWatermark)
  }

  /** What acks=all may promise. The high watermark can be ahead of it: an acks=1 append takes earlier ones along. */
  get committedOffset(): number {
    const { log } = this.#replica
    return log.config.flushOnAcksAll ? Math.min(log.durableEndOffset, log.highWatermark) : log.highWatermark
  }

  /**
   * An offset above every acknowledged record, for a restore point. With too few replicas in sync, the log's end may
   * never be committed, and acks=1 promises nothing about it.
   */
  get barrierOffset(): number {
    const { highWatermark, logEndOffset } = this.#replica.log
    return this.isBelowMinIsr && highWatermark >= this.#isr.epochStartOffset ? highWatermark : logEndOffset
  }

  /** A new leader's high watermark may lag behind what was committed, unless no follower has anything above it. */
  get knowsHighWatermark(): boolean {
    const { highWatermark } = this.#replica.log
    if (highWatermark >= this.#isr.epochStartOffset) return true
    return this.#isr.followers.every(({ endOffset }) => endOffset >= 0 && endOffset <= highWatermark)
  }

  /** Commits nothing beyond the present `barrierOffset` until the returned function is called. Replication goes on. */
  holdCommits(): () => void {
    this.#heldOffset = this.barrierOffset
    return () => {
      this.#heldOffset = null
      this.#advance()
    }
  }

  /** New metadata, in the same leader epoch or a later one, or a new log or configuration. Waiters keep waiting. */
  update(assignment: Assignment | null): void {
    const { log, broker } = this.#replica
    if (assignment !== null) {
      const former = this.#isr.assignment
      this.#isr.update(assignment, log.logEndOffset, broker.clock.monotonic())
      this.#epoch = assignment.leaderEpoch
      if (this.#isr.assignment === assignment) this.#verifyAssignment(former)
    }
    // Nobody calls `checkLag` for a sole replica.
    if (this.#isr.followers.length === 0) this.#endHandOver()
    // Also an epoch without records needs its start, by which followers truncate (KAFKA-7415).
    if (log.latestEpoch !== this.#epoch) log.assignEpochStartOffset(this.#epoch, log.logEndOffset)
    this.onWritten()
  }

  /** Validates, assigns offsets and queues the write; the log owns `records` from now on. Errors are values. */
  append(records: Uint8Array, origin: AppendOrigin, requiredAcks: number): AppendResult {
    const { log } = this.#replica
    if (requiredAcks === ACKS_ALL && this.isBelowMinIsr) {
      log.producers.refused(records)
      const needed = `min.insync.replicas is ${log.config.minInsyncReplicas}`
      return appendError(ErrorCode.NOT_ENOUGH_REPLICAS, `in-sync replicas: ${this.#isr.members.length}; ${needed}`)
    }
    const result = log.append(records, this.#epoch, origin, this.#isr.hasOtherReplicas)
    if (result.errorCode !== ErrorCode.NONE) return result
    if (!result.duplicate) this.#onAppended(result.baseOffset, records.length)
    // A duplicate is fsynced too: its first copy may have been sent with acks=1.
    if (requiredAcks === ACKS_ALL && log.config.flushOnAcksAll) log.requestSync()
    else if (!result.duplicate) this.#visibleOnceWritten = log.logEndOffset
    return result
  }

  #onAppended(baseOffset: number, size: number): void {
    const nowMs = this.#replica.broker.clock.monotonic()
    if (nowMs >= this.#timedAtMs + TIMING_INTERVAL_MS) {
      this.#timedOffset = baseOffset
      this.#timedAtMs = nowMs
    }
    this.#replica.onAppended(size)
  }

  /** A lower bound of the monotonic time at which this leader appended the records from `offset` on, or -Infinity. */
  earliestAppendMs(offset: number): number {
    return offset >= this.#timedOffset ? this.#timedAtMs : Number.NEGATIVE_INFINITY
  }

  /** A hand-over or a stop calls `step` until it returns true. Returns the function that removes it. */
  beforeHandOver(step: () => boolean): () => void {
    this.#handOverSteps ??= new Set()
    this.#handOverSteps.add(step)
    return () => void this.#handOverSteps?.delete(step)
  }

  /** A hand-over or a stop has begun, so the leadership may end at any moment. */
  get isLeaving(): boolean {
    return this.#replica.broker.clock.monotonic() < this.#leavingUntilMs
  }

  /** Begins or prolongs a hand-over. Returns whether it can take place. */
  prepareHandOver(successorIds: readonly number[]): boolean {
    this.#leavingUntilMs = this.#replica.broker.clock.monotonic() + LIFETIME_MS
    const areDone = [...(this.#handOverSteps ?? [])].map((step) => step())
    return this.#handOverRecords(successorIds) && !areDone.includes(false)
  }

  /** Returns whether these replicas, if electable, have every acknowledged record. */
  #handOverRecords(successorIds: readonly number[]): boolean {
    if (!this.#isr.followers.some(({ brokerId }) => this.#isr.maySucceed(brokerId, this.#eligibleEpoch))) return true
    this.#handOver ??= new HandOver(this.#replica, this.#isr, this.#eligibleEpoch)
    this.#replica.activate()
    return this.#handOver.request(successorIds)
  }

  /** Unless it is null, a batch with acks=1 waits for this before it is appended. */
  get pause(): Promise<void> | null {
    return this.#handOver?.pause ?? null
  }

  #endHandOver(): void {
    this.#handOver?.resume()
    this.#handOver = null
  }

  /** Returns the offset up to which acks=1 gets its response. */
  #acknowledge(): number {
    const { undeferredEndOffset } = this.#replica.log
    return this.#handOver === null ? undeferredEndOffset : this.#handOver.acknowledge(undeferredEndOffset)
  }

  /** During a hand-over, the successors must have the records too. */
  whenWritten(endOffset: number, waiter: OffsetWaiter): void {
    if (this.#acknowledge() >= endOffset) waiter.onOffset(ErrorCode.NONE)
    else {
      this.#awaitingWrite ??= new OffsetQueue()
      this.#awaitingWrite.push(endOffset, waiter)
    }
  }

  whenCommitted(endOffset: number, waiter: OffsetWaiter): void {
    if (this.committedOffset >= endOffset) {
      this.#replica.broker.rules?.onAcknowledged(this.#replica, endOffset)
      waiter.onOffset(ErrorCode.NONE)
    } else {
      this.#awaitingCommit ??= new OffsetQueue()
      this.#awaitingCommit.push(endOffset, waiter)
      const { config, durableEndOffset } = this.#replica.log
      const awaitsSync = config.flushOnAcksAll && durableEndOffset < endOffset
      if (!awaitsSync && this.#isr.followers.length > 0) reportDurable(waiter)
    }
  }

  /** A follower that is behind may hold records whose tombstones the new segments lack. */
  onReplaced(endOffset: number): void {
    for (const follower of this.#isr.followers) {
      if (follower.endOffset < 0 || follower.endOffset >= endOffset || this.#isr.isAwaited(follower.brokerId)) continue
      this.#outdated ??= new Set()
      this.#outdated.add(follower.brokerId)
    }
  }

  /** True from `onReplaced` until the follower fetches from the start of the log, into an empty one. */
  mustCopyAnew(brokerId: number, fetchOffset: number, startOffset: number): boolean {
    if (fetchOffset === startOffset && fetchOffset <= this.#replica.log.logStartOffset) this.#outdated?.delete(brokerId)
    return this.#outdated?.has(brokerId) === true
  }

  /**
   * The log has an old message before this offset, so a follower with a leader epoch there has diverged. A format that
   * was lowered looks the same, so this holds only for a first fetch, and spares committed records in the ISR.
   */
  lacksEpochBefore(brokerId: number, fetchOffset: number): boolean {
    const { log } = this.#replica
    if (fetchOffset <= log.logStartOffset || log.epochForOffset(fetchOffset - 1) >= 0) return false
    if (this.#isr.isAwaited(brokerId) && log.highWatermark > log.logStartOffset) return false
    return this.#isr.followers.some((follower) => follower.brokerId === brokerId && follower.endOffset < 0)
  }

  /** The fetch offset is the follower's acknowledgement. The caller has checked leader epoch, divergence and range. */
  onFollowerFetch(fetch: FollowerFetch, nowMs: number): void {
    const { log, broker } = this.#replica
    if (fetch.fetchOffset > log.writtenEndOffset) {
      throw new Error(`assertion: follower at ${fetch.fetchOffset}, above written ${log.writtenEndOffset}`)
    }
    // This may be a late fetch on an old connection. The follower's session then has to state its offset again.
    if (this.#isr.follower(fetch.brokerId)?.hasSession) this.#replica.wake()
    const isProposed = this.#isr.onFetch(fetch, log.writtenEndOffset, log.highWatermark, nowMs, this.#eligibleEpoch)
    if (isProposed) broker.submit(this)
    this.#onAcknowledged(fetch.fetchOffset)
  }

  /** The caller has checked the leader epoch. */
  onFollowerReport(report: FollowerReport): void {
    if (report.offset > this.#replica.log.writtenEndOffset) return
    if (this.#isr.onReport(report)) this.#onAcknowledged(report.offset)
  }

  #onAcknowledged(offset: number): void {
    if (this.#handOver !== null) this.onWritten()
    else if (offset > this.#replica.log.highWatermark) this.#advance()
  }

  /** The partition has become idle in a follower's session, or (null) active again. */
  setSession(brokerId: number, session: LiveSession | null): void {
    this.#isr.follower(brokerId)?.setSession(session)
    if (session === null) this.#replica.activate()
  }

  /** The periodic checks would find nothing, for as long as the followers' sessions are alive. */
  get isIdle(): boolean {
    const { log } = this.#replica
    return this.#handOver === null && log.highWatermark === log.logEndOffset && this.#isr.isIdle
  }

  /** To be called periodically: proposes to remove followers that have not caught up for `maxLagMs`. */
  checkLag(nowMs: number, maxLagMs: number): void {
    const { log, broker } = this.#replica
    if (this.#isr.checkLag(log.writtenEndOffset, nowMs, maxLagMs) || this.#isr.reportRecovered(nowMs))
      broker.submit(this)
    if (this.#handOver !== null) {
      if (!this.#handOver.tick(nowMs)) this.#endHandOver()
      this.onWritten()
    }
    // A follower that was about to join may no longer be waited for.
    if (log.highWatermark < log.writtenEndOffset) this.#advance()
  }

  /** Gives up the replicas that are still listed as complete. They stay electable for as long as nobody needs this. */
  reportAlone(): void {
    const { log, broker } = this.#replica
    if (!this.#isr.isAloneUnreported) return
    if (this.#isr.reportAlone(log.config.minInsyncReplicas, broker.clock.monotonic())) broker.submit(this)
  }

  /** Proposes to remove all other members, unless a proposal is pending. */
  shrinkIsr(members: readonly number[]): void {
    const { broker } = this.#replica
    if (this.#isr.shrink(members, broker.clock.monotonic())) broker.submit(this)
  }

  readonly #eligibleEpoch: EligibleEpoch = (brokerId) => {
    const { log, broker } = this.#replica
    return broker.eligibleEpoch(brokerId, this.#isr.members, log.config.minInsyncReplicas)
  }

  get proposal(): IsrProposal | null {
    return this.#hasResigned ? null : this.#isr.proposal
  }

  onProposalAccepted(proposal: IsrProposal, isr: readonly number[], partitionEpoch: number): void {
    const former = this.#isr.assignment
    this.#isr.onAccepted(proposal, isr, partitionEpoch)
    this.#verifyAssignment(former)
    this.#advance()
  }

  onProposalRefused(proposal: IsrProposal): void {
    this.#isr.onRefused(proposal, this.#replica.broker.clock.monotonic())
    this.#advance()
  }

  onProposalNoResponse(proposal: IsrProposal): void {
    this.#isr.onNoResponse(proposal)
  }

  mayDefer(): boolean {
    return this.#awaitingWrite === null && this.#visibleOnceWritten <= this.#replica.log.undeferredEndOffset
  }

  onWritten(): void {
    complete(this.#awaitingWrite, this.#acknowledge())
    if (this.#awaitingWrite?.isBare) this.#awaitingWrite = null
    this.#advance()
  }

  onDurable(): void {
    this.#advance()
    const { durableEndOffset } = this.#replica.log
    this.#awaitingCommit?.forEachIn(this.#reportedDurableOffset, durableEndOffset, reportDurable)
    this.#reportedDurableOffset = durableEndOffset
  }

  /** A write failed and the log was rolled back to its new end; or it is offline, and nothing more becomes durable. */
  onFailed(): void {
    const { log } = this.#replica
    const keptEnd = log.isOffline ? BELOW_ALL_OFFSETS : log.logEndOffset
    this.#visibleOnceWritten = Math.min(this.#visibleOnceWritten, log.logEndOffset)
    // A part of the pending bytes may have been written before the failure.
    if (!log.isOffline) this.onWritten()
    this.#failAbove(keptEnd, ErrorCode.KAFKA_STORAGE_ERROR)
  }

  resign(errorCode: number): void {
    this.#hasResigned = true
    this.#failAbove(BELOW_ALL_OFFSETS, errorCode)
    this.#endHandOver()
  }

  #advance(): void {
    if (this.#hasResigned) return
    const { log, broker } = this.#replica
    const { highWatermark } = log
    if (log.logEndOffset > highWatermark) this.reportAlone()
    const own = Math.max(log.durableEndOffset, Math.min(log.undeferredEndOffset, this.#visibleOnceWritten))
    const replicated = this.#isr.replicatedOffset(own, log.config.minInsyncReplicas)
    const heldOffset = this.#awaitsRestoredReplicas ? highWatermark : this.#heldOffset
    this.#replica.raiseHighWatermark(Math.min(replicated, heldOffset ?? replicated))
    if (log.highWatermark > highWatermark) broker.rules?.onCommitted(this.#replica, this.#isr.assignment)
    broker.rules?.onAcknowledged(this.#replica, this.committedOffset)
    complete(this.#awaitingCommit, this.committedOffset)
    if (this.#awaitingCommit?.isBare) this.#awaitingCommit = null
  }

  #verifyAssignment(former: Assignment): void {
    this.#replica.broker.rules?.onAssignment(this.#replica, this.#isr.assignment, former, this.#isr.epochStartOffset)
  }

  #failAbove(endOffset: number, errorCode: number): void {
    for (const waiter of this.#awaitingWrite?.takeAbove(endOffset) ?? []) waiter.onOffset(errorCode)
    for (const waiter of this.#awaitingCommit?.takeAbove(endOffset) ?? []) waiter.onOffset(errorCode)
  }
}

const reportDurable = (waiter: OffsetWaiter): void => waiter.onAwaitingFollowers?.()

function complete(queue: OffsetQueue<OffsetWaiter> | null, endOffset: number): void {
  while (queue !== null) {
    const waiter = queue.shiftUpTo(endOffset)
    if (waiter === undefined) return
    waiter.onOffset(ErrorCode.NONE)
  }
}
