// The requests of one connection, in order of arrival. Each has a slot from its arrival until its response is sent:
//
//   #first ──► responded? ──► … ──► #lastStarted ──► #waiting ──► … ──► #last
//   │◄────────────────── dispatched ──────────►│     │◄─ frame retained ─►│
//
// As in Apache Kafka, the requests of a connection are handled one after another. Only a request that may overlap its
// predecessors (Produce behind Produce) starts while they still wait for the disk. The slots are the nodes of the list,
// so queueing allocates nothing.

import { release } from '../../host/memory/slab.ts'
import type { MemoryBudget } from './memory-budget.ts'
import type { Slot } from './slot.ts'

/** A connection with this many requests that await a response is not read from. */
const MAX_PENDING_REQUESTS = 256
/**
 * Nor is a connection whose Produce requests that await a response have this many bytes, because other producers of the
 * partition wait behind those. Java's five requests of 1 MiB fit.
 */
export const MAX_OVERLAP_SIZE = 8 * 1024 * 1024

export class RequestQueue {
  #first: Slot | null = null
  #last: Slot | null = null
  /** The last dispatched request, until its response is sent. It decides whether the next one may start. */
  #lastStarted: Slot | null = null
  #waiting: Slot | null = null
  #count = 0
  #waitingSize = 0
  /** Bytes in the frames of the requests that may overlap, dispatched or not. */
  #overlapSize = 0

  get isEmpty(): boolean {
    return this.#first === null
  }

  get isFull(): boolean {
    return this.#count >= MAX_PENDING_REQUESTS || this.isOverlapFull
  }

  get isOverlapFull(): boolean {
    return this.#overlapSize >= MAX_OVERLAP_SIZE
  }

  /** True while a dispatched request has no response yet, or its response is not sent. */
  get hasInFlight(): boolean {
    return this.#first !== null && this.#first !== this.#waiting
  }

  /** The first request that is not dispatched. */
  get nextWaiting(): Slot | null {
    return this.#waiting
  }

  /** Bytes in the frames of the requests that are not dispatched. */
  get waitingSize(): number {
    return this.#waitingSize
  }

  /** Bytes in the frames that may still take memory. */
  get size(): number {
    return Math.max(this.#waitingSize, this.#overlapSize)
  }

  /** The caller follows this with `markStarted` or `markWaiting`. */
  add(slot: Slot): void {
    if (this.#last === null) {
      this.#first = slot
      slot.markHead()
    } else this.#last.next = slot
    this.#last = slot
    this.#count++
    if (slot.overlaps) this.#overlapSize += slot.frameSize
  }

  /** Whether the requests in flight let this one start. */
  allowsStart(slot: Slot): boolean {
    const last = this.#lastStarted
    return last === null || (last.overlaps && slot.overlaps)
  }

  markWaiting(slot: Slot): void {
    this.#waiting ??= slot
    this.#waitingSize += slot.frameSize
  }

  /** `slot` is `nextWaiting`, or was just added while no request waits. */
  markStarted(slot: Slot): void {
    if (slot === this.#waiting) {
      this.#waiting = slot.next
      this.#waitingSize -= slot.frameSize
    }
    this.#lastStarted = slot
  }

  /** Removes and returns the oldest request if it has its response. */
  shiftResponded(): Slot | null {
    const slot = this.#first
    if (slot === null || !slot.hasResponded) return null
    this.#first = slot.next
    if (slot.next === null) this.#last = null
    else slot.next.markHead()
    if (slot === this.#lastStarted) this.#lastStarted = null
    this.#count--
    if (slot.overlaps) this.#overlapSize -= slot.frameSize
    return slot
  }

  /** Releases the waiting frames, also from `budget`, and the unsent responses. Requests in flight run to their end. */
  clear(budget: MemoryBudget): void {
    for (let slot = this.#first; slot !== null; slot = slot.next) {
      if (slot.isWaiting) {
        release(slot.takeFrame())
        budget.release(slot.frameSize)
      } else {
        slot.dropResponse()
        slot.markHead()
      }
    }
    this.#first = null
    this.#last = null
    this.#lastStarted = null
    this.#waiting = null
    this.#waitingSize = 0
    this.#overlapSize = 0
    this.#count = 0
  }
}
