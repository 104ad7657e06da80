// Reading batches: synchronously from the tail cache, and from segment files in the thread pool or, if they are in the
// page cache, on the event loop (read-policy.ts).
//
//   offset        bound           only whole batches: from the one that holds `offset` (whole, even when asked for its
//     │             │             middle) to the last that ends below `bound` and fits in `maxSize`; with minOneBatch
//   ──┼──┬────┬────┬┼───┬────     the first may be larger. A read ends with its segment.
//     └──┴────┴────┘
//
// Batches read from a file are verified (batch-checks.ts). At the first sign of damage the segment is repaired
// (segment-repair.ts) and read again; a read that still meets damage, or missing records, fails with CORRUPT_MESSAGE.
// A read of committed records also fails at a transaction whose marker may be lost (transaction-check.ts).
//
// Slices are retained for the receiver, who releases them (host/memory/slab.ts). Those from the tail cache are its own
// chunks; a cold read is one slice of pooled memory. Neither a truncation nor an append changes them.

import { DiskError } from '../../../host/disk.ts'
import type { Chunk } from '../../../host/file-part.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { release, retain, type SlabPool } from '../../../host/memory/slab.ts'
import { type Coroutine, type CoroutineQueue, runBlocking } from '../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchBaseOffset, isTransactional, viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { looksLikeFiller } from '../../../protocol/records/gaps.ts'
import { isSealed } from '../../../protocol/records/sealed.ts'
import { LOG_SUFFIX } from '../../file-names.ts'
import type { ReadPolicy } from '../../read/read-policy.ts'
import type { Tail } from '../../read/tail-cache.ts'
import { beginsInGap, gapFault, OFFSET_SIZE, orderFault } from '../../segment/batch-checks.ts'
import { INDEX_MISMATCH } from '../../segment/index-checks.ts'
import type { Segment } from '../../segment/segment.ts'
import { RECORDS_MISSING } from '../../segment/segment-damage.ts'
import { type PartFound, partFrom, type ReadWith } from '../../segment/segment-part.ts'
import { segmentIndexFor } from '../../segment/segment-search.ts'
import { visit } from '../../segment/segment-visit.ts'
import { EPOCH_MISMATCH, hasWrongEpoch } from '../epochs/batch-epochs.ts'
import type { EpochEntry } from '../epochs/leader-epoch-cache.ts'
import { IO_JOBS } from '../io-jobs.ts'
import { endOffsetOf, mayRepair, type RepairedLog, repairSegment } from '../repair/segment-repair.ts'
import { dependsOnUnverified, TransactionCheck } from '../repair/transaction-check.ts'

/** In place of the next offset: the log was truncated or moved during the read, which must be repeated. */
export const STALE_READ = -1

/**
 * `slices` are retained for the callee. `nextOffset` is where the next read continues, the requested offset if there
 * was nothing to read, or STALE_READ.
 */
export type ReadDone = (errorCode: number, slices: Uint8Array[], size: number, nextOffset: number) => void

/** As ReadDone, for callers that only send the result: what is not in memory may be parts of files. */
export type SendDone = (errorCode: number, chunks: Chunk[], size: number, nextOffset: number) => void

export interface ReadableLog extends RepairedLog {
  readonly directory: string
  readonly restoring: Promise<void> | null
  readonly restoreCount: number
  readonly tail: Tail
  readonly logEndOffset: number
  /** Grows with each truncation or rollback: a read in flight then returns nothing. */
  readonly truncationCount: number
  /** A reader has missed the tail cache. */
  noteFileRead(): void
}

export interface ReadMode {
  /** The caller authenticates sealed batches, so their checksums are not verified here. */
  readonly opensSealed: boolean
  /** The caller takes every transaction for committed that the transaction indexes do not list as aborted. */
  readonly isCommitted: boolean
}

interface ReadLogWith extends ReadWith {
  readonly indexLoads: CoroutineQueue
  readonly timeSearches: CoroutineQueue
}

/** Read beyond the requested size, so that the first batch need not be located by a separate read. */
const SLACK_SIZE = 16 * 1024
const NOTHING: Uint8Array[] = []
const NO_BYTES = new Uint8Array(0)
const AS_STORED: ReadMode = { opensSealed: false, isCommitted: false }

const cursor = new BatchCursor()

export function readLog(
  given: ReadLogWith,
  log: ReadableLog,
  logStartOffset: number,
  offset: number,
  maxSize: number,
  endOffset: number,
  minOneBatch: boolean,
  done: ReadDone,
  mode = AS_STORED,
): void {
  if (offset < logStartOffset || offset > log.logEndOffset) {
    done(ErrorCode.OFFSET_OUT_OF_RANGE, NOTHING, 0, offset)
    return
  }
  const bound = Math.min(endOffset, log.logEndOffset)
  if (offset >= bound || maxSize < 0) {
    done(ErrorCode.NONE, NOTHING, 0, offset)
    return
  }
  if (offset >= log.tail.startOffset) {
    readTail(log.tail, offset, maxSize, bound, minOneBatch, done)
    return
  }
  log.noteFileRead()
  const segment = log.segments[segmentIndexFor(log.segments, offset)]!
  // The log is closed.
  if (segment.isReleased) {
    done(ErrorCode.NONE, NOTHING, 0, offset)
    return
  }
  const writtenBound = Math.min(bound, log.writtenEndOffset)
  const start = (isRetry: boolean): void => {
    try {
      const cold = new ColdRead(given.host.slabs, log, offset, maxSize, writtenBound, minOneBatch)
      cold.mode = mode
      startCold(cold, given.reads, () => finish(cold, isRetry), failed)
    } catch (error) {
      failed(error)
    }
  }
  const failed = (error: unknown): void => storageError(log, error, offset, done)
  const { truncationCount, restoreCount } = log
  const wasRestoring = log.restoring !== null
  /** Runs steps in the pool, and goes on unless the log has been truncated or has lost the segment meanwhile. */
  const after = (
    queue: CoroutineQueue,
    steps: Coroutine<unknown>,
    resume: () => void,
    onCancel = (): void => {},
  ): void => {
    queue.run(steps).then(
      () => {
        if (log.truncationCount === truncationCount && !segment.isReleased) return resume()
        onCancel()
        done(ErrorCode.NONE, NOTHING, 0, STALE_READ)
      },
      (error: unknown) => {
        onCancel()
        failed(error)
      },
    )
  }
  const finish = (cold: ColdRead, isRetry: boolean): void => {
    const repair = isRetry ? null : cold.repair()
    if (repair !== null) {
      cold.release()
      // A repair may read a gigabyte, as a search by time does, and must not hold up the loading of indexes.
      after(given.timeSearches, repair, () => start(true))
      return
    }
    let check: Coroutine | null
    try {
      check = cold.transactionCheck()
    } catch (error) {
      cold.release()
      failed(error)
      return
    }
    const response = (): void => {
      // The caller may hold the segments from before the repair, whose indexes lack the restored markers.
      if (mode.isCommitted) cold.keepDecided(wasRestoring || log.restoreCount !== restoreCount)
      cold.respond(done)
    }
    if (check === null) response()
    else after(given.timeSearches, check, response, () => cold.release())
  }
  const index = segment.indexes.offset
  if (index.isLoaded || segment.rememberedPosition(offset) >= 0) {
    start(false)
    return
  }
  // The index has up to 10 MB, and is as cold as the segment.
  after(given.indexLoads, visit(segment, index.load('all')), () => start(false))
}

/**
 * Responds with a part of a file that is not read yet (segment-part.ts). Returns false if readLog must read instead.
 */
export function sendPart(
  given: ReadWith,
  log: ReadableLog,
  logStartOffset: number,
  offset: number,
  maxSize: number,
  endOffset: number,
  done: SendDone,
  isCommitted = false,
): boolean {
  const bound = Math.min(endOffset, log.writtenEndOffset)
  if (offset < logStartOffset || offset >= Math.min(bound, log.tail.startOffset)) return false
  log.noteFileRead()
  const found = partAt(given, log, offset, maxSize, bound, isCommitted)
  if (found !== null) done(ErrorCode.NONE, [found.part], found.part.length, found.nextOffset)
  return found !== null
}

function partAt(
  given: ReadWith,
  log: ReadableLog,
  offset: number,
  maxSize: number,
  bound: number,
  isCommitted: boolean,
): PartFound | null {
  const segment = log.segments[segmentIndexFor(log.segments, offset)]!
  try {
    if (isCommitted && (log.restoring !== null || dependsOnUnverified(log.segments, segment))) return null
    return partFrom(given, segment, offset, maxSize, bound)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    // The ordinary read that follows reports the error.
    given.reads.failed(segment)
    return null
  }
}

/** As readLog, but blocking: for the metadata log at startup, and for the end of a move between directories. */
export function readLogSync(
  given: ReadLogWith,
  log: ReadableLog,
  logStartOffset: number,
  offset: number,
  maxSize: number,
  endOffset: number,
  minOneBatch: boolean,
  done: ReadDone,
): void {
  if (offset < logStartOffset || offset > log.logEndOffset || offset >= log.tail.startOffset) {
    readLog(given, log, logStartOffset, offset, maxSize, endOffset, minOneBatch, done)
    return
  }
  const bound = Math.min(endOffset, log.writtenEndOffset)
  const read = (): ColdRead => {
    const cold = new ColdRead(given.host.slabs, log, offset, maxSize, bound, minOneBatch)
    // If a read fails, its memory is left to the garbage collector.
    while (!cold.isAtEnd) {
      const target = cold.target()
      if (cold.absorb(cold.segment.file().readSync(target, cold.position))) break
    }
    return cold
  }
  try {
    let cold = read()
    const repair = cold.repair()
    if (repair !== null) {
      cold.release()
      runBlocking(repair)
      cold = read()
    }
    cold.respond(done)
  } catch (error) {
    storageError(log, error, offset, done)
  }
}

/** Only for a queue of coroutines: on the event loop nothing can be waited for. */
function* waitingFor(promise: Promise<void>): Coroutine {
  yield { inLoop() {}, inPool: (done) => void promise.then(() => done(null)) }
}

function storageError(log: ReadableLog, error: unknown, offset: number, done: ReadDone): void {
  if (!(error instanceof DiskError)) throw error
  log.environment.host.failures?.repeated(IO_JOBS.read, error)
  if (mayLog(log))
    log.environment.host.logger.error('a read failed', { log: log.directory, offset, error: error.message })
  done(ErrorCode.KAFKA_STORAGE_ERROR, NOTHING, 0, offset)
}

/** Consumers retry a failed fetch forever, so each log is logged at most once a minute. */
const logLimiter = new WeakMap<ReadableLog, LogRateLimiter>()

function mayLog(log: ReadableLog): boolean {
  const found = logLimiter.get(log) ?? new LogRateLimiter(log.environment.host.clock)
  logLimiter.set(log, found)
  return found.take()
}

function startCold(cold: ColdRead, place: ReadPolicy, onRead: () => void, onError: (error: unknown) => void): void {
  for (;;) {
    const { segment } = cold
    // Truncated, deleted or closed since the last piece was read: the next fetch finds out what became of the offset.
    if (cold.isAtEnd || segment.isReleased) break
    const target = cold.target()
    if (!place.isLoop(segment, target.length)) {
      readInPool(cold, target, place, onRead, onError)
      return
    }
    const startMs = place.now()
    const readSize = segment.file().readSync(target, cold.position)
    place.readInLoop(segment, startMs)
    if (cold.absorb(readSize)) break
  }
  onRead()
}

function readInPool(
  cold: ColdRead,
  target: Uint8Array,
  place: ReadPolicy,
  onRead: () => void,
  onError: (error: unknown) => void,
): void {
  const { segment } = cold
  const file = segment.file()
  const startMs = place.startInPool()
  segment.pin()
  file.read(target, cold.position, (error: DiskError | null, readSize: number) => {
    segment.unpin()
    place.readInPool(segment, readSize, startMs)
    if (error !== null) {
      place.failed(segment)
      cold.release()
      onError(error)
      return
    }
    let isComplete = false
    try {
      isComplete = cold.absorb(readSize)
      if (!isComplete) startCold(cold, place, onRead, onError)
    } catch (failure) {
      onError(failure)
    }
    if (isComplete) onRead()
  })
}

function readTail(
  tail: Tail,
  offset: number,
  maxSize: number,
  bound: number,
  minOneBatch: boolean,
  done: ReadDone,
): void {
  const slices: Uint8Array[] = []
  let size = 0
  let nextOffset = offset
  let index = tail.find(offset)
  for (let chunk = tail.chunkAt(index); chunk !== undefined; chunk = tail.chunkAt(++index)) {
    const endOffset = tail.endOffsetAt(index)
    if (endOffset > bound || size + chunk.length > maxSize || tail.baseOffsetAt(index) < offset) {
      const part = wantedPart(chunk, offset, maxSize - size, bound, minOneBatch && size === 0)
      if (part !== null) {
        retain(part.bytes)
        slices.push(part.bytes)
        size += part.bytes.length
        nextOffset = part.nextOffset
      }
      // The first chunk may be wanted up to its end. Any other chunk is cut only because the read is full.
      if (endOffset > bound || nextOffset < endOffset) break
    } else {
      retain(chunk)
      slices.push(chunk)
      size += chunk.length
      nextOffset = endOffset
    }
    if (size >= maxSize) break
  }
  done(ErrorCode.NONE, slices, size, nextOffset)
}

/** The batches of a chunk that a read returns, or null if there are none. */
export function wantedPart(chunk: Uint8Array, offset: number, maxSize: number, bound: number, minOneBatch: boolean) {
  let nextOffset = offset
  cursor.reset(chunk, viewOf(chunk), 0, chunk.length)
  let start = -1
  let end = 0
  while (cursor.next()) {
    const { lastOffset } = cursor
    if (lastOffset < offset) continue
    const batchEnd = cursor.position + cursor.size
    const from = start < 0 ? cursor.position : start
    if (lastOffset >= bound || (batchEnd - from > maxSize && !(start < 0 && minOneBatch))) break
    start = from
    end = batchEnd
    nextOffset = lastOffset + 1
  }
  if (start < 0) return null
  return { bytes: start === 0 && end === chunk.length ? chunk : chunk.subarray(start, end), nextOffset }
}

/** One read of one segment. It moves to the next segment only if this one holds nothing from `offset` on. */
class ColdRead {
  readonly offset: number
  segment: Segment
  position: number
  /** Nothing is left to read. */
  isAtEnd = false
  mode = AS_STORED
  readonly #slabs: SlabPool
  readonly #log: ReadableLog
  readonly #maxSize: number
  readonly #bound: number
  readonly #minOneBatch: boolean
  readonly #truncationCount: number
  readonly #epochs: readonly EpochEntry[]
  #readSize: number
  #target: Uint8Array | null = null
  #slice: Uint8Array | null = null
  #nextOffset: number
  /** The lowest offset that the batch at `position` may have. */
  #expected: number
  /** The offset of the index entry that led to `position`, until a batch has confirmed it; otherwise -1. */
  #entryOffset = -1
  /** Why the read cannot go on at `position`. */
  #fault: string | null = null
  #hasTransactions = false
  #check: TransactionCheck | null = null
  /** The position of `#slice` in the file. */
  #slicePosition = 0
  /** The position of the last read that was shortened to end at known damage. Repeating it would bring nothing. */
  #shortenedAt = -1

  constructor(slabs: SlabPool, log: ReadableLog, offset: number, maxSize: number, bound: number, minOneBatch: boolean) {
    this.#slabs = slabs
    this.#log = log
    this.offset = offset
    this.#maxSize = maxSize
    this.#bound = bound
    this.#minOneBatch = minOneBatch
    this.#truncationCount = log.truncationCount
    this.#epochs = log.epochs.entries
    this.#nextOffset = offset
    this.segment = log.segments[segmentIndexFor(log.segments, offset)]!
    const remembered = this.segment.rememberedPosition(offset)
    this.position = remembered
    this.#expected = offset
    this.#readSize = remembered < 0 ? maxSize + SLACK_SIZE : Math.max(maxSize, SLACK_SIZE)
    if (remembered < 0) this.#seek()
    if (offset >= bound) this.isAtEnd = true
    else if (this.#fault === null && this.position >= this.segment.writtenSize) this.#nextSegment()
  }

  /** Finds a batch at or before `offset`: by the index, or behind known damage. */
  #seek(): void {
    const { segment, offset } = this
    const index = segment.indexes.offset
    const entry = index.floor(offset)
    this.position = entry < 0 ? 0 : index.positionAt(entry)
    this.#expected = segment.baseOffset
    if (entry >= 0) this.#entryOffset = Math.max(0, index.offsetAt(entry))
    for (const { position, endPosition, nextOffset } of segment.damage) {
      if (offset < nextOffset || this.position > position) continue
      this.position = endPosition
      this.#expected = nextOffset
      this.#entryOffset = -1
    }
    const isOutside = this.position < 0 || this.position >= segment.writtenSize
    if (this.#entryOffset >= 0 && isOutside && offset < this.#bound) {
      this.#fault = INDEX_MISMATCH
      this.isAtEnd = true
    }
  }

  /** The buffer to fill from `position` before calling `absorb`. */
  target(): Uint8Array {
    this.release()
    this.#target = this.#slabs.take(Math.min(this.#readSize, this.#readableEnd() - this.position))
    return this.#target
  }

  /** A read that reached into an unreadable sector would also fail for the sound batches before it. */
  #readableEnd(): number {
    const { segment, position } = this
    if (segment.damage.length === 0 || position === this.#shortenedAt) return segment.writtenSize
    const next = segment.damage.find((damage) => damage.isUnreadable && damage.position > position)
    if (next === undefined || next.position >= position + this.#readSize) return segment.writtenSize
    this.#shortenedAt = position
    return Math.min(next.position, segment.writtenSize)
  }

  release(): void {
    if (this.#target !== null) release(this.#target)
    this.#target = null
  }

  /** Examines what was read. Returns false if more must be read from `position`, unless isAtEnd. */
  absorb(readSize: number): boolean {
    const bytes = this.#target ?? NO_BYTES
    if (this.#log.truncationCount !== this.#truncationCount) {
      this.#nextOffset = STALE_READ
      return true
    }
    const view = viewOf(bytes)
    cursor.reset(bytes, view, 0, readSize)
    let start = -1
    let end = 0
    let isFull = false
    while (cursor.next()) {
      const { lastOffset, position } = cursor
      const batchEnd = position + cursor.size
      const from = start < 0 ? position : start
      if (start >= 0 && batchEnd - from > this.#maxSize) break
      if (!this.#isSound(view, readSize)) break
      if (lastOffset >= this.offset) {
        isFull = lastOffset >= this.#bound || (batchEnd - from > this.#maxSize && !this.#minOneBatch)
        if (isFull) break
        start = from
        end = batchEnd
        this.#nextOffset = lastOffset + 1
        this.#hasTransactions ||= isTransactional(view, position)
        if (looksLikeFiller(cursor.size, cursor.maxTimestamp)) this.segment.hasFillers = true
      }
      this.#expected = lastOffset + 1
    }
    if (start >= 0) {
      // The valid batches are returned first. The next read starts at the fault, if there is one.
      this.#fault = null
      this.#slice = bytes.subarray(start, end)
      this.#slicePosition = this.position + start
      this.segment.rememberPosition(this.#nextOffset, this.position + end)
      return true
    }
    return isFull || this.#readOn(view, readSize)
  }

  /** Verifies the cursor's batch. False without a fault: the start of the next batch has to be read as well. */
  #isSound(view: DataView, readSize: number): boolean {
    const { lastOffset, position, size } = cursor
    const offset = batchBaseOffset(view, position)
    const expected = this.#expected
    const isIntact = (this.mode.opensSealed && isSealed(view, position)) || cursor.verifyCrc()
    this.#fault = isIntact ? orderFault(offset, lastOffset, expected) : 'a checksum does not match'
    if (this.#entryOffset >= 0 && lastOffset > this.#entryOffset) this.#fault ??= INDEX_MISMATCH
    const hasEpoch = !this.segment.areEpochsUnknown
    if (hasEpoch && hasWrongEpoch(this.#epochs, view, position)) this.#fault ??= EPOCH_MISMATCH
    if (this.#fault !== null) return false
    if (lastOffset === this.#entryOffset) this.#entryOffset = -1
    else if (offset > expected && this.#entryOffset < 0) {
      const isLast = this.position + position + size + OFFSET_SIZE > this.segment.writtenSize
      if (!isLast && position + size + OFFSET_SIZE > readSize) return false
      const isMisplaced = isLast
        ? !this.segment.isReleased && lastOffset >= endOffsetOf(this.#log, this.segment)
        : beginsInGap(batchBaseOffset(view, position + size), expected, lastOffset)
      if (isMisplaced) this.#fault = gapFault(offset, expected)
    }
    return this.#fault === null
  }

  /** The steps that repair the segment; null when the read has met no damage, or only damage that is known. */
  repair(): Coroutine | null {
    const { segment } = this
    if (this.#fault === null || segment.isReleased) return null
    if (segment.damage.some(({ position }) => position === this.position)) return null
    return mayRepair(this.#log, segment) ? repairSegment(this.#log, segment, this.#fault) : null
  }

  /** The steps that verify the aborted transactions of what was read; null when none are needed. Throws DiskError. */
  transactionCheck(): Coroutine | null {
    const { segment } = this
    const slice = this.#slice
    if (slice === null || !this.#hasTransactions || segment.isReleased) return null
    if (this.#log.restoring !== null) return waitingFor(this.#log.restoring)
    const isInherited = this.#slicePosition < segment.inheritedSize
    if (!isInherited && !(this.mode.isCommitted && dependsOnUnverified(this.#log.segments, segment))) return null
    const end = { position: this.#slicePosition + slice.length, offset: this.#nextOffset }
    this.#check = new TransactionCheck(this.#log, segment, slice, this.offset, end)
    return this.#check.isSettled ? null : this.#check.run()
  }

  /** Follows the transaction check, and ends the read before the first transaction whose outcome is not proven. */
  keepDecided(isOutdated: boolean): void {
    if (this.#slice === null || !this.#hasTransactions) return
    const undecided = this.#check?.undecided ?? null
    if (isOutdated || this.#check?.isCancelled || this.segment.isReleased) {
      this.#slice = null
      this.#nextOffset = STALE_READ
    } else if (undecided?.position === 0) {
      this.#slice = null
      this.#nextOffset = this.offset
      this.#fault = 'the marker of the transaction at this offset may lie in damage further on'
    } else if (undecided !== null) {
      this.#slice = this.#slice.subarray(0, undecided.position)
      this.#nextOffset = undecided.firstOffset
    }
  }

  respond(done: ReadDone): void {
    if (this.#slice !== null) {
      done(ErrorCode.NONE, [this.#slice], this.#slice.length, this.#nextOffset)
      return
    }
    this.release()
    if (this.#fault !== null && mayLog(this.#log)) {
      const { offset, position } = this
      const fields = { path: this.segment.path(LOG_SUFFIX), offset, position, reason: this.#fault }
      this.#log.environment.host.logger.error('a read found damage', fields)
    }
    done(this.#fault === null ? ErrorCode.NONE : ErrorCode.CORRUPT_MESSAGE, NOTHING, 0, this.#nextOffset)
  }

  /** The read held no whole requested batch: the batch was cut off, or all were below `offset`. */
  #readOn(view: DataView, readSize: number): boolean {
    const rest = readSize - cursor.position
    this.position += cursor.position
    if (cursor.fault !== null && cursor.fault !== 'truncated') this.#fault = `a batch is damaged (${cursor.fault})`
    if (this.#fault !== null) return true
    const left = this.segment.writtenSize - this.position
    if (left <= 0) {
      if (this.#entryOffset >= 0) this.#fault = INDEX_MISMATCH
      else this.#nextSegment()
      return this.#fault !== null
    }
    const size = rest >= 12 ? view.getInt32(cursor.position + 8) + 12 : 12
    // The batch would end past its segment: its length is damaged, or the segment was truncated.
    if (size > left || readSize === 0 || (rest === left && cursor.fault !== null)) {
      this.#fault = 'a batch is damaged (truncated)'
      return true
    }
    if (rest >= 12) {
      if (size > this.#maxSize && !this.#minOneBatch) return true
      this.#readSize = Math.max(size + OFFSET_SIZE, this.#maxSize, SLACK_SIZE)
    }
    return false
  }

  /** The segment has no batch from `offset` on. Only compaction may be the cause. Throws DiskError. */
  #nextSegment(): void {
    const { segments, segmentList } = this.#log
    // Index -1: compaction has replaced the segment, so its successor is unknown. The next fetch finds it.
    for (let index = segments.indexOf(this.segment); index >= 0 && index + 1 < segments.length; index++) {
      const next = segments[index + 1]!
      if (!segmentList.allowsGapAfter(this.segment)) {
        this.#fault = RECORDS_MISSING
        break
      }
      if (next.baseOffset >= this.#bound) break
      this.segment = next
      this.position = 0
      this.#expected = next.baseOffset
      // Compaction may have emptied a segment.
      if (next.writtenSize > 0) return
    }
    this.isAtEnd = true
  }
}
