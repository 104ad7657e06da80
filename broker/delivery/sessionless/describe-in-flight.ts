// The delivery state of one partition as its leader has it, locks included.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACQUIRED } from '../../../protocol/share-record-state.ts'
import type { InFlight, Subscription } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

export function inFlightError(errorCode: number): InFlight {
  return { errorCode, startOffset: -1, nextOffset: -1, runs: [] }
}

export async function describeInFlight(context: LeaderContext, of: Subscription, index: number): Promise<InFlight> {
  const share = await context.partitions.open(of, index)
  if (typeof share === 'number') return inFlightError(share)
  const { records } = share
  if (records === null) return inFlightError(share.errorCode)
  share.followLogStart()
  const { clock } = context.host
  const toWallClock = clock.now() - clock.monotonic()
  const runs = records.runs.map(({ first, last, state, deliveryCount, memberId, lockedUntilMs }) => {
    const expiresAtMs = state === ACQUIRED ? Math.round(lockedUntilMs + toWallClock) : 0
    return { firstOffset: first, lastOffset: last, state, deliveryCount, memberId, expiresAtMs }
  })
  return { errorCode: ErrorCode.NONE, startOffset: records.startOffset, nextOffset: records.nextOffset, runs }
}
