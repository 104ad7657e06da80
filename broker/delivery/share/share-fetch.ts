// One ShareFetch over the partitions of a session: reads where records may be acquired, acquires them, and waits when
// there are none (Kafka: DelayedShareFetch).
//
//   try all ──records, an error, or no time to wait──▶ done
//     │  ▲
//     ▼  └── more is visible, or something was released ──┐
//    wait ────────────────────────────────────────────────┘
//
// A partition is read by one fetch at a time: a second one would read the same records in vain. What is read from
// memory is acquired within the call, so two fetches see each other only when one of them reads from the disk.
//
// In a group with limits, each attempt first gets permits for a partition, and acquires through them (../limits/).
//
// The bytes that are read are retained (host/memory/slab.ts), and the response takes over those that it carries. They
// count against fetch memory until `release`, because a response may wait for the request's acknowledgements to be
// durable. While that memory is exhausted, nothing is read until the fetch is woken or times out.

import { DiskError } from '../../../host/disk.ts'
import { releaseAll } from '../../../host/memory/slab.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'
import { CodecUnavailable } from '../../../protocol/records/errors.ts'
import { type ReadDone, STALE_READ } from '../../../storage/log/read/log-reader.ts'
import type { FetchMemory } from '../../data/fetch/fetch-limits.ts'
import { isUnknownOrDenied } from '../../data/fetch/fetch-target.ts'
import { isFiller, withoutFillers } from '../../data/fetch/fillers.ts'
import type { Partition } from '../../replication/partition.ts'
import { Deadline, type Deadlines } from '../../replication/waiting/deadlines.ts'
import type { PartitionWatcher } from '../../replication/waiting/watchers.ts'
import type { Permits } from '../limits/permits.ts'
import type { AcquiredRecords, Acquisition, FetchedBatches } from './in-flight/acquisition.ts'
import type { InFlightRecords } from './in-flight/in-flight-records.ts'
import type { FilteredRead } from './order/keyed-reads.ts'
import type { RecordOrder } from './order/record-order.ts'
import type { RecordOrders } from './order/record-orders.ts'
import { abortedBatches, ReadBatches } from './read-batches.ts'
import type { ShareGroupSettings } from './share-group-settings.ts'
import { type SharePartition, type ShareWaiter, UNREADABLE } from './share-partition.ts'

export interface ShareFetchLimits {
  readonly memberId: string
  readonly maxWaitMs: number
  readonly minSize: number
  readonly maxSize: number
  readonly maxRecords: number
  readonly batchSize: number
  readonly isRecordLimit: boolean
  /** For the broker's own work, which the group's limits do not hold up either. */
  readonly ignoresPause?: boolean
  /** Set for a consumer without a session, which gets single records and chooses the duration of their locks. */
  readonly sessionless?: { readonly lockDurationMs: number; readonly maxPayloadSize: number }
}

/** What a fetch wants of a share partition. */
export interface FetchedShare
  extends Pick<SharePartition, 'errorCode' | 'records' | 'readableEnd' | 'followLogStart'>,
    Pick<
      SharePartition,
      'isReading' | 'recordSize' | 'requestFlush' | 'watchLocks' | 'wake' | 'addWaiter' | 'removeWaiter' | 'onSkipped'
    >,
    Pick<SharePartition, 'mayBeReplaced' | 'verifyLeadership' | 'endExpiredLastAttempts' | 'rules'>,
    Pick<SharePartition, 'limiter' | 'saveLocks' | 'giveBack'> {
  readonly orders: Pick<RecordOrders, 'current' | 'lookAhead'> | null
  readonly settings: Pick<ShareGroupSettings, 'readCommitted' | 'isQueue' | 'isPaused' | 'filter'>
  readonly partition: Pick<Partition, 'index' | 'watch' | 'unwatch'> & {
    readonly log: Pick<Partition['log'], 'read' | 'isLoaded' | 'abortedTransactions' | 'segments' | 'config'>
  }
}

/** Where a read began; some of the segments may have been deleted since. */
interface ReadFrom {
  readonly fetchOffset: number
  readonly segments: Partition['log']['segments']
}

/** The result of one attempt to read a target. */
type Outcome = typeof DONE | typeof AGAIN | typeof READING
const DONE = 0
const AGAIN = 1
const READING = 2

const NO_RECORDS: readonly Uint8Array[] = []
const NOTHING: readonly AcquiredRecords[] = []
/** One read is for about as many records as may be acquired; some are larger than the last ones were. */
const READ_SLACK = 1.25
const MIN_READ_SIZE = 64 * 1024
/** For a FIFO group that looks past the backlog of its blocked keys. */
const SEARCH_READ_SIZE = 512 * 1024
/** A fair group's plan has no records to skip, and the fetch reads again for those that a read misses. */
const PLANNED_READ_SIZE = 8 * 1024
/** Reads of one partition in a row that bring nothing to acquire: aborted transactions, say. The next fetch goes on. */
const MAX_EMPTY_READS = 8
/** Reads of one partition for the scattered records of a fair group's response. */
const MAX_SCATTERED_READS = 16

/** One partition of a fetch, and its result. */
export class ShareFetchTarget implements PartitionWatcher, ShareWaiter {
  readonly topicId: string
  readonly index: number
  /** Null: it cannot be fetched from, and errorCode says why. */
  readonly share: FetchedShare | null
  errorCode: number
  records: readonly Uint8Array[] = NO_RECORDS
  acquired: readonly AcquiredRecords[] = NOTHING
  emptyReads = 0
  /** The reads that `acquired` comes from, and the offset after the last of them. */
  readCount = 0
  readEnd = 0
  /** The current attempt has waited for a fair group's look-ahead. */
  hasLookedAhead = false
  /** The current attempt has verified that this broker is the leader. */
  isVerified = false
  /** Of the current attempt. The caller of a fetch without a session must call their `onSent`. */
  permits: Permits | null = null
  waitIndex = -1
  fetch: ShareFetch | null = null

  constructor(topicId: string, index: number, share: FetchedShare | number) {
    this.topicId = topicId
    this.index = index
    this.share = typeof share === 'number' ? null : share
    this.errorCode = typeof share === 'number' ? share : ErrorCode.NONE
  }

  get offsets(): number[] {
    return this.acquired.flatMap(({ firstOffset, lastOffset }) =>
      Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => firstOffset + at),
    )
  }

  /** The records are not sent after all. Those of a limited group must not keep their permits. */
  drop(memberId: string): void {
    if (this.permits !== null && this.acquired.length > 0) void this.share!.giveBack(memberId, this.offsets)
    releaseAll(this.records)
    this.records = NO_RECORDS
    this.acquired = NOTHING
  }

  onProgress(): void {
    this.fetch?.tryAgain()
  }

  onShareProgress(): void {
    this.fetch?.tryAgain()
  }
}

export class ShareFetch extends Deadline {
  readonly #targets: readonly ShareFetchTarget[]
  readonly #limits: ShareFetchLimits
  readonly #deadlines: Pick<Deadlines, 'add' | 'remove'>
  readonly #memory: FetchMemory
  readonly #now: () => number
  readonly #done: () => void
  /** The limits of the whole group have refused the last attempt in this topic. */
  throttledTopicId: string | null = null
  #isDone = false
  #isTimeUp: boolean
  #isWaiting = false
  /** An attempt is running. A call of `tryAgain` during it only asks for another attempt. */
  #isTrying = false
  #isStale = false
  #index = 0
  #acquiredCount = 0
  #size = 0
  #payloadSize = 0
  /** The bytes reserved in #memory for the records read, until they are sent. */
  #granted = 0

  /** `done` is called once, now or later, when `targets` hold their results. It takes ownership of their records. */
  constructor(
    targets: readonly ShareFetchTarget[],
    limits: ShareFetchLimits,
    deadlines: Pick<Deadlines, 'add' | 'remove'>,
    memory: FetchMemory,
    now: () => number,
    done: () => void,
  ) {
    super()
    this.#targets = targets
    this.#limits = limits
    this.#deadlines = deadlines
    this.#memory = memory
    this.#now = now
    this.#done = done
    this.#isTimeUp = limits.maxWaitMs <= 0 || targets.length === 0
  }

  start(): void {
    this.tryAgain()
  }

  /** There may be something to acquire now. */
  tryAgain(): void {
    if (this.#isDone) return
    if (this.#isTrying) {
      this.#isStale = true
      return
    }
    if (!this.#isTimeUp && !this.#isEnough()) {
      for (const { share } of this.#targets) share?.requestFlush()
      this.#wait()
      return
    }
    this.#isTrying = true
    this.#isStale = false
    this.#index = 0
    this.throttledTopicId = null
    for (const target of this.#targets) {
      target.permits = null
      target.emptyReads = 0
      target.isVerified = false
      target.hasLookedAhead = false
    }
    this.#tryOn()
  }

  override onDue(): void {
    this.#isTimeUp = true
    this.tryAgain()
  }

  /** As if the maximum wait were over. */
  respondEarly(): void {
    if (this.#isDone || this.#isTimeUp) return
    this.#deadlines.remove(this)
    this.onDue()
  }

  /** The connection has closed, so there is no response. Acquired records are released with the session. */
  cancel(): void {
    for (const target of this.#targets) if (!this.#isDone || target.permits !== null) target.drop(this.#limits.memberId)
    if (this.#isDone) return
    this.#end()
    for (const { permits } of this.#targets) permits?.close()
    // A read under way holds its memory until it ends.
    if (!this.#isTrying) this.release()
  }

  /** Returns the reserved memory. Called just before the response is sent, which is accounted for separately. */
  release(): void {
    this.#giveBack(this.#granted)
    for (const target of this.#targets) {
      target.permits?.close()
      if (target.permits === null || this.#limits.sessionless !== undefined) continue
      if (!this.#isStillPermitted(target)) target.drop(this.#limits.memberId)
      target.permits.onSent(false)
      target.permits = null
    }
  }

  /** A response can wait long for writes, and meanwhile other jobs may have got the places of its records. */
  #isStillPermitted({ share, permits, acquired }: ShareFetchTarget): boolean {
    const isHeld = ({ firstOffset }: AcquiredRecords) =>
      share!.records?.isHeldBy(this.#limits.memberId, firstOffset, this.#now())
    return !permits!.isLate && acquired.every(isHeld)
  }

  #giveBack(size: number): void {
    this.#granted -= size
    this.#memory.release(size)
  }

  /** Whether the wanted minimum is there, by the size of the records seen lately. */
  #isEnough(): boolean {
    const { minSize } = this.#limits
    if (minSize <= 1) return true
    let size = 0
    let isSomewhere = false
    for (const { share, errorCode } of this.#targets) {
      if (isUnknownOrDenied(errorCode)) continue
      isSomewhere = true
      if (share === null || errorCode !== ErrorCode.NONE || share.errorCode !== ErrorCode.NONE) return true
      const order = share.orders?.current
      if (share.readableEnd === UNREADABLE) return true
      if (order?.canAcquire()) size += Math.max(0, share.readableEnd - order.nextFetchOffset()) * share.recordSize
    }
    return !isSomewhere || size >= minSize
  }

  #tryOn(): void {
    while (this.#index < this.#targets.length) {
      const target = this.#targets[this.#index]!
      // The next targets may have a lower priority, so a fetch that has time waits until this one wakes it.
      if (!this.#isTimeUp && isBusyWithPriorities(target)) break
      const next = this.#tryTarget(target)
      if (next === READING) return
      if (next === DONE) this.#index++
    }
    this.#onAllTried()
  }

  /** After READING, the attempt continues when the read completes. */
  #tryTarget(target: ShareFetchTarget): Outcome {
    const { share } = target
    if (share === null || target.errorCode !== ErrorCode.NONE) return DONE
    if (share.errorCode !== ErrorCode.NONE) {
      target.errorCode = share.errorCode
      return DONE
    }
    const { records, orders } = share
    const { maxRecords, maxSize } = this.#limits
    if (records === null || orders === null || share.isReading || target.topicId === this.throttledTopicId) return DONE
    if (share.settings.isPaused && !this.#limits.ignoresPause) return DONE
    if (this.#acquiredCount >= maxRecords || (this.#size > 0 && this.#size >= maxSize)) return DONE
    // Counted locks of a consumer without a session may be short, and must not end during a wait for another partition.
    if (this.#limits.sessionless !== undefined && target.readCount === 0 && this.#targets.some(hasCountedLocks))
      return DONE
    share.followLogStart()
    share.endExpiredLastAttempts()
    const caughtUp = target.hasLookedAhead ? null : orders.lookAhead?.beforeFetch(maxRecords - this.#acquiredCount)
    target.hasLookedAhead = true
    if (caughtUp) return this.#continueAfter(caughtUp)
    const end = share.readableEnd
    const { partition } = share
    const limiter = this.#limiterOf(share)
    if (limiter !== null && target.permits === null && end !== UNREADABLE) {
      if (limiter.isWorthAsking) {
        const hasSession = this.#limits.sessionless === undefined
        return this.#continueAfter(limiter.request(maxRecords - this.#acquiredCount, hasSession), (permits) => {
          target.permits = permits
          // The room may be kept for another partition of a share consumer (../limits/partition-turns.ts).
          if (permits.isRefused && !hasSession) this.throttledTopicId = target.topicId
        })
      }
      share.requestFlush()
      return DONE
    }
    const order = target.permits ?? orders.current
    order.endRoundIfIdle(end)
    if (!order.canAcquire()) return DONE
    if (target.readCount === 0) order.plan?.(maxRecords - this.#acquiredCount)
    const fetchOffset = order.nextFetchOffset()
    // The batches of a response must ascend.
    if (fetchOffset < target.readEnd) return DONE
    if (end === UNREADABLE) target.errorCode = ErrorCode.KAFKA_STORAGE_ERROR
    if (fetchOffset >= end) {
      share.requestFlush()
      return DONE
    }
    // The partition notifies this fetch when the records have come from the bucket.
    if (!partition.log.isLoaded(fetchOffset)) return DONE
    if (!target.isVerified && share.mayBeReplaced(fetchOffset)) return this.#verify(target, share, records)
    const minSize = minReadSize(order, this.#size === 0)
    const wanted = Math.max(minSize, (maxRecords - this.#acquiredCount) * share.recordSize * READ_SLACK)
    const size = Math.min(Math.ceil(wanted), maxSize - this.#size)
    const granted = this.#memory.grant(size)
    if (granted === 0 && size > 0) return DONE
    this.#granted += granted
    share.isReading = true
    let outcome: Outcome = READING
    let isAsync = false
    const from: ReadFrom = { fetchOffset, segments: partition.log.segments }
    const onRead: ReadDone = (errorCode, slices, size, nextOffset) => {
      share.isReading = false
      const sizeBefore = this.#size
      outcome = this.#take(target, share, from, errorCode, slices, size, nextOffset)
      // The amount is negative if a batch was larger than the reservation.
      this.#giveBack(this.#isDone ? this.#granted : granted - (this.#size - sizeBefore))
      if (!isAsync) return
      if (outcome === DONE) this.#index++
      if (!this.#isDone) this.#tryOn()
      // Wakes the fetches that skipped the partition while it was being read.
      share.wake()
    }
    partition.log.read(fetchOffset, granted, end, this.#size === 0, onRead, share.settings.readCommitted)
    isAsync = outcome === READING
    return outcome
  }

  #limiterOf(share: FetchedShare): FetchedShare['limiter'] {
    return this.#limits.ignoresPause ? null : share.limiter
  }

  #verify(target: ShareFetchTarget, share: FetchedShare, records: InFlightRecords): Outcome {
    return this.#continueAfter(share.verifyLeadership(records), (isLeader) => {
      target.isVerified = isLeader
      if (!isLeader) target.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
    })
  }

  /** The attempt continues with the same target, as it does after a read from disk. */
  #continueAfter<Result>(wait: Promise<Result>, onResult?: (result: Result) => void): Outcome {
    void wait.then((result) => {
      onResult?.(result)
      if (this.#isDone) this.release()
      else this.#tryOn()
    })
    return READING
  }

  /** Acquires from what was read. AGAIN: more records may follow, after skipped ones or in a fair group's plan. */
  #take(
    target: ShareFetchTarget,
    share: FetchedShare,
    from: ReadFrom,
    errorCode: number,
    slices: readonly Uint8Array[],
    size: number,
    nextOffset: number,
  ): Outcome {
    const { records } = share
    const { fetchOffset } = from
    // The limits may have changed since the permits were granted.
    const isPermitted = target.permits?.owner === (this.#limiterOf(share) ?? undefined)
    if (this.#isDone || records === null || !isPermitted || errorCode !== ErrorCode.NONE || size === 0) {
      releaseAll(slices)
      if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE) target.errorCode = errorCode
      return nextOffset === STALE_READ && records !== null && ++target.emptyReads < MAX_EMPTY_READS ? AGAIN : DONE
    }
    const batches = new ReadBatches(slices)
    const aborted = this.#findAborted(target, share, batches, from, nextOffset)
    if (aborted === undefined) {
      releaseAll(slices)
      return DONE
    }
    const { memberId, isRecordLimit, batchSize, maxRecords, sessionless } = this.#limits
    share.recordSize = Math.max(1, size / (batches.lasts[batches.count - 1]! - batches.bases[0]! + 1))
    const ask = {
      memberId,
      isRecordLimit,
      batchSize: Math.max(1, batchSize),
      maxRecords: maxRecords - this.#acquiredCount,
      fetchOffset,
      nowMs: this.#now(),
      lockDurationMs: sessionless?.lockDurationMs,
    }
    const order = target.permits ?? share.orders!.current
    let acquired: AcquiredRecords[]
    try {
      acquired =
        share.settings.isQueue || sessionless !== undefined
          ? this.#acquireInOrder(order, ask, {
              batches,
              aborted,
              filter: records.withoutCancelled(share.settings.filter),
            })
          : acquireBatches(records, ask, batches, skipFillers(share, batches, aborted))
    } catch (error) {
      // A selection decompresses, and nothing catches what the callback of a read throws.
      if (!(error instanceof CodecUnavailable)) throw error
      releaseAll(slices)
      target.errorCode = ErrorCode.KAFKA_STORAGE_ERROR
      return DONE
    }
    if (acquired.length === 0) {
      releaseAll(slices)
      const hasMoved = order.nextFetchOffset() !== fetchOffset
      return hasMoved && ++target.emptyReads < MAX_EMPTY_READS ? AGAIN : DONE
    }
    share.rules?.onDelivered(acquired, share.settings.readCommitted)
    share.watchLocks()
    const kept = batches.keep(acquired[0]!.firstOffset, acquired[acquired.length - 1]!.lastOffset)
    const sent = batches.hasEmptyBatch ? withoutFillers(kept, share.partition, Number.POSITIVE_INFINITY) : kept
    target.records = target.readCount === 0 ? sent : [...target.records, ...sent]
    target.acquired = target.readCount === 0 ? acquired : [...target.acquired, ...acquired]
    target.readEnd = nextOffset
    for (const { firstOffset, lastOffset } of acquired) this.#acquiredCount += lastOffset - firstOffset + 1
    for (const { length } of sent) this.#size += length
    return ++target.readCount < MAX_SCATTERED_READS && order.hasPlan ? AGAIN : DONE
  }

  #acquireInOrder(order: RecordOrder, ask: Acquisition, { batches, aborted, filter }: FilteredRead) {
    const maxPayloadSize = (this.#limits.sessionless?.maxPayloadSize ?? Number.POSITIVE_INFINITY) - this.#payloadSize
    const needsOne = this.#acquiredCount === 0
    const { acquired, payloadSize } = order.acquire(ask, { batches, aborted, filter, maxPayloadSize, needsOne })
    this.#payloadSize += payloadSize
    return acquired
  }

  /** Undefined if the transaction index cannot be read. */
  #findAborted(
    target: ShareFetchTarget,
    share: FetchedShare,
    batches: ReadBatches,
    { fetchOffset, segments }: ReadFrom,
    nextOffset: number,
  ) {
    if (!share.settings.readCommitted) return null
    try {
      const aborted = share.partition.log.abortedTransactions(fetchOffset, nextOffset, segments)
      return aborted.length === 0 ? null : abortedBatches(batches, aborted)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      target.errorCode = ErrorCode.KAFKA_STORAGE_ERROR
      return undefined
    }
  }

  #onAllTried(): void {
    this.#isTrying = false
    for (const { permits } of this.#targets) permits?.close()
    // A client would drop the records that come with an error. The next fetch meets that error again.
    for (const target of this.#targets) if (target.readCount > 0) target.errorCode = ErrorCode.NONE
    const somewhere = this.#targets.filter(({ errorCode }) => !isUnknownOrDenied(errorCode))
    const hasError = somewhere.length === 0 || somewhere.some(({ errorCode }) => errorCode !== ErrorCode.NONE)
    // The next fetch continues after the skipped records.
    const hasMore = this.#targets.some(({ emptyReads }) => emptyReads >= MAX_EMPTY_READS)
    if (this.#acquiredCount > 0 || hasError || hasMore || this.#isTimeUp) {
      this.#end()
      const unsaved = this.#limits.sessionless === undefined ? this.#targets.filter(hasCountedLocks) : []
      if (unsaved.length === 0) this.#done()
      else void Promise.all(unsaved.map((target) => this.#saveLocks(target))).then(this.#done)
    } else if (this.#isStale) this.tryAgain()
    else this.#wait()
  }

  /** The next leader counts only the locks that were stored. Those without a session are stored by their caller. */
  async #saveLocks(target: ShareFetchTarget): Promise<void> {
    if ((await target.share!.saveLocks(target.offsets)) === ErrorCode.NONE) return
    target.drop(this.#limits.memberId)
    target.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  #wait(): void {
    if (this.#isWaiting) return
    this.#isWaiting = true
    this.#deadlines.add(this, this.#limits.maxWaitMs)
    for (const target of this.#targets) {
      target.fetch = this
      target.share?.addWaiter(target)
      target.share?.partition.watch(target)
    }
  }

  #end(): void {
    this.#isDone = true
    this.#deadlines.remove(this)
    if (!this.#isWaiting) return
    for (const target of this.#targets) {
      target.fetch = null
      target.share?.removeWaiter(target)
      target.share?.partition.unwatch(target)
    }
  }
}

const hasCountedLocks = ({ acquired, permits }: ShareFetchTarget): boolean =>
  acquired.length > 0 && permits?.owner.limits.countsLocks === true

/** Only the first read of a response returns a batch that is larger than the read. */
function minReadSize(order: RecordOrder, isFirst: boolean): number {
  if (order.isSearching) return SEARCH_READ_SIZE
  return order.hasPlan && isFirst ? PLANNED_READ_SIZE : MIN_READ_SIZE
}

function isBusyWithPriorities({ share }: ShareFetchTarget): boolean {
  if (share?.errorCode !== ErrorCode.NONE) return false
  return (share.records === null || share.isReading) && share.partition.log.config.hasPriorities
}

/** Adds the fillers to the batches that are archived without a delivery. */
function skipFillers(share: FetchedShare, batches: ReadBatches, aborted: FetchedBatches | null): FetchedBatches | null {
  if (!batches.hasEmptyBatch) return aborted
  const bases = [...(aborted?.bases ?? [])]
  const lasts = [...(aborted?.lasts ?? [])]
  for (const cursor of eachBatch(batches.slices)) {
    if (!isFiller(cursor, share.partition)) continue
    bases.push(cursor.baseOffset)
    lasts.push(cursor.lastOffset)
    share.onSkipped()
  }
  return { count: bases.length, bases, lasts }
}

/** Clients keep an entry for each offset that they have acquired, so no member gets a long gap. */
function acquireBatches(
  records: InFlightRecords,
  ask: Acquisition,
  batches: ReadBatches,
  aborted: FetchedBatches | null,
) {
  const { longGap, bases, lasts } = batches
  if (longGap !== 0) return records.acquire(ask, longGap < 0 ? batches : { count: longGap, bases, lasts }, aborted)
  records.passOver({ lastOffset: lasts[0]!, skipped: { count: 1, bases: [ask.fetchOffset], lasts } })
  return []
}
