// Shares the node's thread. Requests start at once until they have used a slice of one turn of the event loop. The
// rest wait for later turns, in which projects alternate, and so do the users of a project. A busy client thus gets
// all the time that nobody else wants, but delays others, and the Kafka listeners, by about one slice only.
//
// Light requests, which move a few small messages, start in groups. The requests of a group advance together from one
// `await` to the next, so they share their writes, and each step runs many times in a row, which takes far less time.

import type { Host } from '../../host/host.ts'
import type { Holder } from './pool.ts'

const SLICE_MS = 10
/** What a request does after its first wait is not measured, so the number of starts in a turn is bounded too. */
const MAX_STARTS_PER_TURN = 128
/** The clock is read only between groups, so a group should take less than a slice. */
const MAX_GROUP_LENGTH = 16
/** If a group takes longer than this for each request, no request of its users is light for a multiple of its time. */
const MAX_LIGHT_MS = 3
const HEAVY_FACTOR = 10
/** After a large response, no request of its user is light for this long. */
const HEAVY_MS = 60_000

type SchedulerHost = Pick<Host, 'clock' | 'timers' | 'offload'>

interface Waiting {
  readonly user: string
  readonly isSmall: boolean
  readonly start: () => void
}

export class Scheduler {
  readonly #host: SchedulerHost
  /** By project and user, each in the order of their turns. The pool of requests bounds it. */
  readonly #waiting = new Map<string, Map<string, Waiting[]>>()
  #waitingCount = 0
  /** By user, on the monotonic clock. The cost of a receive is not known in advance, so the earlier ones decide. */
  readonly #heavyUntilMs = new Map<string, number>()
  /** The group that was started last, until its time is measured. */
  #group: { readonly users: string[]; readonly startMs: number } | null = null
  #gathered: Promise<void> | null = null
  #isDraining = false
  /** For the requests that arrive in this turn. */
  #takeStart: (() => boolean) | null = null

  constructor(host: SchedulerHost) {
    this.#host = host
  }

  /** Resolves at the end of the turn, for all its callers at once. They must then call `enqueue` instead of `enter`. */
  gather(): Promise<void> {
    this.#gathered ??= new Promise((resolve) => {
      this.#host.timers.endOfTurn(() => {
        this.#gathered = null
        resolve()
      })
    })
    return this.#gathered
  }

  /** null if the request may start now. */
  enter(holder: Holder): Promise<void> | null {
    if (this.#takeStart === null) {
      this.#takeStart = this.#newSlice()
      this.#host.timers.endOfTurn(() => {
        this.#takeStart = null
      })
    }
    return !this.#isDraining && this.#takeStart() ? null : this.enqueue(holder, false)
  }

  /** Resolves when the request may start. A small one is light unless its user's requests have proved heavy. */
  enqueue({ user, project }: Holder, isSmall: boolean): Promise<void> {
    const users = this.#waiting.get(project) ?? new Map<string, Waiting[]>()
    const queue = users.get(user) ?? []
    this.#waiting.set(project, users.set(user, queue))
    this.#waitingCount++
    const started = new Promise<void>((start) => queue.push({ user, isSmall, start }))
    if (!this.#isDraining) void this.#drain()
    return started
  }

  /** The user's requests start alone for this long. */
  markHeavy(user: string, durationMs = HEAVY_MS): void {
    const untilMs = this.#host.clock.monotonic() + durationMs
    this.#heavyUntilMs.set(user, Math.max(untilMs, this.#heavyUntilMs.get(user) ?? 0))
  }

  /** Returns whether one more request may start. The slice begins with the first, which always may. */
  #newSlice(): () => boolean {
    const { clock } = this.#host
    let count = 0
    let endMs = 0
    return () => {
      if (count === 0) endMs = clock.monotonic() + SLICE_MS
      return ++count === 1 || (count <= MAX_STARTS_PER_TURN && clock.monotonic() < endMs)
    }
  }

  #drain(): Promise<void> {
    this.#isDraining = true
    const inTurns = async (nextTurn: () => Promise<void>) => {
      while (this.#waitingCount > 0) {
        const takeStart = this.#newSlice()
        const nowMs = this.#host.clock.monotonic()
        for (const [user, untilMs] of this.#heavyUntilMs) if (untilMs <= nowMs) this.#heavyUntilMs.delete(user)
        // Each group has a callback of its own in the next turn, so it has run when the clock is read again.
        const start = () => nextTurn().then(() => this.#startGroup(takeStart))
        const starts = Array.from({ length: Math.min(this.#waitingCount, MAX_STARTS_PER_TURN) }, start)
        await Promise.all([...starts, nextTurn().then(() => this.#measureGroup())])
      }
      this.#isDraining = false
    }
    return this.#host.offload(inTurns, () => {
      while (this.#waitingCount > 0) this.#startNext()
      this.#isDraining = false
    })
  }

  /** A request that is not light ends its group. */
  #startGroup(takeStart: () => boolean): void {
    this.#measureGroup()
    while (this.#waitingCount > 0 && takeStart()) {
      const { user, isSmall } = this.#startNext()
      this.#group ??= { users: [], startMs: this.#host.clock.monotonic() }
      if (this.#group.users.push(user) === MAX_GROUP_LENGTH || !isSmall || this.#heavyUntilMs.has(user)) return
    }
  }

  #measureGroup(): void {
    if (this.#group === null) return
    const { users, startMs } = this.#group
    this.#group = null
    const tookMs = this.#host.clock.monotonic() - startMs
    if (tookMs > users.length * MAX_LIGHT_MS) for (const user of users) this.markHeavy(user, tookMs * HEAVY_FACTOR)
  }

  #startNext(): Waiting {
    const [project, users] = this.#waiting.entries().next().value!
    const [user, queue] = users.entries().next().value!
    const next = queue.shift()!
    next.start()
    this.#waitingCount--
    users.delete(user)
    if (queue.length > 0) users.set(user, queue)
    this.#waiting.delete(project)
    if (users.size > 0) this.#waiting.set(project, users)
    return next
  }
}
