// One fetch over several partitions: reads them in the order asked, within one byte budget, and, when that brings too
// little, waits for more (Kafka: DelayedFetch in the fetch purgatory; KIP-74 for the size limits).
//
//   read all ──enough, an error, or no time to wait──▶ done
//      │                                                ▲
//      └──too little──▶ wait ──progress or time-out──▶ read again
//
// A fetch that finds its data needs no promise and no timer. While it waits, growth of a partition costs one
// subtraction (and a look at the last stable offset behind an open transaction), because every waiting consumer is
// notified of every batch. Once there is enough, it reads only the changed partitions, unless it had found some records
// before. It reads in a microtask, since one turn may write several partitions and one response should carry them all.
// A fetch that gets no memory waits as if there were no records, and responds with none when its time is up.
//
// The bytes that are read are retained (host/memory/slab.ts). The response takes over those that it carries; those of a
// read that brought too little, or of a cancelled fetch, are released here.

import { DiskError } from '../../../host/disk.ts'
import { areInMemory, type Chunk, dropChunks } from '../../../host/file-part.ts'
import { queueMicrotask } from '../../../host/scheduling/microtask.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { STALE_READ } from '../../../storage/log/log-reader.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import { Deadline, type Deadlines } from '../../replication/deadlines.ts'
import type { Partition, ReadableLog } from '../../replication/partition.ts'
import { inOrderOfRecords } from './aborted-order.ts'
import { type FetchTarget, isUnknownOrDenied, NO_RECORDS } from './fetch-target.ts'
import { isCopied, isLastFiller, mayHaveFillers, withoutFillers } from './fillers.ts'
import { SkippedRanges } from './skipped-ranges.ts'

/** Bounds what all fetches read at one time (network/memory-budget.ts). */
export interface FetchMemory {
  /** Takes up to `wanted` bytes; returns how many, 0 when there is no memory. The first batch may be larger. */
  grant(wanted: number): number
  release(size: number): void
}

/**
 * `consumer`: reads from the leader, up to the high watermark. `any-replica`: a consumer that may read from a follower
 * too (KIP-392). `follower`: reads all that the leader has written, and is woken by any write.
 */
export type FetchReader = 'consumer' | 'any-replica' | 'follower'

export interface FetchLimits {
  readonly reader: FetchReader
  readonly minSize: number
  readonly maxSize: number
  readonly maxWaitMs: number
  readonly readCommitted: boolean
  /** For a follower that serves consumers: a new high watermark ends the wait, as records do. */
  readonly awaitsHighWatermark?: boolean
  /** remote.fetch.max.wait.ms: a fetch that finds nothing waits at least so long for records from the bucket. */
  readonly remoteWaitMs?: number
  /** Sealed batches are not opened, as for a follower. */
  readonly readsStored?: boolean
  /** The batches are read into memory. Each partition's first may exceed its limit, since a part of it may fit. */
  readonly converts?: boolean
}

/** After this many reads that found only fillers, a fetch responds. The next one goes on behind them. */
const MAX_SKIPS = 16
const NONE: FetchTarget[] = []
const NO_SEGMENTS: ReadableLog['segments'] = []

const skippedFillers = new SkippedRanges()
const roleOf = ({ leader, follower }: Partition) => leader ?? (follower?.matchesLeader ? follower : null)

/** Waiting fetches that now have enough to read. They read when the current callback has ended. */
let awake: DelayedFetch[] = []

function wake(fetch: DelayedFetch): void {
  if (awake.push(fetch) === 1) queueMicrotask(readAwake)
}

function readAwake(): void {
  const fetches = awake
  awake = []
  for (const fetch of fetches) fetch.onAwake()
}

export class DelayedFetch extends Deadline {
  /** The time of the reads that did not complete at once. */
  diskMs = 0
  #readStartMs = 0
  readonly #targets: readonly FetchTarget[]
  readonly #limits: FetchLimits
  readonly #deadlines: Deadlines
  readonly #memory: FetchMemory
  readonly #done: () => void
  #hold: Promise<unknown> | null = null
  #waiting = false
  #hasWaited = false
  /** The fetch is in `awake`, so `onAwake` will be called. */
  #isAwake = false
  #isDone = false
  /** The wait is over: the fetch responds with whatever it finds. */
  #isTimeUp: boolean
  /** What is being read: all targets, or those that have changed. */
  #reading: readonly FetchTarget[] = NONE
  #index = 0
  /** Where the target at #index is read on: a read ends with its segment. */
  #nextOffset = -1
  /** The segments of that target's log when its read began. */
  #segments: ReadableLog['segments'] = NO_SEGMENTS
  #totalSize = 0
  /** What the limits left when a batch did not fit in. Kafka fills that with a piece of the batch, and counts it. */
  #leftoverSize = 0
  /** The fillers that end their logs. They do not end the wait, since a mirror's next batch is usually on its way. */
  #fillerSize = 0
  #skipCount = 0
  /** Bytes taken from #memory, and what that leaves of the limits. */
  #granted = 0
  #maxSize = 0
  /** A result must not wait for more records: an error, a redirection, or an awaited high watermark. */
  #isUrgent = false
  /** A stale read was repeated. It is repeated only once, since on a failing disk every read may be stale. */
  #hasReadAgain = false
  /** Records are read into memory and not sent as parts of files, because they decide the order of aborts. */
  #needsBytes = false
  /** At least one target's partition exists, so waiting can help. */
  #hasPartition = false
  /** The last read was granted no memory. */
  #isStarved = false
  /** Records of some target are being loaded from the bucket. */
  #isLoading = false
  /** A read is under way. */
  #isReading = false
  /** The current read did not complete synchronously. */
  #isAsync = false
  /** The event loop has run since reading began. */
  #hasYielded = false
  /** The targets that have changed during the wait. */
  #changed: FetchTarget[] = NONE
  /** During the wait: how many bytes more must become visible. */
  #missingSize = 0
  /** The sum of the size limits of the session's idle targets. */
  #idleSize = 0

  /** `done` is called once, when `targets` hold the results; it takes over their records. */
  constructor(
    targets: readonly FetchTarget[],
    limits: FetchLimits,
    deadlines: Deadlines,
    memory: FetchMemory,
    done: () => void,
  ) {
    super()
    this.#targets = targets
    this.#limits = limits
    this.#deadlines = deadlines
    this.#memory = memory
    this.#done = done
    this.#isTimeUp = limits.maxWaitMs <= 0
  }

  /** To be called before `start`, which then reads nothing until the promise has resolved. */
  holdUntil(hold: Promise<unknown>): void {
    this.#hold = hold
  }

  /** To be called before `start`. The session has idle targets, for which the fetch waits without visiting them. */
  includeIdle(size: number): void {
    this.#idleSize = size
    this.#hasPartition = true
  }

  /** The session has appended a target that was idle to the fetch's targets. */
  onWoken(target: FetchTarget): void {
    this.#idleSize -= Math.max(0, target.maxSize)
    if (!this.#waiting) return
    this.#watch(target)
    this.onProgress(target)
  }

  start(): void {
    const hold = this.#hold
    this.#hold = null
    if (hold !== null) void hold.then(() => this.start())
    else if (!this.#isDone) this.#read(this.#targets)
  }

  #read(targets: readonly FetchTarget[]): void {
    const { maxSize, converts } = this.#limits
    let wanted = this.#idleSize
    for (const target of this.#targets) wanted += Math.max(0, target.maxSize)
    const size = converts ? maxSize : Math.min(wanted, maxSize)
    this.#granted = this.#memory.grant(size)
    this.#isStarved = this.#granted === 0 && size > 0
    this.#maxSize = Math.min(this.#granted, maxSize)
    this.#reading = targets
    this.#index = 0
    this.#nextOffset = -1
    this.#totalSize = 0
    this.#leftoverSize = 0
    this.#fillerSize = 0
    this.#skipCount = 0
    this.#isUrgent = false
    this.#hasReadAgain = false
    this.#hasYielded = false
    this.#readOn()
  }

  /** More is visible in a target's partition, or its role has changed. */
  onProgress(target: FetchTarget): void {
    const { partition } = target
    if (!this.#waiting || partition === null) return
    const progress = progressOf(partition, this.#limits.reader)
    this.#missingSize -= progress - target.seenProgress
    target.seenProgress = progress
    if (!target.hasChanged) {
      target.hasChanged = true
      if (this.#changed === NONE) this.#changed = [target]
      else this.#changed.push(target)
    }
    const isEnough =
      this.#missingSize <= 0 ||
      (target.isCold && partition.log.isLoaded(target.readOffset)) ||
      (this.#limits.readCommitted && hasSurfaced(target, partition.log)) ||
      this.#hasNewHighWatermark(target, partition)
    if (this.#isAwake || (!isEnough && this.#accessError(target, partition) === ErrorCode.NONE)) return
    this.#isAwake = true
    wake(this)
  }

  /** For `readAwake` alone. The fetch may have timed out or been cancelled meanwhile. */
  onAwake(): void {
    if (this.#waiting && this.#isAwake) this.#readAgain()
  }

  override onDue(): void {
    this.#isTimeUp = true
    if (this.#waiting) this.#readAgain()
  }

  /** As if the maximum wait were over. */
  respondEarly(): void {
    if (this.#isDone || this.#isTimeUp) return
    this.#deadlines.remove(this)
    this.onDue()
  }

  /** The connection is gone: no response is sent. */
  cancel(): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#endWait()
    this.#deadlines.remove(this)
    // A read under way holds its memory until it ends.
    if (!this.#isReading) this.#releaseMemory()
    this.#drop()
  }

  #readAgain(): void {
    // The unchanged targets are known to be empty, unless a read was stale.
    const isKnown = this.#totalSize === 0 && !this.#isStarved && !this.#hasReadAgain
    const targets = isKnown ? this.#changed : this.#targets
    this.#endWait()
    this.#read(targets)
  }

  #drop(): void {
    for (const target of this.#targets) dropRecords(target)
  }

  #releaseMemory(): void {
    const size = this.#granted
    this.#granted = 0
    this.#memory.release(size)
  }

  /** Other brokers read the log as it is on this disk. */
  get #readsStored(): boolean {
    return this.#limits.reader === 'follower' || this.#limits.readsStored === true
  }

  #readOn(): void {
    const { reader, readCommitted, converts } = this.#limits
    const readsStored = this.#readsStored
    while (this.#index < this.#reading.length) {
      const target = this.#reading[this.#index]!
      if (this.#nextOffset < 0 && !this.#begin(target)) {
        this.#nextTarget()
        continue
      }
      const { partition } = target
      const budget = this.#maxSize - this.#totalSize
      const isFirst = this.#totalSize === 0
      const end = reader === 'follower' ? (partition?.log.writtenEndOffset ?? 0) : this.#visibleEnd(target)
      if (partition === null || this.#nextOffset >= end || this.#isStarved || (!isFirst && budget <= 0)) {
        this.#nextTarget()
        continue
      }
      if (!readsStored && this.#nextOffset < partition.log.logStartOffset && !this.#mayReadRemote(target, partition)) {
        this.#nextTarget()
        continue
      }
      const maxSize = Math.min(target.maxSize - target.recordsSize, Math.max(0, budget))
      const needsBytes = this.#needsBytes || isCopied(partition, this.#nextOffset)
      this.#isReading = true
      this.#isAsync = false
      if (readsStored) partition.log.readStoredToSend(this.#nextOffset, maxSize, end, isFirst, this.#onRead)
      else if (converts) partition.log.read(this.#nextOffset, maxSize, end, target.recordsSize === 0, this.#onRead)
      else if (needsBytes) partition.log.read(this.#nextOffset, maxSize, end, isFirst, this.#onRead, readCommitted)
      else partition.log.readToSend(this.#nextOffset, maxSize, end, isFirst, this.#onRead, readCommitted)
      this.#isAsync = this.#isReading
      if (this.#isAsync) {
        this.#hasYielded = true
        this.#readStartMs = this.#deadlines.nowMs
        return
      }
    }
    this.#onAllRead()
  }

  /** A fetch reads one block of a partition from the bucket, and other partitions never wait for it. */
  #mayReadRemote(target: FetchTarget, { log }: Partition): boolean {
    if (target.recordsSize > 0) return false
    target.isRemote = true
    target.isCold = !log.isLoaded(this.#nextOffset)
    if (target.isCold) this.#isLoading = true
    // More records follow than this fetch will get, so waiting for its minimum size would not help.
    else this.#isUrgent = true
    return !target.isCold
  }

  /** False: there is nothing to read. */
  #begin(target: FetchTarget): boolean {
    target.isRemote = false
    target.isCold = false
    target.recordsSize = 0
    target.abortedTransactions = null
    const { partition } = target
    if (partition === null && isUnknownOrDenied(target.errorCode)) return false
    this.#hasPartition = true
    if (partition === null || !this.#describe(target, partition)) {
      if (target.errorCode !== ErrorCode.NONE || target.divergingEpoch !== undefined) this.#isUrgent = true
      return false
    }
    const isRedirected = target.preferredReadReplica >= 0
    if (isRedirected || this.#hasNewHighWatermark(target, partition)) this.#isUrgent = true
    if (isRedirected || target.isThrottled) return false
    const { fetchOffset } = target
    const role = !this.#readsStored && mayHaveFillers(partition, fetchOffset) ? roleOf(partition) : null
    target.readOffset = role === null ? fetchOffset : skippedFillers.endOf(role, fetchOffset)
    this.#nextOffset = target.readOffset
    this.#segments = partition.log.segments
    return true
  }

  /** Only a session knows what the follower was last told. */
  #hasNewHighWatermark({ sentHighWatermark }: FetchTarget, { highWatermark }: Partition): boolean {
    return this.#limits.awaitsHighWatermark === true && sentHighWatermark >= 0 && highWatermark > sentHighWatermark
  }

  #nextTarget(): void {
    this.#index++
    this.#nextOffset = -1
    this.#segments = NO_SEGMENTS
  }

  /** Fills in the offsets that go with the response. False: there is nothing to read. */
  #describe(target: FetchTarget, partition: Partition): boolean {
    const { log } = partition
    target.seenProgress = progressOf(partition, this.#limits.reader)
    target.errorCode = this.#accessError(target, partition) || target.errorCode
    const logStartOffset = this.#readsStored ? log.logStartOffset : log.earliestOffset
    // A consumer that brings its position from a mirror's source waits until the copy has reached it.
    const isBeyondEnd = target.fetchOffset > log.logEndOffset && (this.#readsStored || !isMirrored(log.config))
    const isOutOfRange = target.fetchOffset < logStartOffset || isBeyondEnd
    if (isOutOfRange && target.errorCode === ErrorCode.NONE && target.divergingEpoch === undefined) {
      // A follower may lag. Only the leader may make a consumer reset its offset.
      target.errorCode = partition.isLeader ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    if (target.errorCode !== ErrorCode.NONE) {
      target.fail(target.errorCode)
      return false
    }
    if (target.divergingEpoch !== undefined) return false
    target.highWatermark = log.highWatermark
    target.logStartOffset = logStartOffset
    return findLastStable(target, log)
  }

  /** The partition's role may have changed since the fetch was checked against it. */
  #accessError(target: FetchTarget, partition: Partition): number {
    const { reader } = this.#limits
    if (partition.isLeader && reader !== 'follower') return ErrorCode.NONE
    if (!partition.isLeader && (reader !== 'any-replica' || partition.follower === null)) {
      return partition.notLeaderError
    }
    // In another epoch the log may have been truncated, which the check for divergence has not seen.
    return partition.leaderEpoch === target.leaderEpoch ? ErrorCode.NONE : ErrorCode.FENCED_LEADER_EPOCH
  }

  /** Called by the log with the result for the target at #index. */
  readonly #onRead = (errorCode: number, records: readonly Chunk[], size: number, nextOffset: number): void => {
    this.#isReading = false
    if (this.#isDone) {
      dropChunks(records)
      this.#releaseMemory()
      return
    }
    if (this.#isAsync) this.diskMs += this.#deadlines.nowMs - this.#readStartMs
    const target = this.#reading[this.#index]!
    const { partition } = target
    if (size > 0 && !this.#readsStored && partition !== null && mayHaveFillers(partition, this.#nextOffset)) {
      this.#takeWithoutFillers(target, partition, records, nextOffset)
    } else this.#take(target, errorCode, records, size, nextOffset)
    if (this.#isAsync) this.#readOn()
  }

  #take(target: FetchTarget, errorCode: number, records: readonly Chunk[], size: number, nextOffset: number): void {
    if (size === 0 && errorCode === ErrorCode.NONE) {
      this.#takeNothing(target, nextOffset)
      return
    }
    if (errorCode !== ErrorCode.NONE && target.recordsSize > 0) {
      // The records read so far are returned. The next fetch begins at the error, and reports it.
      this.#isUrgent = true
      this.#nextTarget()
      return
    }
    target.records = target.recordsSize === 0 ? records : [...target.records, ...records]
    target.recordsSize += size
    this.#totalSize += size
    if (errorCode !== ErrorCode.NONE || !this.#findAborted(target, nextOffset)) {
      this.#totalSize -= target.recordsSize
      dropRecords(target)
      target.fail(errorCode === ErrorCode.NONE ? ErrorCode.KAFKA_STORAGE_ERROR : errorCode)
      this.#isUrgent = true
      this.#nextTarget()
    } else if (hasSeveralAborts(target) && !areInMemory(target.records) && !this.#needsBytes) {
      this.#totalSize -= target.recordsSize
      dropRecords(target)
      this.#needsBytes = true
      this.#nextOffset = -1
    } else if (this.#totalSize < this.#limits.minSize && !target.isRemote) {
      // Too little, and nothing in the way: it was the end of a segment.
      this.#nextOffset = nextOffset
    } else {
      this.#nextTarget()
    }
  }

  #takeWithoutFillers(target: FetchTarget, partition: Partition, read: readonly Chunk[], nextOffset: number): void {
    const records = withoutFillers(read, partition, this.#visibleEnd(target))
    const size = records.reduce((sum, { length }) => sum + length, 0)
    if (size > 0) {
      if (isLastFiller(records, partition)) this.#fillerSize += size
      this.#take(target, ErrorCode.NONE, records, size, nextOffset)
      return
    }
    if (target.recordsSize === 0) {
      target.readOffset = nextOffset
      const role = partition.leaderEpoch === target.leaderEpoch ? roleOf(partition) : null
      if (role !== null) skippedFillers.add(role, target.fetchOffset, nextOffset)
    }
    this.#nextOffset = nextOffset
    if (++this.#skipCount < MAX_SKIPS) return
    this.#isUrgent = true
    this.#nextTarget()
  }

  #visibleEnd({ lastStableOffset, highWatermark }: FetchTarget): number {
    return this.#limits.readCommitted ? lastStableOffset : highWatermark
  }

  /** What counts towards the minimum size. */
  get #foundSize(): number {
    return this.#totalSize + this.#leftoverSize - this.#fillerSize
  }

  #takeNothing(target: FetchTarget, nextOffset: number): void {
    if (nextOffset === STALE_READ && target.recordsSize === 0 && !this.#hasReadAgain) {
      this.#hasReadAgain = true
      this.#nextOffset = -1
      return
    }
    // The first batch of a response always fits; this one is too large for what is left, if anything is.
    if (this.#totalSize > 0) {
      const left = Math.min(target.maxSize - target.recordsSize, this.#maxSize - this.#totalSize)
      this.#leftoverSize += Math.max(0, left)
    }
    this.#nextTarget()
  }

  /** For a read-committed consumer, the aborted transactions among what was read. False: their index cannot be read. */
  #findAborted(target: FetchTarget, nextOffset: number): boolean {
    if (!this.#limits.readCommitted || target.partition === null) return true
    try {
      const { log } = target.partition
      target.abortedTransactions = log.abortedTransactions(target.readOffset, nextOffset, this.#segments)
      return true
    } catch (error) {
      if (error instanceof DiskError) return false
      throw error
    }
  }

  #onAllRead(): void {
    this.#releaseMemory()
    const { maxWaitMs, remoteWaitMs = 0 } = this.#limits
    if (this.#isLoading && this.#totalSize === 0 && !this.#hasWaited && !this.#isUrgent && remoteWaitMs > maxWaitMs) {
      this.#isTimeUp = false
      this.#deadlines.add(this, remoteWaitMs)
    }
    const minSize = this.#isStarved || this.#isLoading ? 1 : Math.min(this.#limits.minSize, this.#maxSize)
    if (this.#foundSize >= minSize || this.#isUrgent || this.#isTimeUp || !this.#hasPartition) this.#finish()
    else this.#wait()
  }

  #finish(): void {
    this.#isDone = true
    this.#deadlines.remove(this)
    if (this.#limits.readCommitted) for (const target of this.#targets) orderAborts(target)
    this.#done()
    // The response owns the records now.
    for (const target of this.#targets) target.records = NO_RECORDS
  }

  #wait(): void {
    this.#waiting = true
    this.#hasWaited = true
    this.#missingSize = Math.max(1, this.#limits.minSize) - this.#foundSize
    if (this.#totalSize > 0) this.#drop()
    if (this.list === null) this.#deadlines.add(this, this.#limits.maxWaitMs)
    for (const target of this.#targets) this.#watch(target)
    if (!this.#hasYielded) return
    // The fetch was not watching while an asynchronous read was under way.
    for (const target of this.#targets) {
      const { partition } = target
      if (partition === null) continue
      const hasGrown =
        progressOf(partition, this.#limits.reader) !== target.seenProgress ||
        this.#hasNewHighWatermark(target, partition)
      if (hasGrown || target.isCold || this.#accessError(target, partition) !== ErrorCode.NONE) this.onProgress(target)
    }
  }

  #watch(target: FetchTarget): void {
    target.fetch = this
    target.partition?.watch(target, this.#limits.reader === 'follower')
  }

  #endWait(): void {
    if (!this.#waiting) return
    this.#waiting = false
    this.#isAwake = false
    for (const target of this.#changed) target.hasChanged = false
    this.#changed = NONE
    for (const target of this.#targets) {
      target.fetch = null
      target.partition?.unwatch(target, this.#limits.reader === 'follower')
    }
  }
}

/** Grows with what a fetch may read: visible bytes for a consumer, the written end offset for a follower. */
export function progressOf(partition: Partition, reader: FetchReader): number {
  return reader === 'follower' ? partition.log.writtenEndOffset : partition.visibleSize
}

function hasSeveralAborts({ abortedTransactions }: FetchTarget): boolean {
  return abortedTransactions !== null && abortedTransactions.length > 1
}

function orderAborts(target: FetchTarget): void {
  if (!hasSeveralAborts(target) || !areInMemory(target.records)) return
  target.abortedTransactions = inOrderOfRecords(target.abortedTransactions!, target.records)
}

/** False: the log's producers have yet to be read, and cannot be. */
function findLastStable(target: FetchTarget, log: ReadableLog): boolean {
  try {
    target.lastStableOffset = log.lastStableOffset
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    target.fail(ErrorCode.KAFKA_STORAGE_ERROR)
    return false
  }
}

/** Records below the high watermark were part of an open transaction, which has been decided. */
function hasSurfaced({ lastStableOffset, highWatermark }: FetchTarget, log: ReadableLog): boolean {
  try {
    return lastStableOffset < highWatermark && log.lastStableOffset > lastStableOffset
  } catch (error) {
    if (error instanceof DiskError) return true // reported by the read that follows
    throw error
  }
}

/** Releases records that the response will not carry. */
export function dropRecords(target: FetchTarget): void {
  dropChunks(target.records)
  target.records = NO_RECORDS
  target.recordsSize = 0
}
