// One fetch over several partitions: reads them (fetch-read.ts) and, when that brings too little, waits for more
// (Kafka: DelayedFetch in the fetch purgatory).
//
//   read all ──enough, an error, or no time to wait──▶ done
//      │                                                ▲
//      └──too little──▶ wait ──progress or time-out──▶ read again
//
// While a fetch waits, growth of a partition costs one subtraction (and a look at the last stable offset behind an open
// transaction), because every waiting consumer is notified of every batch. Once there is enough, it reads only the
// changed partitions, unless it had found some records before. It reads in a microtask, since one turn may write
// several partitions and one response should carry them all. A fetch that gets no memory waits as if there were no
// records, and responds with none when its time is up.
//
// The response takes over the records that it carries. Those of a read that brought too little, or of a cancelled
// fetch, are released here.

import { DiskError } from '../../../host/disk.ts'
import { queueMicrotask } from '../../../host/scheduling/microtask.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { ReadableLog } from '../../replication/partition.ts'
import { Deadline, type Deadlines } from '../../replication/waiting/deadlines.ts'
import type { FetchLimits, FetchMemory } from './fetch-limits.ts'
import { accessError, FetchRead, hasNewOffsets, orderAborts, progressOf } from './fetch-read.ts'
import { dropRecords, type FetchTarget, NO_RECORDS } from './fetch-target.ts'

const NONE: FetchTarget[] = []

/** Waiting fetches that now have enough to read. They read when the current callback has ended. */
let awake: DelayedFetch[] = []

function wake(fetch: DelayedFetch): void {
  if (awake.push(fetch) === 1) queueMicrotask(readAwake)
}

function readAwake(): void {
  const fetches = awake
  awake = []
  for (const fetch of fetches) fetch.onAwake()
}

export class DelayedFetch extends Deadline {
  readonly #targets: readonly FetchTarget[]
  readonly #limits: FetchLimits
  readonly #deadlines: Deadlines
  readonly #read: FetchRead
  readonly #done: () => void
  #hold: Promise<unknown> | null = null
  #waiting = false
  #hasWaited = false
  /** The fetch is in `awake`, so `onAwake` will be called. */
  #isAwake = false
  #isDone = false
  /** The wait is over: the fetch responds with whatever it finds. */
  #isTimeUp: boolean
  /** The targets that have changed during the wait. */
  #changed: FetchTarget[] = NONE
  /** During the wait: how many bytes more must become visible. */
  #missingSize = 0
  /** The sum of the size limits of the session's idle targets. */
  #idleSize = 0

  /** `done` is called once, when `targets` hold the results; it takes over their records. */
  constructor(
    targets: readonly FetchTarget[],
    limits: FetchLimits,
    deadlines: Deadlines,
    memory: FetchMemory,
    done: () => void,
  ) {
    super()
    this.#targets = targets
    this.#limits = limits
    this.#deadlines = deadlines
    this.#read = new FetchRead(limits, memory, deadlines, this)
    this.#done = done
    this.#isTimeUp = limits.maxWaitMs <= 0
  }

  /** To be called before `start`, which then reads nothing until the promise has resolved. */
  holdUntil(hold: Promise<unknown>): void {
    this.#hold = hold
  }

  /** To be called before `start`. The session has idle targets, for which the fetch waits without visiting them. */
  includeIdle(size: number): void {
    this.#idleSize = size
    this.#read.hasPartition = true
  }

  /** The session has appended a target that was idle to the fetch's targets. */
  onWoken(target: FetchTarget): void {
    this.#idleSize -= Math.max(0, target.maxSize)
    if (!this.#waiting) return
    this.#watch(target)
    this.onProgress(target)
  }

  start(): void {
    const hold = this.#hold
    this.#hold = null
    if (hold !== null) void hold.then(() => this.start())
    else if (!this.#isDone) this.#startRead(this.#targets)
  }

  /** The time of the reads that did not complete at once. */
  get diskMs(): number {
    return this.#read.diskMs
  }

  #startRead(targets: readonly FetchTarget[]): void {
    let wantedSize = this.#idleSize
    for (const target of this.#targets) wantedSize += Math.max(0, target.maxSize)
    this.#read.start(targets, wantedSize)
  }

  /** More is visible in a target's partition, or its role has changed. */
  onProgress(target: FetchTarget): void {
    const { partition } = target
    if (!this.#waiting || partition === null) return
    const progress = progressOf(partition, this.#limits.reader)
    this.#missingSize -= progress - target.seenProgress
    target.seenProgress = progress
    if (!target.hasChanged) {
      target.hasChanged = true
      if (this.#changed === NONE) this.#changed = [target]
      else this.#changed.push(target)
    }
    const isEnough =
      this.#missingSize <= 0 ||
      (target.isCold && partition.log.isLoaded(target.readOffset)) ||
      (this.#limits.readCommitted && hasSurfaced(target, partition.log)) ||
      hasNewOffsets(target, partition, this.#limits)
    if (this.#isAwake || (!isEnough && accessError(target, partition, this.#limits.reader) === ErrorCode.NONE)) return
    this.#isAwake = true
    wake(this)
  }

  /** For `readAwake` alone. The fetch may have timed out or been cancelled meanwhile. */
  onAwake(): void {
    if (this.#waiting && this.#isAwake) this.#readAgain()
  }

  override onDue(): void {
    this.#isTimeUp = true
    if (this.#waiting) this.#readAgain()
  }

  get partitionCount(): number {
    return this.#targets.length
  }

  /** As if the maximum wait were over. */
  respondEarly(): void {
    if (this.#isDone || this.#isTimeUp) return
    this.#deadlines.remove(this)
    this.onDue()
  }

  /** The connection is gone: no response is sent. */
  cancel(): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#endWait()
    this.#deadlines.remove(this)
    this.#read.cancel()
    this.#drop()
  }

  #readAgain(): void {
    const targets = this.#read.areAllEmpty ? this.#changed : this.#targets
    this.#endWait()
    this.#startRead(targets)
  }

  #drop(): void {
    for (const target of this.#targets) dropRecords(target)
  }

  /** For FetchRead alone. */
  onAllRead(): void {
    const read = this.#read
    const { maxWaitMs, remoteWaitMs = 0 } = this.#limits
    if (read.isLoading && read.totalSize === 0 && !this.#hasWaited && !read.isUrgent && remoteWaitMs > maxWaitMs) {
      this.#isTimeUp = false
      this.#deadlines.add(this, remoteWaitMs)
    }
    if (read.hasEnough || read.isUrgent || this.#isTimeUp || !read.hasPartition) this.#finish()
    else this.#wait()
  }

  #finish(): void {
    this.#isDone = true
    this.#deadlines.remove(this)
    if (this.#limits.readCommitted) for (const target of this.#targets) orderAborts(target)
    this.#done()
    // The response owns the records now.
    for (const target of this.#targets) target.records = NO_RECORDS
  }

  #wait(): void {
    this.#waiting = true
    this.#hasWaited = true
    this.#missingSize = Math.max(1, this.#limits.minSize) - this.#read.foundSize
    if (this.#read.totalSize > 0) this.#drop()
    if (this.list === null) this.#deadlines.add(this, this.#limits.maxWaitMs)
    for (const target of this.#targets) this.#watch(target)
    if (!this.#read.hasYielded) return
    // The fetch was not watching while an asynchronous read was under way.
    for (const target of this.#targets) {
      const { partition } = target
      if (partition === null) continue
      const hasGrown =
        progressOf(partition, this.#limits.reader) !== target.seenProgress ||
        hasNewOffsets(target, partition, this.#limits)
      if (hasGrown || target.isCold || accessError(target, partition, this.#limits.reader) !== ErrorCode.NONE)
        this.onProgress(target)
    }
  }

  #watch(target: FetchTarget): void {
    target.fetch = this
    target.partition?.watch(target, this.#limits.reader === 'follower')
  }

  #endWait(): void {
    if (!this.#waiting) return
    this.#waiting = false
    this.#isAwake = false
    for (const target of this.#changed) target.hasChanged = false
    this.#changed = NONE
    for (const target of this.#targets) {
      target.fetch = null
      target.partition?.unwatch(target, this.#limits.reader === 'follower')
    }
  }
}

/** Records below the high watermark were part of an open transaction, which has been decided. */
function hasSurfaced({ lastStableOffset, highWatermark }: FetchTarget, log: ReadableLog): boolean {
  try {
    return lastStableOffset < highWatermark && log.lastStableOffset > lastStableOffset
  } catch (error) {
    if (error instanceof DiskError) return true // reported by the read that follows
    throw error
  }
}
