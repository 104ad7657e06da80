// Every change of a run's state, and the phases in which it is legal. `InFlightRuns.move` is the only caller.
//
//                deliver, reclaim           acknowledge            commit
//   available ──────────────────▶ locked ──────────────▶ pending ─────────▶ available, waiting, archiving, completed
//     ▲   ▲                        │ │ ▲                    │
//     │   └── give-back, time-out ─┘ │ └───── roll-back ────┘
//    due                             │
//   waiting                          └── time-out of the last attempt ──▶ archiving ── archive ──▶ completed
//
// `expire` makes an available or waiting run completed or archiving.
// `release` is a worker's give-back, after which the run may wait.
// `leave` gives a run an idempotency token for its copy, and makes a locked one archiving. `stay` undoes both.

import type { Attempt, RecordState } from '../../../../protocol/share-record-state.ts'
import {
  ACKNOWLEDGED,
  ACQUIRED,
  ARCHIVED,
  ARCHIVING,
  AVAILABLE,
  NO_TOKEN,
} from '../../../../protocol/share-record-state.ts'
import { type Ending, type InFlightRun, NOBODY, type WritableRun } from './in-flight-run.ts'

/** Times are on the monotonic clock, except for `atMs`. */
export type Transition = Readonly<
  /** `atMs` is on the wall clock, and 0 in a group that does not persist its deliveries. */
  | { kind: 'deliver'; holderId: string; untilMs: number; isLockKept: boolean; atMs: number }
  | { kind: 'renew'; untilMs: number; isLockKept: boolean; isGivenUp?: boolean }
  /** With `dueAtMs`, the run waits for its retry once it is committed. */
  | { kind: 'acknowledge'; state: RecordState; ending: Ending; reason: string; dueAtMs: number | null }
  | { kind: 'time-out' | 'expire'; state: RecordState }
  /** `untilMs` ends the attempt's lock or, if it has no holder, its retry delay. */
  | { kind: 'restore'; attempt: Attempt; untilMs: number | null }
  /** Ends a lock or a retry delay sooner. */
  | { kind: 'shorten'; untilMs: number }
  | { kind: 'release'; dueAtMs: number | null }
  | { kind: 'leave'; token: string }
  | {
      kind:
        | 'stay'
        | 'reclaim'
        | 'expire-last-attempt'
        | 'give-back'
        | 'commit'
        | 'roll-back'
        | 'due'
        | 'skip'
        | 'archive'
    }
>

type Phase = 'available' | 'waiting' | 'locked' | 'pending' | 'archiving' | 'completed'

const LEGAL_IN: Record<Transition['kind'], readonly Phase[]> = {
  deliver: ['available'],
  reclaim: ['available'],
  'expire-last-attempt': ['locked'],
  renew: ['locked'],
  'give-back': ['locked'],
  release: ['locked'],
  acknowledge: ['locked'],
  'time-out': ['locked'],
  commit: ['pending'],
  'roll-back': ['pending'],
  due: ['waiting'],
  expire: ['available', 'waiting'],
  // A plain group acquires whole batches, and then skips those of aborted transactions.
  skip: ['available', 'waiting', 'locked'],
  leave: ['locked', 'archiving'],
  stay: ['archiving'],
  archive: ['archiving'],
  restore: ['available', 'archiving'],
  shorten: ['locked', 'waiting', 'pending'],
}

/** The persisted count is an int16, and a queue group may have no delivery limit. */
const MAX_COUNTED_DELIVERIES = 32_767

function phaseOf({ state, isPending, isWaiting }: InFlightRun): Phase {
  if (isPending) return 'pending'
  if (state === AVAILABLE) return isWaiting ? 'waiting' : 'available'
  if (state === ACQUIRED) return 'locked'
  return state === ARCHIVING ? 'archiving' : 'completed'
}

export const isLegal = (run: InFlightRun, kind: Transition['kind']): boolean => LEGAL_IN[kind].includes(phaseOf(run))

export function applyTransition(run: WritableRun, to: Transition): void {
  if (!isLegal(run, to.kind)) {
    throw new Error(`assertion: ${to.kind} of ${run.first}-${run.last}, which is ${phaseOf(run)}`)
  }
  run.isExpiredLastAttempt = to.kind === 'expire-last-attempt'
  switch (to.kind) {
    case 'deliver':
      run.deliveryCount = Math.min(MAX_COUNTED_DELIVERIES, run.deliveryCount + 1)
      run.isCountLowered = false
      run.firstDeliveredAtMs ||= to.atMs
      run.holderId = to.holderId
      lock(run, to.untilMs, to.isLockKept)
      break
    case 'reclaim':
      // The holder is alive after all.
      run.timeoutCount = Math.max(0, run.timeoutCount - 1)
      run.state = ACQUIRED
      break
    case 'renew':
      lock(run, to.untilMs, to.isLockKept)
      run.isGivenUp = to.isGivenUp === true
      break
    case 'give-back':
      giveBack(run)
      break
    case 'release':
      giveBack(run)
      run.releaseCount++
      if (to.dueAtMs !== null) wait(run, to.dueAtMs)
      break
    case 'acknowledge':
      run.isPending = true
      run.state = to.state
      run.ending = to.ending
      run.timeoutCount = 0
      run.reason = to.reason
      if (to.dueAtMs !== null) wait(run, to.dueAtMs)
      break
    case 'time-out':
      run.state = to.state
      run.ending = run.isGivenUp ? 'failed' : 'timeout'
      run.timeoutCount = run.isGivenUp ? 0 : run.timeoutCount + 1
      break
    case 'expire':
      run.state = to.state
      run.ending = 'expired'
      run.isWaiting = false
      break
    case 'commit':
      run.isPending = false
      run.holderId = NOBODY
      break
    case 'roll-back':
      run.isPending = false
      run.state = ACQUIRED
      run.isWaiting = false
      break
    case 'due':
      run.isWaiting = false
      break
    case 'skip':
    case 'archive':
      run.state = run.isMoving ? ACKNOWLEDGED : ARCHIVED
      run.isWaiting = false
      break
    case 'leave':
      leave(run, to.token)
      break
    case 'stay':
      if (run.isMoving) run.state = ACQUIRED
      run.isMoving = false
      run.token = NO_TOKEN
      break
    case 'restore':
      restore(run, to.attempt, to.untilMs)
      break
    case 'shorten':
      run.lockedUntilMs = Math.min(run.lockedUntilMs, to.untilMs)
      run.dueAtMs = Math.min(run.dueAtMs, to.untilMs)
  }
}

function lock(run: WritableRun, untilMs: number, isKept: boolean): void {
  run.state = ACQUIRED
  run.lockedUntilMs = untilMs
  run.isLockKept = isKept
  run.isGivenUp = false
  run.storedUntilMs = 0
}

function giveBack(run: WritableRun): void {
  run.state = AVAILABLE
  run.holderId = NOBODY
  run.isCountLowered = true
  if (--run.deliveryCount === 0) run.firstDeliveredAtMs = 0
}

function leave(run: WritableRun, token: string): void {
  run.isMoving = run.state !== ARCHIVING
  run.state = ARCHIVING
  run.token = token
}

function wait(run: WritableRun, dueAtMs: number): void {
  run.isWaiting = true
  run.timeoutCount = 0
  run.dueAtMs = dueAtMs
  run.storedUntilMs = 0
}

function restore(run: WritableRun, attempt: Attempt, untilMs: number | null): void {
  run.revision = attempt.revision
  run.holderId = attempt.holderId
  run.firstDeliveredAtMs = attempt.firstDeliveredAtMs
  run.reason = attempt.reason
  run.ending = attempt.ending ?? (attempt.reason !== '' && run.state === ARCHIVING ? 'failed' : 'unknown')
  run.timeoutCount = Number(untilMs === null && attempt.holderId !== NOBODY)
  if (untilMs !== null) {
    if (attempt.holderId === NOBODY) wait(run, untilMs)
    else lock(run, untilMs, true)
    run.storedUntilMs = attempt.untilMs
  }
  if (attempt.ticket) leave(run, attempt.ticket)
}
