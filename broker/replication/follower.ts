// A partition while this broker follows one leader in one leader epoch: appends the leader's batches as they are, and
// truncates where the two logs diverge. A change of leader or epoch ends the Follower, and with it every response that
// is still under way (KAFKA-13207).
//
// The fetch offset acknowledges everything below it, so a follower fetches only while it `isSettled`: all that it has
// appended is fsynced, or written if the topic has milena.flush.on.acks.all=false.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { batchLeaderEpoch, viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { offsetAt } from '../../storage/log/append-assign.ts'
import { type AppendResult, appendError } from '../../storage/log/append-result.ts'
import type { LogListener } from '../../storage/log/log-options.ts'
import { GapGuard, type GapVerdict } from './gap-guard.ts'
import type { Replica } from './role.ts'

const NO_EPOCH = -1
const cursor = new BatchCursor()

export class Follower implements LogListener {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly #replica: Replica
  readonly #gaps: GapGuard
  #hasEnded = false
  /** As the leader last reported it; -1 before. */
  #leaderHighWatermark = -1
  #discardOffset: number | null = null
  /** What the log was restarted with, until it has a batch. */
  #earlierProducers: Uint8Array | undefined
  #onSettled: ((isSettled: boolean) => void) | null = null

  constructor(replica: Replica, leaderId: number, leaderEpoch: number) {
    this.#replica = replica
    this.leaderId = leaderId
    this.leaderEpoch = leaderEpoch
    this.#gaps = new GapGuard(replica, leaderId, leaderEpoch)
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

  get fetchOffset(): number {
    return this.#replica.log.logEndOffset
  }

  get logStartOffset(): number {
    return this.#replica.log.logStartOffset
  }

  /** The leader epoch of the last record, by which the leader detects divergence. Throws DiskError. */
  get lastFetchedEpoch(): number {
    const { log } = this.#replica
    return log.logEndOffset === 0 ? NO_EPOCH : log.epochForOffset(log.logEndOffset - 1)
  }

  /**
   * Records above the high watermark have no known leader epoch, as after the loss of the epoch checkpoint, so the
   * leader cannot tell whether they diverge. Throws DiskError.
   */
  get hasUnverifiableTail(): boolean {
    return this.fetchOffset > this.highWatermark && this.lastFetchedEpoch === NO_EPOCH
  }

  /** Committed offsets that this replica lacks, as of the last response. */
  get lag(): number {
    return Math.max(0, this.#leaderHighWatermark - this.fetchOffset)
  }

  get isSettled(): boolean {
    const { log } = this.#replica
    return !log.isOffline && this.#settledEndOffset >= log.logEndOffset
  }

  get #settledEndOffset(): number {
    const { log } = this.#replica
    return log.config.flushOnAcksAll ? log.durableEndOffset : log.undeferredEndOffset
  }

  /** Calls `done` once: with true when the follower is settled, with false when a write fails or the follower ends. */
  whenSettled(done: (isSettled: boolean) => void): void {
    const { log } = this.#replica
    if (this.#hasEnded || log.isOffline) done(false)
    else if (this.isSettled) done(true)
    else {
      this.#onSettled = done
      if (log.config.flushOnAcksAll) log.requestSync()
    }
  }

  /** Whether the batches of a response may be appended, although compaction has removed records. Throws DiskError. */
  judgeGaps(records: Uint8Array): GapVerdict {
    return this.#gaps.judge(records)
  }

  /** Appends the whole batches of a response that belong to this leadership or an earlier one. Throws DiskError. */
  append(records: Uint8Array): AppendResult {
    this.#checkCurrent()
    const { log } = this.#replica
    const size = usableSize(records, this.leaderEpoch)
    if (size === 0) return appendError(ErrorCode.CORRUPT_MESSAGE, 'the response holds no whole batch of this epoch')
    cursor.reset(records, viewOf(records), 0, size)
    cursor.next()
    const firstOffset = offsetAt(cursor) ?? log.logEndOffset
    // The leader's log start offset may lie inside its first batch, which can only be copied whole.
    if (firstOffset < log.logEndOffset && log.logStartOffset === log.logEndOffset) {
      this.#beforeCut()
      log.truncateFullyAndStartAt(firstOffset, this.#earlierProducers)
    }
    this.#earlierProducers = undefined
    const result = log.appendAsFollower(records.subarray(0, size))
    if (result.errorCode === ErrorCode.NONE) this.#replica.onAppended(size)
    return result
  }

  /** The log has to be copied anew, and nothing may be fetched from its end. */
  get hasGapsOfOtherLeader(): boolean {
    return this.#gaps.hasGapsOfOtherLeader
  }

  /** If the same broker leads in the very next epoch, no other one has led in between. */
  carryGapsOver(leaderId: number, leaderEpoch: number): void {
    const isUnbroken = leaderId === this.leaderId && leaderEpoch === this.leaderEpoch + 1
    if (isUnbroken && this.#replica.gapsEpoch === this.leaderEpoch) this.#replica.setGapsEpoch(leaderEpoch)
  }

  /** For batches that do not pass `judgeGaps`: their gaps, which end at this offset, may have held tombstones. */
  notePurged(offset: number): void {
    const { log } = this.#replica
    log.purgedOffset = Math.max(log.purgedOffset, offset)
  }

  /** The offsets of a response without error or divergence. */
  followOffsets(highWatermark: number, logStartOffset: number): void {
    this.#checkCurrent()
    const { log } = this.#replica
    this.#leaderHighWatermark = highWatermark
    if (log.logEndOffset >= highWatermark) this.#gaps.onHighWatermarkReached()
    this.#raiseHighWatermark()
    this.followLogStart(logStartOffset)
  }

  /** The only way in which a follower deletes old records. It also frees a disk that is too full for an append. */
  followLogStart(logStartOffset: number): void {
    this.#checkCurrent()
    const { log } = this.#replica
    const start = Math.min(logStartOffset, log.highWatermark)
    if (start > log.logStartOffset) log.deleteRecordsBefore(start)
  }

  /**
   * The leader's log ends `epoch` at `endOffset`; returns the end of what both logs may share (KIP-279). The fetch from
   * there shows whether they diverge earlier still. Throws DiskError.
   */
  commonEnd(epoch: number, endOffset: number): number {
    const ownEnd = this.#replica.log.endOffsetForEpoch(epoch).endOffset
    return ownEnd < 0 ? endOffset : Math.min(endOffset, ownEnd)
  }

  /**
   * Where to truncate a log that diverges from the leader's at `offset`. After an unclean election the records above it
   * may be committed ones, in favour of which compaction has removed earlier records. Only a new copy restores those.
   */
  truncationPoint(offset: number): number {
    const { config, cleanedOffset, highWatermark } = this.#replica.log
    const compactedEnd = Math.max(cleanedOffset ?? 0, config.cleanupPolicy.includes('compact') ? highWatermark : 0)
    return offset < compactedEnd ? 0 : offset
  }

  /**
   * As `truncationPoint`, for a fetcher. A replica can still be eligible if another was elected in its absence
   * (controller/absent-replicas.ts). It must give that up before it empties its log, and gets null until then.
   */
  allowedTruncationPoint(offset: number): number | null {
    const { broker } = this.#replica
    const point = this.truncationPoint(offset)
    if (point === offset || !broker.isEligible(this.#replica)) return point
    return broker.giveUpEligibility(this.#replica) ? null : offset
  }

  /** As `discardFrom(0)`. Returns false, and discards nothing yet, while the replica gives up its eligibility. */
  discardAll(): boolean {
    const { broker } = this.#replica
    if (broker.isEligible(this.#replica) && broker.giveUpEligibility(this.#replica)) return false
    this.discardFrom(0)
    return true
  }

  /** Nothing may be appended until it has settled. Rejects with DiskError. */
  truncateTo(offset: number): Promise<void> {
    this.#checkCurrent()
    // A divergence may have removed the records already, and then there is no cut that would end the discarding.
    if (offset === this.#discardOffset && offset >= this.fetchOffset) this.#discardOffset = null
    return this.#replica.log.truncateLater(offset, () => this.#beforeCut())
  }

  /** As `truncateTo`, but discards the whole log, because the leader's begins after its end. */
  async restartAt(offset: number): Promise<void> {
    this.#checkCurrent()
    const { broker, topicId, index } = this.#replica
    const producers = await broker.earlierProducersAt(this.leaderId, { topicId, index, offset })
    const { log } = this.#replica
    // The caller finds the log unchanged, and tries again.
    if (producers === null || this.#hasEnded || log.isEnding) return
    this.#earlierProducers = producers
    await log.restartLater(offset, () => this.#beforeCut(), producers)
  }

  /** Asks the fetcher to truncate the log, and so to copy the rest again. */
  discardFrom(offset: number): void {
    this.#discardOffset = offset
  }

  /** The offset of a `discardFrom` that has not taken effect yet. */
  get discardOffset(): number | null {
    return this.#discardOffset
  }

  /** True after `discardFrom`, until the leader has served a fetch of the truncated log. */
  get isDiscarding(): boolean {
    return !this.#hasEnded && (this.#discardOffset !== null || this.#leaderHighWatermark < 0)
  }

  #beforeCut(): void {
    this.#discardOffset = null
    this.#gaps.reset()
    this.#replica.broker.beforeTruncation(this.#replica)
    this.#leaderHighWatermark = -1
  }

  /** A follower truncates below its high watermark only for a leader elected uncleanly or in its absence. */
  get highWatermark(): number {
    return this.#replica.log.highWatermark
  }

  mayDefer(): boolean {
    return this.#replica.log.config.flushOnAcksAll
  }

  onWritten(): void {
    this.onDurable()
  }

  onDurable(): void {
    this.#raiseHighWatermark()
    if (this.isSettled) this.#settle(true)
  }

  onFailed(): void {
    this.#settle(false)
  }

  end(): void {
    this.#hasEnded = true
    this.#replica.log.finishTruncation()
    this.#settle(false)
  }

  /** The high watermark is checkpointed, and a log that ends below it after a crash counts as having lost records. */
  #raiseHighWatermark(): void {
    this.#replica.raiseHighWatermark(Math.min(this.#leaderHighWatermark, this.#settledEndOffset))
  }

  #settle(isSettled: boolean): void {
    const done = this.#onSettled
    this.#onSettled = null
    done?.(isSettled)
  }

  #checkCurrent(): void {
    if (this.#hasEnded) throw new Error(`assertion: ${this.topic}-${this.index} has left epoch ${this.leaderEpoch}`)
  }
}

/** Kafka cuts the last batch of a response short, and may send batches of a later leadership (KAFKA-18723). */
function usableSize(records: Uint8Array, leaderEpoch: number): number {
  const view = viewOf(records)
  cursor.reset(records, view, 0, records.length)
  while (cursor.next()) if (cursor.magic === 2 && batchLeaderEpoch(view, cursor.position) > leaderEpoch) break
  return cursor.position
}
