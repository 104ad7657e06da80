// The delivery state of one partition as its leader has it, locks included.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACQUIRED } from '../../../protocol/share-record-state.ts'
import { encodeRemovals } from '../../../protocol/share-removals.ts'
import { UNREADABLE } from '../share/share-partition.ts'
import type { InFlight, InFlightCounts, Subscription } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

export function inFlightError(errorCode: number): InFlight {
  return { errorCode, startOffset: -1, nextOffset: -1, runs: [], removals: null }
}

export async function describeInFlight(context: LeaderContext, of: Subscription, index: number): Promise<InFlight> {
  const share = await context.partitions.open(of, index)
  if (typeof share === 'number') return inFlightError(share)
  const { records } = share
  if (records === null) return inFlightError(share.errorCode)
  share.followLogStart()
  const { clock } = context.host
  const toWallClock = clock.now() - clock.monotonic()
  const runs = records.runs.map(
    ({ first, last, state, deliveryCount, memberId, lockedUntilMs, isWaiting, dueAtMs: dueMs }) => {
      const expiresAtMs = state === ACQUIRED ? Math.round(lockedUntilMs + toWallClock) : 0
      const dueAtMs = isWaiting ? Math.round(dueMs + toWallClock) : 0
      return { firstOffset: first, lastOffset: last, state, deliveryCount, memberId, expiresAtMs, dueAtMs }
    },
  )
  const removals = share.removals === undefined ? null : encodeRemovals(share.removals)
  return { errorCode: ErrorCode.NONE, startOffset: records.startOffset, nextOffset: records.nextOffset, runs, removals }
}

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
  const { available, locked, finishing, other, waiting, overrun } = records.counts
  const unread = Math.max(0, readableEnd - records.nextOffset - records.cancelledAhead)
  return {
    errorCode: ErrorCode.NONE,
    available: available + overrun + unread,
    locked: locked + finishing + other,
    waiting,
    isCopying: records.leaving.size > 0,
    expired: share.removals?.expiredCount ?? 0,
  }
}
