// The delivery state of one partition as its leader has it, locks included.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACQUIRED, ARCHIVING, AVAILABLE } from '../../../protocol/share-record-state.ts'
import { encodeRemovals } from '../../../protocol/share-removals.ts'
import { resultsName } from '../../metadata/derived-topics.ts'
import { type InFlightRun, indexFrom } from '../share/in-flight/in-flight-run.ts'
import { UNREADABLE } from '../share/share-partition.ts'
import type { DescribeRequest, InFlight, InFlightCounts, RunQuery, Subscription } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

export function inFlightError(errorCode: number): InFlight {
  return { errorCode, startOffset: -1, nextOffset: -1, runs: [], removals: null, hasResults: false, progress: '' }
}

export async function describeInFlight(context: LeaderContext, request: DescribeRequest): Promise<InFlight> {
  const share = await context.partitions.open(request, request.partition)
  if (typeof share === 'number') return inFlightError(share)
  const { records } = share
  if (records === null) return inFlightError(share.errorCode)
  // A query tells a user what has become of a job, so a replaced leader must not respond to it.
  if (request.maxRuns > 0 && share.mayBeReplaced(request.firstOffset)) {
    const isLeader = await share.verifyLeadership(records)
    if (!isLeader || share.records === null) return inFlightError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
  share.followLogStart()
  const { clock } = context.host
  const toWallClock = clock.now() - clock.monotonic()
  const runs =
    request.maxRuns > 0
      ? queryRuns(records.runs, request, toWallClock)
      : records.runs.map((run) => describeRun(run, toWallClock))
  const removals = share.removals === undefined ? null : encodeRemovals(share.removals)
  const hasResults = context.metadata.image.topics.byName(resultsName(request.groupId)) !== undefined
  const progress = context.progress.of(share, request.firstOffset, records.runAt(request.firstOffset))
  const { startOffset, nextOffset } = records
  return { errorCode: ErrorCode.NONE, startOffset, nextOffset, runs, removals, hasResults, progress }
}

type Described = InFlight['runs'][number]

function describeRun(run: InFlightRun, toWallClock: number): Described {
  const { first: firstOffset, last: lastOffset, state, deliveryCount, memberId } = run
  const expiresAtMs = state === ACQUIRED ? Math.round(run.lockedUntilMs + toWallClock) : 0
  const dueAtMs = run.isWaiting ? Math.round(run.dueAtMs + toWallClock) : 0
  return { firstOffset, lastOffset, state, deliveryCount, memberId, expiresAtMs, dueAtMs, reason: '' }
}

/** A run whose acknowledgement or move could still be undone is described as acquired. */
function queryRuns(runs: readonly InFlightRun[], { firstOffset, maxRuns, listed }: RunQuery, toWallClock: number) {
  const found: Described[] = []
  for (let index = indexFrom(runs, firstOffset); index < runs.length && found.length < maxRuns; index++) {
    const run = runs[index]!
    const described = { ...describeRun(run, toWallClock), reason: run.reason }
    const lock = { state: ACQUIRED, memberId: run.holderId, expiresAtMs: Math.round(run.lockedUntilMs + toWallClock) }
    const mayBeUndone = run.isPending || (run.isMoving && run.state === ARCHIVING)
    const shown = mayBeUndone ? { ...described, ...lock, dueAtMs: 0 } : described
    if (listed === '' || (listed === 'running' ? shown.state === ACQUIRED : isRetrying(shown))) found.push(shown)
  }
  return found
}

/** The run has failed or is postponed, whether or not its retry is due. */
export const isRetrying = ({ state, deliveryCount, dueAtMs }: Described): boolean =>
  state === AVAILABLE && (deliveryCount > 0 || dueAtMs > 0)

export function countsError(errorCode: number): InFlightCounts {
  return { errorCode, available: 0, locked: 0, waiting: 0, isCopying: false, expired: 0 }
}

export async function countInFlight(context: LeaderContext, of: Subscription, index: number): Promise<InFlightCounts> {
  const share = await context.partitions.open(of, index)
  if (typeof share === 'number') return countsError(share)
  const { records, readableEnd } = share
  if (records === null) return countsError(share.errorCode)
  if (readableEnd === UNREADABLE) return countsError(ErrorCode.KAFKA_STORAGE_ERROR)
  share.followLogStart()
  // A lock of no duration has ended before its timer fires.
  if (records.firstLockEndMs() <= context.host.clock.monotonic()) share.expireLocks()
  const { available, locked, finishing, other, waiting, expiredLastAttempt } = records.counts
  const unread = Math.max(0, readableEnd - records.nextOffset - records.cancelledAhead)
  return {
    errorCode: ErrorCode.NONE,
    available: available + expiredLastAttempt + unread,
    locked: locked + finishing + other,
    waiting,
    isCopying: records.leaving.size > 0,
    expired: share.removals?.expiredCount ?? 0,
  }
}
