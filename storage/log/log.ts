// One partition's log, as partitions, the log directory and the cleaner see it. Source: UnifiedLog.
//
//   segments   [ 0 ……… ][ 1200 ……… ][ 2400 ………………… active ]
//              logStart ≤ lastStable ≤ highWatermark ≤ logEnd      what consumers may see; the partition moves it
//                         durableEnd ≤ writtenEnd    ≤ logEnd      how far appends have come; the log moves it
//                         (fsynced)    (in the file)   (appended)
//
//   append ──► offsets, indexes, producer state, tail cache ──► end of turn: LogWrites ──► listener.onWritten
//                                                  requestSync ──► group commit: fdatasync ──► listener.onDurable
//
// This class holds no logic of its own. The state is in log-state.ts, and each job has a file: recovery.ts,
// log-append.ts, log-reader.ts, time-search.ts, log-truncation.ts, log-retention.ts and log-close.ts.

import { DiskError } from '../../host/disk.ts'
import { type Coroutine, runBlocking, TimeBudget } from '../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { parentOf } from '../file-names.ts'
import type { AppendLimit } from '../limits/append-limit.ts'
import type { LogCipher } from '../log-cipher.ts'
import type { Segment } from '../segment/segment.ts'
import { abortedTransactions } from '../segment/segment-search.ts'
import type { AbortedTransaction } from '../segment/transaction-index.ts'
import type { WriteFailure } from './append/append-gate.ts'
import type { AppendResult } from './append/append-result.ts'
import type { AppendOrigin } from './append/append-validator.ts'
import { appendAsFollower, appendAsLeader, isRetry, roll } from './append/log-append.ts'
import type { LocalLog } from './local-log.ts'
import { abandon, closing, finishClose, leavingJournal, type PreparedClose, prepareClose } from './log-close.ts'
import { isHighWatermarkDurable, type LogConfig } from './log-config.ts'
import type { LogListener, LogOptions } from './log-options.ts'
import { LogState } from './log-state.ts'
import { endOfSourceEpoch } from './mirrored-log.ts'
import type { PartitionProducers } from './partition-producers.ts'
import { readInClear, withKeys } from './read/clear-read.ts'
import { type ReadDone, readLog, readLogSync, type SendDone, sendPart } from './read/log-reader.ts'
import { findByTimestamp, findMaxTimestamp, type OffsetAndTimestamp } from './read/time-search.ts'
import { type LoadedLog, loadLog, type RecoveryReport } from './recovery/recovery.ts'
import { type RemoteTier, searchBothTiers } from './remote-tier.ts'
import { type Hold, heldFrom, holdsOf } from './removal/holds.ts'
import { deleteExpired, deleteWithoutCheckpoint, expire } from './removal/log-retention.ts'
import { deleteRecordsBefore, restartingAt, truncatingTo } from './removal/log-truncation.ts'
import type { RetentionLimit } from './removal/retention.ts'
import { LogIntegrity } from './repair/log-integrity.ts'
import { knownDamage, type SegmentDamage } from './repair/segment-patch.ts'

export class Log {
  readonly topic: string
  readonly partition: number
  readonly topicId: string | null
  readonly directory: string
  readonly producers: PartitionProducers
  /** What recovery did after an unclean shutdown; null after a clean one. */
  readonly recoveryReport: RecoveryReport | null
  #wantsPurging = false
  readonly #openedEndOffset: number
  #purgedOffset: number | null = null
  readonly #state: LogState
  readonly #local: LocalLog
  #preparedClose: PreparedClose | null = null
  #integrity: LogIntegrity | null = null

  static open(options: LogOptions): Log {
    return runBlocking(Log.opening(options))
  }

  /** As `open`, as a coroutine: recovery after an unclean shutdown may take seconds. */
  static *opening(options: LogOptions): Coroutine<Log> {
    const { environment, directory, spendsReserve } = options
    environment.unclosed.add(directory)
    const freeSpaceFor = environment.space.spender(
      parentOf(directory),
      spendsReserve === 'metadata' ? 'metadata' : 'segment',
    )
    for (;;) {
      let loaded: LoadedLog | undefined
      try {
        loaded = yield* loadLog(options)
        return new Log(new LogState(options, loaded))
      } catch (error) {
        for (const segment of loaded?.segments ?? []) segment.abandon()
        if (!freeSpaceFor(error)) throw error
      }
    }
  }

  constructor(state: LogState) {
    this.#state = state
    this.#local = state.local
    this.topic = state.topic
    this.partition = state.local.partition
    this.topicId = state.local.topicId
    this.directory = state.local.directory
    this.producers = state.producers
    this.recoveryReport = state.recoveryReport
    this.#openedEndOffset = state.local.logEndOffset
  }

  get config(): LogConfig {
    return this.#state.config
  }

  set config(config: LogConfig) {
    this.#changed()
    this.#state.config = config
  }

  get appendLimit(): AppendLimit | null {
    return this.#state.limit
  }

  get listener(): LogListener {
    return this.#state.listener
  }

  set listener(listener: LogListener) {
    this.#changed()
    this.#state.listener = listener
  }

  #changed(): void {
    this.#state.directoryListener?.onChanged(this)
  }

  // Offsets and size

  /** The first offset on this disk. Consumers may begin earlier, at `earliestOffset`. */
  get logStartOffset(): number {
    return this.#state.range.logStartOffset
  }

  /** null unless this replica leads a tiered partition. */
  get remote(): RemoteTier | null {
    return this.#state.listener.remote ?? null
  }

  get holds(): Hold[] {
    return holdsOf(this.#state)
  }

  /** The first offset in either tier. */
  get earliestOffset(): number {
    const { remote, logStartOffset } = this
    return remote === null ? logStartOffset : Math.min(remote.startOffset, logStartOffset)
  }

  /**
   * Below this offset every transaction is decided, and its marker is below the high watermark. Throws DiskError if the
   * producer state is not loaded yet, as after a clean start, and cannot be read; the next call tries again.
   */
  get lastStableOffset(): number {
    const firstUnstable = this.producers.state.firstUnstableOffset()
    return Math.max(Math.min(this.highWatermark, firstUnstable), this.logStartOffset)
  }

  get highWatermark(): number {
    return this.#state.range.highWatermark
  }

  updateHighWatermark(offset: number): void {
    if (offset !== this.highWatermark) this.#changed()
    this.#state.range.updateHighWatermark(offset)
    this.producers.onHighWatermark(this.highWatermark)
  }

  get durableEndOffset(): number {
    return this.#local.sync.durableEndOffset
  }

  get writtenEndOffset(): number {
    return this.#local.writtenEndOffset
  }

  /** The records below this offset survive a kill -9. Those up to writtenEndOffset do once they are durable. */
  get undeferredEndOffset(): number {
    return this.#local.undeferredEndOffset
  }

  get logEndOffset(): number {
    return this.#local.logEndOffset
  }

  get segments(): readonly Segment[] {
    return this.#local.segments
  }

  /** Bytes in all segments. */
  get size(): number {
    return this.#local.size
  }

  /** False until the first append is written: an empty log has nothing on disk. */
  get hasDirectory(): boolean {
    return this.#local.hasDirectory
  }

  // Leader epochs

  get latestEpoch(): number {
    return this.#state.epochs.latestEpoch
  }

  /** A leader starts its epoch at the log end, even if it never appends. */
  assignEpochStartOffset(epoch: number, startOffset: number): void {
    this.#state.epochs.assign(epoch, startOffset)
  }

  endOffsetForEpoch(epoch: number): { epoch: number; endOffset: number } {
    const ofSource = endOfSourceEpoch(this.config, this.partition, epoch, this.logEndOffset)
    return ofSource ?? this.#state.epochs.endOffsetFor(epoch, this.logEndOffset)
  }

  epochForOffset(offset: number): number {
    return this.#state.epochs.epochForOffset(offset)
  }

  // Appending

  /**
   * Takes ownership of `records`: offsets and the epoch are written into them, and they are retained. If the log
   * `hasOtherReplicas`, idempotent producers wait for the repair of batches whose retries it cannot recognise.
   */
  append(records: Uint8Array, leaderEpoch: number, origin: AppendOrigin, hasOtherReplicas = false): AppendResult {
    this.#changed()
    return appendAsLeader(this.#state, records, leaderEpoch, origin, hasOtherReplicas)
  }

  isRetry(records: Uint8Array): boolean {
    return isRetry(this.#state, records)
  }

  /** Appends the leader's batches, which keep their offsets and epochs. */
  appendAsFollower(records: Uint8Array): AppendResult {
    this.#changed()
    return appendAsFollower(this.#state, records)
  }

  /** Starts a new segment at the log end, unless the active one is empty. Throws DiskError. */
  roll(): void {
    this.#changed()
    roll(this.#state)
  }

  // Durability

  /** Makes everything appended so far durable; listener.onDurable follows. */
  requestSync(): void {
    this.#state.requestSync()
  }

  /** Requests an fsync if the last one is older than flush.ms. */
  syncIfDue(now: number): void {
    const isDue = now - this.#local.sync.lastSyncMs >= this.config.flushMs
    if (isDue && this.logEndOffset > this.durableEndOffset) this.requestSync()
  }

  /** The last write that failed, unless a later one has succeeded. */
  get writeFailure(): WriteFailure | null {
    const failure = this.#state.gate.lastFailure
    return failure !== null && this.writtenEndOffset <= failure.endOffset ? failure : null
  }

  /** A requested fsync has not completed yet. */
  get isSyncing(): boolean {
    return !this.isOffline && this.#local.sync.isDue
  }

  get isSyncQueued(): boolean {
    return this.#local.sync.isQueued
  }

  /** The offset for the recovery-point checkpoint. */
  get recoveryPoint(): number {
    return this.#local.sync.recoveryPoint
  }

  /**
   * The offset for the high watermark checkpoint, which must not be above what a truncation in progress leaves. Where
   * a shorter log counts as a loss, it is not above what a power failure leaves of records with acks=1 either.
   */
  get highWatermarkToCheckpoint(): number {
    const { truncatingFrom, durableEndOffset } = this.#local.sync
    const offset = Math.min(this.highWatermark, truncatingFrom)
    return isHighWatermarkDurable(this.#state.config) ? Math.min(offset, durableEndOffset) : offset
  }

  /** The directory fsyncs of a new log, whose directory is durable only in the journal. */
  get directoryEntries(): Pick<
    LocalLog['sync'],
    'needsDirectorySync' | 'requestDirectorySync' | 'syncDirectoryEntries'
  > {
    return this.#local.sync
  }

  // Reading

  /** null for a log that is known not to be encrypted. */
  get cipher(): LogCipher | null {
    return this.#state.cipher
  }

  /** False: a read would wait for the bucket. See RemoteTier.isLoaded. */
  isLoaded(offset: number): boolean {
    return offset >= this.logStartOffset || (this.remote?.isLoaded(offset) ?? true)
  }

  /**
   * Batches of either tier as clients know them: sealed ones are opened. To copy a log, use `readStored`. A caller that
   * will filter them by `abortedTransactions` sets `isCommitted`.
   */
  read(
    offset: number,
    maxSize: number,
    endOffset: number,
    minOneBatch: boolean,
    done: ReadDone,
    isCommitted = false,
  ): void {
    const { environment } = this.#state
    const isPlain = this.cipher === null && this.remote === null
    const read = (opensSealed: boolean, onRead: ReadDone): void => {
      const { remote, logStartOffset } = this
      const mode = { opensSealed, isCommitted }
      if (remote !== null && offset < logStartOffset) remote.read(offset, maxSize, endOffset, minOneBatch, onRead)
      // The leadership has ended during a wait for keys. OFFSET_OUT_OF_RANGE would make a consumer skip records.
      else if (!isPlain && this.config.isTiered && offset < logStartOffset)
        onRead(ErrorCode.NOT_LEADER_OR_FOLLOWER, [], 0, offset)
      else readLog(environment, this.#local, logStartOffset, offset, maxSize, endOffset, minOneBatch, onRead, mode)
    }
    if (isPlain) read(false, done)
    else readInClear(this, environment.host.slabs, read, done)
  }

  /** As `read`, but `done` may receive parts of files instead of bytes. */
  readToSend(
    offset: number,
    maxSize: number,
    endOffset: number,
    minOneBatch: boolean,
    done: SendDone,
    isCommitted = false,
  ): void {
    const { logStartOffset } = this
    if (this.cipher !== null || offset < logStartOffset) {
      this.read(offset, maxSize, endOffset, minOneBatch, done, isCommitted)
      return
    }
    const { environment } = this.#state
    if (sendPart(environment, this.#local, logStartOffset, offset, maxSize, endOffset, done, isCommitted)) return
    const mode = { opensSealed: false, isCommitted }
    readLog(environment, this.#local, logStartOffset, offset, maxSize, endOffset, minOneBatch, done, mode)
  }

  /** Batches as they are on disk, which needs no key. */
  readStored(offset: number, maxSize: number, endOffset: number, minOneBatch: boolean, done: ReadDone): void {
    readLog(this.#state.environment, this.#local, this.logStartOffset, offset, maxSize, endOffset, minOneBatch, done)
  }

  /** As `readStored`, also below the log start offset, as far as the segments are still there. */
  readUndeleted(offset: number, maxSize: number, endOffset: number, minOneBatch: boolean, done: ReadDone): void {
    const firstOffset = Math.min(this.logStartOffset, this.segments[0]!.baseOffset)
    readLog(this.#state.environment, this.#local, firstOffset, offset, maxSize, endOffset, minOneBatch, done)
  }

  /** As `readStored`, but `done` may receive parts of files instead of bytes. */
  readStoredToSend(offset: number, maxSize: number, endOffset: number, minOneBatch: boolean, done: SendDone): void {
    if (sendPart(this.#state.environment, this.#local, this.logStartOffset, offset, maxSize, endOffset, done)) return
    this.readStored(offset, maxSize, endOffset, minOneBatch, done)
  }

  /** As `readStored`, but `done` is called before this returns. */
  readSync(offset: number, maxSize: number, endOffset: number, minOneBatch: boolean, done: ReadDone): void {
    const { environment } = this.#state
    readLogSync(environment, this.#local, this.logStartOffset, offset, maxSize, endOffset, minOneBatch, done)
  }

  /** Aborted transactions that overlap [offset, upperBound), by first offset. `segments`: as of the read. */
  abortedTransactions(offset: number, upperBound: number, segments = this.segments): AbortedTransaction[] {
    const { remote } = this
    const uploaded = offset < this.logStartOffset ? remote?.abortedTransactions(offset, upperBound) : null
    if (uploaded) return uploaded
    if (offset < segments[0]!.baseOffset && (this.config.isTiered || remote !== null)) {
      throw new DiskError('missing', this.directory, `the aborted transactions at offset ${offset} have left the disk`)
    }
    return abortedTransactions(segments, offset, upperBound)
  }

  /**
   * The first written record with this timestamp or a later one, or null. Writes buffered appends first if it can. The
   * bucket is left out if all that it alone has lies below `neededOffset`.
   */
  async offsetForTimestamp(timestamp: number, neededOffset = 0): Promise<OffsetAndTimestamp | null> {
    if (!this.#local.isWriting) this.#state.writeNow()
    const { timeSearches } = this.#state.environment
    const local = () => timeSearches.run(findByTimestamp(this, this.#local, timestamp))
    const both = async (remote: RemoteTier, localStart: number) =>
      (neededOffset < localStart ? await remote.offsetForTimestamp(timestamp, localStart) : null) ?? (await local())
    return await withKeys(this, () => searchBothTiers(this, local, both))
  }

  /** The written record below `end` with the highest timestamp; null if none has a timestamp. */
  async offsetOfMaxTimestamp(end = this.logEndOffset): Promise<OffsetAndTimestamp | null> {
    if (!this.#local.isWriting) this.#state.writeNow()
    const search = () => findMaxTimestamp(this, this.#local, Math.min(end, this.writtenEndOffset))
    const local = () => this.#state.environment.timeSearches.run(search())
    const both = async (remote: RemoteTier, localStart: number) => {
      const found = await local()
      return (await remote.offsetOfMaxTimestamp(found?.timestamp ?? 0, localStart)) ?? found
    }
    return await withKeys(this, () => searchBothTiers(this, local, both))
  }

  // Truncation and retention

  /** Removes all batches from `offset` on. Throws DiskError, with reason 'exhausted' during a write or a swap. */
  truncateTo(offset: number): void {
    this.#truncateBlocking(truncatingTo(this.#state, offset))
  }

  /** Removes everything and restarts at `offset`: for a follower whose leader's log starts later. */
  truncateFullyAndStartAt(offset: number, producers?: Uint8Array): void {
    this.#truncateBlocking(restartingAt(this.#state, offset, undefined, producers))
  }

  /** As `truncateTo`, without blocking the event loop. `beforeRemoval` runs when records are about to be removed. */
  truncateLater(offset: number, beforeRemoval: () => void): Promise<void> {
    return this.#truncateInPool(truncatingTo(this.#state, offset, beforeRemoval))
  }

  /** As `truncateFullyAndStartAt`, in the manner of `truncateLater`. */
  restartLater(offset: number, beforeRemoval: () => void, producers?: Uint8Array): Promise<void> {
    return this.#truncateInPool(restartingAt(this.#state, offset, beforeRemoval, producers))
  }

  /** Completes a truncation that is under way, on the event loop. The log must not be appended to before. */
  finishTruncation(): void {
    this.#state.truncation?.finish()
  }

  /** Changes with every truncation. */
  get truncationCount(): number {
    return this.#state.truncationCount
  }

  #truncateBlocking(steps: Coroutine): void {
    this.#changed()
    this.finishTruncation()
    try {
      runBlocking(steps)
    } catch (error) {
      this.#state.onTruncationFailed(error)
      throw error
    }
    runBlocking(this.producers.loading())
  }

  async #truncateInPool(steps: Coroutine): Promise<void> {
    await this.#state.runTruncation(steps)
    this.#changed()
    if (!this.isEnding)
      await new TimeBudget(this.#state.environment.host, 'bulk', 'loading producers').run(this.producers.loading())
  }

  /**
   * DeleteRecords: makes everything below `offset` unreadable and returns the new log start offset. The change survives
   * a restart once it is checkpointed. The next retention pass deletes the segments.
   */
  deleteRecordsBefore(offset: number): number {
    this.#changed()
    deleteRecordsBefore(this.#state, offset)
    return this.logStartOffset
  }

  /** Retention, first phase: advances the log start offset. The caller cancels either phase once the log `isEnding`. */
  expire(now: number): Coroutine<RetentionLimit | null> {
    return expire(this.#state, now)
  }

  /** Retention, second phase: deletes segments. `checkpointedStart` is null if a full disk refused the checkpoint. */
  deleteExpired(checkpointedStart: number | null = this.logStartOffset): Coroutine {
    if (checkpointedStart === null) return deleteWithoutCheckpoint(this.#state)
    return deleteExpired(this.#state, checkpointedStart)
  }

  // Damage

  /** What the scrub, reads and the recovery have found, in offset order. */
  get damage(): SegmentDamage[] {
    return knownDamage(this.#state)
  }

  get integrity(): LogIntegrity {
    this.#integrity ??= new LogIntegrity(this.#state)
    return this.#integrity
  }

  // Compaction

  /** The log is compacted up to this offset, as in the cleaner's checkpoint; null if it never was. */
  get cleanedOffset(): number | null {
    return this.#state.cleanedOffset
  }

  set cleanedOffset(offset: number | null) {
    this.#changed()
    this.#state.cleanedOffset = offset
  }

  /**
   * No tombstone or transaction marker at or above this offset was removed from the log, or was missing when the log
   * was copied. Throws DiskError.
   */
  get purgedOffset(): number {
    this.#purgedOffset ??= Math.min(this.#openedEndOffset, this.#local.segmentList.purgedOffset)
    return this.#purgedOffset
  }

  set purgedOffset(offset: number) {
    this.#purgedOffset = offset
  }

  /** The cleaner is to visit the log even if nothing in it is new, to remove the tombstones that are due. */
  get wantsPurging(): boolean {
    return this.#wantsPurging
  }

  set wantsPurging(isWanted: boolean) {
    this.#changed()
    this.#wantsPurging = isWanted
  }

  /** The cleaner may change the log's files. */
  get isCleanable(): boolean {
    return !this.isEnding && this.#state.truncation === null && heldFrom(this.holds, 'rewriting') > 0
  }

  /** The cleaner may remove tombstones and transaction markers, because no replica still needs them. */
  get mayPurge(): boolean {
    return heldFrom(this.holds, 'purging') > 0
  }

  /** Swaps the segments in memory; `integrity.completeSwap` must follow. Returns false if `old` have left this log. */
  replaceSegments(cleaned: Segment, old: readonly Segment[]): boolean {
    if (!this.isCleanable || !this.#local.replaceSegments(cleaned, old)) return false
    this.#changed()
    return true
  }

  // Failure and shutdown

  /** An fsync or the log directory failed, or a failed write could not be rolled back. Reads still work. */
  get isOffline(): boolean {
    return this.#state.isOffline
  }

  /** The log is offline, closing or closed. */
  get isEnding(): boolean {
    return this.isOffline || this.#state.gate.isClosing
  }

  /** Rejects all further appends, because the log directory has failed. */
  goOffline(error: Error): void {
    this.#state.goOffline(error)
  }

  /** Writes and fsyncs everything on the event loop, so that the next start needs no recovery. */
  close(): void {
    runBlocking(this.closing())
  }

  /** As `close`, as a coroutine. */
  closing(): Coroutine {
    return closing(this.#state)
  }

  /** Fsyncs the log's own files and cancels its journal entries. Appends must wait meanwhile. Throws DiskError. */
  leavingJournal(): Coroutine {
    return leavingJournal(this.#state)
  }

  /** First phase of a close. Returns the files to fsync before the second phase. */
  prepareClose(): readonly string[] {
    const prepared = prepareClose(this.#state)
    this.#preparedClose ??= prepared
    return prepared?.paths ?? []
  }

  /** Second phase of a close. Returns the directories that still need an fsync. */
  finishClose(): readonly string[] {
    return finishClose(this.#state, this.#preparedClose)
  }

  /** Releases all files without writing, before the directory is renamed. Reads and fsyncs in flight still complete. */
  abandon(): void {
    abandon(this.#state)
  }
}
