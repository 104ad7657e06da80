// Admission of requests of a megabyte or more, other than Produce. These usually list hundreds of thousands of names.
// Decoded, they take several times their size, and their responses are as large again. So one is started per event-loop
// iteration, which lets other clients run in between, and only while there is memory for responses. Without this, eight
// concurrent DeleteTopics requests of 89 MiB with unknown names take 2.2 GiB, 0.8 GiB of it in unsent responses.
//
// Slow clients can occupy the response memory indefinitely, since whatever one frees is taken by another. In that case
// the next request starts after a second, provided that its response keeps the use within 1.5 times the budget.
//
// Only starts are queued here. A request does not wait for the previous response, because a large JoinGroup may get its
// response only after other members have joined.

import type { Timer, Timers } from '../../host/host.ts'
import type { BudgetWaiter, MemoryBudget } from './memory-budget.ts'

export const LARGE_REQUEST_SIZE = 1024 * 1024
const WORK = { priority: 'bulk', name: 'request of a megabyte or more' } as const
const MAX_WAIT_MS = 1_000
/** A request that has waited MAX_WAIT_MS may raise the response memory in use to this multiple of the budget. */
const MAX_USE_RATIO = 1.5

/** A connection whose next request is large. */
interface LargeRequestOwner {
  /** The request may start: `admits` returns true during this call. */
  flushPending(): void
}

export class LargeRequests {
  readonly #requests: MemoryBudget
  readonly #responses: MemoryBudget
  readonly #timers: Timers
  /** The waiting connections, with the sizes of their requests. */
  readonly #waiting = new Map<LargeRequestOwner, number>()
  /** The connection that is being admitted. */
  #next: LargeRequestOwner | null = null
  /** A request was started in this event-loop iteration, or the next one waits for memory. */
  #isBusy = false
  /** Limits the wait for memory. */
  #waitTimer: Timer | null = null

  constructor(requests: MemoryBudget, responses: MemoryBudget, timers: Timers) {
    this.#requests = requests
    this.#responses = responses
    this.#timers = timers
  }

  /** Whether the owner may start its request at once. If not, its `flushPending` is called when it may. */
  admits(owner: LargeRequestOwner, size: number): boolean {
    if (this.#next === owner) {
      this.#next = null
      return true
    }
    const isFree = !this.#isBusy && this.#waiting.size === 0 && !this.#responses.isExhausted
    if (!isFree && !this.#waiting.has(owner)) {
      this.#waiting.set(owner, size)
      this.#requests.markTransient(size)
    }
    if (!this.#isBusy) this.#startLater()
    return isFree
  }

  forget(owner: LargeRequestOwner): void {
    const size = this.#waiting.get(owner)
    if (size === undefined) return
    this.#waiting.delete(owner)
    this.#requests.unmarkTransient(size)
  }

  #startLater(): void {
    this.#isBusy = true
    this.#timers.scheduler.post(WORK, this.#startNext)
  }

  readonly #startNext = (): void => {
    this.#isBusy = false
    const [owner] = this.#waiting.keys()
    if (owner === undefined) return
    if (this.#responses.isExhausted) this.#awaitRoom()
    else this.#start(owner)
  }

  #start(owner: LargeRequestOwner): void {
    this.#startLater()
    this.#next = owner
    this.forget(owner)
    owner.flushPending()
    this.#next = null
  }

  #awaitRoom(): void {
    this.#isBusy = true
    this.#waitTimer = this.#timers.after(MAX_WAIT_MS, this.#onWaitTimeout)
    this.#responses.wait(this.#room)
  }

  readonly #onWaitTimeout = (): void => {
    this.#responses.forget(this.#room)
    this.#isBusy = false
    const [next] = this.#waiting
    if (next === undefined) return
    const [owner, size] = next
    if (this.#responses.used + size > MAX_USE_RATIO * this.#responses.limit) this.#awaitRoom()
    else this.#start(owner)
  }

  readonly #room: BudgetWaiter = {
    isMidFrame: false,
    missingSize: 0,
    onRoom: () => {
      this.#waitTimer?.cancel()
      this.#startLater()
    },
    evict() {},
  }
}
