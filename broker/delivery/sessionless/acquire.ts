// Acquires records at their leader for a consumer without a session, and copies them out of their batches.

import { releaseAll } from '../../../host/memory/slab.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type Headers, memorySizeOf } from '../../../protocol/records/headers.ts'
import type { LogRecord } from '../../../protocol/records/log-record.ts'
import { copyRecord } from '../../../protocol/records/record.ts'
import { SourceRecords, walkReadable } from '../share/dead-letters/source-records.ts'
import { ReadBatches } from '../share/read-batches.ts'
import { ShareFetch, ShareFetchTarget } from '../share/share-fetch.ts'
import type { SharePartition } from '../share/share-partition.ts'
import type {
  AcquireRequest,
  AcquireResponse,
  Claimed,
  ClaimRequest,
  ConfirmRequest,
  LockedRecord,
  Subscription,
} from './calls.ts'
import { acquireError } from './calls.ts'
import { newMemberId } from './holders.ts'
import type { LeaderContext } from './leader-context.ts'
import { saveDeliveries } from './save-deliveries.ts'
import { whenProgressed } from './sessionless-partitions.ts'

const METADATA_TIMEOUT_MS = 2000
/** The bytes of batches that one call reads. */
const MAX_READ_SIZE = 4 * 1024 * 1024
/** A leader that is cut off cannot reach its successor, and its caller must not wait long for that. */
const GIVE_BACK_LIMIT_MS = 1000
const READER_WAIT_MS = 1000

/** Releases records at their present leader. */
type GiveBack = (of: Subscription, records: readonly LockedRecord[]) => Promise<void>

/** Does not wait for records. With an error code in the result, some partition could not be looked at. */
export async function acquire(
  context: LeaderContext,
  request: AcquireRequest,
  giveBack: GiveBack,
): Promise<AcquireResponse> {
  const { host, metadata, replicas, responseMemory, partitions } = context
  const { maxRecords, maxPayloadSize, lockDurationMs } = request
  if (!(await metadata.whenApplied(request.metadataOffset, METADATA_TIMEOUT_MS))) {
    return acquireError(ErrorCode.REQUEST_TIMED_OUT)
  }
  const shares = await Promise.all(request.partitions.map((index) => partitions.open(request, index, lockDurationMs)))
  // A fetch skips a partition that another one is reading, and its caller would go on to a lower priority.
  for (const endMs = host.clock.monotonic() + READER_WAIT_MS; host.clock.monotonic() < endMs;) {
    const busy = shares.find(isReadWithPriorities)
    if (busy === undefined) break
    await whenProgressed(host, busy, READER_WAIT_MS)
  }
  const targets = shares.map((share, at) => {
    return new ShareFetchTarget(
      request.topicId,
      request.partitions[at]!,
      isStalled(share) ? ErrorCode.REQUEST_TIMED_OUT : share,
    )
  })
  const lock = newLock(context, lockDurationMs, request.holder, request.keepsExpiredLastAttempt && lockDurationMs > 0)
  const limits = {
    memberId: lock.memberId,
    maxWaitMs: 0,
    minSize: 1,
    maxSize: MAX_READ_SIZE,
    maxRecords,
    batchSize: maxRecords,
    isRecordLimit: true,
    ignoresPause: request.ignoresPause,
    sessionless: { lockDurationMs, maxPayloadSize },
  }
  const now = () => host.clock.monotonic()
  // Under a limit of concurrency, the response must leave well before the locks end. After that another job may have
  // their place, and giving a record back would no longer undo its attempt.
  const deadlineMs = now() + lockDurationMs / 2
  const leftMs = ({ settings }: SharePartition) =>
    settings.limits?.countsLocks && lockDurationMs > 0 ? Math.max(0, Math.ceil(deadlineMs - now())) : Infinity
  const { promise: isFetched, resolve } = Promise.withResolvers<void>()
  const fetch = new ShareFetch(targets, limits, replicas.deadlines, responseMemory, now, resolve)
  fetch.start()
  await isFetched
  const copies = shares.map((): LockedRecord[] => [])
  try {
    for (const [at, share] of shares.entries()) {
      if (typeof share !== 'number') copyAcquired(share, targets[at]!, lock, copies[at]!)
    }
  } finally {
    for (const target of targets) releaseAll(target.records)
    fetch.release()
  }
  const errorCodes = await Promise.all(
    shares.map((share, at) =>
      typeof share === 'number'
        ? share
        : saveDeliveries(host.timers, share, copies[at]!, lockDurationMs, leftMs(share)),
    ),
  )
  const undoing: Promise<void>[] = []
  const records = shares.flatMap((share, at) => {
    const [target, copied] = [targets[at]!, copies[at]!]
    if (typeof share === 'number' || copied.length === 0) return []
    const isLate = leftMs(share) === 0 || target.permits?.isLate
    target.errorCode = errorCodes[at] || (isLate ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.NONE)
    if (target.errorCode === ErrorCode.NONE) return copied
    undoing.push(undoDeliveries(share, copied, () => giveBack(request, copied)))
    return []
  })
  // The caller's next attempt should find the records.
  if (records.length === 0 && undoing.length > 0)
    await within(host.timers, GIVE_BACK_LIMIT_MS, Promise.all(undoing), [])
  for (const { permits } of targets) permits?.onSent(request.confirmsStarts)
  if (records.length === 0) {
    for (const [at, share] of shares.entries()) {
      // Records that cannot be read would be announced at once, again and again. The caller retries after a pause.
      const isHealthy = typeof share !== 'number' && targets[at]!.errorCode === ErrorCode.NONE
      if (isHealthy) partitions.watch(share, request.watcherId, targets[at]!.permits?.isRefused === true)
    }
  }
  const failed = targets.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  return {
    errorCode: failed?.errorCode ?? ErrorCode.NONE,
    records,
    isThrottled: fetch.throttledTopicId !== null,
    isLimited: targets.some(({ permits }) => permits?.isLimited),
  }
}

/** The locks may be stored, and the next leader would keep them for a consumer that never got the records. */
async function undoDeliveries(
  share: SharePartition,
  records: readonly LockedRecord[],
  atNextLeader: () => Promise<void>,
) {
  const offsets = records.map(({ offset }) => offset)
  share.undoingCount++
  await share.giveBack(records[0]!.memberId, offsets)
  share.undoingCount--
  // This broker may have learned only from that write that it has been replaced.
  if (share.records === null) await atNextLeader()
}

/** Under a concurrency a receive locks in one partition, and must not pick one whose writes still hang. */
const isStalled = (share: SharePartition | number): boolean =>
  typeof share !== 'number' && share.undoingCount > 0 && share.settings.limits?.countsLocks === true

const isReadWithPriorities = (share: SharePartition | number): share is SharePartition =>
  typeof share !== 'number' && share.isReading && share.partition.log.config.hasPriorities

/** Acquires the given records, whatever their labels and order. Those that are not available are left out. */
export async function claim(context: LeaderContext, request: ClaimRequest): Promise<Claimed> {
  const { lockDurationMs, maxSize } = request
  const share = await context.partitions.open(request, request.partition, lockDurationMs)
  if (typeof share === 'number') return { errorCode: share, records: [], unreadCount: 0 }
  const offsets = [...new Set(request.offsets)].filter((offset) => offset < share.readableEnd).sort((a, b) => a - b)
  const ranges = offsets.map((offset) => ({ firstOffset: offset, lastOffset: offset }))
  const source = new SourceRecords(share.partition, ranges)
  const found: (LogRecord & Headers)[] = []
  let size = 0
  let unreadCount = 0
  for (const offset of offsets) {
    if (maxSize > 0 && size >= maxSize) {
      unreadCount = request.offsets.filter((asked) => asked >= offset).length
      break
    }
    if (!source.has(offset)) await source.read(offset)
    const record = source.get(offset)
    if (record === undefined) continue
    found.push(record)
    size += memorySizeOf(record)
  }
  const { records } = share
  if (records === null) return { errorCode: share.errorCode, records: [], unreadCount: 0 }
  const lock = newLock(context, lockDurationMs, '')
  const ask = { memberId: lock.memberId, nowMs: context.host.clock.monotonic(), lockDurationMs }
  share.followLogStart()
  share.endExpiredLastAttempts()
  const claimed = found.flatMap((record) => {
    const deliveryCount = records.claim(record.offset, ask)
    return deliveryCount === 0 ? [] : locked(share, record, lock, deliveryCount)
  })
  share.watchLocks()
  return { errorCode: ErrorCode.NONE, records: claimed, unreadCount }
}

/** The write fences an earlier leader, which may have older metadata, and waits for the end of its lease. */
export async function confirmSettings({ metadata, partitions }: LeaderContext, request: ConfirmRequest) {
  if (!(await metadata.whenApplied(request.metadataOffset, METADATA_TIMEOUT_MS))) return ErrorCode.REQUEST_TIMED_OUT
  const share = await partitions.open(request, request.partition)
  return typeof share === 'number' ? share : await share.saveEnded([])
}

type Lock = Pick<LockedRecord, 'memberId' | 'expiresAtMs'>

function newLock({ host }: LeaderContext, durationMs: number, holder: string, keepsExpiredLastAttempt = false): Lock {
  return {
    memberId: newMemberId(host.random, holder, keepsExpiredLastAttempt),
    expiresAtMs: host.clock.now() + durationMs,
  }
}

function copyAcquired(share: SharePartition, target: ShareFetchTarget, lock: Lock, into: LockedRecord[]): void {
  const { acquired } = target
  let at = 0
  new ReadBatches(target.records).forEach((_batch, bytes, view, position) => {
    if (at === acquired.length) return
    walkReadable(bytes, view, position, acquired[at]!.firstOffset, (record, headers, headersSize) => {
      while (at < acquired.length && acquired[at]!.lastOffset < record.offset) at++
      const range = acquired[at]
      if (range === undefined) return false
      if (record.offset >= range.firstOffset)
        into.push(locked(share, copyRecord(record, headers, headersSize), lock, range.deliveryCount))
      return true
    })
  })
}

function locked(share: SharePartition, record: LogRecord & Headers, lock: Lock, deliveryCount: number): LockedRecord {
  const { stateEpoch, leaderEpoch } = share
  const run = share.records?.runFrom(record.offset)
  return {
    offset: record.offset,
    timestamp: record.timestamp,
    key: record.key,
    value: record.value,
    headers: [...record.headers],
    encodedHeaders: record.encodedHeaders ?? null,
    isTruncated: false,
    firstDeliveredAtMs: run?.firstDeliveredAtMs ?? 0,
    timeoutCount: Math.min(run?.timeoutCount ?? 0, deliveryCount - 1),
    memberId: lock.memberId,
    expiresAtMs: lock.expiresAtMs,
    partition: share.key.partition,
    stateEpoch,
    leaderEpoch,
    deliveryCount,
  }
}
