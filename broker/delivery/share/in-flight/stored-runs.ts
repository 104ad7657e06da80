// Converts runs to the state batches that the share coordinator keeps. restored-attempts.ts is the way back.
//
// No lock is stored as ACQUIRED. A queue group stores a locked or waiting run as AVAILABLE, with the current delivery
// counted and the rest in an Attempt. Kafka ignores that, and at worst delivers the record early.

import type { Clock } from '../../../../host/host.ts'
import * as state from '../../../../protocol/share-record-state.ts'
import { type Attempt, joined, type StateBatch } from '../../../../protocol/share-record-state.ts'
import { type InFlightRun, isFinishing, NOBODY } from './in-flight-run.ts'

/** Longer than the ids of consumers without a session. A Kafka client chooses its own, and has no use for it later. */
const MAX_HOLDER_ID_LENGTH = 128

/** Converts ascending runs to their persisted form, merging neighbours in the same state. */
export function stateBatches(runs: readonly InFlightRun[]): StateBatch[] {
  return joined(runs.map(plainBatch))
}

/** As `stateBatches`, for a queue group. Each call makes a new revision of the runs that are not completed. */
export function queueStateBatches(runs: readonly InFlightRun[], clock: Clock, maxDeliveryCount: number): StateBatch[] {
  // The wall clock is rounded down, and a stored time must not be early.
  const toWallClock = clock.now() + 1 - clock.monotonic()
  const batches = runs.map((run): StateBatch => {
    if (state.isTerminal(run.state)) return plainBatch(run)
    // If its result is not stored, a run goes back to its holder.
    const isLocked = run.state === state.ACQUIRED || isFinishing(run)
    // The lock of a last delivery is kept too. The record cannot be delivered again, but its holder may succeed.
    const keepsLock = isLocked && (run.isLockKept || run.deliveryCount >= maxDeliveryCount)
    const isLetter = run.state === state.ARCHIVING
    const attempt: Attempt = {
      revision: ++run.revision,
      holderId: run.isPending ? NOBODY : run.holderId.slice(0, MAX_HOLDER_ID_LENGTH),
      untilMs: keepsLock || run.isWaiting ? Math.ceil((keepsLock ? run.lockedUntilMs : run.dueAtMs) + toWallClock) : 0,
      firstDeliveredAtMs: run.firstDeliveredAtMs,
      reason: run.reason,
      ...(run.token && { ticket: run.token }),
      ...(isLetter && state.isStoredEnding(run.ending) && { ending: run.ending }),
    }
    return { ...plainBatch(run), deliveryState: isLocked || run.isMoving ? state.AVAILABLE : run.state, attempt }
  })
  return joined(batches)
}

function plainBatch({ first, last, state: deliveryState, storedCount: deliveryCount }: InFlightRun): StateBatch {
  return { firstOffset: first, lastOffset: last, deliveryState, deliveryCount }
}
