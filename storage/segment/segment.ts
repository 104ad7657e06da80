// One segment of a log: the .log file with its batches, and the indexes beside it (segment-indexes.ts). The last
// segment of a log is active: appended to.
//
//   .log   0 ──────────────── writtenSize ─────────────────────────────── size
//          │ in the file      │ in the pool, being written │ pending     │
//
// Indexes, sizes and file handle come lazily: a segment nobody reads costs a few fields. Source: LogSegment,
// FileRecords.

import { DiskError, type DiskFile } from '../../host/disk.ts'
import { releaseAll, retain } from '../../host/memory/slab.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import { syncOfFile } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import { join, LOG_SUFFIX, segmentFileName } from '../file-names.ts'
import { ReadPositions } from './read-positions.ts'
import type { Damage } from './segment-damage.ts'
import { SegmentIndexes } from './segment-indexes.ts'
import { latestBatch, SegmentScanner } from './segment-scanner.ts'
import { NO_TIMESTAMP, type TimeEntry } from './time-index.ts'

/** Relative offsets in indexes are int32, and so are positions. */
const MAX_RELATIVE_OFFSET = 0x7fffffff
const UNKNOWN = -2
/** A busy log checks its file this often, and not at every write: the check is a system call. */
const FILE_CHECK_MS = 2
/** Of most segments. Never changed. */
const NO_CHUNKS: Uint8Array[] = []
const NO_DAMAGE: readonly Damage[] = []

/** Somebody who reads it piece by piece: to send a part of it, or on a visit. */
export interface Recipient {
  onRelease(): void
  onCut(size: number): void
}

export class Segment {
  readonly baseOffset: number
  readonly createdMs: number
  /** When a batch without times came last; before one has, as createdMs. */
  untimedMs: number
  /** Found by recovery or by a repair, in file order. */
  damage = NO_DAMAGE
  repairCount = 0
  isMaxTimestampChecked = false
  readonly #environment: StorageEnvironment
  readonly #directory: string
  /** Behind all its names while compaction has it under way; empty otherwise. */
  #nameSuffix: string
  #file: DiskFile | null = null
  #isReadOnly = false
  #pins = 0
  /** Begun in this life: nothing stands at the names of its indexes. */
  #isNew = false
  #indexes: SegmentIndexes | null = null
  #size = UNKNOWN
  #inheritedSize = 0
  #nextFileCheckMs = 0
  #pending: Uint8Array[] = NO_CHUNKS
  #pendingSize = 0
  /** The chunks of the write under way in the pool. */
  #inPool: readonly Uint8Array[] | null = null
  /** Of them; 0 when others have written the same meanwhile. */
  #inPoolSize = 0
  /** A write failed: the file may hold a part of it. */
  #isTorn = false
  #bytesSinceIndexEntry = 0
  #maxTimestamp = UNKNOWN
  #offsetOfMaxTimestamp = UNKNOWN
  #firstTimestamp = UNKNOWN
  #whenUnpinned: (() => void) | null = null
  /** Its files belong to somebody else now, or to nobody. */
  #isReleased = false
  #readPositions: ReadPositions | null = null
  #recipients: Set<Recipient> | null = null

  constructor(environment: StorageEnvironment, directory: string, baseOffset: number, nameSuffix = '') {
    this.#environment = environment
    this.#directory = directory
    this.#nameSuffix = nameSuffix
    this.baseOffset = baseOffset
    this.createdMs = environment.host.clock.now()
    this.untimedMs = this.createdMs
  }

  /** New and empty, in memory alone: makeFile follows, or the first write of a new log. */
  begin(): void {
    this.#size = 0
    this.#isNew = true
    this.#maxTimestamp = NO_TIMESTAMP
    this.#offsetOfMaxTimestamp = this.baseOffset
    this.#firstTimestamp = NO_TIMESTAMP
  }

  /** Of a segment that has begun. What an earlier run left here was not part of the log. */
  makeFile(): void {
    const file = this.file()
    if (file.size() !== 0) file.truncate(0)
    this.indexes.disownFiles()
  }

  /** New and empty, with all its files: the first sync of the directory covers their names. */
  create(): void {
    this.begin()
    this.makeFile()
    this.flushIndexes(false)
  }

  /** Its files have not got their lasting names yet. */
  get isTemporary(): boolean {
    return this.#nameSuffix !== ''
  }

  get isReleased(): boolean {
    return this.#isReleased
  }

  get directory(): string {
    return this.#directory
  }

  path(suffix: string): string {
    return join(this.#directory, segmentFileName(this.baseOffset, suffix) + this.#nameSuffix)
  }

  /** Bytes appended. */
  get size(): number {
    if (this.#size === UNKNOWN) {
      this.#size = this.file().size()
      this.#inheritedSize = this.#size
    }
    return this.#size
  }

  /** Bytes at the start of the file that an earlier run wrote, and that this run has not scanned. */
  get inheritedSize(): number {
    return Math.min(this.size, this.#inheritedSize)
  }

  get writtenSize(): number {
    return this.size - this.#pendingSize - this.#inPoolSize
  }

  get unwrittenSize(): number {
    return this.#pendingSize + this.#inPoolSize
  }

  /** A write is under way in the pool: until it ends, nothing above writtenSize may be cut. */
  get isWriting(): boolean {
    return this.#inPool !== null
  }

  /** Appended and not known to be in the file, or left behind by a failed write. */
  get hasUnwritten(): boolean {
    return this.#pendingSize > 0 || this.#inPoolSize > 0 || this.#isTorn
  }

  get indexes(): SegmentIndexes {
    this.#indexes ??= new SegmentIndexes(this.#environment, this, this.#isNew)
    return this.#indexes
  }

  /** Most of thousands of logs never have so much that indexes are made. */
  isIndexFull(indexBytes: number): boolean {
    return (this.#indexes !== null || !this.#isNew) && this.indexes.isFull(indexBytes)
  }

  /** Of all batches in the segment; -1 when none has one. */
  get maxTimestamp(): number {
    if (this.#maxTimestamp === UNKNOWN) runBlocking(this.loadMaxTimestamp())
    return this.#maxTimestamp
  }

  get offsetOfMaxTimestamp(): number {
    if (this.#maxTimestamp === UNKNOWN) runBlocking(this.loadMaxTimestamp())
    return this.#offsetOfMaxTimestamp
  }

  /** The max timestamp of the first batch, from which rolling by time counts; -1 while there is none. */
  get firstTimestamp(): number {
    if (this.#firstTimestamp !== UNKNOWN) return this.#firstTimestamp
    const scanner = new SegmentScanner(this.file(), 0, this.writtenSize)
    this.#firstTimestamp = scanner.next() ? scanner.maxTimestamp : NO_TIMESTAMP
    scanner.close()
    return this.#firstTimestamp
  }

  canHold(lastOffset: number): boolean {
    return lastOffset - this.baseOffset <= MAX_RELATIVE_OFFSET
  }

  /** Queues the bytes, and holds them until they are written; `note` follows for each batch in them. */
  append(bytes: Uint8Array): void {
    retain(bytes)
    if (this.#pendingSize === 0) this.#pending = [bytes]
    else this.#pending.push(bytes)
    this.#pendingSize += bytes.length
    this.#size = this.size + bytes.length
  }

  /** Tells the indexes of a batch that begins at `position`. */
  note(position: number, size: number, lastOffset: number, maxTimestamp: number, indexIntervalBytes: number): void {
    if (position === 0) this.#firstTimestamp = maxTimestamp
    if (maxTimestamp < 0) this.untimedMs = this.#environment.host.clock.now()
    if (maxTimestamp > this.maxTimestamp) {
      this.#maxTimestamp = maxTimestamp
      this.#offsetOfMaxTimestamp = lastOffset
    }
    if (this.#bytesSinceIndexEntry > indexIntervalBytes) {
      this.indexes.offset.append(lastOffset, position)
      this.indexes.time.maybeAppend(this.#maxTimestamp, this.#offsetOfMaxTimestamp)
      this.#bytesSinceIndexEntry = 0
    }
    this.#bytesSinceIndexEntry += size
  }

  /**
   * All of it, what is under way in the pool included. Throws DiskError; then the file may hold a part of it:
   * discardPending() cuts that off.
   */
  writePending(): void {
    const overtaken = this.#inPool !== null && this.#inPoolSize > 0 ? this.#inPool : []
    if (this.#pendingSize === 0 && overtaken.length === 0) return
    const file = this.#intactFile()
    this.#isTorn = true
    file.writeSync(overtaken.length === 0 ? this.#pending : [...overtaken, ...this.#pending], this.writtenSize)
    this.#isTorn = false
    this.#inPoolSize = 0
    this.#forgetPending()
  }

  /**
   * What is pending, in the pool, where nothing is under way yet. At `done` it still counts as unwritten, unless it has
   * been overtaken: keepWritten() or discardPending() follows.
   */
  startWriting(done: (error: DiskError | null, isOvertaken: boolean) => void): void {
    const file = this.#intactFile()
    const chunks = this.#pending
    const position = this.writtenSize
    this.#inPool = chunks
    this.#inPoolSize = this.#pendingSize
    this.#pending = NO_CHUNKS
    this.#pendingSize = 0
    this.pin()
    file.write(chunks, position, (error) => {
      releaseAll(chunks)
      this.#inPool = null
      const isOvertaken = this.#inPoolSize === 0
      if (error !== null && !isOvertaken) this.#isTorn = true
      this.unpin()
      done(error, isOvertaken)
    })
  }

  /**
   * The file, for a write. Throws DiskError if somebody has removed or truncated it: records written then would be
   * acknowledged and lost, or would lie behind a hole.
   */
  #intactFile(): DiskFile {
    const file = this.file(true)
    const nowMs = this.#environment.host.clock.monotonic()
    const isDue = nowMs >= this.#nextFileCheckMs
    // A handle that was opened after the removal has created an empty file.
    if (((isDue ? file.currentSize() : file.size()) ?? -1) < this.writtenSize) {
      throw new DiskError('missing', file.path, 'was removed or truncated while in use; restart the broker')
    }
    if (isDue) this.#nextFileCheckMs = Math.floor(nowMs) + FILE_CHECK_MS
    return file
  }

  /** What is not on its way to the file yet never will be. */
  dropPending(): void {
    if (this.#pendingSize === 0) return
    this.#size -= this.#pendingSize
    this.#forgetPending()
  }

  #forgetPending(): void {
    releaseAll(this.#pending)
    this.#pending = NO_CHUNKS
    this.#pendingSize = 0
  }

  /** What the pool was given is in the file. */
  keepWritten(): void {
    this.#inPoolSize = 0
    if (this.#pendingSize === 0) this.#isTorn = false
  }

  /** Gives up what is pending and what a failed write left behind. Nothing may be under way. */
  discardPending(): void {
    // What the pool was given may be in the file, though nobody is told so. Should the cut fail, it is still due.
    this.#isTorn ||= this.#inPoolSize > 0
    this.#size = this.writtenSize
    this.#inPoolSize = 0
    this.#forgetPending()
    if (this.#isTorn) runBlocking(this.#cut())
    this.#isTorn = false
  }

  /**
   * Synced at once: otherwise a crash could bring parts of the old end back among what is appended next, each with a
   * checksum that is right.
   */
  *#cut(): Coroutine {
    const file = this.file()
    if (file.size() <= this.#size) return
    this.cutRecipients(this.#size)
    file.truncate(this.#size)
    yield syncOfFile(file)
  }

  /**
   * The file, open. Valid until control returns to the event loop, unless pinned. On a disk that takes no writes any
   * more it can still be read, unless it `isToBeWritten`.
   */
  file(isToBeWritten = false): DiskFile {
    if (this.#isReleased) throw new Error(`assertion: ${this.path(LOG_SUFFIX)} is used after its release`)
    if (isToBeWritten && this.#isReadOnly) this.closeFile()
    this.#file ??= this.#open(isToBeWritten)
    this.#environment.files.touch(this)
    return this.#file
  }

  #open(isToBeWritten: boolean): DiskFile {
    const { host } = this.#environment
    const path = this.path(LOG_SUFFIX)
    this.#isReadOnly = false
    try {
      return host.disk.open(path, 'write')
    } catch (error) {
      if (!(error instanceof DiskError) || error.reason !== 'denied' || isToBeWritten) throw error
      this.#isReadOnly = true
      return host.disk.open(path, 'read')
    }
  }

  pin(): void {
    this.#pins++
  }

  unpin(): void {
    this.#pins--
    if (this.#pins > 0 || this.#whenUnpinned === null) return
    const run = this.#whenUnpinned
    this.#whenUnpinned = null
    run()
  }

  closeFile(): boolean {
    if (this.#pins > 0) return false
    this.#file?.close()
    this.#file = null
    return true
  }

  addRecipient(recipient: Recipient): void {
    this.#recipients ??= new Set()
    this.#recipients.add(recipient)
  }

  removeRecipient(recipient: Recipient): void {
    this.#recipients?.delete(recipient)
  }

  /** Whoever is being sent what lies from `size` on gets no more of it. */
  cutRecipients(size: number): void {
    if (this.#recipients !== null) for (const recipient of this.#recipients) recipient.onCut(size)
  }

  #releaseRecipients(): void {
    if (this.#recipients !== null) for (const recipient of this.#recipients) recipient.onRelease()
  }

  /** Closes, and runs `then` once no I/O is under way any more: at once in most cases. */
  release(then: () => void): void {
    this.#releaseRecipients()
    this.#isReleased = true
    const run = (): void => {
      this.closeFile()
      this.#leaveBounds()
      then()
    }
    if (this.#pins === 0) run()
    else this.#whenUnpinned = run
  }

  /** Gives back what was needed to open the log: most logs are not used for long after a start. */
  rest(): void {
    if (this.hasUnwritten || this.#indexes?.areEntriesFlushed === false || !this.closeFile()) return
    this.#leaveBounds()
    this.#indexes?.rest()
  }

  /** Closes the file whatever is under way, and forgets what is not written. */
  abandon(): void {
    this.#releaseRecipients()
    this.#isReleased = true
    this.dropPending()
    this.#file?.close()
    this.#file = null
    this.#leaveBounds()
  }

  /** Of open files and of the memory of indexes. */
  #leaveBounds(): void {
    this.#environment.files.forget(this)
    this.#indexes?.leaveMemory()
  }

  /** Brings the files beside the log up to date: when the segment ends, or the broker. */
  flushIndexes(sync: boolean): void {
    if (this.size > 0) this.indexes.time.maybeAppend(this.maxTimestamp, this.offsetOfMaxTimestamp)
    this.indexes.flush(sync)
  }

  get hasUnflushedIndexes(): boolean {
    return !this.indexes.isFlushed(this.size > 0)
  }

  /** A position from which to look for `offset`: at or before the batch that holds it. */
  positionFor(offset: number): number {
    return Math.min(this.indexes.offset.lookup(offset), this.writtenSize)
  }

  /** Where the batch with `offset` begins, when a reader has come that far; -1 otherwise. */
  rememberedPosition(offset: number): number {
    return this.#readPositions === null ? -1 : this.#readPositions.find(offset)
  }

  rememberPosition(offset: number, position: number): void {
    this.#readPositions ??= new ReadPositions()
    this.#readPositions.add(offset, position)
  }

  /** Removes whole batches with offsets from `offset` on; returns where the rest ends. Nothing may be pending. */
  truncateTo(offset: number): number {
    const start = Math.min(this.indexes.offset.lookup(offset - 1), this.size)
    const scanner = new SegmentScanner(this.file(), start, this.size)
    let position = this.size
    let isCut = false
    let next = this.baseOffset
    while (scanner.next()) {
      if (scanner.lastOffset >= offset) {
        position = scanner.position
        isCut = scanner.magic === 2 && scanner.baseOffset < offset
        break
      }
      next = scanner.lastOffset + 1
    }
    scanner.close()
    this.#size = position
    runBlocking(this.#cut())
    this.forgetFrom(offset)
    // Between batches `offset` itself is the end, also where compaction has left a gap before it.
    return isCut ? next : offset
  }

  /** What the indexes and the fields here say of batches from `offset` on, which are not in the file. */
  forgetFrom(offset: number): void {
    this.indexes.truncateTo(offset)
    if (this.damage.length > 0) this.damage = this.damage.filter((damage) => damage.offset < offset)
    this.#bytesSinceIndexEntry = 0
    this.#maxTimestamp = UNKNOWN
    this.#firstTimestamp = UNKNOWN
    this.#readPositions = null
  }

  /** Recovery begins to build the indexes from nothing. */
  resetForRecovery(): void {
    this.indexes.reset()
    this.#inheritedSize = 0
    this.#bytesSinceIndexEntry = 0
    this.#maxTimestamp = NO_TIMESTAMP
    this.#offsetOfMaxTimestamp = this.baseOffset
    this.#firstTimestamp = NO_TIMESTAMP
    this.#readPositions = null
  }

  *cutFile(size: number): Coroutine {
    this.#size = size
    yield* this.#cut()
  }

  /** A repair has scanned the whole file and rebuilt the indexes. `latest`: the batch with the highest timestamp. */
  repaired(latest: TimeEntry, damage: readonly Damage[]): void {
    if (this.unwrittenSize === 0 || latest.timestamp > this.#maxTimestamp) {
      this.#maxTimestamp = latest.timestamp
      this.#offsetOfMaxTimestamp = latest.offset
    }
    this.damage = damage
    this.repairCount++
    this.#inheritedSize = 0
    this.#readPositions = null
  }

  get #lastIndexedPosition(): number {
    const index = this.indexes.offset
    return index.isSane(this.size) ? index.lastPosition : 0
  }

  /** Its files have other names now; none of them is open. */
  renamed(nameSuffix: string): void {
    this.#nameSuffix = nameSuffix
    this.#indexes?.moved()
  }

  /**
   * From the time index, then from the batches after the last entry of the offset index: with that entry the time index
   * was told of all before it, by Kafka too. An empty time index tells nothing: it may have been lost.
   */
  *loadMaxTimestamp(): Coroutine {
    if (this.#maxTimestamp !== UNKNOWN) return
    const { size, indexes } = this
    yield* indexes.time.load('last')
    yield* indexes.offset.load('last')
    // An append meanwhile could not wait, and has found it out itself.
    if (this.#maxTimestamp !== UNKNOWN) return
    let latest = indexes.time.lastBelow(Number.POSITIVE_INFINITY)
    // Of a new log there may be no file, nor a directory for it.
    if (this.writtenSize > 0) {
      const start = indexes.time.count === 0 ? 0 : Math.min(this.#lastIndexedPosition, this.writtenSize)
      latest = yield* latestBatch(this.file(), start, this.writtenSize, latest)
    }
    if (this.size !== size) return
    this.#maxTimestamp = latest.timestamp
    this.#offsetOfMaxTimestamp = latest.offset
  }
}
