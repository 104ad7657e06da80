// Coalesces appends into one write per segment and event-loop turn. Logs are written at the end of the turn, or in the
// next one if the time budget is spent; those that want an fsync join the group commit that begins then. Writes that go
// to the thread pool (write-policy.ts) are queued here.

import type { Host } from '../../../host/host.ts'
import type { Scheduler, Work } from '../../../host/scheduling/scheduler.ts'
import type { GroupCommit } from './group-commit.ts'
import { WritePolicy, type WritePolicyOptions } from './write-policy.ts'

export interface CoalescedLog {
  writeTurn(): void
  /** Returns false if no write was started. Otherwise the log calls `wroteInPool` when the write completes. */
  startInPool(): boolean
}

/** Limits the bytes that are appended but not written, by backpressure on producers. */
export interface UnwrittenMemory {
  chargeUnwritten(size: number): void
  releaseUnwritten(size: number): void
}

export const UNBOUNDED: UnwrittenMemory = { chargeUnwritten: () => {}, releaseUnwritten: () => {} }

/** Concurrent pool writes. Each holds a file and a thread that reads and fsyncs need; more do not help a slow disk. */
const MAX_IN_FLIGHT = 12
/** Writes outrank the requests that cause them, but not without limit: copying twelve 1 MiB batches takes 20 ms. */
const WRITING: Work = { priority: 'cluster', name: 'writing logs' }

export class WriteCoalescer {
  readonly memory: UnwrittenMemory
  readonly policy: WritePolicy
  /**
   * The latest write of deferred bytes that nobody waits for. Only one is in flight: logs that share their producers
   * fill up together, and the journal would wait behind all their writes, while the device would be idle in between.
   */
  step: { readonly isWriting: boolean } | null = null
  readonly #commits: GroupCommit
  readonly #scheduler: Scheduler
  #isPosted = false
  #inFlight = 0
  #queued: CoalescedLog[] = []
  #waiting: CoalescedLog[] = []
  #busyLogCount = 1

  constructor(
    commits: GroupCommit,
    { clock, timers }: Pick<Host, 'clock' | 'timers'>,
    options: WritePolicyOptions,
    memory: UnwrittenMemory = UNBOUNDED,
  ) {
    this.#commits = commits
    this.#scheduler = timers.scheduler
    this.policy = new WritePolicy(clock, options)
    this.memory = memory
  }

  /** How many logs the latest turns have written. It falls gradually, so that one quiet turn changes little. */
  get busyLogCount(): number {
    return this.#busyLogCount
  }

  /** A log calls this at most once per turn. */
  add(log: CoalescedLog): void {
    this.#waiting.push(log)
    if (this.#waiting.length === 1) this.#commits.writeFirst(this.#run)
  }

  readonly #run = (): void => {
    const logs = this.#waiting
    this.#waiting = []
    this.#busyLogCount = Math.max(logs.length, Math.floor((this.#busyLogCount * 3) / 4))
    let count = 0
    while (count < logs.length && (!this.#scheduler.isOver(WRITING) || count === 0)) logs[count++]!.writeTurn()
    if (count === logs.length) return
    this.#waiting = logs.slice(count).concat(this.#waiting)
    if (this.#isPosted) return
    this.#isPosted = true
    this.#scheduler.post(WRITING, () => {
      this.#isPosted = false
      this.#run()
    })
  }

  /** Starts the log's pool write immediately, or when one in flight has completed. */
  queue(log: CoalescedLog): void {
    if (this.#inFlight < MAX_IN_FLIGHT) this.#start(log)
    else this.#queued.push(log)
  }

  #start(log: CoalescedLog): void {
    this.#inFlight++
    if (!log.startInPool()) this.#inFlight--
  }

  /** A pool write has completed or failed. */
  wroteInPool(startMs: number, size: number): void {
    this.#inFlight--
    this.policy.wroteInPool(startMs, size)
    if (this.#queued.length === 0) return
    const queued = this.#queued
    let started = 0
    while (started < queued.length && this.#inFlight < MAX_IN_FLIGHT) this.#start(queued[started++]!)
    queued.splice(0, started)
  }
}
