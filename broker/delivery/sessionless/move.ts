// Moves locked records to another topic at their leader, which makes that one step (share/dead-letters/outbox.ts).

import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type CopyResult, copyResult } from '../copy/calls.ts'
import type { MoveRequest } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

/** The caller gets a response after this long, and the move goes on. */
const MOVE_WAIT_MS = 10_000

export async function move({ host, partitions }: LeaderContext, request: MoveRequest): Promise<CopyResult> {
  const { locks, topic, index } = request
  const copy = { topic, index, batch: new Uint8Array(request.batch), isOversized: false }
  const share = await partitions.open(request, request.partition)
  if (typeof share === 'number') return copyResult(share)
  const { records, outbox } = share
  if (records === null || outbox === null) return copyResult(share.errorCode)
  const isHeld = (): boolean => {
    share.followLogStart()
    const nowMs = host.clock.monotonic()
    return locks.every(({ memberId, offset }) => records.isHeldBy(memberId, offset, nowMs))
  }
  const late = copyResult(ErrorCode.REQUEST_TIMED_OUT)
  const offsets = locks.map(({ offset }) => offset)
  return await within(host.timers, MOVE_WAIT_MS, outbox.move(offsets, isHeld, copy), late)
}
