// A partition while this broker follows one leader in one leader epoch: appends the leader's batches as they are, and
// truncates the log where the two diverge. A change of leader or epoch ends the Follower, and with it every response
// that is still under way (KAFKA-13207). An elected replica follows its source in the same way (catch-up.ts).
//
// A follower acknowledges only what is fsynced, or written if the topic has milena.flush.on.acks.all=false. It
// `isSettled` when that holds for all that it has appended. Until then it may only append more (`mayFetchAhead`).
//
// Two rules keep a follower from destroying what it cannot replace:
//
// 1. Records that may have been committed are set aside before they are truncated.
// 2. Compacted records are neither appended to the log nor truncated, because compaction removes a record in favour
//    of a later one, and a tombstone together with its record. The follower fills a copy instead (log-copy.ts), and
//    its leader keeps all tombstones meanwhile (Leader.mayPurge).

import { DiskError } from '../../../host/disk.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { batchBaseOffset, batchLeaderEpoch, viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { endOfGaps, NO_GAP } from '../../../protocol/records/gaps.ts'
import { NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import { type AppendResult, appendError } from '../../../storage/log/append/append-result.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { LogListener } from '../../../storage/log/log-options.ts'
import { crcBefore } from '../../../storage/log/read/read-once.ts'
import { type EpochEnd, sharedEndOffset } from '../offsets/epoch-history.ts'
import { firstOffsetOf, type LogFiller } from '../repair/log-filler.ts'
import type { DescribeLeader, FollowedLog, Replica, SourceResponse } from '../role.ts'
import type { Watchers } from '../waiting/watchers.ts'
import { EndComparison } from './end-comparison.ts'

/** One append goes into one segment, whose index holds offsets of 32 bits. */
const MAX_SEGMENT_SPAN = 2 ** 31 - 1
const cursor = new BatchCursor()

interface Copy extends FollowedLog {
  readonly filler: LogFiller
  /** The replica's records from here on are not in the leader's log. */
  readonly sharedEndOffset: number
}

/**
 * What keeps a follower from fetching again at once. An `exchange` waits for the source, or for a swap. Only a settled
 * follower may run a step.
 */
export type Step =
  | { readonly kind: 'truncation' | 'exchange'; readonly run: () => Promise<void> }
  | { readonly kind: 'source error' | 'refusal'; readonly errorCode: number; readonly reason: string }

/** The asynchronous methods reject with DiskError. Nothing may be fetched or appended until they have ended. */
export class Follower implements LogListener {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly #replica: Replica
  readonly #describeLeader: DescribeLeader
  #copy: Copy | null = null
  #comparison: EndComparison | null = null
  /** Leader epochs will show any divergence that the log still has. */
  #isComparable = false
  #hasEnded = false
  /** As the leader last reported it for the records that are appended; -1 before. */
  #leaderHighWatermark = -1
  /** What the log was restarted with, until it has a batch. */
  #earlierProducers: Uint8Array | undefined
  #onSettled: ((isSettled: boolean) => void) | null = null
  #onAdvance: (() => void) | undefined

  constructor(replica: Replica, leaderId: number, leaderEpoch: number, describeLeader: DescribeLeader) {
    this.#replica = replica
    this.leaderId = leaderId
    this.leaderEpoch = leaderEpoch
    this.#describeLeader = describeLeader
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

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** A response with batches would block the event loop until the replica has moved to another log directory. */
  get isPaused(): boolean {
    return this.#replica.pause !== null
  }

  /** The log to which the leader's batches are appended. */
  get #log(): Log {
    return this.#copy?.filler.log ?? this.#replica.log
  }

  /** Where the next read begins. */
  get fetchOffset(): number {
    return this.#comparison?.offset ?? this.#log.logEndOffset
  }

  get acknowledgedOffset(): number {
    return Math.min(this.#settledEndOffset, this.fetchOffset)
  }

  /** -1 during a comparison, whose fetch must not look like the first one of a new copy (Leader.mustCopyAnew). */
  get logStartOffset(): number {
    return this.#comparison === null ? this.#log.logStartOffset : -1
  }

  /** The leader epoch of the last record, by which the leader detects divergence. Throws DiskError. */
  get lastFetchedEpoch(): number {
    const log = this.#log
    return log.logEndOffset === 0 || this.#comparison !== null
      ? NO_LEADER_EPOCH
      : log.epochForOffset(log.logEndOffset - 1)
  }

  /** Stays the same if a step achieves nothing, as when the log is offline or the source does not respond. */
  get progress(): string {
    return `${this.fetchOffset} ${this.isCopying} ${this.#comparison?.endOffset} ${this.#isComparable}`
  }

  /** The leader has accepted a fetch, so the log needs no truncation. */
  get matchesLeader(): boolean {
    return this.#leaderHighWatermark >= 0 && !this.isCopying
  }

  /** Any records that are not durable have come from this leader, and more may be appended behind them. */
  get mayFetchAhead(): boolean {
    return this.matchesLeader && this.#isComparable && !this.#hasEnded && !this.#log.isOffline
  }

  get isInSync(): boolean {
    return this.#replica.isInSync
  }

  /** Committed offsets that this replica lacks, as of the last response. */
  get lag(): number {
    return Math.max(0, this.#leaderHighWatermark - this.fetchOffset)
  }

  get isSettled(): boolean {
    const log = this.#log
    return !log.isOffline && this.#settledEndOffset >= log.logEndOffset && this.#copy?.filler.hasFailed !== true
  }

  /** The follower has nothing to do until it takes a response, or `idleWatchers` are notified. */
  get isIdle(): boolean {
    return this.#isComparable && !this.isCopying && this.lag === 0 && this.isSettled
  }

  get idleWatchers(): Watchers {
    return this.#replica.idleWatchers
  }

  get #settledEndOffset(): number {
    const log = this.#log
    return log.config.flushOnAcksAll || this.isCopying ? log.durableEndOffset : log.undeferredEndOffset
  }

  /**
   * Calls `done` once: with true when the follower is settled, with false when a write fails or the follower ends.
   * Until then, `onAdvance` is called whenever `acknowledgedOffset` may have risen. Both replace an earlier call's.
   */
  whenSettled(done: (isSettled: boolean) => void, onAdvance?: () => void): void {
    const log = this.#log
    if (this.#copy !== null) void this.#syncCopy(this.#copy).then(done)
    else if (this.#hasEnded || log.isOffline) done(false)
    else if (this.isSettled) done(true)
    else {
      this.#onSettled = done
      this.#onAdvance = onAdvance
      if (log.config.flushOnAcksAll) log.requestSync()
    }
  }

  // Responses

  /** To be called whenever `acknowledgedOffset` is about to be sent. */
  verifyAcknowledgement(): void {
    const { rules } = this.#replica.broker
    rules?.onFetch(this.#replica, this.leaderEpoch, this.isCopying ? null : this.acknowledgedOffset)
  }

  /** To be called before each fetch. Throws DiskError. */
  prepare(): Step | null {
    // A further fetch could bring the replica into the ISR while only the copy has the records.
    if (this.isCopying) return this.#isCopyComplete ? { kind: 'exchange', run: () => this.#finishCopy() } : null
    const comparison = this.#comparison
    if (comparison) return comparison.isDone ? { kind: 'truncation', run: () => this.#endComparison(comparison) } : null
    this.#isComparable ||= !this.#mayDivergeUnseen
    return this.#isComparable ? null : { kind: 'exchange', run: () => this.#beginComparison() }
  }

  /** Throws DiskError. */
  take(response: SourceResponse): Step | null {
    const { errorCode, divergence, logStartOffset, highWatermark, batches } = response
    if (batches.length > 0) this.#replica.pause?.end()
    // A failure of the move may have taken the log's directory offline.
    if (batches.length > 0 && this.#hasEnded) return null
    if (errorCode === ErrorCode.CORRUPT_MESSAGE && this.#comparison !== null) this.#comparison.skipDamage()
    else if (errorCode !== ErrorCode.NONE) return { kind: 'source error', errorCode, reason: errorName(errorCode) }
    else if (divergence !== null) return this.#takeDivergence(divergence)
    else if (this.#comparison !== null) this.#comparison.take(response)
    else if (batches.length > 0) return this.#takeBatches(response)
    else this.followOffsets(highWatermark, logStartOffset)
    return null
  }

  /** The fetch offset was outside the source's log: below its start, or (after an unclean election) above its end. */
  takeRange(startOffset: number, endOffset: number): Step | null {
    const { fetchOffset } = this
    if (startOffset <= fetchOffset) return endOffset < fetchOffset ? this.#truncation(endOffset) : null
    if (this.#comparison !== null) {
      this.#comparison.offset = startOffset
      return null
    }
    const fields = { ...this.#fields, from: fetchOffset, to: startOffset }
    this.#replica.broker.logger.info("log restarts at the leader's log start offset", fields)
    return { kind: 'exchange', run: () => this.restartAt(startOffset) }
  }

  #takeDivergence({ epoch, endOffset }: EpochEnd): Step {
    // A leader's own epoch ends at 0 only when it asks for a new copy (Leader.mustCopyAnew).
    if (endOffset === 0 && epoch === this.leaderEpoch) {
      // A comparison that is cut short has confirmed nothing.
      const divergingOffset = this.#comparison === null ? undefined : this.#log.logStartOffset
      return { kind: 'exchange', run: () => this.#beginCopy('from the start', divergingOffset) }
    }
    return this.#truncation(this.commonEnd(epoch, endOffset))
  }

  #truncation(offset: number): Step {
    if (offset < this.fetchOffset) return { kind: 'truncation', run: () => this.truncateAt(offset) }
    const reason = 'the source reports a divergence that truncation does not remove'
    return { kind: 'refusal', errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, reason }
  }

  #takeBatches(response: SourceResponse): Step | null {
    const { logStartOffset, highWatermark, batches } = response
    const result = this.#needsCopy(response) ? null : this.append(batches)
    // A failed write may have taken the log's directory offline.
    if (this.#hasEnded) return null
    if (result !== null && result.errorCode !== ErrorCode.NONE) {
      this.followLogStart(logStartOffset)
      return {
        kind: 'refusal',
        errorCode: result.errorCode,
        reason: result.errorMessage ?? errorName(result.errorCode),
      }
    }
    this.followOffsets(highWatermark, logStartOffset)
    return result === null ? { kind: 'exchange', run: () => this.#beginCopy('as needed') } : null
  }

  // Appending

  #needsCopy({ batches, uncompactedOffset }: SourceResponse): boolean {
    const { log, isPartialCopy, isInSync } = this.#replica
    // A mirror appends batches that its source has compacted.
    const isAsAppended = log.config.mirror !== null && log.logEndOffset >= uncompactedOffset
    const isCompacted = endOfGaps(batches, log.logEndOffset, isAsAppended ? 'between batches' : 'anywhere') !== NO_GAP
    return !this.isCopying && ((isPartialCopy && !isInSync) || isCompacted)
  }

  /** Appends the whole batches of a response that belong to this leadership or an earlier one. Throws DiskError. */
  append(records: Uint8Array): AppendResult {
    this.#checkCurrent()
    const log = this.#log
    const size = usableSize(records, this.leaderEpoch)
    if (size === 0) return appendError(ErrorCode.CORRUPT_MESSAGE, 'the response holds no whole batch of this epoch')
    const firstOffset = log.logStartOffset === log.logEndOffset ? firstOffsetOf(records) : null
    // The leader's log start offset may lie inside its first batch, which can only be copied whole.
    if (firstOffset !== null && firstOffset < log.logEndOffset) {
      this.#beforeTruncation()
      log.truncateFullyAndStartAt(firstOffset, this.#earlierProducers)
    }
    this.#earlierProducers = undefined
    const result = (this.#copy?.filler ?? log).appendAsFollower(records.subarray(0, size))
    if (result.errorCode === ErrorCode.KAFKA_STORAGE_ERROR) this.#discardCopy()
    else if (result.errorCode === ErrorCode.NONE && !this.isCopying) this.#replica.onAppended(size)
    return result
  }

  /** The offsets of a response without error or divergence. */
  followOffsets(highWatermark: number, logStartOffset: number): void {
    this.#checkCurrent()
    this.#leaderHighWatermark = highWatermark
    this.#raiseHighWatermark()
    this.followLogStart(logStartOffset)
  }

  /** The only way in which a follower deletes old records. It also frees a disk that is too full for an append. */
  followLogStart(logStartOffset: number): void {
    this.#checkCurrent()
    const log = this.#log
    const start = Math.min(logStartOffset, log.highWatermark)
    if (start > log.logStartOffset) log.deleteRecordsBefore(start)
  }

  /**
   * Continues at the leader's log start offset, because the leader has deleted or uploaded all earlier records. If a
   * question goes unanswered, the caller finds the log unchanged, and tries again.
   */
  async restartAt(offset: number): Promise<void> {
    this.#checkCurrent()
    const { broker, topicId, index } = this.#replica
    const log = this.#log
    const { logStartOffset, logEndOffset: endOffset } = log
    if (this.isCopying && log.size > 0) return this.#discardCopy()
    if (log.config.isTiered && logStartOffset < endOffset) {
      const lastEpoch = this.lastFetchedEpoch
      const lastCrc = (lastEpoch < 0 && crcBefore(log, endOffset)) || 0
      const position = { topicId, index, lastEpoch, lastCrc, endOffset }
      const isUploaded = await broker.isUploaded(this.leaderId, position)
      if (isUploaded === null || this.#hasEnded) return
      if (!isUploaded) await broker.setAside(log, 0)
    }
    const producers = await broker.earlierProducersAt(this.leaderId, { topicId, index, offset })
    if (producers === null || this.#hasEnded || log.isEnding) return
    this.#earlierProducers = producers
    await log.restartLater(offset, () => this.#beforeTruncation(), producers)
  }

  // Divergence

  /**
   * The leader's log ends `epoch` at `endOffset`; returns the end of what both logs may share (KIP-279). The fetch from
   * there shows whether they diverge earlier still. Throws DiskError.
   */
  commonEnd(epoch: number, endOffset: number): number {
    const ownEnd = this.#log.endOffsetForEpoch(epoch).endOffset
    return ownEnd < 0 ? endOffset : Math.min(endOffset, ownEnd)
  }

  /**
   * The log has old messages, so the source may have more of them where this log has other records. Only a committed
   * record with a leader epoch rules that out, and only in the ISR.
   */
  get #mayDivergeUnseen(): boolean {
    const { log, isInSync } = this.#replica
    const offset = isInSync ? Math.max(log.logStartOffset, log.highWatermark - 1) : log.logStartOffset
    return offset < log.logEndOffset && log.epochForOffset(offset) === NO_LEADER_EPOCH
  }

  /** Where the next step will truncate the log, once a comparison of records has ended. Otherwise null. */
  get comparedEndOffset(): number | null {
    return this.#comparison?.isDone ? this.#comparison.endOffset : null
  }

  async #beginComparison(): Promise<void> {
    const { lastFetchedEpoch } = this
    const followed = await this.#describeLeader(this, lastFetchedEpoch)
    if (followed === null || this.#hasEnded) return
    if ((followed.epochs[0]?.epoch ?? 0) <= lastFetchedEpoch) this.#isComparable = true
    else this.#comparison = new EndComparison(this.#replica, followed)
  }

  async #endComparison({ endOffset, reported }: EndComparison): Promise<void> {
    if (endOffset < this.#log.logEndOffset) await this.truncateAt(endOffset)
    // A copy may yet be discarded, and says nothing about the log.
    if (this.#hasEnded || this.isCopying || this.#log.logEndOffset > endOffset) return
    this.#comparison = null
    this.#isComparable = true
    this.followOffsets(reported.highWatermark, reported.logStartOffset)
  }

  /** The leader lacks the records from `offset` on. Truncates the log, or begins a copy that will replace it. */
  async truncateAt(offset: number): Promise<void> {
    this.#checkCurrent()
    if (this.isCopying) return this.#discardCopy()
    const { log, broker, isInSync } = this.#replica
    // A leader that was elected from an ISR with this replica has every committed record.
    const mayBeCommitted = !isInSync || offset < log.highWatermark || this.lastFetchedEpoch === NO_LEADER_EPOCH
    if (mayBeCommitted && offset > log.logStartOffset && offset < log.integrity.compactedEndOffset) {
      return await this.#beginCopy('from the start', offset)
    }
    if (mayBeCommitted) await broker.setAside(log, offset)
    if (this.#hasEnded || log.isEnding) return
    const { logEndOffset, highWatermark } = log
    await log.truncateLater(offset, () => this.#beforeTruncation())
    this.#reportTruncation(offset, logEndOffset, highWatermark)
  }

  #reportTruncation(offset: number, formerEndOffset: number, highWatermark: number): void {
    if (offset >= formerEndOffset) return
    const { logger } = this.#replica.broker
    const fields = { ...this.#fields, offset, removed: formerEndOffset - offset }
    if (offset >= highWatermark) logger.info("log truncated to match the leader's", fields)
    else logger.warn('log truncated below its high watermark: the leader lacks records', { ...fields, highWatermark })
  }

  #beforeTruncation(): void {
    if (this.isCopying) return
    this.#replica.broker.beforeTruncation(this.#replica)
    this.#leaderHighWatermark = -1
    this.#comparison = null
    this.#isComparable = false
  }

  // Copying

  get isCopying(): boolean {
    return this.#copy !== null
  }

  /**
   * Goes on in a copy beside the log. A replica in the ISR does not, because its fetches would acknowledge records that
   * only the copy has. Its leader drops it, since it no longer advances.
   */
  async #beginCopy(extent: 'from the start' | 'as needed', divergingOffset = Number.POSITIVE_INFINITY): Promise<void> {
    this.#discardCopy()
    const followed = this.#replica.isInSync ? null : await this.#describeLeader(this)
    if (followed === null || this.#hasEnded) return
    const { log, broker, isPartialCopy } = this.#replica
    const shared = sharedEndOffset(log.integrity.epochs, followed.epochs, Math.min(divergingOffset, log.logEndOffset))
    const isPrefix = extent === 'as needed' && log.size > 0 && shared === log.logEndOffset && !isPartialCopy
    // The own records may stay if the leader still has every tombstone and marker that came after them.
    const keepsSegments = isPrefix && followed.purgedOffset <= shared
    if (keepsSegments && !log.isEnding) {
      log.roll()
      await broker.copies.syncClosedSegments(log)
    }
    if (this.#hasEnded || this.#replica.isInSync) return
    this.#comparison = null
    this.#copy = { ...followed, sharedEndOffset: shared, filler: broker.copies.begin(log, keepsSegments) }
    if (log.size > 0 && !keepsSegments) {
      broker.logger.warn('a replica may have missed tombstones, and copies the log anew', this.#fields)
    }
    this.#earlierProducers = undefined
  }

  get #isCopyComplete(): boolean {
    const copy = this.#copy
    return (
      copy !== null && this.fetchOffset >= Math.max(copy.endOffset, copy.sharedEndOffset, this.#leaderHighWatermark)
    )
  }

  async #finishCopy(): Promise<void> {
    const { filler, epochs, sharedEndOffset } = this.#copy!
    const { original } = filler
    const { broker } = this.#replica
    const highWatermark = Math.max(this.#leaderHighWatermark, Math.min(original.highWatermark, sharedEndOffset))
    if (sharedEndOffset < original.logEndOffset) await broker.setAside(original, sharedEndOffset)
    try {
      await broker.copies.swap(filler, () => ({ highWatermark, epochs }))
      this.#replica.isPartialCopy = false
      this.#isComparable = true
      broker.logger.info('a complete copy has replaced its log', this.#fields)
      this.#reportTruncation(sharedEndOffset, original.logEndOffset, original.highWatermark)
    } finally {
      this.#discardCopy()
    }
  }

  async #syncCopy(copy: Copy): Promise<boolean> {
    try {
      await copy.filler.synced()
      return true
    } catch (error) {
      // The log has reported the failure itself.
      if (!(error instanceof DiskError)) throw error
      if (this.#copy === copy) this.#discardCopy()
      return false
    }
  }

  #discardCopy(): void {
    if (this.#copy === null) return
    this.#replica.broker.copies.discard(this.#copy.filler)
    this.#copy = null
    this.#earlierProducers = undefined
    this.#leaderHighWatermark = -1
  }

  // Events

  mayDefer(): boolean {
    return this.#replica.log.config.flushOnAcksAll
  }

  onWritten(): void {
    this.onDurable()
  }

  onDurable(): void {
    this.#raiseHighWatermark()
    if (this.isSettled) this.#settle(true)
    else this.#onAdvance?.()
  }

  onFailed(): void {
    this.#settle(false)
  }

  end(): void {
    this.#hasEnded = true
    this.#discardCopy()
    this.#replica.log.finishTruncation()
    this.#settle(false)
  }

  /** The high watermark is checkpointed, and a log that ends below it after a crash counts as having lost records. */
  #raiseHighWatermark(): void {
    if (!this.isCopying) this.#replica.raiseHighWatermark(Math.min(this.#leaderHighWatermark, this.#settledEndOffset))
  }

  #settle(isSettled: boolean): void {
    const done = this.#onSettled
    this.#onSettled = null
    this.#onAdvance = undefined
    done?.(isSettled)
  }

  get #fields() {
    return { partition: `${this.topic}-${this.index}`, leaderId: this.leaderId }
  }

  #checkCurrent(): void {
    if (this.#hasEnded) throw new Error(`assertion: ${this.topic}-${this.index} has left epoch ${this.leaderEpoch}`)
  }
}

/** Kafka may end a response within a batch, and may send batches of a later leadership (KAFKA-18723). */
function usableSize(records: Uint8Array, leaderEpoch: number): number {
  const view = viewOf(records)
  cursor.reset(records, view, 0, records.length)
  while (cursor.next()) {
    if (batchLeaderEpoch(view, cursor.position) > leaderEpoch) break
    if (cursor.lastOffset - batchBaseOffset(view, 0) > MAX_SEGMENT_SPAN) break
  }
  return cursor.position
}
