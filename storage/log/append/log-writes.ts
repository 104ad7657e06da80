// Writes a log's appends to its file once per event-loop turn, either on the event loop or in the thread pool.
//
//   turn 1   append append ──► in the loop: written
//   turn 2   append append ──► in the loop: 30 ms, and again: the kernel makes writers wait for the device. Written
//   turn 3   append ─────────► in the pool ─────────────────────┐
//   turn 4                     append append: collect behind it │
//                                                               └► written; then, in turn, what has collected
//
// A copy into the page cache takes 0.35 ms per MiB while the kernel has room for dirty pages. The thread pool costs
// 0.15 to 0.2 s/GB more, measured with batches of 16 KiB and 1 MiB: the bytes are in the other core's cache, and two
// threads must be woken. So the event loop writes until its writes block on the device; then the pool writes for as
// long as its writes block too (WriteCoalescer). The log does not limit what accumulates meanwhile: each byte is
// charged to the broker's memory budget until it is written, and producers are not read from while the budget is
// exhausted.
//
// A log has one write in flight at a time, so its file grows in order, and a rolled segment is written completely
// before the next. A caller that needs the file complete at once (a search by time, a close) writes the same bytes to
// the same position itself, which supersedes the write in the pool. What the pool may still write cannot be truncated:
// a truncation waits or is refused, and a rollback only hides the records until the write completes.
//
// A busy log whose appends wait for the journal or an fsync defers its writes. The thread pool writes them whether or
// not the device is slow, a step at a time (storage/segment/deferred-writer.ts), because the event loop's time bounds a
// busy broker. The event loop writes what is too little for a step after MAX_DEFERRAL_MS.
//
// The event loop makes no write that could wait for a read. The thread pool first reads the last page of a log that has
// been idle (storage/limits/last-page-reads.ts), and it writes a file that it is reading, because XFS locks that file.
// Appends that can use the journal are deferred meanwhile, so their commit does not wait either.

import type { CoalescedLog, WriteCoalescer } from '../../durability/commit/write-coalescer.ts'
import type { LocalLog } from '../local-log.ts'

/** Also the longest pause between the writes of a log that counts as busy. */
const MAX_DEFERRAL_MS = 100
/** A write that nobody waits for starts at this many blocks, 512 KiB. Smaller ones cost more CPU time. */
const STEP_BLOCK_COUNT = 128
/** Overdue bytes go to the thread pool from this many blocks on, 128 KiB. */
const OVERDUE_BLOCK_COUNT = 32

export interface WrittenLog {
  /** The log is neither closed nor offline, and no rollback is pending. */
  readonly isWritable: boolean
  /** Nobody waits for the unwritten records until they are durable, and the disk will have room for them. */
  mayDefer(nowMs: number): boolean
  /** writtenEndOffset or undeferredEndOffset has moved. */
  written(): void
  /** Rolls the log back to writtenEndOffset. */
  writeFailed(cause: unknown): void
}

export class LogWrites implements CoalescedLog {
  readonly #writer: WriteCoalescer
  readonly #local: LocalLog
  readonly #log: WrittenLog
  #isScheduled = false
  /** The log is waiting for a free slot in the thread pool. */
  #isQueued = false
  /** A write outside `writeTurn` has completed, and the listener has not been notified yet. */
  #hasCompleted = false
  /** When the write in the thread pool started. */
  #startMs = 0
  #startedSize = 0
  /** Bytes currently charged to the memory budget. */
  #chargedSize = 0
  /** Until this monotonic time the log counts as busy. */
  #busyUntilMs = 0
  /** `timed`: a timer will make it `due`, and the next turn then writes what is deferred. */
  #deferral: 'none' | 'timed' | 'due' = 'none'
  /** The end position of the bytes that were deferred when the timer was set. */
  #timedEnd = 0
  #awaitsDeferred = false
  #awaitsRead = false

  constructor(writer: WriteCoalescer, local: LocalLog, log: WrittenLog) {
    this.#writer = writer
    this.#local = local
    this.#log = log
  }

  /** A write is scheduled for the end of this turn, or of one soon after. */
  get isScheduled(): boolean {
    return this.#isScheduled
  }

  /** Called after each append. */
  schedule(): void {
    this.#charge(this.#local.unwrittenSize)
    this.#writeAtEndOfTurn()
  }

  #writeAtEndOfTurn(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#writer.add(this)
  }

  /** Called by the WriteCoalescer at the end of the turn. */
  writeTurn(): void {
    this.#isScheduled = false
    const hasCompleted = this.#hasCompleted
    this.#hasCompleted = false
    if (!this.#log.isWritable) {
      this.#charge(0)
      return
    }
    if (hasCompleted) {
      this.#log.written()
      if (!this.#local.hasUnwritten) {
        this.#charge(0)
        return
      }
    }
    try {
      if (!this.#write()) return
    } catch (error) {
      this.#failed(error)
      return
    }
    this.#charge(0)
    this.#log.written()
  }

  /** Returns false if the bytes stay unwritten until the thread pool has done its work. Throws DiskError. */
  #write(): boolean {
    const local = this.#local
    const nowMs = this.#writer.policy.now()
    if (this.#waitsForRead(nowMs)) return !this.#isQueued && this.#log.mayDefer(nowMs) && local.defer(nowMs)
    const { output } = local.writing
    // A write of deferred bytes does not block the event loop, however slow the disk is.
    const defersFirst = !this.#isQueued && (local.expectsPool || output.isBeingRead)
    if (defersFirst && this.#defer(nowMs)) return true
    if (this.#isLeftToPool()) return false
    if (!defersFirst && this.#defer(nowMs)) return true
    if (output.isBeingRead) output.startInPool(0)
    if (this.#waitsForDeferred()) return false
    if (this.#deferral === 'due') this.#deferral = 'none'
    local.write()
    this.#writer.policy.wroteInLoop(nowMs)
    return true
  }

  /** Whether the thread pool is reading the pages that the write continues. The log then gets another turn after it. */
  #waitsForRead(nowMs: number): boolean {
    if (!this.#local.needsRead(nowMs)) return false
    if (this.#awaitsRead) return true
    this.#awaitsRead = true
    this.#local.readLastPages(() => {
      this.#awaitsRead = false
      this.#writeAtEndOfTurn()
    })
    return true
  }

  /** Returns false if the unwritten and the deferred bytes must be written now. Throws DiskError. */
  #defer(nowMs: number): boolean {
    const local = this.#local
    const { output } = local.writing
    const isBusy = nowMs < this.#busyUntilMs || output.isBeingRead
    this.#busyUntilMs = Math.floor(nowMs) + MAX_DEFERRAL_MS
    if (!isBusy || !this.#log.mayDefer(nowMs)) return false
    if (this.#deferral === 'due') {
      const isOverdue = output.deferred !== null && output.deferred.position < this.#timedEnd
      if (isOverdue && !output.writer?.isWriting && !output.startInPool(OVERDUE_BLOCK_COUNT)) return false
      this.#deferral = 'none'
    }
    // The step starts before the new bytes count as written, so that an error rolls them back.
    if (!this.#writer.step?.isWriting && output.startInPool(STEP_BLOCK_COUNT)) this.#writer.step = output.writer
    if (local.hasUnwritten ? !local.defer(nowMs) : output.deferred === null) return false
    if (this.#deferral === 'none') this.#writeDeferredLater()
    return true
  }

  /** Whether a write of deferred bytes is in flight. The log then gets another turn after it. */
  #waitsForDeferred(): boolean {
    const { writer } = this.#local.writing.output
    if (!writer?.isWriting) return false
    if (this.#awaitsDeferred) return true
    this.#awaitsDeferred = true
    writer.afterWrite(() => {
      this.#awaitsDeferred = false
      this.#writeAtEndOfTurn()
    })
    return true
  }

  #writeDeferredLater(): void {
    this.#deferral = 'timed'
    this.#timedEnd = this.#local.writing.writtenSize
    this.#local.environment.host.timers.after(MAX_DEFERRAL_MS, () => {
      this.#deferral = 'due'
      this.#writeAtEndOfTurn()
    })
  }

  /** Whether the thread pool writes the pending bytes, now or after its current write. */
  #isLeftToPool(): boolean {
    const { isWriting, unwrittenSize, writing } = this.#local
    if (unwrittenSize === 0) return false
    if (this.#waitsForDeferred() || isWriting || this.#isQueued) return true
    if (this.#local.spendsReserve) return false
    if (!writing.output.isBeingRead && !this.#writer.policy.isPool(unwrittenSize)) return false
    this.#isQueued = true
    this.#writer.queue(this)
    return true
  }

  /** Called by the WriteCoalescer. Returns false if there is nothing left to write, or the write cannot start. */
  startInPool(): boolean {
    this.#isQueued = false
    if (!this.#log.isWritable) {
      this.#charge(0)
      return false
    }
    const { isWriting, unwrittenSize } = this.#local
    this.#charge(unwrittenSize)
    if (this.#waitsForDeferred() || isWriting) return false
    if (unwrittenSize === 0) {
      // A caller that needed the file complete has written the bytes while they were queued.
      this.#notifyAtEndOfTurn()
      return false
    }
    this.#startMs = this.#writer.policy.now()
    try {
      this.#startedSize = this.#local.startWrite((error) => this.#completed(error))
      return this.#startedSize > 0
    } catch (error) {
      this.#failed(error)
      return false
    }
  }

  #completed(error: Error | null): void {
    this.#writer.wroteInPool(this.#startMs, this.#startedSize)
    if (error !== null) {
      if (this.#log.isWritable) this.#failed(error)
      else this.#charge(0)
      return
    }
    this.#charge(this.#local.unwrittenSize)
    this.#notifyAtEndOfTurn()
  }

  /** Deferred, so that the responses which the write completes are sent together. */
  #notifyAtEndOfTurn(): void {
    this.#hasCompleted = true
    this.#writeAtEndOfTurn()
  }

  /** The unwritten records are rolled back, now or soon. */
  #failed(error: unknown): void {
    this.#charge(0)
    this.#log.writeFailed(error)
    if (this.#local.writing.hasDeferred && this.#deferral !== 'timed') this.#writeDeferredLater()
  }

  #charge(size: number): void {
    const more = size - this.#chargedSize
    if (more === 0) return
    this.#chargedSize = size
    if (more > 0) this.#writer.memory.chargeUnwritten(more)
    else this.#writer.memory.releaseUnwritten(-more)
  }
}
