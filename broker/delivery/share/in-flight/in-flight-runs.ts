// The runs of a partition in their order, with the counts and indexes that spare a call from looking at all of them: a
// queue group can have hundreds of thousands.

import { Heap } from '../../../../host/scheduling/heap.ts'
import { ACQUIRED, ARCHIVING } from '../../../../protocol/share-record-state.ts'
import {
  type InFlightRun,
  indexFrom,
  isCompleted,
  kindOf,
  MAX_EXPIRED_LAST_ATTEMPT_MS,
  type RunKind,
} from './in-flight-run.ts'
import { applyTransition, type Transition } from './run-transitions.ts'

/** Available runs are listed by their delivery count, up to this one, which stands for all higher ones too. */
export const MAX_LISTED_DELIVERIES = 2
/** A rolling deployment of the workers can release a record more than once. */
const MAX_ORDINARY_RELEASES = 2
/** Merging at one run shifts the array, so for more runs than this one pass over all of them is cheaper. */
const MAX_SINGLE_MERGES = 64

/** A run that was released again and again is listed with those that have failed as often, and so takes turns. */
export const listedCount = (run: Pick<InFlightRun, 'deliveryCount' | 'releaseCount'>): number =>
  run.releaseCount > MAX_ORDINARY_RELEASES ? MAX_LISTED_DELIVERIES : run.deliveryCount

/** It must not change any run. */
export interface LockWatcher {
  /** The lock has ended, in any way. */
  onUnlocked(first: number, last: number): void
}

/** Ascending, and without overlap; between two runs there may be offsets that the log has no records for. */
export class InFlightRuns {
  readonly runs: InFlightRun[] = []
  /** The number of records of each kind. */
  readonly counts: Record<RunKind, number> = {
    available: 0,
    waiting: 0,
    locked: 0,
    expiredLastAttempt: 0,
    finishing: 0,
    completed: 0,
    other: 0,
  }
  /** Of the runs that are not completed, together. */
  reasonsLength = 0
  /** Locked runs whose delivery no write has taken yet. */
  readonly unsaved = new Set<InFlightRun>()
  /** The runs in the state ARCHIVING. */
  readonly leaving = new Set<InFlightRun>()
  readonly expiredLastAttempts = new Set<InFlightRun>()
  /** Runs that have absorbed completed neighbours, and are not persisted in this form yet. */
  readonly merged = new Set<InFlightRun>()
  /** Called with the offsets of a run that has become another kind. It must not change any run. */
  onChange: ((first: number, last: number) => void) | null = null
  lockWatcher: LockWatcher | null = null
  readonly #available: readonly InFlightRun[][] = Array.from({ length: MAX_LISTED_DELIVERIES + 1 }, () => [])
  /** The runs whose lock or retry delay will end. Each knows its place, because most locks are removed early. */
  readonly #deadlines = new Heap<InFlightRun>(
    (a, b) => a.deadlineMs < b.deadlineMs,
    (run, index) => {
      run.heapIndex = index
    },
  )
  #newlyCompleted: InFlightRun[] = []

  indexFrom(offset: number): number {
    return indexFrom(this.runs, offset)
  }

  /** The run that contains the offset. */
  at(offset: number): InFlightRun | undefined {
    const run = this.runs[this.indexFrom(offset)]
    return run !== undefined && run.first <= offset ? run : undefined
  }

  /** The locked or waiting run whose time ends first. */
  get firstToEnd(): InFlightRun | undefined {
    return this.#deadlines.first
  }

  /** The lowest available offset from `offset` on that has this listed delivery count; Infinity if there is none. */
  firstAvailable(deliveryCount: number, offset: number): number {
    const list = this.#available[deliveryCount]!
    return Math.max(offset, list[indexFrom(list, offset)]?.first ?? Number.POSITIVE_INFINITY)
  }

  push(run: InFlightRun): void {
    this.runs.push(run)
    this.#index(run, kindOf(run))
  }

  /** Changes the state of a run, and throws if that is not legal. The run need not be one of `runs`. */
  move(run: InFlightRun, transition: Transition): void {
    applyTransition(run, transition)
    this.#refresh(run)
    if (run.state !== ACQUIRED) this.unsaved.delete(run)
    else if (transition.kind === 'deliver' && transition.atMs !== 0) this.unsaved.add(run)
  }

  /** Drops the run's offsets below `first`. */
  trim(run: InFlightRun, first: number): void {
    if (run.indexedKind === 'locked') this.lockWatcher?.onUnlocked(run.first, first - 1)
    run.first = first
    this.#refresh(run)
  }

  /** Does nothing for a run that was removed or merged into another. */
  #refresh(run: InFlightRun): void {
    if (run.indexedKind !== null) this.#index(run, kindOf(run))
  }

  /** Cuts the run at `index` so that one begins at `offset`; returns the index of that one. */
  cut(index: number, offset: number): number {
    const run = this.runs[index]!
    if (offset <= run.first) return index
    if (offset > run.last || run.isPending) {
      throw new Error(`assertion: ${run.first}-${run.last} is cut at ${offset}, pending: ${run.isPending}`)
    }
    const rest = run.splitAt(offset)
    this.runs.splice(index + 1, 0, rest)
    this.#refresh(run)
    this.#index(rest, kindOf(rest))
    if (this.unsaved.has(run)) this.unsaved.add(rest)
    return index + 1
  }

  /** Cuts the run at `index` down to its offsets from `first` to `last`; returns the index of that part. */
  isolate(index: number, first: number, last: number): number {
    const at = this.cut(index, first)
    if (this.runs[at]!.last > last) this.cut(at, last + 1)
    return at
  }

  removeFirst(count: number): void {
    for (const run of this.runs.splice(0, count)) this.#forget(run)
  }

  /**
   * Merges the runs that were completed since the last call with their completed neighbours, so that the open records
   * bound the number of runs. A merged run has the highest state and delivery count of its parts, and therefore
   * replaces all of them in the persisted state too.
   */
  mergeCompleted(): void {
    const { runs } = this
    if (this.#newlyCompleted.length > MAX_SINGLE_MERGES) this.#mergeBetween(0, runs.length)
    else {
      for (const run of this.#newlyCompleted) {
        if (run.indexedKind !== 'completed') continue
        const index = this.indexFrom(run.first)
        this.#mergeBetween(Math.max(0, index - 1), Math.min(runs.length, index + 2))
      }
    }
    this.keepCompleted()
  }

  /** Called in place of `mergeCompleted` for a group whose runs stay apart. */
  keepCompleted(): void {
    if (this.#newlyCompleted.length > 0) this.#newlyCompleted = []
  }

  #mergeBetween(begin: number, end: number): void {
    const { runs } = this
    let kept = begin
    for (let index = begin; index < end; index++) {
      const run = runs[index]!
      const before = kept === begin ? undefined : runs[kept - 1]
      if (before === undefined || !isCompleted(before) || !isCompleted(run)) {
        runs[kept++] = run
        continue
      }
      before.absorb(run)
      this.#forget(run)
      this.#refresh(before)
      this.merged.add(before)
    }
    if (kept < end) runs.splice(kept, end - kept)
  }

  #forget(run: InFlightRun): void {
    this.#index(run, null)
    this.unsaved.delete(run)
    this.merged.delete(run)
  }

  #index(run: InFlightRun, kind: RunKind | null): void {
    const before = run.indexedKind
    if (before !== null) this.counts[before] -= run.indexedCount
    if (kind !== null) this.counts[kind] += run.count
    const oldList = before === 'available' ? this.#listOf(run.indexedDeliveryCount) : null
    const newList = kind === 'available' ? this.#listOf(listedCount(run)) : null
    if (oldList !== newList) {
      oldList?.splice(indexFrom(oldList, run.first), 1)
      newList?.splice(indexFrom(newList, run.first), 0, run)
    }
    if (run.heapIndex >= 0) this.#deadlines.take(run.heapIndex)
    if (kind === 'locked' || kind === 'expiredLastAttempt' || kind === 'waiting') {
      run.deadlineMs =
        kind === 'waiting'
          ? run.dueAtMs
          : run.lockedUntilMs + (kind === 'expiredLastAttempt' ? MAX_EXPIRED_LAST_ATTEMPT_MS : 0)
      this.#deadlines.add(run)
    }
    if (kind === 'other' && run.state === ARCHIVING) this.leaving.add(run)
    else if (before === 'other') this.leaving.delete(run)
    const reasonLength = kind === null || kind === 'completed' ? 0 : run.reason.length
    this.reasonsLength += reasonLength - run.indexedReasonLength
    run.indexedReasonLength = reasonLength
    run.indexedKind = kind
    run.indexedCount = run.count
    run.indexedDeliveryCount = listedCount(run)
    if (kind === before) return
    if (before === 'locked') this.lockWatcher?.onUnlocked(run.first, run.last)
    if (before === 'expiredLastAttempt') this.expiredLastAttempts.delete(run)
    if (kind === 'expiredLastAttempt') this.expiredLastAttempts.add(run)
    if (kind === 'completed') this.#newlyCompleted.push(run)
    if (kind !== null && before !== null) this.onChange?.(run.first, run.last)
  }

  #listOf(deliveryCount: number): InFlightRun[] {
    return this.#available[Math.min(deliveryCount, MAX_LISTED_DELIVERIES)]!
  }
}
