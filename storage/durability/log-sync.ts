// Tracks which bytes and files of one log are not durable, and schedules the syncs that make them so. sync-choice.ts
// chooses between the journal, a group commit and a background fsync.
//
//   written(segment)  ended(segment)  topicIdWritten  entriesAdded   what the next fsync must cover (unsynced.ts)
//   want(offset) ──► queue ──► GroupCommit ──► startSync ──► SyncRun ──► finishSync ──► durableEndOffset, listener
//
// An fsync of the log's own files covers everything written before it starts. A truncation during it lowers the offset
// that it makes durable. One runs at a time, except on a slow disk (commit/sync-pacer.ts). Overlapping fsyncs count in
// the order of their starts, and if one fails, none of those in flight counts.
//
//   fileEndOffset ≤ durableEndOffset ≤ writtenEndOffset ≤ logEndOffset
//
// The records between the first two offsets are durable in the journal alone; the recovery point follows fileEndOffset.
// A new log may use the journal too: until its directory entries are fsynced, the journal holds all its durable records
// and recovery recreates the log. A log that has rolled must fsync its new directory entries first, because only the
// file names say which segments it has.
//
// Write-behind: the kernel accumulates dirty pages and then writes them all at once, while every fsync waits for the
// device. So on a broker with awaited fsyncs, each log fsyncs its file in the background, a little at a time.

import { DiskError } from '../../host/disk.ts'
import { LogRateLimiter } from '../../host/logging/log-rate-limiter.ts'
import type { Coroutine, IoWait } from '../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../environment.ts'
import { parentOf } from '../file-names.ts'
import type { NextCheckpoint } from '../log/epochs/leader-epoch-cache.ts'
import type { Segment } from '../segment/segment.ts'
import { sideFiles } from '../segment/segment-files.ts'
import type { Syncable } from './commit/group-commit.ts'
import { MAX_DEPTH } from './commit/sync-pacer.ts'
import { EntriesInFlight } from './journal/entries-in-flight.ts'
import type { Journal } from './journal/journal.ts'
import type { JournalRecord } from './journal/journal-record.ts'
import { type JournaledLog, NO_ENTRY, NO_ROOM } from './journal/journaled-log.ts'
import { addChunks, addFrom, type CachedLog, type Split, sizeWithoutGap } from './journal/tail-entries.ts'
import { chooseSync } from './sync-choice.ts'
import { syncOfDirectory, syncOfPath } from './sync-files.ts'
import { expectSynced } from './sync-rules.ts'
import { SyncRun } from './sync-run.ts'
import { Unsynced } from './unsynced.ts'

/** The backoff after an fsync that could not open its file, for lack of file descriptors. */
const RETRY_AFTER_MS = 100
/**
 * Write-behind starts at this many dirty bytes, a millisecond of disk time (docs/internals/decisions/write-behind.md).
 */
const WRITE_BEHIND_SIZE = 512 * 1024
/** Write-behind also requires this many awaited fsyncs since the log's last one. Rare offset commits stay below it. */
const WRITE_BEHIND_AFTER_SYNCS = 10

const NOT_JOURNALED = -1
/** Shared, because most logs have no fsync in flight. */
const NO_RUNS: readonly SyncRun[] = []

export interface SyncedLog extends CachedLog {
  readonly segments: readonly Segment[]
  /** The segment being written. All earlier segments are complete, and so are their index files. */
  readonly writing: Segment
  readonly config: { readonly fileDeleteDelayMs: number }
  readonly directory: string
  readonly logEndOffset: number
  /** Writes the leader epochs below `endOffset`, to be fsynced with a rolled segment. Throws DiskError. */
  writeEpochs(endOffset: number): NextCheckpoint | null
  /** durableEndOffset has moved. */
  onSynced(): void
  onSyncFailed(error: Error): void
  /** An fsync of the segment's file that is not one of LogSync's runs. Fails with DiskError. */
  syncOf(segment: Segment): IoWait
}

export class LogSync implements Syncable, JournaledLog {
  lastSyncMs: number
  /** A truncation from this offset is under way: it caps the recovery point, and nothing is journaled meanwhile. */
  truncatingFrom = Number.POSITIVE_INFINITY
  #durableEndOffset: number
  /** The offset up to which the log's own files are durable. */
  #fileEndOffset: number
  readonly #environment: StorageEnvironment
  readonly #log: SyncedLog
  #wanted: number
  #isQueued = false
  #hasRolledSegment = false
  #isStopped = false
  #isAbandoned = false
  #isRetryDue = false
  #retryLogLimiter: LogRateLimiter | null = null
  readonly #journal: Journal | null
  /** The log waits for the next journal record. */
  #isWaitingForRecord = false
  /** null until the log first uses the journal. */
  #entries: EntriesInFlight | null = null
  /** A background fsync is due: the log must stop depending on the journal, or an fsync has to be retried. */
  #isOwnFileDue = false
  /** Records below this offset have been removed. Those that were not durable then may yet be journaled. */
  #removedEndOffset = 0
  #lastWriteSize = 0
  #awaitedCountAtLastSync: number
  /** The fsyncs of the log's own files whose results have not been handled, oldest first. */
  #runs = NO_RUNS
  /** What the next fsync must cover. Those in flight hold their own parts. */
  #unsynced: Unsynced
  /** Counts added directory entries, so that a directory fsync can detect entries added while it ran. */
  #entriesVersion = 0

  constructor(environment: StorageEnvironment, log: SyncedLog, endOffset: number, journal: Journal | null) {
    this.#environment = environment
    this.#log = log
    this.#unsynced = new Unsynced(log.directory)
    this.#journal = log.topicId === null ? null : journal
    this.#durableEndOffset = endOffset
    this.#fileEndOffset = endOffset
    this.#wanted = endOffset
    this.#awaitedCountAtLastSync = environment.commits.awaitedCount
    this.lastSyncMs = environment.host.clock.now()
  }

  /** Records below this offset survive a power loss. */
  get durableEndOffset(): number {
    return this.#durableEndOffset
  }

  /**
   * The value for the recovery-point checkpoint. Recovery checks neither the segments below it nor their index files.
   */
  get recoveryPoint(): number {
    const { writing } = this.#log
    let point = Math.min(this.#fileEndOffset, this.truncatingFrom)
    for (const { segments } of [this.#unsynced, ...this.#runs.map((run) => run.covered)]) {
      for (const segment of segments) if (segment !== writing) point = Math.min(point, segment.baseOffset)
    }
    return point
  }

  /** After an unclean stop: `segments` were found intact, but may be in the page cache alone. */
  recovered(durableEndOffset: number, segments: readonly Segment[]): void {
    this.#durableEndOffset = durableEndOffset
    this.#fileEndOffset = durableEndOffset
    this.#assertOffsets()
    for (const segment of segments) {
      if (segment === this.#log.segments.at(-1)) this.#unsynced.addSegment(segment)
      else this.ended(segment)
    }
    this.queue()
  }

  written(segment: Segment, size: number): void {
    this.#lastWriteSize = size
    this.#unsynced.size += size
    this.#unsynced.addSegment(segment)
  }

  /**
   * The segment has rolled. It is fsynced in the background with its index files, so that the recovery point can pass
   * it.
   */
  ended(segment: Segment): void {
    this.#unsynced.addSegment(segment)
    this.#hasRolledSegment = true
  }

  topicIdWritten(): void {
    this.#unsynced.hasTopicId = true
  }

  /** Files were created in the log's directory. `isNew`: the directory itself is new too. */
  entriesAdded(isNew: boolean): void {
    this.#entriesVersion++
    this.#unsynced.addEntries(isNew)
  }

  /** Includes the work of the fsyncs in flight, which may yet fail. */
  #allUnsynced(): Unsynced {
    const all = this.#runs.reduceRight((later, run) => run.covered.mergedWith(later), this.#unsynced)
    all.retain(this.#log.segments)
    return all
  }

  /** Requests that the records below `endOffset` become durable. Nothing starts until `queue` is called. */
  want(endOffset: number): void {
    if (this.#wanted < endOffset) this.#wanted = endOffset
  }

  get isDue(): boolean {
    return !this.#isStopped && this.#wanted > this.#durableEndOffset
  }

  /** The log's fsync has not started, because those of other logs come first. */
  get isQueued(): boolean {
    return this.#isQueued && !this.#isJournaling
  }

  /** Schedules the sync that the log needs, if any: see the table in sync-choice.ts. */
  queue(): void {
    if (this.#isStopped) return
    const { isAwaited } = this
    const entrySize = isAwaited ? this.#journalEntrySize() : NOT_JOURNALED
    const choice = chooseSync({
      isAwaited,
      fitsJournal: entrySize !== NOT_JOURNALED,
      mayOverlap: isAwaited && this.#mayOverlap,
      isSyncing: this.#runs.length > 0 || this.#isRetryDue,
      isQueued: this.#isQueued,
      hasRolledSegment: this.#hasRolledSegment,
      isOwnFileDue: this.#isOwnFileDue,
      isWriteBehindDue: this.#isWriteBehindDue,
    })
    switch (choice) {
      case 'journal':
        this.#isWaitingForRecord = true
        this.#entries ??= new EntriesInFlight()
        this.#journal?.add(this, entrySize)
        this.queue()
        break
      case 'at once':
        this.#isQueued = true
        this.#journal?.pacer.charge()
        this.#environment.commits.addImmediate(this)
        break
      case 'promote':
        this.#environment.commits.requestFlush(this)
        break
      case 'group commit':
      case 'background':
        // GroupCommit distinguishes the two by isAwaited, which can change while the log is queued.
        this.#isQueued = true
        this.#journal?.pacer.charge()
        this.#environment.commits.add(this)
        break
      case 'nothing':
        break
    }
  }

  get #mayOverlap(): boolean {
    if (this.#journal?.pacer.mayOverlapSegment !== true || this.#isRetryDue) return false
    const latest = this.#runs.at(-1)
    if (latest === undefined) return true
    return Math.min(this.#wanted, this.#log.writtenEndOffset) > latest.endOffset && this.#canAddRun
  }

  /** Only the plain fsync of the segment being written may run beside earlier ones, and not after one has failed. */
  get #canAddRun(): boolean {
    const runs = this.#runs
    return runs.length < MAX_DEPTH && this.#unsynced.isOnly(this.#log.writing) && runs.every((run) => !run.error)
  }

  get #isWriteBehindDue(): boolean {
    if (this.#log.writing.output.dirtySize < WRITE_BEHIND_SIZE) return false
    return this.#environment.commits.awaitedCount - this.#awaitedCountAtLastSync >= WRITE_BEHIND_AFTER_SYNCS
  }

  get #hasWantedBytes(): boolean {
    return Math.min(this.#wanted, this.#log.writtenEndOffset) > this.#nextEntryOffset
  }

  get #hasNewEntries(): boolean {
    return this.#unsynced.directoryCount > 0 || this.#runs.some((run) => run.covered.directoryCount > 0)
  }

  /** Starts a background fsync if the log has journaled records and directory entries that are not durable. */
  requestDirectorySync(): void {
    if (this.#unsynced.directoryCount > 0 && this.#fileEndOffset < this.#durableEndOffset) this.syncOwnFile()
  }

  /** Some records are durable in the journal alone, and a crash could lose the log's directory entries. */
  get needsDirectorySync(): boolean {
    return this.#hasNewEntries && (this.#fileEndOffset < this.#durableEndOffset || this.#isJournaling)
  }

  /**
   * Fsyncs the directory entries of a log that only the journal could restore. This is required before the log gets a
   * second segment, and before a checkpoint that names the log is relied on. Throws DiskError.
   */
  *syncDirectoryEntries(): Coroutine {
    if (!this.needsDirectorySync) return
    const { disk } = this.#environment.host
    const version = this.#entriesVersion
    const { paths, directories } = this.#allUnsynced()
    for (const path of paths) yield syncOfPath(disk, path)
    for (const path of directories) yield syncOfDirectory(disk, path)
    if (version === this.#entriesVersion) this.#unsynced.clearNames()
  }

  /**
   * To be called before the log gets its second segment. A power failure could otherwise keep that file's name and lose
   * the first one's, and the log would go on without its first records. Throws DiskError.
   */
  syncFirstSegmentName(): void {
    if (this.#hasNewEntries) this.#environment.host.disk.syncDirectory(this.#log.directory)
  }

  // For the journal

  get #isJournaling(): boolean {
    return this.#isWaitingForRecord || (this.#entries?.count ?? 0) > 0
  }

  /** A new log waits for its first entry: recovery would take a second entry alone for the loss of the start. */
  get #isWaitingForJournal(): boolean {
    const lacksStart = this.#durableEndOffset === this.#fileEndOffset && this.#hasNewEntries
    return lacksStart ? this.#isJournaling : this.#isWaitingForRecord
  }

  get #mayJournal(): boolean {
    return !this.#isTruncating && this.#entries?.hasGap(this.#durableEndOffset) !== true
  }

  get #nextEntryOffset(): number {
    return this.#entries?.nextOffset(this.#durableEndOffset) ?? this.#durableEndOffset
  }

  /** Whether a write of `size` bytes is likely to become durable through the journal. */
  expectsJournal(size: number): boolean {
    const journal = this.#journal
    return this.#entries !== null && journal?.state === 'open' && size <= journal.entrySizeLimit
  }

  /** The size of the log's next journal entry, or NOT_JOURNALED. An idle journal counts the call as missed fsyncs. */
  #journalEntrySize(): number {
    const journal = this.#journal
    if (journal === null || !this.#mayJournal) return NOT_JOURNALED
    if (this.#hasNewEntries && this.#log.segments.length > 1) return NOT_JOURNALED
    const { tail, writtenEndOffset } = this.#log
    const index = tail.indexOf(this.#nextEntryOffset)
    const limit = journal.entrySizeLimit
    // A miss grows the tail cache, which is of no use for a write that is too large for the journal.
    if (index < 0 && this.#lastWriteSize <= limit) tail.noteMiss()
    const size = index < 0 ? -1 : tail.sizeFrom(index, writtenEndOffset, limit)
    if (size < 0 || size > limit) return NOT_JOURNALED
    return journal.admits(this.#unsynced.syncCount) ? size : NOT_JOURNALED
  }

  /** The index in the tail cache of the first written chunk that needs an entry; -1 if the log can give none. */
  get #nextEntryIndex(): number {
    const { tail, writtenEndOffset } = this.#log
    const index = this.#isStopped || !this.#mayJournal ? -1 : tail.indexOf(this.#nextEntryOffset)
    return index >= 0 && tail.endOffsetAt(index) <= writtenEndOffset ? index : -1
  }

  /** Adds as many whole chunks of the tail cache as fit. */
  fillEntry(record: JournalRecord): number {
    const index = this.#nextEntryIndex
    if (index < 0) return NO_ENTRY
    const room = Math.min(this.#journal!.maxEntrySize, record.room)
    if (this.#log.tail.chunkAt(index)!.length > room) return record.isEmpty ? NO_ENTRY : NO_ROOM
    return this.#entered(this.#nextEntryOffset, addChunks(record, this.#log, index, room))
  }

  get splittableSize(): number {
    const { writing } = this.#log
    const isFree = this.#runs.length === 0 && !this.#isQueued && !this.#isRetryDue && this.#unsynced.isOnly(writing)
    const index = isFree && this.#nextEntryOffset >= writing.baseOffset ? this.#nextEntryIndex : -1
    return index < 0 ? 0 : sizeWithoutGap(this.#log, index)
  }

  syncBlocks(record: JournalRecord, done: () => void): number {
    const { writing, writtenEndOffset } = this.#log
    const { commits, deferralBuffers } = this.#environment
    const { blockSize } = deferralBuffers
    const position = Math.floor((writing.writtenSize - 1) / blockSize) * blockSize
    const offset = addFrom(record, this.#log, position)
    this.#entered(offset, writtenEndOffset)
    commits.countSync()
    this.#startRun(done, { position, offset })
    return writtenEndOffset
  }

  #entered(baseOffset: number, endOffset: number): number {
    this.#journal!.erasure.onEntry(this, baseOffset)
    if (baseOffset < this.#removedEndOffset) this.recordsRemoved(this.#removedEndOffset)
    this.#isWaitingForRecord = false
    this.#entries!.added(baseOffset, endOffset)
    return endOffset
  }

  /** The fsync that `syncBlocks` has started is handled first, because the entry depends on it. */
  onJournaled(): void {
    this.finishSync()
    const entries = this.#entries!
    const durable = this.#durableEndOffset
    const { baseOffset, endOffset } = entries.succeeded()
    if (this.#isStopped) return
    if (!entries.hasGap(durable)) {
      if (baseOffset > durable) {
        throw new Error(`assertion: ${this.#log.directory} is durable up to ${durable}, its entry from ${baseOffset}`)
      }
      this.#advance(endOffset)
    }
    this.queue()
  }

  onEntryFailed(): void {
    this.finishSync()
    this.#entries!.failed()
    this.queue()
  }

  onLeftOut(): void {
    this.#isWaitingForRecord = false
    this.queue()
  }

  syncOwnFile(): void {
    this.#isOwnFileDue = true
    this.queue()
  }

  get #isTruncating(): boolean {
    return this.truncatingFrom !== Number.POSITIVE_INFINITY
  }

  /**
   * Cancels the log's journal entries from `offset` on, durably. The log's own files are fsynced first, so its records
   * stay durable if an error keeps the caller from removing them. Throws DiskError.
   */
  *cancelJournalEntries(offset: number): Coroutine {
    const { topicId, partition } = this.#log
    const journal = this.#journal
    if (journal === null || topicId === null) return
    if ((this.#entries?.endOffset ?? 0) <= offset && !journal.mayHaveEarlierRuns) return
    if (this.#fileEndOffset < this.#durableEndOffset || this.#isJournaling) yield* this.#syncJournaledRecords()
    yield* journal.truncate(this, topicId, partition, offset)
  }

  *#syncJournaledRecords(): Coroutine {
    for (const segment of [...this.#allUnsynced().segments]) {
      if (segment.isReleased) continue
      segment.writeDeferred()
      yield this.#log.syncOf(segment)
    }
    yield* this.syncDirectoryEntries()
  }

  // For GroupCommit

  get isAwaited(): boolean {
    return !this.#isWaitingForJournal && this.#hasWantedBytes
  }

  startSync(ended: (log: Syncable) => void): void {
    this.#isQueued = false
    // The log may have rolled, or an fsync failed, since it was queued. That fsync's end or retry queues it again.
    if (this.#isStopped || this.#isRetryDue || (this.#runs.length > 0 && !this.#canAddRun)) ended(this)
    else this.#startRun(() => ended(this), null)
  }

  /** With a split, the bytes from there on are left to the journal, and to a later run. */
  #startRun(ended: () => void, split: Split | null): void {
    this.#assertOffsets()
    const isOverlapping = this.#runs.length > 0
    const { clock, disk, verify } = this.#environment.host
    const { segments: all, writing, writtenEndOffset } = this.#log
    const covered = this.#unsynced
    const { segments } = covered
    // A first fsync in the background includes the leader epochs, which saves thousands of logs that work at a stop.
    const isFirst = this.#unsynced.directoryCount > 0 && !this.isAwaited
    this.#unsynced = new Unsynced(covered.directory)
    if (split === null) this.#isOwnFileDue = false
    else covered.leave(writing, writing.writtenSize - split.position, this.#unsynced)
    this.#hasRolledSegment = false
    writing.output.dirtySize = 0
    this.#awaitedCountAtLastSync = this.#environment.commits.awaitedCount
    let sidePaths = covered.paths
    for (const segment of segments) {
      if (segment !== writing) sidePaths = [...sidePaths, ...sideFiles(disk, segment, all)]
    }
    const startMs = clock.monotonic()
    const run = new SyncRun(split?.offset ?? writtenEndOffset, this.#environment, covered, sidePaths, () => {
      this.#onRunEnded(run, startMs)
      ended()
    })
    this.#runs = [...this.#runs, run]
    if (verify) {
      const unsyncedSize = this.#runs.reduce((size, { covered }) => size + covered.size, 0)
      run.check = expectSynced(this.#log, this.#fileEndOffset, unsyncedSize, split?.position)
    }
    // Recovery will not scan a rolled segment again, so it cannot rebuild that segment's leader epochs.
    const hasEnded = segments.some((segment) => segment !== writing)
    if (isFirst || hasEnded) this.#addEpochs(run, hasEnded)
    run.start(isOverlapping, split?.position)
  }

  #onRunEnded(run: SyncRun, startMs: number): void {
    run.hasEnded = true
    const { size, syncCount } = run.covered
    // A run without new bytes may not have reached the device, and one with more files takes several fsyncs in a row.
    const showsLatency = size > 0 && syncCount === 1
    if (run.error !== null) for (const other of this.#runs) other.cap(0)
    else if (showsLatency) this.#journal?.pacer.measure(startMs, size, 'segment')
  }

  /** On a full disk the epochs are written only if they `areNeeded`: retention waits for a rolled segment's fsync. */
  #addEpochs(run: SyncRun, areNeeded: boolean): void {
    const { space } = this.#environment
    const write = () => this.#log.writeEpochs(run.endOffset)
    try {
      const epochs = areNeeded ? space.spendOn(parentOf(this.#log.directory), 'checkpoint', write) : write()
      if (epochs !== null) run.addEpochs(epochs)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (areNeeded || error.reason !== 'full') run.postpone(error)
    }
  }

  finishSync(): void {
    while (this.#runs[0]?.hasEnded) this.#finishRun(this.#runs[0])
  }

  #finishRun(run: SyncRun): void {
    const { error } = run
    if (run.isSplit && (error !== null || run.isCapped)) this.#entries!.distrust()
    if (error?.reason === 'exhausted') this.#retry(error)
    this.#runs = this.#runs.length > 1 ? this.#runs.slice(1) : NO_RUNS
    if (error === null && run.check !== null && !this.#isAbandoned) this.#environment.host.verify?.(run.check)
    if (error?.reason !== 'exhausted') this.#completed(run.endOffset, error)
  }

  /** The run could not open or write a file. No data is lost, so all its work is scheduled again. */
  #retry(error: DiskError): void {
    const { clock, logger, timers } = this.#environment.host
    this.#environment.host.failures?.repeated('syncing logs', error)
    this.#retryLogLimiter ??= new LogRateLimiter(clock)
    if (this.#retryLogLimiter.take())
      logger.warn('an fsync could not be completed and will be retried', { error: error.message })
    this.#unsynced = this.#allUnsynced()
    this.#entriesVersion++
    this.#hasRolledSegment = this.#unsynced.segments.some((segment) => segment !== this.#log.writing)
    this.#isOwnFileDue = true
    this.#isRetryDue = true
    timers.after(RETRY_AFTER_MS, () => {
      this.#isRetryDue = false
      this.queue()
    })
  }

  #completed(endOffset: number, error: Error | null): void {
    if (this.#isAbandoned) return
    if (error !== null) {
      this.#isStopped = true
      this.#log.onSyncFailed(error)
      return
    }
    this.#fileEndOffset = Math.max(this.#fileEndOffset, endOffset)
    this.#journal?.synced(this, this.#fileEndOffset)
    if (this.#isStopped) return
    this.#advance(endOffset)
    this.queue()
  }

  #advance(endOffset: number): void {
    this.lastSyncMs = this.#environment.host.clock.now()
    const hasAdvanced = endOffset > this.#durableEndOffset
    if (hasAdvanced) this.#durableEndOffset = endOffset
    this.#assertOffsets()
    if (hasAdvanced) this.#log.onSynced()
  }

  #assertOffsets(): void {
    const { writtenEndOffset, logEndOffset, directory } = this.#log
    const durable = this.#durableEndOffset
    if (this.#fileEndOffset <= durable && durable <= writtenEndOffset && writtenEndOffset <= logEndOffset) return
    const offsets = `file ${this.#fileEndOffset}, durable ${durable}, written ${writtenEndOffset}, log ${logEndOffset}`
    throw new Error(`assertion: the end offsets of ${directory} are out of order: ${offsets}`)
  }

  /** Closes the index files of an fsync in flight, before they are renamed or removed. */
  releaseFiles(): void {
    for (const run of this.#runs) run.closeSideFiles()
  }

  /** The log and its list of segments have been truncated to `offset`. */
  truncated(offset: number): void {
    const { segments } = this.#log
    for (const run of this.#runs) run.cap(offset)
    this.#durableEndOffset = Math.min(this.#durableEndOffset, offset)
    this.#fileEndOffset = Math.min(this.#fileEndOffset, offset)
    this.#entries?.truncated(offset)
    if (!this.#isStopped) this.#assertOffsets()
    this.#journal?.synced(this, this.#fileEndOffset)
    this.#wanted = Math.min(this.#wanted, offset)
    this.#unsynced.retain(segments)
    const active = segments.at(-1)
    if (active !== undefined) this.#unsynced.addSegment(active)
  }

  /** Some or all of the records below `endOffset` have left the log, and have to leave the journal too. */
  recordsRemoved(endOffset: number): void {
    this.#removedEndOffset = Math.max(this.#removedEndOffset, endOffset)
    if (!this.#isStopped) this.#journal?.erasure.onRemoved(this, endOffset, this.#log.config.fileDeleteDelayMs)
  }

  /** Segments have been removed from the log, and need no fsync. */
  deleted(): void {
    this.#unsynced.retain(this.#log.segments)
  }

  /** Prevents any further sync from starting. */
  stop(): void {
    this.#isStopped = true
  }

  /** The log no longer owns its files, so the result of an fsync in flight is ignored. */
  abandon(): void {
    this.#isStopped = true
    this.#isAbandoned = true
    for (const run of this.#runs) run.dropEpochs()
    if (this.#entries !== null) this.#journal?.forget(this, this.#log.topicId, this.#log.partition)
  }

  /** A close has fsynced everything. */
  allSynced(endOffset: number): void {
    this.#durableEndOffset = endOffset
    this.#fileEndOffset = endOffset
  }

  /** Everything that a close must fsync, including the work of an fsync in flight. Call it after `stop`. */
  take(): { segments: ReadonlySet<Segment>; paths: string[]; directories: string[] } {
    const { disk } = this.#environment.host
    const { segments, paths, directories } = this.#allUnsynced()
    const sidePaths = this.#runs.flatMap((run) => run.sidePaths)
    const inFlight = sidePaths.filter((path) => !paths.includes(path) && disk.exists(path))
    return { segments: new Set(segments), paths: [...paths, ...inFlight], directories: [...directories] }
  }
}
