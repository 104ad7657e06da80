// Applies acknowledgements and renewals at their leader, in the order given. Unless the entries are independent, a
// success confirms its record only if all entries before it did. A failure counts as a delivery; a success after it is
// released without being counted, so that one bad record does not take its neighbours to the dead letters.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACCEPT, ACQUIRED, AVAILABLE, RELEASE } from '../../../protocol/share-record-state.ts'
import type { Acknowledgement } from '../share/acknowledgement.ts'
import type { InFlightRecords } from '../share/in-flight-records.ts'
import type { InFlightRun } from '../share/in-flight-run.ts'
import type { SharePartition } from '../share/share-partition.ts'
import { type ChangeRequest, type LockChange, NOT_GIVEN, OUTCOME } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

/** An entry that was applied, and its place in the request. */
interface Applied {
  readonly at: number
  readonly entry: LockChange
}

/** What a request has to persist in one partition. */
interface Changes {
  /** The successes and failures, by member. */
  readonly acknowledged: Map<string, Applied[]>
  /** Renewals, and persisted deliveries that were given back. */
  readonly relocked: Applied[]
}

export async function settle(context: LeaderContext, request: ChangeRequest): Promise<{ outcomes: number[] }> {
  const { entries, isIndependent } = request
  const indexes = [...new Set(entries.map(({ partition }) => partition))]
  const longestMs = entries.reduce((max, { renewalMs, delayMs }) => Math.max(max, renewalMs, delayMs), 0)
  const opened = await Promise.all(indexes.map((index) => context.partitions.open(request, index, longestMs)))
  const outcomes: number[] = []
  const changes = new Map<SharePartition, Changes>()
  const ended = new Set<string>()
  const apply = (at: number, entry: LockChange, isStopped: boolean): number => {
    const { partition, offset, isSuccess, renewalMs } = entry
    const share = opened[indexes.indexOf(partition)]!
    if (typeof share === 'number' || share.records === null) return OUTCOME.UNAVAILABLE
    if (ended.has(`${partition}:${offset}`)) return OUTCOME.INVALID
    // This broker has been replaced as the leader, and does not know it yet.
    if (entry.leaderEpoch > share.leaderEpoch) return OUTCOME.UNAVAILABLE
    let { memberId } = entry
    if (!holdsLock(context, share, share.records, entry)) {
      if (entry.followsRecord && isUndecided(share, share.records, entry)) return OUTCOME.UNAVAILABLE
      const run = entry.followsRecord ? openRun(share, share.records, entry) : null
      if (run === null) return OUTCOME.INVALID
      memberId = run.holderId
      if (share.settings.isFifo || !share.records.reclaim(memberId, offset)) return OUTCOME.EXPIRED
    }
    const { acknowledged, relocked } = changesOf(changes, share)
    if (renewalMs !== NOT_GIVEN) {
      share.records.renew(offset, context.host.clock.monotonic() + renewalMs)
      relocked.push({ at, entry })
      return OUTCOME.CONFIRMED
    }
    ended.add(`${partition}:${offset}`)
    if (isSuccess && isStopped) {
      if (share.records.giveBack(offset)) relocked.push({ at, entry })
      return OUTCOME.RELEASED
    }
    acknowledged.set(memberId, [...(acknowledged.get(memberId) ?? []), { at, entry }])
    return isSuccess ? OUTCOME.CONFIRMED : OUTCOME.RELEASED
  }
  let { isStopped } = request
  for (const [at, entry] of entries.entries()) {
    const outcome = apply(at, entry, isStopped)
    if (at === 0 && request.needsValidFirst && outcome >= OUTCOME.INVALID)
      return { outcomes: entries.map(() => outcome) }
    outcomes.push(outcome)
    isStopped ||= !isIndependent && outcome !== OUTCOME.CONFIRMED
  }
  await Promise.all([...changes].flatMap(([share, ofShare]) => persist(share, ofShare, outcomes)))
  return { outcomes }
}

function changesOf(changes: Map<SharePartition, Changes>, share: SharePartition): Changes {
  const found = changes.get(share) ?? { acknowledged: new Map(), relocked: [] }
  changes.set(share, found)
  return found
}

/** Whether the member has the record, or has got it back because nobody else has acquired it since. */
function holdsLock(context: LeaderContext, share: SharePartition, records: InFlightRecords, lock: LockChange): boolean {
  const { memberId, offset } = lock
  if (lock.stateEpoch !== share.stateEpoch) return false
  share.followLogStart()
  if (records.isHeldBy(memberId, offset, context.host.clock.monotonic())) return true
  const isPredecessors = lock.leaderEpoch < share.leaderEpoch
  const isStillRunning = isPredecessors && lock.expiresAtMs > context.host.clock.now()
  // The records before this one may have gone to another member, and both would then work on one sequence.
  if (lock.renewalMs !== NOT_GIVEN && share.settings.isFifo && !isStillRunning) return false
  return records.reclaim(memberId, offset) || (isPredecessors && takesOver(context, share, records, lock))
}

/** Whether a change of the lock's record may still be rolled back, so that nobody may be told that it is gone. */
function isUndecided(share: SharePartition, records: InFlightRecords, { offset, stateEpoch }: LockChange): boolean {
  const run = records.runFrom(offset)
  return run?.isPending === true && run.first <= offset && stateEpoch === share.stateEpoch
}

/** The run of the lock's record, if that record is locked or will be delivered again. */
function openRun(share: SharePartition, records: InFlightRecords, lock: LockChange): InFlightRun | null {
  const { offset, stateEpoch, leaderEpoch } = lock
  const run = records.runFrom(offset)
  if (run === undefined || run.first > offset || stateEpoch !== share.stateEpoch) return null
  const isSameRecord = share.partition.log.epochForOffset(offset) <= leaderEpoch
  return isSameRecord && (run.state === ACQUIRED || run.state === AVAILABLE) ? run : null
}

/** A new leader trusts a lock that its predecessor has not persisted, unless it knows of another delivery. */
function takesOver(
  { host }: LeaderContext,
  share: SharePartition,
  records: InFlightRecords,
  lock: LockChange,
): boolean {
  const { memberId, offset } = lock
  const run = records.runFrom(offset)
  if (offset >= share.readableEnd || (run?.firstDeliveredAtMs ?? 0) !== 0) return false
  const lockDurationMs = lock.expiresAtMs - host.clock.now()
  if (lockDurationMs <= 0 && (!share.settings.isQueue || (run?.deliveryCount ?? 0) > 0)) return false
  // The log has lost the lock's record, and another one has its offset.
  if (share.partition.log.epochForOffset(offset) > lock.leaderEpoch) return false
  return records.claim(offset, { memberId, nowMs: host.clock.monotonic(), lockDurationMs }) > 0
}

/** Starts the writes. Each changes the outcomes of its entries if it fails. */
function persist(share: SharePartition, { acknowledged, relocked }: Changes, outcomes: number[]): Promise<void>[] {
  const note = (applied: readonly Applied[]) => (errorCode: number) => {
    if (errorCode !== ErrorCode.NONE) for (const { at } of applied) outcomes[at] = OUTCOME.UNAVAILABLE
  }
  const writes = Array.from(acknowledged, ([memberId, applied]) => {
    const ascending = applied.map(acknowledgementOf).sort((a, b) => a.firstOffset - b.firstOffset)
    return new Promise<number>((resolve) => share.acknowledge(memberId, ascending, resolve)).then(note(applied))
  })
  // A lock that was renewed for no time ends here, so that the next receive finds its record.
  share.expireLocks()
  if (relocked.length === 0) return writes
  const offsets = relocked.map(({ entry }) => entry.offset)
  return [...writes, share.saveLocks(offsets, true).then(note(relocked))]
}

function acknowledgementOf({ entry: { offset, isSuccess, delayMs, reason } }: Applied): Acknowledgement {
  const types = [isSuccess ? ACCEPT : RELEASE]
  return {
    firstOffset: offset,
    lastOffset: offset,
    types,
    delayMs: delayMs === NOT_GIVEN ? undefined : delayMs,
    reason,
  }
}
