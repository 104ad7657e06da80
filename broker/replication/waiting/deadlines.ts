// Timeouts of waiting requests: long polls, and produce requests that wait for the disk.
//
//   500 ms  ● ─ ● ─ ●        a list for each delay: what is added later is due later, so that adding, taking away and
//   30 s    ● ─ ●            finding the next one are steps at its ends
//
// Nearly all deadlines are removed long before they are due. Each list therefore has one timer, set for its head at the
// time, which may fire with nothing to do; no timer is created and cancelled per request. A deadline never fires early,
// and is only as late as the host's timers.

import type { Clock, Timer, Timers } from '../../../host/host.ts'

/** The number of lists up to which empty ones are kept with their timer. Clients choose the delays. */
const MAX_LISTS = 64

/** A node of a linked list. Waiting requests extend this class. */
export abstract class Deadline {
  /** Only Deadlines uses the fields of this class. */
  list: DeadlineList | null = null
  earlier: Deadline | null = null
  later: Deadline | null = null
  dueMs = 0

  /** Called when the deadline has passed and has been removed from its list. */
  abstract onDue(): void
}

interface DeadlineList {
  readonly delayMs: number
  first: Deadline | null
  last: Deadline | null
  timer: Timer | null
}

export class Deadlines {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #lists = new Map<number, DeadlineList>()

  constructor(host: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = host.clock
    this.#timers = host.timers
  }

  /** Monotonic. */
  get nowMs(): number {
    return this.#clock.monotonic()
  }

  /** `onDue` is called once, `delayMs` from now, unless it is removed before. */
  add(deadline: Deadline, delayMs: number): void {
    if (deadline.list !== null) throw new Error(`assertion: a deadline in ${delayMs} ms already has one`)
    const list = this.#list(Math.max(0, delayMs))
    deadline.list = list
    deadline.dueMs = this.#clock.monotonic() + list.delayMs
    deadline.earlier = list.last
    if (list.last === null) list.first = deadline
    else list.last.later = deadline
    list.last = deadline
    if (list.timer === null) this.#arm(list, list.delayMs)
  }

  /** Does nothing if the deadline is not scheduled. */
  remove(deadline: Deadline): void {
    const { list } = deadline
    if (list === null) return
    unlink(list, deadline)
    if (list.first === null && this.#lists.size > MAX_LISTS) {
      list.timer?.cancel()
      this.#lists.delete(list.delayMs)
    }
  }

  #list(delayMs: number): DeadlineList {
    let list = this.#lists.get(delayMs)
    if (list === undefined) {
      list = { delayMs, first: null, last: null, timer: null }
      this.#lists.set(delayMs, list)
    }
    return list
  }

  #arm(list: DeadlineList, delayMs: number): void {
    list.timer = this.#timers.after(delayMs, () => this.#run(list))
  }

  #run(list: DeadlineList): void {
    list.timer = null
    const now = this.#clock.monotonic()
    try {
      for (let first = list.first; first !== null && first.dueMs <= now; first = list.first) {
        unlink(list, first)
        first.onDue()
      }
    } finally {
      // An `onDue` callback may have added a deadline to this list again.
      if (list.first === null) this.#forget(list)
      else if (list.timer === null) this.#arm(list, list.first.dueMs - now)
    }
  }

  #forget(list: DeadlineList): void {
    list.timer?.cancel()
    this.#lists.delete(list.delayMs)
  }
}

function unlink(list: DeadlineList, deadline: Deadline): void {
  const { earlier, later } = deadline
  if (earlier === null) list.first = later
  else earlier.later = later
  if (later === null) list.last = earlier
  else later.earlier = earlier
  deadline.list = null
  deadline.earlier = null
  deadline.later = null
}
