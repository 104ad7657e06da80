// A partition while this broker follows one leader in one leader epoch: appends the leader's batches as they are, and
// cuts the log where the two diverge. A change of leader or epoch ends the Follower, and with it every response that is
// still under way (KAFKA-13207).
//
// The fetch offset acknowledges everything below it, so a follower fetches only while it `isSettled`: all that it has
// appended is fsynced, or written if the topic has milena.flush.on.acks.all=false.
//
// Two rules keep a follower from destroying what it cannot replace:
//
// 1. Records that may have been committed are set aside before they are cut.
// 2. Compacted records are neither appended to the log nor cut from it, because compaction removes a record in favour
//    of a later one, and a tombstone together with its record. The follower fills a copy instead (log-copy.ts), and
//    its leader keeps all tombstones meanwhile (Leader.mayPurge).

import { DiskError } from '../../host/disk.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { batchBaseOffset, batchLeaderEpoch, viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { endOfGaps, NO_GAP } from '../../protocol/records/gaps.ts'
import { type AppendResult, appendError } from '../../storage/log/append-result.ts'
import type { Log } from '../../storage/log/log.ts'
import type { LogListener } from '../../storage/log/log-options.ts'
import { sharedEndOffset } from './epoch-history.ts'
import { firstOffsetOf, type LogFiller } from './log-filler.ts'
import type { DescribeLeader, FollowedLog, Replica } from './role.ts'

const NO_EPOCH = -1
/** One append goes into one segment, whose index holds offsets of 32 bits. */
const MAX_SEGMENT_SPAN = 2 ** 31 - 1
const cursor = new BatchCursor()

interface Copy extends FollowedLog {
  readonly filler: LogFiller
  /** The replica's records from here on are not in the leader's log. */
  readonly sharedEndOffset: number
}

/** The asynchronous methods reject with DiskError. Nothing may be fetched or appended until they have ended. */
export class Follower implements LogListener {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly #replica: Replica
  readonly #describeLeader: DescribeLeader
  #copy: Copy | null = null
  #hasEnded = false
  /** As the leader last reported it for the records that are appended; -1 before. */
  #leaderHighWatermark = -1
  /** What the log was restarted with, until it has a batch. */
  #earlierProducers: Uint8Array | undefined
  #onSettled: ((isSettled: boolean) => void) | null = null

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

  /** The log to which the leader's batches are appended. */
  get #log(): Log {
    return this.#copy?.filler.log ?? this.#replica.log
  }

  get fetchOffset(): number {
    return this.#log.logEndOffset
  }

  get logStartOffset(): number {
    return this.#log.logStartOffset
  }

  /** The leader epoch of the last record, by which the leader detects divergence. Throws DiskError. */
  get lastFetchedEpoch(): number {
    const log = this.#log
    return log.logEndOffset === 0 ? NO_EPOCH : log.epochForOffset(log.logEndOffset - 1)
  }

  /**
   * The last record has no leader epoch, as in the old message formats, so the leader cannot tell whether the log
   * diverges. Throws DiskError.
   */
  get hasUnverifiableEnd(): boolean {
    return !this.isCopying && this.fetchOffset > this.logStartOffset && this.lastFetchedEpoch === NO_EPOCH
  }

  /** Committed offsets that this replica lacks, as of the last response. */
  get lag(): number {
    return Math.max(0, this.#leaderHighWatermark - this.fetchOffset)
  }

  get highWatermark(): number {
    return this.#replica.log.highWatermark
  }

  get isSettled(): boolean {
    const log = this.#log
    return !log.isOffline && this.#settledEndOffset >= log.logEndOffset && this.#copy?.filler.hasFailed !== true
  }

  get #settledEndOffset(): number {
    const log = this.#log
    return log.config.flushOnAcksAll || this.isCopying ? log.durableEndOffset : log.undeferredEndOffset
  }

  /** Calls `done` once: with true when the follower is settled, with false when a write fails or the follower ends. */
  whenSettled(done: (isSettled: boolean) => void): void {
    const log = this.#log
    if (this.#copy !== null) void this.#syncCopy(this.#copy).then(done)
    else if (this.#hasEnded || log.isOffline) done(false)
    else if (this.isSettled) done(true)
    else {
      this.#onSettled = done
      if (log.config.flushOnAcksAll) log.requestSync()
    }
  }

  // Appending

  /** Whether `beginCopy` has to come before these batches can be appended. */
  needsCopy(records: Uint8Array, leaderHighWatermark = Number.POSITIVE_INFINITY): boolean {
    const { log, isPartialCopy, isInSync } = this.#replica
    // A mirror appends batches that its source has compacted. The leader itself compacts only below its high watermark.
    const isAsAppended = log.config.mirror !== null && log.logEndOffset >= leaderHighWatermark
    const isCompacted = endOfGaps(records, log.logEndOffset, isAsAppended ? 'between batches' : 'anywhere') !== NO_GAP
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
      this.#beforeCut()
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
      const position = { topicId, index, lastEpoch: this.lastFetchedEpoch, endOffset }
      const isUploaded = await broker.isUploaded(this.leaderId, position)
      if (isUploaded === null || this.#hasEnded) return
      if (!isUploaded) await broker.setAside(log, 0)
    }
    const producers = await broker.earlierProducersAt(this.leaderId, { topicId, index, offset })
    if (producers === null || this.#hasEnded || log.isEnding) return
    this.#earlierProducers = producers
    await log.restartLater(offset, () => this.#beforeCut(), producers)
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
   * Cuts the records without an epoch that may not be the leader's: those above the high watermark, and those where
   * the leader's have an epoch. Resolves to false, and cuts nothing, if the leader does not respond.
   */
  async cutUnverifiable(): Promise<boolean> {
    const followed = await this.#describeLeader(this)
    if (followed === null || this.#hasEnded) return false
    // A leader cannot be asked where epoch 0 starts.
    const firstOffset = followed.epochs.find(({ epoch }) => epoch > 0)?.startOffset ?? this.fetchOffset
    const offset = Math.min(this.highWatermark, firstOffset)
    if (offset < this.fetchOffset) await this.cutAt(offset)
    return this.isCopying || this.fetchOffset <= offset
  }

  /** The leader lacks the records from `offset` on. Truncates the log, or begins a copy that will replace it. */
  async cutAt(offset: number): Promise<void> {
    this.#checkCurrent()
    if (this.isCopying) return this.#discardCopy()
    const { log, broker, isInSync } = this.#replica
    // A leader that was elected from an ISR with this replica has every committed record.
    const mayBeCommitted = !isInSync || offset < log.highWatermark || this.hasUnverifiableEnd
    // Compaction reads only closed segments, and all segments of a copy are closed.
    const mayBeCompacted = log.integrity.mayHaveGaps && offset < log.segments.at(-1)!.baseOffset
    if (mayBeCommitted && mayBeCompacted && offset > log.logStartOffset) {
      return await this.beginCopy('from the start', offset)
    }
    if (mayBeCommitted) await broker.setAside(log, offset)
    if (this.#hasEnded || log.isEnding) return
    const { logEndOffset, highWatermark } = log
    await log.truncateLater(offset, () => this.#beforeCut())
    this.#reportCut(offset, logEndOffset, highWatermark)
  }

  #reportCut(offset: number, formerEndOffset: number, highWatermark: number): void {
    if (offset >= formerEndOffset) return
    const { logger } = this.#replica.broker
    const fields = { ...this.#fields, offset, removed: formerEndOffset - offset }
    if (offset >= highWatermark) logger.info("log truncated to match the leader's", fields)
    else logger.warn('log truncated below its high watermark: the leader lacks records', { ...fields, highWatermark })
  }

  #beforeCut(): void {
    if (this.isCopying) return
    this.#replica.broker.beforeTruncation(this.#replica)
    this.#leaderHighWatermark = -1
  }

  // Copying

  get isCopying(): boolean {
    return this.#copy !== null
  }

  /**
   * Goes on in a copy beside the log. A replica in the ISR does not, because its fetches would acknowledge records that
   * only the copy has. Its leader drops it, since it no longer advances.
   */
  async beginCopy(extent: 'from the start' | 'as needed', divergingOffset = Number.POSITIVE_INFINITY): Promise<void> {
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
    this.#copy = { ...followed, sharedEndOffset: shared, filler: broker.copies.begin(log, keepsSegments) }
    if (log.size > 0 && !keepsSegments) {
      broker.logger.warn('a replica may have missed tombstones, and copies the log anew', this.#fields)
    }
    this.#earlierProducers = undefined
  }

  /** `finishCopy` has to come before the next fetch, which could bring the replica into the ISR. */
  get isCopyComplete(): boolean {
    const copy = this.#copy
    return (
      copy !== null && this.fetchOffset >= Math.max(copy.endOffset, copy.sharedEndOffset, this.#leaderHighWatermark)
    )
  }

  async finishCopy(): Promise<void> {
    const { filler, epochs, sharedEndOffset } = this.#copy!
    const { original } = filler
    const { broker } = this.#replica
    const highWatermark = Math.max(this.#leaderHighWatermark, Math.min(original.highWatermark, sharedEndOffset))
    if (sharedEndOffset < original.logEndOffset) await broker.setAside(original, sharedEndOffset)
    try {
      await broker.copies.swap(filler, () => ({ highWatermark, epochs }))
      this.#replica.isPartialCopy = false
      broker.logger.info('a complete copy has replaced its log', this.#fields)
      this.#reportCut(sharedEndOffset, original.logEndOffset, original.highWatermark)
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
    done?.(isSettled)
  }

  get #fields() {
    return { partition: `${this.topic}-${this.index}`, leaderId: this.leaderId }
  }

  #checkCurrent(): void {
    if (this.#hasEnded) throw new Error(`assertion: ${this.topic}-${this.index} has left epoch ${this.leaderEpoch}`)
  }
}

/** Kafka cuts the last batch of a response short, and may send batches of a later leadership (KAFKA-18723). */
function usableSize(records: Uint8Array, leaderEpoch: number): number {
  const view = viewOf(records)
  cursor.reset(records, view, 0, records.length)
  while (cursor.next()) {
    if (batchLeaderEpoch(view, cursor.position) > leaderEpoch) break
    if (cursor.lastOffset - batchBaseOffset(view, 0) > MAX_SEGMENT_SPAN) break
  }
  return cursor.position
}
