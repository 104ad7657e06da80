// A run of offsets in one state, and the runs of a partition in their order.
//
//   fetched   │ batch 0 … 499            │ batch 500 … 999 │
//   runs      │ 0 … 499 acquired by a    │ 500 … 999       │      one for each batch, as long as it is acknowledged
//             │ 0…9 │10│ 11 … 499        │                 │      whole; cut where it is not
//
// Kafka keeps a batch, or a state for every one of its offsets once they differ (InFlightBatch, InFlightState).

import { ARCHIVED, isTerminal, type RecordState } from '../../../protocol/share-record-state.ts'

export const NOBODY = ''

export type Ending = 'rejected' | 'failed' | 'timeout' | 'unknown'

export class InFlightRun {
  first: number
  last: number
  state: RecordState
  deliveryCount: number
  /** The member that has acquired the run; NOBODY in all other states. */
  memberId = NOBODY
  /** When the lock of an acquired run expires, on the monotonic clock. */
  lockedUntilMs = 0
  /** `state` is new and not durable yet: until it is, nobody may change or cut the run. */
  isPending = false
  /** How the last delivery ended. Not known for a run that was loaded. */
  ending: Ending = 'unknown'
  /** The run has absorbed completed neighbours, and is not persisted in this form yet. */
  isMerged = false
  /** The owner before the pending change. */
  previousMemberId = NOBODY
  /** The first offset and the record count of the batch that the run was cut from. */
  batchFirst: number
  batchCount: number
  /**
   * No acknowledgement has addressed a part of the run or its single offsets. Kafka's error messages depend on this.
   */
  isWhole = true
  /** The number of the acquire call that gave the run to its member. */
  acquisition = 0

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
}

/** Ascending, and without overlap; between two runs there may be offsets that the log has no records for. */
export class InFlightRuns {
  readonly runs: InFlightRun[] = []

  /** The index of the first run that ends at or after `offset`; the number of runs if there is none. */
  indexFrom(offset: number): number {
    const { runs } = this
    // Nearly always it is one of the first.
    if (runs.length === 0 || runs[0]!.last >= offset) return 0
    let low = 1
    let high = runs.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (runs[middle]!.last < offset) low = middle + 1
      else high = middle
    }
    return low
  }

  /** The records that are not completed. */
  openCount(): number {
    let count = 0
    for (const run of this.runs) if (!isCompleted(run)) count += run.count
    return count
  }

  /**
   * Merges completed neighbours, so that the open records bound the number of runs. A merged run has the highest state
   * and delivery count of its parts, and therefore replaces all of them in the persisted state too.
   */
  mergeCompleted(): void {
    const { runs } = this
    let kept = 0
    for (const run of runs) {
      const before = kept === 0 ? undefined : runs[kept - 1]
      if (before === undefined || !isCompleted(before) || !isCompleted(run)) {
        runs[kept++] = run
        continue
      }
      before.last = run.last
      if (run.state === ARCHIVED) before.state = ARCHIVED
      before.deliveryCount = Math.max(before.deliveryCount, run.deliveryCount)
      before.isMerged = true
    }
    runs.length = kept
  }

  /** Cuts the run at `index` so that one begins at `offset`; returns the index of that one. */
  cut(index: number, offset: number): number {
    const run = this.runs[index]!
    if (offset <= run.first) return index
    if (offset > run.last || run.isPending) {
      throw new Error(`assertion: ${run.first}-${run.last} is cut at ${offset}, pending: ${run.isPending}`)
    }
    const rest = new InFlightRun(offset, run.last, run.state, run.deliveryCount)
    rest.memberId = run.memberId
    rest.lockedUntilMs = run.lockedUntilMs
    rest.batchFirst = run.batchFirst
    rest.batchCount = run.batchCount
    rest.acquisition = run.acquisition
    run.last = offset - 1
    run.isWhole = false
    rest.isWhole = false
    this.runs.splice(index + 1, 0, rest)
    return index + 1
  }
}

export const isCompleted = (run: InFlightRun): boolean => !run.isPending && isTerminal(run.state)
