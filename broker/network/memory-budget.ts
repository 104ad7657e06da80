// Bounds the memory of data in transit, over all connections. One budget covers requests (Kafka:
// queued.max.request.bytes); another covers responses that are being read from disk or wait for a slow peer.
//
//   requests   bytes arrive ──► frame ──► dispatched; produced batches: appended ──► written
//              └────────────── charged ───────────┘                      └─ charged ───┘
//
// Bytes are charged as they arrive, so a frame that is announced and never sent costs nothing. When the budget is
// exhausted, connections stop reading and queue here; as memory is freed, enough of them resume to fill it. When only
// partial frames hold the memory, they could wait for each other forever. Then a few privileged ones read on until
// their frames are complete: more than one, since each is limited by its client's network. If the deadlock persists,
// the frames that lack the most bytes are evicted, as they are the least likely to be completed.

export interface BudgetWaiter {
  /** A frame is partly received, so only further reading can free its memory. */
  readonly isMidFrame: boolean
  /** Bytes missing from that frame. */
  readonly missingSize: number
  /** Memory is available, and the waiter may resume reading. */
  onRoom(): void
  /** The waiter must drop its partial frame and release that memory at once. */
  evict(): void
}

const MAX_PRIVILEGED = 8
/** Several privileged waiters together may lack this share of the limit, by which they then exceed it. */
const MAX_PRIVILEGED_SHARE = 0.5
/** A release of this share of the limit means that a large frame was completed, which counts as progress. */
const PROGRESS_SHARE = 1 / 16
/** The most that one read receives. */
const READ_SIZE = 1024 * 1024

/** Responses may exceed the limit by this share, so that consumers that read do not wait for those that do not. */
const OVERDRAFT = 0.25
/** The overdraft of one response: the largest batch that a topic accepts by default. */
const OVERDRAFT_SIZE = 1024 * 1024
/** One response gets at most this share of the free memory, so that a few cannot take all of it. */
const MAX_SHARE = 0.25

export class MemoryBudget {
  readonly limit: number
  readonly #later: (run: () => void) => void
  #used = 0
  /**
   * The part of #used that is freed without any client's help: batches that are appended but not written, large
   * requests that wait to start, and batches that wait for their transaction coordinator.
   */
  #transientSize = 0
  readonly #waiting = new Set<BudgetWaiter>()
  /** Waiters that may read although the budget is exhausted. */
  readonly #privileged = new Set<BudgetWaiter>()
  #wakeIsDue = false
  /** The budget has been stuck ever since the last `breakDeadlock`. */
  #wasStuck = false

  /** `later` runs a callback after this event-loop iteration's reads, when the free memory is known. */
  constructor(limit: number, later: (run: () => void) => void = (run) => run()) {
    this.limit = limit
    this.#later = later
  }

  /** Bytes charged. */
  get used(): number {
    return this.#used
  }

  get isExhausted(): boolean {
    return this.#used >= this.limit
  }

  /** The overdraft is used up too, and `grant` returns 0. */
  get isOverdrawn(): boolean {
    return this.#used >= this.limit * (1 + OVERDRAFT)
  }

  /** Only partial frames hold the memory, so it is freed only if clients send more. */
  get isStuck(): boolean {
    return this.isExhausted && this.#transientSize === 0
  }

  /** Always succeeds, so the use may exceed the limit by one read per connection. */
  charge(size: number): void {
    this.#used += size
  }

  /** Charges a share of the free memory, at most `wanted`, and returns the amount; 0 if the budget is overdrawn. */
  grant(wanted: number): number {
    if (this.isOverdrawn) return 0
    const share = Math.floor((this.limit - this.#used) * MAX_SHARE)
    const granted = Math.min(wanted, Math.max(share, OVERDRAFT_SIZE))
    this.#used += granted
    return granted
  }

  release(size: number): void {
    this.#used -= size
    if (size >= this.limit * PROGRESS_SHARE) this.#wasStuck = false
    this.#wake()
  }

  /** For storage: charges bytes that are appended but not written. */
  chargeUnwritten(size: number): void {
    this.#used += size
    this.markTransient(size)
  }

  releaseUnwritten(size: number): void {
    this.#transientSize -= size
    this.release(size)
  }

  /** Marks charged bytes that the broker will free by itself, without waiting for any client. */
  markTransient(size: number): void {
    this.#transientSize += size
    this.#wasStuck = false
  }

  /** Reverses `markTransient`. The bytes stay charged. */
  unmarkTransient(size: number): void {
    this.#transientSize -= size
    this.#wake()
  }

  /** Calls `waiter.onRoom` once when memory is available; at once for a privileged waiter with a partial frame. */
  wait(waiter: BudgetWaiter): void {
    if (this.#privileged.has(waiter)) {
      if (waiter.isMidFrame) {
        waiter.onRoom()
        return
      }
      this.#privileged.delete(waiter)
    }
    this.#waiting.add(waiter)
    this.#wake()
  }

  forget(waiter: BudgetWaiter): void {
    this.#waiting.delete(waiter)
    this.#privileged.delete(waiter)
    this.#wake()
  }

  /** Call about once per second. Evicts partial frames if the budget has been stuck since the last call. */
  breakDeadlock(): void {
    const wasStuck = this.#wasStuck
    this.#wasStuck = this.isStuck
    if (!wasStuck || !this.isStuck) return
    const partial = [...this.#waiting].filter(({ isMidFrame }) => isMidFrame)
    partial.sort((a, b) => b.missingSize - a.missingSize)
    for (const waiter of partial) {
      // Frames that one more read cannot complete are evicted down to half the limit; others only down to the limit.
      const isEnough = waiter.missingSize > READ_SIZE ? this.#used * 2 <= this.limit : !this.isExhausted
      if (isEnough) return
      waiter.evict()
    }
  }

  #wake(): void {
    // This runs for every response, and there is rarely a waiter.
    if (this.#waiting.size === 0 && this.#privileged.size === 0) return
    if (!this.isExhausted) this.#wakeLater()
    else if (this.#transientSize === 0) this.#privilege()
  }

  #wakeLater(): void {
    this.#privileged.clear()
    if (this.#wakeIsDue) return
    this.#wakeIsDue = true
    this.#later(this.#wakeSome)
  }

  /** Wakes as many waiters as could fill the free memory, and the next ones after those have read. */
  readonly #wakeSome = (): void => {
    this.#wakeIsDue = false
    for (let room = this.limit - this.#used; room > 0 && this.#waiting.size > 0; room -= READ_SIZE) {
      const [waiter] = this.#waiting
      if (waiter === undefined) break
      this.#waiting.delete(waiter)
      waiter.onRoom()
    }
    this.#wake()
  }

  #privilege(): void {
    let missingSize = 0
    for (const waiter of this.#privileged) {
      if (waiter.isMidFrame) missingSize += waiter.missingSize
      else this.#privileged.delete(waiter)
    }
    for (const waiter of this.#waiting) {
      if (this.#privileged.size >= MAX_PRIVILEGED) return
      if (!waiter.isMidFrame) continue
      const isTooMuch = missingSize + waiter.missingSize > this.limit * MAX_PRIVILEGED_SHARE
      if (isTooMuch && this.#privileged.size > 0) continue
      missingSize += waiter.missingSize
      this.#waiting.delete(waiter)
      this.#privileged.add(waiter)
      waiter.onRoom()
    }
  }
}
