// Orders the requests that wait for the node's thread. They start at once while the host's scheduler has time for them.
// The rest wait for its jobs, in which projects alternate, and so do the users of a project. A busy client thus gets
// all the time that nobody else wants, but delays others, and the Kafka listeners, by about one turn only.
//
// Light requests, which move a few small messages, start in groups. The requests of a group advance together from one
// `await` to the next, so they share their writes, and each step runs many times in a row, which takes far less time.

import type { Host } from '../../host/host.ts'
import { afterMicrotasks } from '../../host/scheduling/microtask.ts'
import type { Holder } from './pool.ts'

const WORK = { priority: 'request', name: 'HTTP request' } as const
/** What a request does after its first wait is not measured, so the number of starts in a turn is bounded too. */
const MAX_STARTS_PER_TURN = 128
/** The clock is read only between groups, so a group should take less than a turn. */
const MAX_GROUP_LENGTH = 16
/** If a group takes longer than this for each request, no request of its users is light for a multiple of its time. */
const MAX_LIGHT_MS = 3
const HEAVY_FACTOR = 10
/** After a large response, no request of its user is light for this long. */
const HEAVY_MS = 60_000

type SchedulerHost = Pick<Host, 'clock' | 'timers'>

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
  #gathered: Promise<void> | null = null
  #postedCount = 0
  /** The requests that have started in this turn. */
  #startCount = 0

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
    const mayStart = this.#waitingCount === 0 && !this.#host.timers.scheduler.isOver(WORK) && this.#takeStart()
    return mayStart ? null : this.enqueue(holder, false)
  }

  /** Resolves when the request may start. A small one is light unless its user's requests have proved heavy. */
  enqueue({ user, project }: Holder, isSmall: boolean): Promise<void> {
    const users = this.#waiting.get(project) ?? new Map<string, Waiting[]>()
    const queue = users.get(user) ?? []
    this.#waiting.set(project, users.set(user, queue))
    this.#waitingCount++
    const started = new Promise<void>((start) => queue.push({ user, isSmall, start }))
    this.#post()
    return started
  }

  /** The user's requests start alone for this long. */
  markHeavy(user: string, durationMs = HEAVY_MS): void {
    const untilMs = this.#host.clock.monotonic() + durationMs
    this.#heavyUntilMs.set(user, Math.max(untilMs, this.#heavyUntilMs.get(user) ?? 0))
  }

  /** Returns whether one more request may start in this turn. */
  #takeStart(): boolean {
    if (this.#startCount === 0) this.#host.timers.endOfTurn(() => this.#endTurn())
    return ++this.#startCount <= MAX_STARTS_PER_TURN
  }

  #endTurn(): void {
    this.#startCount = 0
    const nowMs = this.#host.clock.monotonic()
    for (const [user, untilMs] of this.#heavyUntilMs) if (untilMs <= nowMs) this.#heavyUntilMs.delete(user)
  }

  /** Each request may need a job of its own. */
  #post(): void {
    for (; this.#postedCount < Math.min(this.#waitingCount, MAX_STARTS_PER_TURN); this.#postedCount++) {
      this.#host.timers.scheduler.post(WORK, this.#startGroup)
    }
  }

  /** A request that is not light ends its group. */
  readonly #startGroup = (): void => {
    const users: string[] = []
    const startMs = this.#host.clock.monotonic()
    while (this.#waitingCount > 0 && this.#takeStart()) {
      const { user, isSmall } = this.#startNext()
      const isLight = isSmall && (this.#heavyUntilMs.get(user) ?? startMs) <= startMs
      if (users.push(user) === MAX_GROUP_LENGTH || !isLight) break
    }
    if (users.length > 0) afterMicrotasks(() => this.#measureGroup(users, startMs))
    this.#postedCount--
    this.#post()
  }

  #measureGroup(users: readonly string[], startMs: number): void {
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
