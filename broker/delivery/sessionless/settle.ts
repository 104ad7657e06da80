// Applies acknowledgements and renewals at their leader, in the order given. Unless the entries are independent, a
// success confirms its record only if all entries before it did. A failure counts as a delivery; a success after it is
// released without being counted, so that one bad record does not take its neighbours to the dead letters.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACCEPT, ACQUIRED, ARCHIVING, AVAILABLE, REJECT, RELEASE } from '../../../protocol/share-record-state.ts'
import type { Prepared } from '../results/result-writer.ts'
import type { Acknowledgement } from '../share/in-flight/acknowledgement.ts'
import { type InFlightRecords, MAX_VOLATILE_LOCK_MS } from '../share/in-flight/in-flight-records.ts'
import { isFinishing } from '../share/in-flight/in-flight-run.ts'
import type { SharePartition } from '../share/share-partition.ts'
import { type ChangeRequest, type LockChange, NOT_GIVEN, OUTCOME, statusOf } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

/** Outlasts an attempt to reach the results' leader and the pause before the worker's next one. */
const RESULT_LOCK_MS = 30_000

/** An entry that was applied, and its place in the request. */
interface Applied {
  readonly at: number
  readonly entry: LockChange
}

/** What a request has to persist in one partition. */
interface Changes {
  /** The successes and failures, by member. */
  readonly acknowledged: Map<string, Applied[]>
  /** Renewals, postponements, and persisted deliveries that were given back. */
  readonly relocked: Applied[]
  /** Deletions of records that had ended already, perhaps only in this broker's memory. */
  readonly gone: Applied[]
}

/** `failureType` is the type of acknowledgement that the request's failures get. */
export async function settle(
  context: LeaderContext,
  request: ChangeRequest,
  failureType: typeof RELEASE | typeof REJECT = RELEASE,
): Promise<{ outcomes: number[] }> {
  const { entries, isIndependent } = request
  const withResults = entries.filter(({ result }) => result !== null)
  // The bytes of a request are reused after the first await.
  for (const entry of withResults) entry.result = new Uint8Array(entry.result!)
  const indexes = [...new Set(entries.map(({ partition }) => partition))]
  const longestMs = entries.reduce((max, { renewalMs, delayMs }) => Math.max(max, renewalMs, delayMs), 0)
  const opened = await Promise.all(indexes.map((index) => context.partitions.open(request, index, longestMs)))
  const prepared = withResults.length === 0 ? null : await prepareResults(context, opened, entries)
  const outcomes: number[] = []
  const changes = new Map<SharePartition, Changes>()
  const ended = indexes.map(() => new Set<number>())
  const apply = (at: number, entry: LockChange, isStopped: boolean): number => {
    const { partition, offset, renewalMs } = entry
    const status = statusOf(entry)
    const place = indexes.indexOf(partition)
    const share = opened[place]!
    if (typeof share === 'number' || share.records === null) return OUTCOME.UNAVAILABLE
    if (entry.result !== null && !prepared?.has(share)) return OUTCOME.UNAVAILABLE
    // The earlier entry for this record may still fail.
    if (ended[place]!.has(offset)) return entry.followsRecord ? OUTCOME.UNAVAILABLE : OUTCOME.INVALID
    // This broker has been replaced as the leader, and does not know it yet.
    if (entry.leaderEpoch > share.leaderEpoch) return OUTCOME.UNAVAILABLE
    // The caller knows of a dead letter topic that this broker has yet to learn of. The record would be dropped.
    if (failureType === REJECT && !share.settings.hasDeadLetters) return OUTCOME.UNAVAILABLE
    let { memberId } = entry
    if (!holdsLock(context, share, share.records, entry)) {
      if (isUndecided(share, share.records, entry)) return OUTCOME.UNAVAILABLE
      if (!entry.followsRecord) return OUTCOME.INVALID
      if (status === 'success' && share.records.runAt(offset)?.state === ARCHIVING) return OUTCOME.EXPIRED
      if (!isOpen(share, share.records, entry)) {
        if (status === 'success') changesOf(changes, share).gone.push({ at, entry })
        return OUTCOME.INVALID
      }
      const holderId = follow(context, share, share.records, entry)
      if (holderId === null) return OUTCOME.EXPIRED
      memberId = holderId
    }
    const { acknowledged, relocked } = changesOf(changes, share)
    if (!entry.isUnstarted && memberId === entry.memberId) share.limiter?.onStarted(offset)
    if (status === 'renew') {
      share.records.renew(offset, context.host.clock.monotonic() + renewalMs)
      if (entry.progress !== '') context.progress.report(share, offset, memberId, entry.progress)
      relocked.push({ at, entry })
      return OUTCOME.CONFIRMED
    }
    context.progress.forget(share, offset)
    ended[place]!.add(offset)
    if (status === 'success' && isStopped) {
      const dueAtMs = entry.delayMs > 0 ? context.host.clock.monotonic() + entry.delayMs : null
      if (entry.isUnstarted) share.limiter?.refund(offset)
      // Independent entries are stopped only to release them at their worker's request.
      const needsWrite = isIndependent ? share.records.postpone(offset, dueAtMs) : share.records.giveBack(offset)
      if (needsWrite) relocked.push({ at, entry })
      return OUTCOME.RELEASED
    }
    if (!acknowledged.has(memberId)) acknowledged.set(memberId, [])
    acknowledged.get(memberId)!.push({ at, entry })
    return status === 'success' ? OUTCOME.CONFIRMED : OUTCOME.RELEASED
  }
  let { isStopped } = request
  for (const [at, entry] of entries.entries()) {
    const outcome = apply(at, entry, isStopped)
    if (at === 0 && request.needsValidFirst && outcome >= OUTCOME.INVALID)
      return { outcomes: entries.map(() => outcome) }
    outcomes.push(outcome)
    isStopped ||= !isIndependent && outcome !== OUTCOME.CONFIRMED
  }
  const writes = [...changes].flatMap(([share, ofShare]) => [
    persistResults(context, share, prepared?.get(share), ofShare, outcomes),
    ...persist(share, ofShare, failureType, outcomes),
  ])
  await Promise.all(writes)
  return { outcomes }
}

/**
 * Leaves out the partitions whose results cannot be stored at present. The worker has stopped renewing the locks of its
 * successes, so they are prolonged. Otherwise a change of the results' leader would make these jobs run again.
 */
async function prepareResults(
  { host, resultWriter }: LeaderContext,
  opened: readonly (SharePartition | number)[],
  entries: readonly LockChange[],
) {
  const all = new Map<SharePartition, Prepared>()
  const prepare = async (share: SharePartition) => {
    const own = entries.filter(({ partition }) => partition === share.key.partition)
    const withResults = own.filter(({ result }) => result !== null)
    if (withResults.length === 0) return
    const nowMs = host.clock.monotonic()
    for (const { memberId, offset, stateEpoch } of own.filter((entry) => statusOf(entry) === 'success')) {
      const isHeld = stateEpoch === share.stateEpoch && share.records?.isHeldBy(memberId, offset, nowMs)
      if (isHeld) share.records!.prolong(offset, nowMs + RESULT_LOCK_MS)
    }
    const prepared = await resultWriter.prepare(share, withResults)
    if (prepared !== null) all.set(share, prepared)
  }
  await Promise.all(opened.filter((share) => typeof share !== 'number').map(prepare))
  return all
}

/** If any success has a result, it takes all successes out of `acknowledged`, and starts their write. */
function persistResults(
  { resultWriter }: LeaderContext,
  share: SharePartition,
  prepared: Prepared | undefined,
  { acknowledged }: Changes,
  outcomes: number[],
): Promise<void> | null {
  if (prepared === undefined) return null
  const successes = [...acknowledged.values()].flat().filter(({ entry }) => entry.isSuccess)
  if (!successes.some(({ entry }) => entry.result !== null && prepared.jobs.has(entry.offset))) return null
  for (const [memberId, applied] of acknowledged) {
    acknowledged.set(
      memberId,
      applied.filter(({ entry }) => !entry.isSuccess),
    )
  }
  return resultWriter
    .store(
      share,
      prepared,
      successes.map(({ entry }) => entry),
    )
    .then((errorCode) => {
      if (errorCode !== ErrorCode.NONE) for (const { at } of successes) outcomes[at] = OUTCOME.UNAVAILABLE
    })
}

function changesOf(changes: Map<SharePartition, Changes>, share: SharePartition): Changes {
  const found = changes.get(share) ?? { acknowledged: new Map(), relocked: [], gone: [] }
  changes.set(share, found)
  return found
}

/** Whether the member has the record, or has got it back because nobody else has acquired it since. */
function holdsLock(context: LeaderContext, share: SharePartition, records: InFlightRecords, lock: LockChange): boolean {
  const { memberId, offset } = lock
  share.followLogStart()
  if (lock.stateEpoch !== share.stateEpoch) return false
  if (records.isHeldBy(memberId, offset, context.host.clock.monotonic())) return true
  if (needsPermit(share, lock)) return false
  const isPredecessors = lock.leaderEpoch < share.leaderEpoch
  const isStillRunning = isPredecessors && lock.expiresAtMs > context.host.clock.now()
  // The other records of this one's key may have gone to another member. Their keys need not be known here.
  const isFifoRenewal = statusOf(lock) === 'renew' && share.settings.isFifo
  if (isFifoRenewal && (!isStillRunning || records.hasOtherHolder(memberId))) return false
  return records.reclaim(memberId, offset) || (isPredecessors && takesOver(context, share, records, lock))
}

/** Under a limit of concurrency, a lock that has ended has given its place to another job, and cannot be renewed. */
const needsPermit = ({ settings }: SharePartition, { renewalMs }: LockChange): boolean =>
  renewalMs > 0 && settings.limits?.countsLocks === true

/** A new leader trusts a lock that its predecessor has not persisted, unless it knows of another delivery. */
function takesOver(
  { host }: LeaderContext,
  share: SharePartition,
  records: InFlightRecords,
  lock: LockChange,
): boolean {
  const { memberId, offset } = lock
  const run = records.runFrom(offset)
  if (offset >= share.readableEnd || isLost(share, lock) || (run?.firstDeliveredAtMs ?? 0) !== 0) return false
  const leftMs = lock.expiresAtMs - host.clock.now()
  if (leftMs <= 0 && (!share.settings.isQueue || (run?.deliveryCount ?? 0) > 0)) return false
  // This lock applies only if the acknowledgement fails. It must not give a FIFO key a second holder then.
  const lockDurationMs = share.settings.isFifo ? 0 : Math.min(leftMs, MAX_VOLATILE_LOCK_MS)
  return records.claim(offset, { memberId, nowMs: host.clock.monotonic(), lockDurationMs }) > 0
}

/** Whether the log has lost the lock's record. Another one may have its offset by now. */
function isLost(share: SharePartition, lock: LockChange): boolean {
  const { offset } = lock
  return offset >= share.partition.log.logEndOffset || share.partition.log.epochForOffset(offset) > lock.leaderEpoch
}

/** Whether it is too early to refuse a lock that is not held. */
function isUndecided(share: SharePartition, records: InFlightRecords, lock: LockChange): boolean {
  const { offset, stateEpoch, leaderEpoch } = lock
  // A pending change may be rolled back, so nobody may be told that the record is gone.
  const run = records.runAt(offset)
  if (run !== undefined && ((lock.followsRecord && run.isPending) || isFinishing(run))) return true
  // A new leader's high watermark is behind its predecessor's until its followers have fetched.
  const isAhead = leaderEpoch < share.leaderEpoch && offset >= share.readableEnd
  return isAhead && stateEpoch === share.stateEpoch && !isLost(share, lock)
}

/** Whether the lock's record is locked or will be delivered again. */
function isOpen(share: SharePartition, records: InFlightRecords, lock: LockChange): boolean {
  const { offset } = lock
  if (offset < records.startOffset || isLost(share, lock)) return false
  const state = offset >= records.nextOffset ? AVAILABLE : records.runAt(offset)?.state
  return state === ACQUIRED || state === AVAILABLE
}

/**
 * Returns the member in whose name the entry applies to its open record, or null if it does not apply. That is the
 * last holder. A deletion also takes a record that has none, because it was given back or has failed.
 */
function follow({ host }: LeaderContext, share: SharePartition, records: InFlightRecords, lock: LockChange) {
  const { memberId, offset } = lock
  if (share.settings.isFifo || lock.stateEpoch !== share.stateEpoch || needsPermit(share, lock)) return null
  const holderId = records.runAt(offset)?.holderId
  if (holderId !== undefined && records.reclaim(holderId, offset)) return holderId
  return statusOf(lock) === 'success' && records.claimWaiting(offset, memberId, host.clock.monotonic())
    ? memberId
    : null
}

/** Starts the writes. Each changes the outcomes of its entries if it fails. */
function persist(share: SharePartition, changes: Changes, failureType: number, outcomes: number[]): Promise<void>[] {
  const { acknowledged, relocked, gone } = changes
  const note = (applied: readonly Applied[]) => (errorCode: number) => {
    if (errorCode !== ErrorCode.NONE) for (const { at } of applied) outcomes[at] = OUTCOME.UNAVAILABLE
  }
  const writes = Array.from(acknowledged, ([memberId, applied]) => {
    const ascending = acknowledgementsOf(applied, failureType)
    return new Promise<number>((resolve) => share.acknowledge(memberId, ascending, resolve)).then(note(applied))
  })
  // A lock that was renewed for no time ends here, so that the next receive finds its record.
  share.expireLocks()
  // Its holder has given up, so a last attempt need not wait for that receive.
  if (relocked.length > 0) share.endExpiredLastAttempts(({ first }) => relocked.some((one) => offsetOf(one) === first))
  if (relocked.length > 0) writes.push(share.saveLocks(relocked.map(offsetOf)).then(note(relocked)))
  if (gone.length > 0) writes.push(share.saveEnded(gone.map(offsetOf)).then(note(gone)))
  return writes
}

const offsetOf = ({ entry }: Applied): number => entry.offset

/** Ascending. Neighbouring successes become one range, so that their run is not cut into single records. */
function acknowledgementsOf(applied: readonly Applied[], failureType: number): Acknowledgement[] {
  const ranges: (Acknowledgement & { lastOffset: number })[] = []
  for (const { entry } of applied.toSorted((a, b) => offsetOf(a) - offsetOf(b))) {
    const { offset, isSuccess, reason } = entry
    const delayMs = entry.delayMs === NOT_GIVEN ? undefined : entry.delayMs
    const type = isSuccess ? ACCEPT : failureType
    const last = ranges.at(-1)
    if (isSuccess && last?.types[0] === ACCEPT && last.lastOffset === offset - 1) last.lastOffset = offset
    else ranges.push({ firstOffset: offset, lastOffset: offset, types: [type], delayMs, reason })
  }
  return ranges
}
