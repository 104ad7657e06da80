// A run of offsets in one state.
//
//   fetched   │ batch 0 … 499            │ batch 500 … 999 │
//   runs      │ 0 … 499 acquired by a    │ 500 … 999       │      one for each batch, as long as it is acknowledged
//             │ 0…9 │10│ 11 … 499        │                 │      whole; cut where it is not
//
// Kafka keeps a batch, or a state for every one of its offsets once they differ (InFlightBatch, InFlightState).

import { FINISHING } from '../../../../protocol/copy-token.ts'
import { firstEndingFrom } from '../../../../protocol/offset-ranges.ts'
import {
  ACQUIRED,
  ARCHIVED,
  ARCHIVING,
  AVAILABLE,
  isTerminal,
  NO_TOKEN,
  type RecordState,
} from '../../../../protocol/share-record-state.ts'

export const NOBODY = ''

/** Without a receive, a last attempt ends this long after its lock, so that a job whose worker has died is noticed. */
export const MAX_EXPIRED_LAST_ATTEMPT_MS = 15 * 60_000

export type Ending = 'rejected' | 'failed' | 'timeout' | 'expired' | 'unknown'

/** `finishing`: completed, but not durably. `other`: being released, or becoming a dead letter. */
export type RunKind = 'available' | 'waiting' | 'locked' | 'expiredLastAttempt' | 'finishing' | 'completed' | 'other'

/** Only for run-transitions.ts, and for cutting and merging runs. */
export type WritableRun = { -readonly [Name in keyof InFlightRun]: InFlightRun[Name] }

/** The read-only fields are the run's state, which changes through `InFlightRuns.move`. */
export class InFlightRun {
  first: number
  last: number
  readonly state: RecordState
  readonly deliveryCount: number
  /** The last member to acquire the run, until its acknowledgement is durable. A time-out does not clear it. */
  readonly holderId: string = NOBODY
  /** When the lock of an acquired run expires, on the monotonic clock. */
  readonly lockedUntilMs: number = 0
  /** `state` is new and not durable yet: until it is, nobody may change or cut the run. */
  readonly isPending: boolean = false
  /** How the last delivery ended. Not known for a run that was loaded. */
  readonly ending: Ending = 'unknown'
  /** The first offset and the record count of the batch that the run was cut from. */
  batchFirst: number
  batchCount: number
  /**
   * No acknowledgement has addressed a part of the run or its single offsets. Kafka's error messages depend on this.
   */
  isWhole = true
  /** The number of the acquire call that gave the run to its member. */
  acquisition = 0
  /** How often workers have released or postponed the run without using an attempt. It is not persisted. */
  readonly releaseCount: number = 0
  /** How many deliveries in a row have timed out. Of those before a load, only the last is known. */
  readonly timeoutCount: number = 0
  /** The last delivery was undone, but the stored state may still count it. */
  readonly isCountLowered: boolean = false
  /** The run is ARCHIVING, and may have been copied with this idempotency token (outbox.ts). */
  readonly token: string = NO_TOKEN
  /** The run is ARCHIVING for a move to a queue. Unlike a dead letter, it can be delivered again if that fails. */
  readonly isMoving: boolean = false
  /** The holder has shortened its lock, so the lock's end is a failure and no time-out. */
  readonly isGivenUp: boolean = false

  // Only queue groups use the following fields, and persist them (stored-runs.ts).

  /** The next leader restores the lock. */
  readonly isLockKept: boolean = false
  /** The lock of the last attempt has ended, but the run stays acquired until the group's next receive. */
  readonly isExpiredLastAttempt: boolean = false
  /** The run is in the state AVAILABLE, but its retry is not due before `dueAtMs` on the monotonic clock. */
  readonly isWaiting: boolean = false
  readonly dueAtMs: number = 0
  /** The end of the lock or the wait on the wall clock, if it was loaded from the stored state; otherwise 0. */
  readonly storedUntilMs: number = 0
  /** On the wall clock; 0 if no delivery is known. */
  readonly firstDeliveredAtMs: number = 0
  /** The last reason that a holder gave for a failure. */
  readonly reason: string = ''
  /** Counts the writes of the run, so that the coordinator can ignore one that was overtaken. */
  revision = 0

  // How InFlightRuns has indexed the run. Only that class and its indexes use these fields.

  /** null unless the run is one of a partition's runs. */
  indexedKind: RunKind | null = null
  indexedCount = 0
  indexedDeliveryCount = 0
  indexedReasonLength = 0
  deadlineMs = 0
  heapIndex = -1

  constructor(first: number, last: number, state: RecordState, deliveryCount: number) {
    this.first = first
    this.last = last
    this.state = state
    this.deliveryCount = deliveryCount
    this.batchFirst = first
    this.batchCount = last - first + 1
  }

  get count(): number {
    return this.last - this.first + 1
  }

  /** The coordinator keeps the state with the higher count, so the end of a run must count an undone delivery too. */
  get storedCount(): number {
    return this.deliveryCount + Number(this.isCountLowered && this.state !== AVAILABLE)
  }

  /** The member that has the lock. */
  get memberId(): string {
    return this.state === ACQUIRED ? this.holderId : NOBODY
  }

  /** Extends a completed run over the completed one after it. */
  absorb(this: WritableRun, next: InFlightRun): void {
    this.last = next.last
    if (next.state === ARCHIVED) this.state = ARCHIVED
    this.deliveryCount = Math.max(this.storedCount, next.storedCount)
    this.isCountLowered = false
  }

  /** Shortens the run to end before `offset`, and returns the rest. */
  splitAt(offset: number): InFlightRun {
    const rest: WritableRun = new InFlightRun(offset, this.last, this.state, this.deliveryCount)
    rest.ending = this.ending
    rest.isGivenUp = this.isGivenUp
    rest.releaseCount = this.releaseCount
    rest.timeoutCount = this.timeoutCount
    rest.isCountLowered = this.isCountLowered
    rest.reason = this.reason
    rest.lockedUntilMs = this.lockedUntilMs
    rest.batchFirst = this.batchFirst
    rest.batchCount = this.batchCount
    rest.acquisition = this.acquisition
    rest.holderId = this.holderId
    rest.isLockKept = this.isLockKept
    rest.isExpiredLastAttempt = this.isExpiredLastAttempt
    rest.isWaiting = this.isWaiting
    rest.dueAtMs = this.dueAtMs
    rest.storedUntilMs = this.storedUntilMs
    rest.firstDeliveredAtMs = this.firstDeliveredAtMs
    rest.revision = this.revision
    rest.isWhole = false
    this.isWhole = false
    this.last = offset - 1
    return rest
  }
}

export function kindOf(run: InFlightRun): RunKind {
  if (isTerminal(run.state)) return run.isPending ? 'finishing' : 'completed'
  if (run.state === ACQUIRED) return run.isExpiredLastAttempt ? 'expiredLastAttempt' : 'locked'
  if (run.state !== AVAILABLE || run.isPending) return 'other'
  return run.isWaiting ? 'waiting' : 'available'
}

export const isCompleted = (run: InFlightRun): boolean => !run.isPending && isTerminal(run.state)

export const isAvailable = (run: InFlightRun): boolean => run.state === AVAILABLE && !run.isPending && !run.isWaiting

const lastOf = ({ last }: { readonly last: number }): number => last

/** The index of the first of the ascending runs that ends at or after `offset`; their number if there is none. */
export function indexFrom(runs: readonly { readonly last: number }[], offset: number): number {
  return firstEndingFrom(runs, offset, lastOf)
}

/** The run's holder has acknowledged it with a result, which is being stored. */
export const isFinishing = (run: InFlightRun): boolean => run.state === ARCHIVING && run.token.startsWith(FINISHING)
