// Reads the partitions of one fetch in the order asked, within one byte budget (KIP-74), and leaves the results in its
// targets. A read that finds its data in memory needs no promise and no timer. delayed-fetch.ts decides whether the
// results are enough.
//
// The bytes that are read are retained (host/memory/slab.ts), until the response takes them over or they are dropped.

import { DiskError } from '../../../host/disk.ts'
import { areInMemory, type Chunk, dropChunks } from '../../../host/file-part.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import { STALE_READ } from '../../../storage/log/read/log-reader.ts'
import type { Partition, ReadableLog } from '../../replication/partition.ts'
import { inOrderOfRecords } from './aborted-order.ts'
import type { FetchLimits, FetchMemory, FetchReader } from './fetch-limits.ts'
import { dropRecords, type FetchTarget, isUnknownOrDenied } from './fetch-target.ts'
import { isCopied, isLastFiller, mayHaveFillers, withoutFillers } from './fillers.ts'
import { SkippedRanges } from './skipped-ranges.ts'

/** After this many reads that found only fillers, a fetch responds. The next one goes on behind them. */
const MAX_SKIPS = 16
const NO_TARGETS: readonly FetchTarget[] = []
const NO_SEGMENTS: ReadableLog['segments'] = []

const skippedFillers = new SkippedRanges()
const roleOf = ({ leader, follower }: Partition) => leader ?? (follower?.matchesLeader ? follower : null)

export interface ReadListener {
  onAllRead(): void
}

/** One object serves all reads of its fetch. The public fields describe the latest one, unless they say otherwise. */
export class FetchRead {
  totalSize = 0
  /** A result must not wait for more records: an error, a redirection, or offsets that a follower awaits. */
  isUrgent = false
  /** The event loop has run since the read began. */
  hasYielded = false
  /** In any read so far, a target's partition has existed, so waiting can help. */
  hasPartition = false
  /** In any read so far, records of a target were being loaded from the bucket. */
  isLoading = false
  /** The time of all reads of logs that did not complete at once. */
  diskMs = 0
  readonly #limits: FetchLimits
  readonly #memory: FetchMemory
  readonly #clock: { readonly nowMs: number }
  readonly #listener: ReadListener
  #reading = NO_TARGETS
  #index = 0
  /** Where the target at #index is read on: a read of a log ends with its segment. */
  #nextOffset = -1
  /** The segments of that target's log when its read began. */
  #segments = NO_SEGMENTS
  /** What the limits left when a batch did not fit in. Kafka fills that with a piece of the batch, and counts it. */
  #leftoverSize = 0
  /** The fillers that end their logs. They do not end the wait, since a mirror's next batch is usually on its way. */
  #fillerSize = 0
  #skipCount = 0
  /** Bytes taken from #memory, and what that leaves of the limits. */
  #granted = 0
  #maxSize = 0
  /** No memory was granted. */
  #isStarved = false
  /** A stale read was repeated. It is repeated only once, since on a failing disk every read may be stale. */
  #hasReadAgain = false
  /** Records are read into memory and not sent as parts of files, because they decide the order of aborts. */
  #needsBytes = false
  /** A read of a log is under way. */
  #isReading = false
  /** That read did not complete synchronously. */
  #isAsync = false
  #readStartMs = 0
  #isCancelled = false

  constructor(limits: FetchLimits, memory: FetchMemory, clock: { readonly nowMs: number }, listener: ReadListener) {
    this.#limits = limits
    this.#memory = memory
    this.#clock = clock
    this.#listener = listener
  }

  /** `wantedSize` is the sum of the size limits of all the fetch's partitions. */
  start(targets: readonly FetchTarget[], wantedSize: number): void {
    const { maxSize, converts } = this.#limits
    const size = converts ? maxSize : Math.min(wantedSize, maxSize)
    this.#granted = this.#memory.grant(size)
    this.#isStarved = this.#granted === 0 && size > 0
    this.#maxSize = Math.min(this.#granted, maxSize)
    this.#reading = targets
    this.#index = 0
    this.#nextOffset = -1
    this.totalSize = 0
    this.#leftoverSize = 0
    this.#fillerSize = 0
    this.#skipCount = 0
    this.isUrgent = false
    this.#hasReadAgain = false
    this.hasYielded = false
    this.#readOn()
  }

  /** The listener is not called. The caller drops the records that the targets have already. */
  cancel(): void {
    this.#isCancelled = true
    // A read under way holds its memory until it ends.
    if (!this.#isReading) this.#releaseMemory()
  }

  /** What counts towards the minimum size. */
  get foundSize(): number {
    return this.totalSize + this.#leftoverSize - this.#fillerSize
  }

  get hasEnough(): boolean {
    return this.foundSize >= (this.#isStarved || this.isLoading ? 1 : Math.min(this.#limits.minSize, this.#maxSize))
  }

  /** The targets have nothing to read until they change. A lack of memory or a stale read leaves that open. */
  get areAllEmpty(): boolean {
    return this.totalSize === 0 && !this.#isStarved && !this.#hasReadAgain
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
      const budget = this.#maxSize - this.totalSize
      const isFirst = this.totalSize === 0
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
        this.hasYielded = true
        this.#readStartMs = this.#clock.nowMs
        return
      }
    }
    this.#releaseMemory()
    this.#listener.onAllRead()
  }

  /** A fetch reads one block of a partition from the bucket, and other partitions never wait for it. */
  #mayReadRemote(target: FetchTarget, { log }: Partition): boolean {
    if (target.recordsSize > 0) return false
    target.isRemote = true
    target.isCold = !log.isLoaded(this.#nextOffset)
    if (target.isCold) this.isLoading = true
    // More records follow than this fetch will get, so waiting for its minimum size would not help.
    else this.isUrgent = true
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
    this.hasPartition = true
    if (partition === null || !this.#describe(target, partition)) {
      if (target.errorCode !== ErrorCode.NONE || target.divergingEpoch !== undefined) this.isUrgent = true
      return false
    }
    const isRedirected = target.preferredReadReplica >= 0
    if (isRedirected || hasNewOffsets(target, partition, this.#limits)) this.isUrgent = true
    if (isRedirected || target.isThrottled) return false
    const { fetchOffset } = target
    const role = !this.#readsStored && mayHaveFillers(partition, fetchOffset) ? roleOf(partition) : null
    target.readOffset = role === null ? fetchOffset : skippedFillers.endOf(role, fetchOffset)
    this.#nextOffset = target.readOffset
    this.#segments = partition.log.segments
    return true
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
    target.errorCode = accessError(target, partition, this.#limits.reader) || target.errorCode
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

  /** Called by the log with the result for the target at #index. */
  readonly #onRead = (errorCode: number, records: readonly Chunk[], size: number, nextOffset: number): void => {
    this.#isReading = false
    if (this.#isCancelled) {
      dropChunks(records)
      this.#releaseMemory()
      return
    }
    if (this.#isAsync) this.diskMs += this.#clock.nowMs - this.#readStartMs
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
      this.isUrgent = true
      this.#nextTarget()
      return
    }
    target.records = target.recordsSize === 0 ? records : [...target.records, ...records]
    target.recordsSize += size
    this.totalSize += size
    if (errorCode !== ErrorCode.NONE || !this.#findAborted(target, nextOffset)) {
      this.totalSize -= target.recordsSize
      dropRecords(target)
      target.fail(errorCode === ErrorCode.NONE ? ErrorCode.KAFKA_STORAGE_ERROR : errorCode)
      this.isUrgent = true
      this.#nextTarget()
    } else if (hasSeveralAborts(target) && !areInMemory(target.records) && !this.#needsBytes) {
      this.totalSize -= target.recordsSize
      dropRecords(target)
      this.#needsBytes = true
      this.#nextOffset = -1
    } else if (this.totalSize < this.#limits.minSize && !target.isRemote) {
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
    this.isUrgent = true
    this.#nextTarget()
  }

  #visibleEnd({ lastStableOffset, highWatermark }: FetchTarget): number {
    return this.#limits.readCommitted ? lastStableOffset : highWatermark
  }

  #takeNothing(target: FetchTarget, nextOffset: number): void {
    if (nextOffset === STALE_READ && target.recordsSize === 0 && !this.#hasReadAgain) {
      this.#hasReadAgain = true
      this.#nextOffset = -1
      return
    }
    // The first batch of a response always fits; this one is too large for what is left, if anything is.
    if (this.totalSize > 0) {
      const left = Math.min(target.maxSize - target.recordsSize, this.#maxSize - this.totalSize)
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
}

/** Grows with what a fetch may read: visible bytes for a consumer, the written end offset for a follower. */
export function progressOf(partition: Partition, reader: FetchReader): number {
  return reader === 'follower' ? partition.log.writtenEndOffset : partition.visibleSize
}

/**
 * Whether a follower should learn of the log's start, for which DeleteRecords waits, or of its high watermark. Only a
 * session knows what the follower was last told.
 */
export function hasNewOffsets(target: FetchTarget, partition: Partition, limits: FetchLimits): boolean {
  const { sentHighWatermark, sentLogStartOffset } = target
  if (limits.reader !== 'follower' || sentHighWatermark < 0) return false
  if (partition.log.logStartOffset > sentLogStartOffset) return true
  return limits.awaitsHighWatermark === true && partition.highWatermark > sentHighWatermark
}

/** The partition's role may have changed since the fetch was checked against it. */
export function accessError(target: FetchTarget, partition: Partition, reader: FetchReader): number {
  if (partition.isLeader && reader !== 'follower') return ErrorCode.NONE
  if (!partition.isLeader && (reader !== 'any-replica' || partition.follower === null)) return partition.notLeaderError
  // In another epoch the log may have been truncated, which the check for divergence has not seen.
  return partition.leaderEpoch === target.leaderEpoch ? ErrorCode.NONE : ErrorCode.FENCED_LEADER_EPOCH
}

function hasSeveralAborts({ abortedTransactions }: FetchTarget): boolean {
  return abortedTransactions !== null && abortedTransactions.length > 1
}

export function orderAborts(target: FetchTarget): void {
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
