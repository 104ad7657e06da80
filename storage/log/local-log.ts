// The segments of one log and its three end offsets: appended, written, durable. This class handles bytes, offsets and
// files; Log handles producers, leader epochs and visibility. Kafka's counterpart is LocalLog.
//
//   segments   [ 0 ……… ][ 1200 ……… ][ 2400 ………………… active ]
//                         durableEnd ≤ writtenEnd    ≤ logEnd
//                         (synced)     (in the file)   (appended)
//
// Invariants: base offsets increase, and a new segment begins where the previous one ends. A new segment accepts
// appends in memory immediately. It gets its file when the previous segment and its indexes are completely written:
//
//   segments   [ 0 ……… ][ 1200 ……… ████ ][ 2400 ██████ ][ 3600 ██ active ]     █ not written
//              in files             │      └─── #pendingSegments ────┘
//                                   └ written first: on the event loop, or in the thread pool while the device is slow
//
// The last written bytes may be deferred (storage/segment/deferred-bytes.ts). They reach the file before it is fsynced,
// rolled or closed.

import { asDiskError, DiskError } from '../../host/disk.ts'
import { type IoWait, runBlocking } from '../../host/scheduling/coroutines.ts'
import { LogSync, type SyncedLog } from '../durability/log-sync.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX, parentOf } from '../file-names.ts'
import type { ReserveUse } from '../limits/disk-reserve.ts'
import type { ProducerSnapshots } from '../producers/producer-snapshots.ts'
import { Tail } from '../read/tail-cache.ts'
import { Segment } from '../segment/segment.ts'
import {
  deleteSegment,
  markLogFileDeleted,
  removeSegmentFiles,
  removeSegments,
  sideFiles,
} from '../segment/segment-files.ts'
import { findTruncationPoint } from '../segment/truncation-point.ts'
import type { LeaderEpochCache, NextCheckpoint } from './epochs/leader-epoch-cache.ts'
import type { LogConfig } from './log-config.ts'
import type { LogOptions } from './log-options.ts'
import { writeTopicId } from './partition-metadata.ts'
import type { LoadedLog } from './recovery/recovery.ts'
import { SegmentList } from './recovery/segment-list.ts'

const MAX_JITTER_MS = 0xffffffff

/** A segment that has no file yet, and the function that writes the producer snapshot at its base offset. */
interface PendingSegment {
  readonly segment: Segment
  readonly writeSnapshot: () => void
}

const NO_SEGMENTS: readonly PendingSegment[] = []

export interface SyncOwner extends Pick<SyncedLog, 'onSynced' | 'onSyncFailed'> {
  readonly config: LogConfig
  cleanedOffset: number | null
  onDamaged(): void
}

export class LocalLog implements SyncedLog {
  readonly directory: string
  readonly tail: Tail
  readonly sync: LogSync
  readonly snapshots: ProducerSnapshots
  readonly epochs: LeaderEpochCache
  segments: Segment[]
  logEndOffset: number
  writtenEndOffset: number
  /** Incremented by every truncation and by `abandon`. A read in flight that sees a change returns nothing. */
  truncationCount = 0
  /** Resolves when a repair has brought the transaction indexes into line with the batches that it has restored. */
  restoring: Promise<void> | null = null
  /** Incremented when such a repair begins. */
  restoreCount = 0
  /** The end of the segment whose files are being swapped in, or 0. No record below it may be removed meanwhile. */
  swapEndOffset = 0
  /** An error has left it unknown what the files hold, so the log must go offline. */
  hasUnknownFiles = false
  readonly topicId: string | null
  readonly partition: number
  readonly #environment: StorageEnvironment
  readonly #owner: SyncOwner
  /**
   * The log may use the disk reserve. It is small, and is always written on the event loop, which handles a full disk.
   */
  readonly spendsReserve: ReserveUse | null
  #hasDirectory: boolean
  #hasTopicId: boolean
  /** `startAnewAt` has failed, so the only segment has no file. */
  #lacksFile = false
  #rollJitterMs = 0
  /** No record below this offset is deferred. */
  #deferredFromOffset = 0
  #isAbandoned = false
  #segmentList: SegmentList | null = null
  /** The suffix of `segments` that has no files yet, oldest first. */
  #pendingSegments: readonly PendingSegment[] = NO_SEGMENTS

  constructor(
    { environment, directory, topicId, partition, config, journal, spendsReserve }: LogOptions,
    loaded: LoadedLog,
    owner: SyncOwner,
  ) {
    this.#environment = environment
    this.#owner = owner
    this.epochs = loaded.epochs
    this.snapshots = loaded.snapshots
    this.spendsReserve = spendsReserve ?? null
    this.topicId = topicId ?? null
    this.partition = partition
    this.#hasDirectory = loaded.hasDirectory
    this.#hasTopicId = loaded.hasTopicId
    this.directory = directory
    this.segments = loaded.segments
    this.logEndOffset = loaded.logEndOffset
    this.writtenEndOffset = loaded.logEndOffset
    this.tail = new Tail(environment.tailCache)
    this.sync = new LogSync(environment, this, loaded.logEndOffset, journal ?? null)
    this.#drawJitter(config)
    if (!loaded.hasDirectory) return
    this.#writeTopicId()
    if (!loaded.hasDurableNames) {
      this.#directoryCreated()
      if (loaded.hasTopicId) this.sync.topicIdWritten()
    }
    if (loaded.unsynced.length > 0) this.sync.recovered(loaded.durableEndOffset, loaded.unsynced)
  }

  /** False if nothing was ever appended, so that the log has nothing on disk. */
  get hasDirectory(): boolean {
    return this.#hasDirectory
  }

  /**
   * The directory is created by the first write. So creating a topic of thousands of partitions touches no disk, and an
   * unused partition costs nothing at the next start. Kafka creates any directory that it finds missing.
   */
  #makeDirectory(): void {
    if (this.#hasDirectory && this.#hasTopicId) return
    if (!this.#hasDirectory) this.#environment.host.disk.makeDirectory(this.directory)
    // If the steps below fail, the next append retries them.
    this.#hasDirectory = true
    this.#directoryCreated()
    this.#writeTopicId()
  }

  /** Creates what a failed `startAnewAt` has yet to put on the disk. Throws DiskError. */
  createMissingFiles(): void {
    this.#makeDirectory()
    if (this.#lacksFile) this.active.makeFile()
    this.#lacksFile = false
  }

  #directoryCreated(): void {
    this.#environment.directorySyncs.added(parentOf(this.directory))
    this.sync.entriesAdded(true)
  }

  #writeTopicId(): void {
    if (!this.#hasTopicId && this.topicId !== null) {
      writeTopicId(this.#environment.host.disk, this.directory, this.topicId)
      this.sync.topicIdWritten()
      this.sync.entriesAdded(false)
    }
    this.#hasTopicId = true
  }

  get environment(): StorageEnvironment {
    return this.#environment
  }

  get config(): LogConfig {
    return this.#owner.config
  }

  /** Compaction may have left gaps between the log's offsets. */
  get mayHaveGaps(): boolean {
    return this.#owner.cleanedOffset !== null || this.config.cleanupPolicy.includes('compact')
  }

  /** Makes `mayHaveGaps` true, without marking any segment as compacted. */
  onCompactionFound(): void {
    this.#owner.cleanedOffset ??= this.segments[0]!.baseOffset
  }

  get cleanedOffset(): number | null {
    return this.#owner.cleanedOffset
  }

  get segmentList(): SegmentList {
    this.#segmentList ??= new SegmentList(this)
    return this.#segmentList
  }

  get active(): Segment {
    return this.segments[this.segments.length - 1]!
  }

  /** The oldest segment that may have unwritten bytes or unwritten indexes. */
  get writing(): Segment {
    return this.segments[this.segments.length - 1 - this.#pendingSegments.length]!
  }

  /** As writtenEndOffset, without deferred records: these survive a kill -9 only once they are durable. */
  get undeferredEndOffset(): number {
    return this.writing.hasDeferred ? this.#deferredFromOffset : this.writtenEndOffset
  }

  /** The bytes that are appended but not written. */
  get unwrittenSize(): number {
    let size = this.writing.unwrittenSize
    for (const { segment } of this.#pendingSegments) size += segment.unwrittenSize
    return size
  }

  /** A write is in flight in the thread pool. */
  get isWriting(): boolean {
    return this.writing.isWriting
  }

  /** Some bytes are still to be written, or were left behind by a failed write. */
  get hasUnwritten(): boolean {
    return this.#pendingSegments.length > 0 || this.active.hasUnwritten
  }

  get size(): number {
    let size = 0
    for (const segment of this.segments) size += segment.size
    return size
  }

  onDamaged(): void {
    this.#owner.onDamaged()
  }

  // For LogSync.

  writeEpochs(endOffset: number): NextCheckpoint | null {
    return this.epochs.writeNext(endOffset)
  }

  onSynced(): void {
    this.#owner.onSynced()
  }

  onSyncFailed(error: Error): void {
    this.#owner.onSyncFailed(error)
  }

  // Appending and writing

  isRollDue(config: LogConfig, size: number, maxTimestamp: number, lastOffset: number): boolean {
    const segment = this.active
    return (
      segment.size > config.segmentBytes - size ||
      (segment.size > 0 && this.#waitedForRoll(segment, maxTimestamp) > maxSegmentMs(config) - this.#rollJitterMs) ||
      segment.isIndexFull(config.segmentIndexBytes) ||
      !segment.canHold(lastOffset)
    )
  }

  /** Uses record timestamps where they exist, so that a log copied to a new broker rolls at the same points. */
  #waitedForRoll(segment: Segment, maxTimestamp: number): number {
    const first = segment.firstTimestamp
    return first >= 0 ? maxTimestamp - first : this.#environment.host.clock.now() - segment.createdMs
  }

  /**
   * Writes all unwritten bytes on the event loop, superseding a pool write in flight. Throws DiskError: the caller must
   * then call `rollBackUnwritten`.
   */
  write(): void {
    if (this.spendsReserve === null) this.#writeAll()
    else this.#environment.space.spendOn(parentOf(this.directory), this.spendsReserve, () => this.#writeAll())
  }

  #writeAll(): void {
    if (this.hasUnwritten) this.#makeDirectory()
    while (this.#pendingSegments.length > 0) {
      this.#writePending(this.writing)
      this.#finishRolled()
    }
    this.#writePending(this.active)
  }

  #writePending(segment: Segment): void {
    if (segment.hasUnwritten) {
      const size = segment.unwrittenSize
      segment.writePending()
      this.sync.written(segment, size)
    }
    segment.writeDeferred()
    this.writtenEndOffset = this.#pendingSegments[0]?.segment.baseOffset ?? this.logEndOffset
  }

  /** Whether the next write may have to read a page, which `readLastPages` prevents. */
  needsRead(nowMs: number): boolean {
    return this.writing.needsRead(nowMs, this.#pendingSegments.length > 0)
  }

  readLastPages(done: () => void): void {
    this.writing.readLastPages(this.#pendingSegments.length > 0, done)
  }

  noteFileRead(): void {
    this.tail.noteMiss()
  }

  /** So many bytes are on their way to the file that the thread pool is likely to write them, if they are deferred. */
  get expectsPool(): boolean {
    const { output, unwrittenSize } = this.active
    const size = unwrittenSize + (output.deferred?.size ?? 0)
    return 2 * size >= this.#environment.deferralBuffers.bufferSize && output.allowsPool
  }

  /** As `write`, but the bytes stay in memory. Returns false if they must be written now. */
  defer(nowMs: number): boolean {
    const { active, undeferredEndOffset } = this
    const size = active.unwrittenSize
    // The first write creates the files, and a roll needs them complete.
    if (size === 0 || active.writtenSize === 0 || this.#pendingSegments.length > 0) return false
    if (!this.sync.expectsJournal(size) && !this.expectsPool && !this.needsRead(nowMs)) return false
    if (!active.deferPending()) return false
    this.#deferredFromOffset = undeferredEndOffset
    this.sync.written(active, size)
    this.writtenEndOffset = this.logEndOffset
    return true
  }

  /**
   * Writes the unwritten bytes of the oldest such segment in the thread pool, and returns their size. After an error
   * the caller must call `rollBackUnwritten`.
   */
  startWrite(done: (error: DiskError | null) => void): number {
    this.#makeDirectory()
    this.#finishRolled()
    const segment = this.writing
    const size = segment.unwrittenSize
    const endOffset = this.#pendingSegments[0]?.segment.baseOffset ?? this.logEndOffset
    segment.startWriting((error, isSuperseded) => {
      // The bytes were hidden during the write: the log is offline, or will be rolled back to before them.
      const isHidden = endOffset > this.logEndOffset
      if (isSuperseded || isHidden || segment.isReleased) {
        if (error !== null)
          this.#environment.host.logger.warn('a superseded or cancelled write failed', about(segment, error))
        done(null)
        return
      }
      if (error === null) {
        segment.keepWritten()
        this.sync.written(segment, size)
        this.writtenEndOffset = endOffset
      }
      done(error ?? this.#errorOf(() => this.#finishRolled()))
    })
    return size
  }

  #errorOf(act: () => void): DiskError | null {
    try {
      act()
      return null
    } catch (error) {
      return asDiskError(error)
    }
  }

  /** Throws DiskError during a pool write, which could put back bytes that a truncation removes. */
  checkNotWriting(): void {
    if (!this.segments.some((segment) => segment.isWriting)) return
    throw new DiskError('exhausted', this.directory, 'a write is still in flight')
  }

  get isActiveEmpty(): boolean {
    return this.active.size === 0 && this.active.baseOffset === this.logEndOffset
  }

  /** Starts a new segment with its file. Everything must be written. Throws DiskError: then nothing has changed. */
  roll(config: LogConfig, writeSnapshot: () => void): void {
    this.beginSegment(config, writeSnapshot)
    try {
      this.#finishRolled()
    } catch (error) {
      this.#dropPendingSegments()
      throw error
    }
  }

  /** Rolls in memory. `writeSnapshot` writes the producer state as of this call, and may throw DiskError. */
  beginSegment(config: LogConfig, writeSnapshot: () => void): void {
    const segment = new Segment(this.#environment, this.directory, this.logEndOffset)
    segment.begin()
    this.segments.push(segment)
    this.#pendingSegments = [...this.#pendingSegments, { segment, writeSnapshot }]
    this.#drawJitter(config)
  }

  /** Writes the indexes of each completely written segment, and creates the next one's file. Throws DiskError. */
  #finishRolled(): void {
    for (;;) {
      const next = this.#pendingSegments[0]
      const ended = this.writing
      if (next === undefined || ended.unwrittenSize > 0) return
      ended.writeDeferred()
      ended.flushIndexes()
      this.sync.ended(ended)
      next.writeSnapshot()
      // This blocks only once, and only for a log that fills a segment within its first minute.
      runBlocking(this.sync.syncDirectoryEntries())
      if (ended === this.segments[0]) this.sync.syncFirstSegmentName()
      next.segment.makeFile()
      if (ended === this.segments[0] && this.mayHaveGaps) this.segmentList.begin()
      this.sync.entriesAdded(false)
      this.#pendingSegments = this.#pendingSegments.slice(1)
    }
  }

  /** Makes the last segment that has a file the active one again. Throws DiskError. */
  #dropPendingSegments(): void {
    const dropped = this.#pendingSegments.map(({ segment }) => segment)
    if (dropped.length === 0) return
    this.#pendingSegments = NO_SEGMENTS
    this.segments = this.segments.slice(0, -dropped.length)
    const { disk } = this.#environment.host
    for (const segment of dropped) {
      segment.discardPending()
      // The file exists if its creation failed halfway.
      if (disk.exists(segment.path(LOG_SUFFIX))) runBlocking(removeSegments(this.#environment, [segment]))
      else segment.abandon()
    }
  }

  #drawJitter({ segmentJitterMs, segmentMs }: LogConfig): void {
    const bound = Math.min(segmentJitterMs, segmentMs, MAX_JITTER_MS)
    this.#rollJitterMs = bound > 0 ? this.#environment.host.random.below(bound) : 0
  }

  // Truncation and deletion

  /** Undoes the appends that a failed write left unwritten. It writes nothing, because the disk may be full. */
  rollBackUnwritten(): void {
    this.checkNotWriting()
    this.#beginTruncation()
    this.#dropPendingSegments()
    for (const segment of this.segments) if (segment.hasUnwritten) segment.discardPending()
    this.active.forgetFrom(this.writtenEndOffset)
    this.#truncated(this.writtenEndOffset)
  }

  /** The in-memory part of `rollBackUnwritten`, for a log that accepts no more appends. */
  hideUnwritten(): void {
    this.logEndOffset = this.writtenEndOffset
    this.tail.clear()
    for (const segment of this.segments) segment.dropPending()
  }

  // The three steps of log-truncation.ts, which makes each of them durable. No bytes may be unwritten or in flight.

  removeSegmentsAbove(offset: number): void {
    this.#beginTruncation()
    const kept = this.segments.filter((segment) => segment.baseOffset <= offset)
    const dropped = this.segments.slice(kept.length)
    this.segments = kept
    this.#truncated(dropped[0]!.baseOffset)
    this.changeFiles(() => removeSegmentFiles(this.#environment, dropped))
  }

  /** Removes whole batches from `offset` on. */
  truncateActive(offset: number): void {
    this.#beginTruncation()
    const point = runBlocking(findTruncationPoint(this.active, offset, this.logEndOffset))
    this.active.prepareTruncation()
    this.#truncated(point.offset)
    this.changeFiles(() => this.active.truncateAt(point.position, point.offset))
  }

  /** If the old segments cannot be removed, or the new one cannot be created, the log is left empty at offset 0. */
  startAnewAt(offset: number): void {
    this.#beginTruncation()
    this.#makeDirectory()
    this.#pendingSegments = NO_SEGMENTS
    this.sync.recordsRemoved(this.logEndOffset)
    const segment = new Segment(this.#environment, this.directory, offset)
    try {
      this.changeFiles(() => removeSegmentFiles(this.#environment, this.segments))
      segment.create()
    } catch (error) {
      this.segments = [new Segment(this.#environment, this.directory, 0)]
      this.active.begin()
      this.#lacksFile = true
      this.#truncated(0)
      if (!this.hasUnknownFiles) this.changeFiles(() => removeSegmentFiles(this.#environment, [segment]))
      throw error
    }
    this.segments = [segment]
    this.#lacksFile = false
    this.sync.entriesAdded(false)
    this.#truncated(offset)
  }

  /** A failure of this fsync sets `hasUnknownFiles`, because the next one would not report the lost write again. */
  syncOf(segment: Segment): IoWait {
    return {
      inLoop: () => {
        if (segment.isReleased) return
        const file = segment.file()
        this.changeFiles(() => file.syncSync())
      },
      inPool: (done) =>
        segment.file().sync((error) => {
          this.hasUnknownFiles ||= error !== null
          done(error)
        }),
    }
  }

  /** Runs a change that cannot be repeated after it has failed halfway. The change must not open a file. */
  changeFiles(change: () => void): void {
    try {
      change()
    } catch (error) {
      this.hasUnknownFiles = true
      throw error
    }
  }

  #beginTruncation(): void {
    this.truncationCount++
    this.tail.clear()
    this.sync.releaseFiles()
  }

  #truncated(offset: number): void {
    this.logEndOffset = offset
    this.writtenEndOffset = offset
    this.sync.truncated(offset)
  }

  /**
   * Whether the oldest segment lies entirely below `offset` and the recovery point. The producer snapshot of the next
   * segment must be durable before the batches that it summarizes are deleted.
   */
  isOldestDeletable(offset: number): boolean {
    if (this.segments[0] === this.writing) return false
    const endOffset = this.segments[1]!.baseOffset
    return endOffset <= Math.min(offset, this.sync.recoveryPoint) && endOffset > this.swapEndOffset
  }

  /** The segment's files are removed after `delayMs`, when no reader uses them. */
  deleteOldest(delayMs: number): void {
    this.sync.releaseFiles()
    const oldest = this.segments[0]!
    this.segments = this.segments.slice(1)
    this.sync.deleted()
    deleteSegment(this.#environment, oldest, delayMs, () => this.#isAbandoned)
  }

  /**
   * Also renames the segment's file before returning. Returns false if the file is in use. After false or a DiskError
   * the segment remains.
   */
  deleteOldestNow(delayMs: number): boolean {
    const oldest = this.segments[0]!
    if (!oldest.closeFile()) return false
    oldest.notifyTruncation(0)
    markLogFileDeleted(this.#environment, oldest, delayMs)
    this.deleteOldest(delayMs)
    return true
  }

  /**
   * Replaces adjacent segments with `cleaned`; the caller handles their files. Returns false if they are not adjacent
   * in the log any more.
   */
  replaceSegments(cleaned: Segment, old: readonly Segment[]): boolean {
    const first = this.segments.indexOf(old[0]!)
    if (first < 0 || old.some((segment, index) => this.segments[first + index] !== segment)) return false
    this.sync.releaseFiles()
    const after = this.segments.slice(first + old.length)
    this.segments = [...this.segments.slice(0, first), cleaned, ...after]
    this.swapEndOffset = after[0]!.baseOffset
    this.sync.deleted()
    this.sync.recordsRemoved(after[0]!.baseOffset)
    this.tail.clearBelow(after[0]!.baseOffset)
    return true
  }

  // Closing

  /** Writes all unwritten bytes and stops further syncs. Returns the files and directories to fsync, in that order. */
  prepareClose(): { paths: string[]; directories: string[] } {
    this.sync.stop()
    this.write()
    const { segments: unsynced, paths, directories } = this.sync.take()
    for (const segment of this.segments) {
      if (unsynced.has(segment)) paths.push(segment.path(LOG_SUFFIX))
      else if (!segment.hasUnflushedIndexes) continue
      const isSynced = segment !== this.active || !segment.indexes.canBeLost
      segment.flushIndexes()
      if (!isSynced) continue
      paths.push(...sideFiles(this.#environment.host.disk, segment, this.segments))
      if (!directories.includes(this.directory)) directories.push(this.directory)
    }
    return { paths, directories }
  }

  release(): void {
    this.tail.clear()
    for (const segment of this.segments) segment.release(() => {})
  }

  /** Releases all files without writing. Reads and fsyncs in flight still complete. */
  abandon(): void {
    this.#isAbandoned = true
    this.truncationCount++
    this.sync.abandon()
    this.sync.releaseFiles()
    this.tail.clear()
    for (const segment of this.segments) segment.abandon()
  }
}

/** A record must leave the active segment within max.compaction.lag.ms, or it could not be compacted in time. */
const maxSegmentMs = ({ segmentMs, maxCompactionLagMs, cleanupPolicy }: LogConfig): number =>
  maxCompactionLagMs < segmentMs && cleanupPolicy.includes('compact') ? maxCompactionLagMs : segmentMs

const about = (segment: Segment, error: Error) => ({ path: segment.path(LOG_SUFFIX), error: error.message })
