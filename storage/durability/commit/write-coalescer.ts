// One write a segment and event-loop turn: logs that were appended to in a turn are written at its end, or in the next
// one where that takes too long, and those that want a sync are in the round of group commit that begins then. Those
// that the pool writes (write-place.ts) queue up here.

import type { Clock } from '../../../host/host.ts'
import type { GroupCommit } from './group-commit.ts'
import { type WritePlaceOptions, WritePolicy } from './write-policy.ts'

export interface CoalescedLog {
  writeTurn(): void
  /** False: nothing was started after all. Otherwise `wroteInPool` follows. */
  startInPool(): boolean
}

/** Bounds what is appended and not written, by not reading from producers. */
export interface UnwrittenMemory {
  chargeUnwritten(size: number): void
  releaseUnwritten(size: number): void
}

export const UNBOUNDED: UnwrittenMemory = { chargeUnwritten: () => {}, releaseUnwritten: () => {} }

/** Each keeps a file open, and a thread of the pool from a cold read or a sync; on a slow disk more do not help. */
const MAX_UNDER_WAY = 12
/** Of a turn. Then sockets have theirs: twelve batches of 1 MiB are 20 ms of copying into the page cache. */
const MAX_TURN_MS = 2

export class WriteCoalescer {
  readonly memory: UnwrittenMemory
  readonly place: WritePolicy
  readonly #commits: GroupCommit
  readonly #clock: Clock
  #underWay = 0
  #queued: CoalescedLog[] = []
  #waiting: CoalescedLog[] = []

  constructor(commits: GroupCommit, clock: Clock, options: WritePlaceOptions, memory: UnwrittenMemory = UNBOUNDED) {
    this.#commits = commits
    this.#clock = clock
    this.place = new WritePolicy(clock, options)
    this.memory = memory
  }

  /** The log calls this once a turn. */
  add(log: CoalescedLog): void {
    this.#waiting.push(log)
    if (this.#waiting.length === 1) this.#commits.writeFirst(this.#run)
  }

  readonly #run = (): void => {
    const logs = this.#waiting
    this.#waiting = []
    let nextTurn: CoalescedLog[] | null = null
    let count = 0
    const startMs = this.#clock.monotonic()
    for (let index = 0; index < logs.length; index++) {
      const log = logs[index]!
      // With this one, should it take as long as those before it.
      const spentMs = count === 0 ? 0 : ((this.#clock.monotonic() - startMs) * (count + 1)) / count
      if (spentMs <= MAX_TURN_MS) {
        log.writeTurn()
        count++
      } else {
        nextTurn ??= []
        nextTurn.push(log)
      }
    }
    if (nextTurn === null) return
    this.#waiting = nextTurn.concat(this.#waiting)
    this.#commits.writeFirst(this.#run)
  }

  /** It is started now, or when one of those under way has ended. */
  queue(log: CoalescedLog): void {
    if (this.#underWay < MAX_UNDER_WAY) this.#start(log)
    else this.#queued.push(log)
  }

  #start(log: CoalescedLog): void {
    this.#underWay++
    if (!log.startInPool()) this.#underWay--
  }

  /** What was started, whatever came of it. */
  wroteInPool(startMs: number, size: number): void {
    this.#underWay--
    this.place.wroteInPool(startMs, size)
    if (this.#queued.length === 0) return
    const queued = this.#queued
    let started = 0
    while (started < queued.length && this.#underWay < MAX_UNDER_WAY) this.#start(queued[started++]!)
    queued.splice(0, started)
  }
}
