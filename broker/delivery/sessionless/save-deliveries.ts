// Decides which deliveries of a queue group are persisted before their consumer gets them:
//
//   always        long locks, a FIFO group's, those under a limit of concurrency, and those of a leader that is leaving
//   if possible   repeated deliveries, and after a load the first ones of the records that were there before it
//
// The others are persisted a moment later unless they are acknowledged by then (share/delivery-writes.ts), so a quick
// consumer pays for no extra write.

import type { Timers } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MAX_VOLATILE_LOCK_MS } from '../share/in-flight/in-flight-records.ts'
import type { SharePartition } from '../share/share-partition.ts'
import type { LockedRecord } from './calls.ts'
import { outlivesLeader } from './holders.ts'

/**
 * This many deliveries after a load are persisted first. A record whose delivery kills the broker comes again after
 * the restart, sooner or later among these, and from then on its deliveries are counted. A record that was appended
 * after the load needs no such write: it has killed no broker yet, and after the next load it is among these.
 */
const CAUTIOUS_DELIVERIES = 1000
/** Records with short locks are delivered after this time even if the coordinator is unavailable. */
const MAX_WAIT_MS = 2000

/** Resolves to an error code, at the latest after `leftMs`. After an error the caller must give the records back. */
export async function saveDeliveries(
  timers: Timers,
  share: SharePartition,
  delivered: readonly LockedRecord[],
  lockDurationMs: number,
  leftMs: number,
): Promise<number> {
  if (delivered.length === 0 || !share.settings.isQueue) return ErrorCode.NONE
  const offsets = delivered.map(({ offset }) => offset)
  const isCautious = share.deliveredCount < CAUTIOUS_DELIVERIES && offsets.some((offset) => offset < share.endAtLoad)
  share.deliveredCount += delivered.length
  const { isFifo, limits } = share.settings
  const isPromised = (isFifo || share.partition.leader?.isLeaving) && outlivesLeader(delivered[0]!.memberId)
  if (isPromised || limits?.countsLocks || lockDurationMs > MAX_VOLATILE_LOCK_MS) {
    const saved = share.saveLocks(offsets)
    return await (leftMs === Infinity ? saved : within(timers, leftMs, saved, ErrorCode.REQUEST_TIMED_OUT))
  }
  if (!isCautious && delivered.every(({ deliveryCount }) => deliveryCount === 1)) return ErrorCode.NONE
  await within(timers, MAX_WAIT_MS, share.trySaving(offsets), undefined)
  return share.errorCode
}
