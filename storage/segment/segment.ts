// One segment of a log: a .log file of batches, and its indexes. The last segment of a log is the active one, which is
// appended to. Source: LogSegment, FileRecords.
//
//   segment-file.ts    the file handle          segment-indexes.ts      the three indexes
//   write-buffer.ts    unwritten bytes          segment-timestamps.ts   first and highest timestamp
//   deferred-bytes.ts  written bytes in memory  deferred-writer.ts      writes those in the pool
//
// Indexes, size and file handle are loaded on demand, so a segment that nobody reads costs little memory and no I/O.

import type { DiskFile } from '../../host/disk.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import { looksLikeFiller } from '../../protocol/records/gaps.ts'
import { RECORDS } from '../../protocol/records/layout.ts'
import type { StorageEnvironment } from '../environment.ts'
import { join, LOG_SUFFIX, SEGMENT_SUFFIXES, segmentFileName } from '../file-names.ts'
import { ReadPositions } from './read-positions.ts'
import type { Damage } from './segment-damage.ts'
import { SegmentFile } from './segment-file.ts'
import { SegmentIndexes } from './segment-indexes.ts'
import { SegmentTimestamps } from './segment-timestamps.ts'
import type { TimeEntry } from './time-index.ts'
import { WriteBuffer, type WriteDone } from './write-buffer.ts'

/** Relative offsets in indexes are int32, and so are positions. */
const MAX_RELATIVE_OFFSET = 0x7fffffff
const UNKNOWN_SIZE = -1
const NO_DAMAGE: readonly Damage[] = []

/** Reads a segment over several event-loop turns: a file part that is being sent, or a visit. */
export interface SegmentObserver {
  onRelease(): void
  /** The bytes from `size` on are gone. */
  onTruncation(size: number): void
}

type SegmentOutput = Pick<
  SegmentFile,
  | 'deferred'
  | 'writer'
  | 'isBeingRead'
  | 'dirtySize'
  | 'allowsPool'
  | 'startInPool'
  | 'keepOutOfPool'
  | 'writeDeferredUpTo'
>

export class Segment {
  readonly baseOffset: number
  readonly directory: string
  readonly createdMs: number
  /** When the last batch without a timestamp was appended; until then, the file's modification time or createdMs. */
  untimedMs: number
  /** When this run last appended to the segment. */
  appendedMs = Number.NEGATIVE_INFINITY
  /** The last records have no timestamp. For the records of an earlier run, checkMaxTimestamp finds that out. */
  endsUntimed = false
  /** This run has written, scanned or read a batch of the segment that looks like a filler. */
  hasFillers = false
  /** Damaged ranges found by recovery or a repair, in file order. */
  damage = NO_DAMAGE
  repairCount = 0
  isMaxTimestampChecked = false
  /** Recovery has passed a gap behind this segment, which either compaction or a loss has left. */
  precedesGap = false
  /** The log's leader epoch cache is wrong about this segment, so the epochs of its batches cannot be checked. */
  areEpochsUnknown = false
  readonly #environment: StorageEnvironment
  readonly #file: SegmentFile
  readonly #buffer = new WriteBuffer()
  readonly #timestamps = new SegmentTimestamps(this)
  /** For a segment that replaces others: what each file's name has appended until the swap is complete. */
  readonly #nameSuffixes: Map<string, string> | null
  /** Created by this process, so there are no index files to read. */
  #isNew = false
  #indexes: SegmentIndexes | null = null
  #size = UNKNOWN_SIZE
  #inheritedSize = 0
  #bytesSinceIndexEntry = 0
  #readPositions: ReadPositions | null = null
  #observers: Set<SegmentObserver> | null = null

  constructor(environment: StorageEnvironment, directory: string, baseOffset: number, nameSuffix = '') {
    this.#environment = environment
    this.#file = new SegmentFile(environment, this)
    this.#nameSuffixes = nameSuffix === '' ? null : new Map(SEGMENT_SUFFIXES.map((suffix) => [suffix, nameSuffix]))
    this.directory = directory
    this.baseOffset = baseOffset
    this.createdMs = environment.host.clock.now()
    this.untimedMs = this.createdMs
  }

  /** Starts an empty segment in memory. `makeFile`, or the first write of a new log, creates its file. */
  begin(): void {
    this.#size = 0
    this.#isNew = true
    this.#timestamps.clear()
  }

  /** Follows `begin`. Files of the same name from an earlier run were not part of the log, and are discarded. */
  makeFile(): void {
    const file = this.file()
    if (file.size() !== 0) file.truncate(0)
    this.indexes.disownFiles()
  }

  /** Starts an empty segment with all its files, so that one directory fsync covers them. */
  create(): void {
    this.begin()
    this.makeFile()
    this.flushIndexes()
  }

  path(suffix: string): string {
    return this.#pathWith(suffix, this.#nameSuffixes?.get(suffix) ?? '')
  }

  get hasTemporaryName(): boolean {
    return Boolean(this.#nameSuffixes?.get(LOG_SUFFIX))
  }

  /** The file may have readers, and need not exist. `path` stays right if this throws DiskError. */
  renameFile(suffix: string, nameSuffix: string): void {
    const { disk } = this.#environment.host
    const [from, to] = [this.path(suffix), this.#pathWith(suffix, nameSuffix)]
    if (suffix === LOG_SUFFIX && this.hasTemporaryName) this.#file.closeHandle()
    if (from !== to && disk.exists(from)) disk.rename(from, to)
    this.#nameSuffixes!.set(suffix, nameSuffix)
    this.#indexes?.moved()
  }

  #pathWith(suffix: string, nameSuffix: string): string {
    return join(this.directory, segmentFileName(this.baseOffset, suffix) + nameSuffix)
  }

  // Sizes

  /** Bytes appended, written or not. */
  get size(): number {
    if (this.#size === UNKNOWN_SIZE) {
      const file = this.file()
      this.untimedMs = Math.min(this.untimedMs, file.modifiedMs ?? this.untimedMs)
      this.#size = file.size()
      this.#inheritedSize = this.#size
    }
    return this.#size
  }

  /** Bytes at the start of the file that an earlier run wrote, and that this run has not scanned. */
  get inheritedSize(): number {
    return Math.min(this.size, this.#inheritedSize)
  }

  get writtenSize(): number {
    return this.size - this.#buffer.size
  }

  get unwrittenSize(): number {
    return this.#buffer.size
  }

  canHold(lastOffset: number): boolean {
    return lastOffset - this.baseOffset <= MAX_RELATIVE_OFFSET
  }

  // Appending and writing

  /** Buffers the bytes. The caller then calls `note` for each batch in them. */
  append(bytes: Uint8Array): void {
    this.#buffer.append(bytes)
    this.#size = this.size + bytes.length
    this.appendedMs = this.#environment.host.clock.now()
  }

  /** Updates the indexes and timestamps for a batch that starts at `position`. */
  note(position: number, size: number, lastOffset: number, maxTimestamp: number, indexIntervalBytes: number): void {
    if (maxTimestamp < 0) this.untimedMs = this.#environment.host.clock.now()
    if (size !== RECORDS) this.endsUntimed = maxTimestamp < 0
    if (looksLikeFiller(size, maxTimestamp)) this.hasFillers = true
    this.#timestamps.noteBatch(position, lastOffset, maxTimestamp)
    if (this.#bytesSinceIndexEntry > indexIntervalBytes) {
      this.indexes.offset.append(lastOffset, position)
      this.indexes.time.maybeAppend(this.maxTimestamp, this.offsetOfMaxTimestamp)
      this.#bytesSinceIndexEntry = 0
    }
    this.#bytesSinceIndexEntry += size
  }

  /** A write is in flight in the thread pool: until it completes, nothing may be truncated. */
  get isWriting(): boolean {
    return this.#buffer.isWriting || this.#file.writer?.isWriting === true
  }

  /** Some appended bytes are not known to be in the file, or a failed write may have left bytes there. */
  get hasUnwritten(): boolean {
    return this.#buffer.size > 0 || this.#buffer.isTorn
  }

  /** Writes all unwritten bytes on the event loop. After a DiskError, `discardPending` removes a partial write. */
  writePending(): void {
    if (this.#buffer.size > 0) this.#buffer.writeSync(this.#file, this.writtenSize)
  }

  /** Whether the next write may have to read a page. `isRolled`: that write includes the indexes. */
  needsRead(nowMs: number, isRolled: boolean): boolean {
    if (isRolled && this.#indexes?.needsRead(nowMs)) return true
    const { deferred } = this.#file
    return (
      (deferred !== null || this.#buffer.size > 0) &&
      this.#file.needsRead(deferred?.position ?? this.writtenSize, nowMs)
    )
  }

  /** Makes `needsRead` false for a while. */
  readLastPages(isRolled: boolean, done: () => void): void {
    // The indexes count as cached from the end of the last read. Otherwise slow reads would be repeated for ever.
    const ended = (): void => {
      this.#indexes?.noteCached()
      done()
    }
    if (isRolled) this.indexes.readLastPages(() => this.#file.readLastPage(ended))
    else this.#file.readLastPage(done)
  }

  /** Counts the unwritten bytes as written, but keeps them in memory. Returns false if they must be written now. */
  deferPending(): boolean {
    return this.#buffer.defer(this.#file, this.writtenSize)
  }

  /** The way of the written bytes to the disk. */
  get output(): SegmentOutput {
    return this.#file
  }

  /** Some bytes that count as written are not in the file yet. Every write of later bytes includes them. */
  get hasDeferred(): boolean {
    return this.#file.deferred !== null
  }

  /** Throws DiskError, and the bytes then stay deferred unless the file is damaged. */
  writeDeferred(): void {
    this.#file.writeDeferredUpTo(Number.POSITIVE_INFINITY)
  }

  /** Starts a write in the thread pool. Unless it is superseded, `keepWritten` or `discardPending` follows `done`. */
  startWriting(done: WriteDone): void {
    this.#buffer.startWrite(this.#file, this.writtenSize, done)
  }

  /** Counts the completed write in the thread pool as written. */
  keepWritten(): void {
    this.#buffer.confirmWritten()
  }

  /** Drops the unwritten bytes that are not in flight. Needs no file. */
  dropPending(): void {
    this.#size -= this.#buffer.dropPending()
  }

  /** Drops all unwritten bytes, and truncates what a failed write left in the file. No write may be in flight. */
  discardPending(): void {
    this.#size = this.writtenSize
    this.#buffer.discard()
    // If the truncation fails, the buffer stays torn and the next call tries again.
    if (this.#buffer.isTorn) runBlocking(this.#shortenDurably())
    this.#buffer.isTorn = false
  }

  // Indexes and timestamps

  get indexes(): SegmentIndexes {
    this.#indexes ??= new SegmentIndexes(this.#environment, this, this.#isNew)
    return this.#indexes
  }

  /** Does not create the indexes of a new segment: most of thousands of logs stay too small to need them. */
  isIndexFull(indexBytes: number): boolean {
    return (this.#indexes !== null || !this.#isNew) && this.indexes.isFull(indexBytes)
  }

  /** Brings the index files up to date, when the segment is rolled or the broker stops. */
  flushIndexes(): void {
    if (this.size > 0) this.indexes.time.maybeAppend(this.maxTimestamp, this.offsetOfMaxTimestamp)
    this.indexes.flush()
  }

  get hasUnflushedIndexes(): boolean {
    return !this.indexes.isFlushed(this.size > 0)
  }

  /** The highest timestamp of all batches; -1 if none has one. */
  get maxTimestamp(): number {
    return this.#timestamps.max
  }

  get offsetOfMaxTimestamp(): number {
    return this.#timestamps.offsetOfMax
  }

  /** Loads `maxTimestamp` without blocking the event loop. */
  loadMaxTimestamp(): Coroutine {
    return this.#timestamps.loadMax()
  }

  /** The max timestamp of the first batch, from which segment.ms counts; -1 if there is none. */
  get firstTimestamp(): number {
    return this.#timestamps.first
  }

  // Reading

  /** The open file, valid until control returns to the event loop unless the segment is pinned. */
  file(isForWriting = false): DiskFile {
    return this.#file.open(isForWriting)
  }

  pin(): void {
    this.#file.pin()
  }

  unpin(): void {
    this.#file.unpin()
  }

  /** A position at or before the batch that holds `offset`. */
  positionFor(offset: number): number {
    return Math.min(this.indexes.offset.lookup(offset), this.writtenSize)
  }

  /** The position of the batch with `offset`, if an earlier read ended there; -1 otherwise. */
  rememberedPosition(offset: number): number {
    return this.#readPositions === null ? -1 : this.#readPositions.find(offset)
  }

  rememberPosition(offset: number, position: number): void {
    this.#readPositions ??= new ReadPositions()
    this.#readPositions.add(offset, position)
  }

  addObserver(observer: SegmentObserver): void {
    this.#observers ??= new Set()
    this.#observers.add(observer)
  }

  removeObserver(observer: SegmentObserver): void {
    this.#observers?.delete(observer)
  }

  /** Stops the readers of the bytes from `size` on. */
  notifyTruncation(size: number): void {
    if (this.#observers !== null) for (const observer of this.#observers) observer.onTruncation(size)
  }

  #notifyRelease(): void {
    if (this.#observers !== null) for (const observer of this.#observers) observer.onRelease()
  }

  // Truncation and recovery

  /** Opens and reads what `truncateAt` needs, so that a lack of file descriptors cannot stop it. Throws DiskError. */
  prepareTruncation(): void {
    this.indexes.load()
    this.file()
  }

  /** Removes the batches from a boundary on that `findTruncationPoint` has found. An fsync must follow. */
  truncateAt(position: number, offset: number): void {
    this.#size = position
    this.forgetFrom(offset)
    this.#shortenFile()
  }

  *truncateFile(size: number): Coroutine {
    this.#size = size
    yield* this.#shortenDurably()
  }

  /** Fsyncs at once: otherwise a crash could mix batches of the old end, with valid checksums, into later appends. */
  *#shortenDurably(): Coroutine {
    if (this.#shortenFile()) yield* this.syncFile()
  }

  /** Returns false if the file was not too long. */
  #shortenFile(): boolean {
    if (Math.max(this.file().size(), this.#file.deferred?.end ?? 0) <= this.#size) return false
    this.notifyTruncation(this.#size)
    this.#file.truncate(this.#size)
    return true
  }

  /** The file is looked up at each use of the wait, since it is closed when idle. */
  *syncFile(): Coroutine {
    yield { inLoop: () => this.file().syncSync(), inPool: (done) => this.file().sync(done) }
  }

  /** Removes the batches from `offset` on, which are not in the file, from the indexes and cached values. */
  forgetFrom(offset: number): void {
    this.indexes.truncateTo(offset)
    if (this.damage.length > 0) this.damage = this.damage.filter((damage) => damage.offset < offset)
    this.#bytesSinceIndexEntry = 0
    this.#timestamps.invalidate()
    this.#readPositions = null
  }

  /** Recovery is about to rebuild the indexes from scratch. */
  resetForRecovery(): void {
    this.indexes.reset()
    this.#inheritedSize = 0
    this.#bytesSinceIndexEntry = 0
    this.#timestamps.clear()
    this.#readPositions = null
  }

  /** A repair has scanned the whole file and rebuilt the indexes. `latest`: the batch with the highest timestamp. */
  repaired(latest: TimeEntry, damage: readonly Damage[]): void {
    this.#timestamps.scanned(latest, this.unwrittenSize > 0)
    this.damage = damage
    this.repairCount++
    this.#inheritedSize = 0
    this.#readPositions = null
  }

  // Closing

  get isReleased(): boolean {
    return this.#file.isReleased
  }

  /** Closes the file until it is needed again. Returns false if it is pinned. */
  closeFile(): boolean {
    return this.#file.closeFile()
  }

  get isFileOpen(): boolean {
    return this.#file.isOpen
  }

  /** As `closeFile`, and frees the file's place among the open files. */
  closeIdleFile(): void {
    this.#file.unload()
  }

  /** Frees the file handle and indexes that opening the log needed: most logs are idle after a start. */
  unload(): void {
    if (this.hasUnwritten || this.#indexes?.areEntriesFlushed === false || !this.#file.unload()) return
    this.#indexes?.unload()
  }

  /** Closes the segment for good, and calls `done` once no I/O is in flight: usually at once. */
  release(done: () => void): void {
    this.#notifyRelease()
    this.#file.release(() => {
      this.#indexes?.releaseMemory()
      done()
    })
  }

  /** Closes the segment for good even if I/O is in flight, and drops what is not written. */
  abandon(): void {
    this.#notifyRelease()
    this.dropPending()
    this.#file.abandon()
    this.#indexes?.releaseMemory()
  }
}
