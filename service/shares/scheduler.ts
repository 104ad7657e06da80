// Shares the node's thread. Requests start at once until they have used a slice of one turn of the event loop. The
// rest wait for later turns, in which projects alternate, and so do the users of a project. A busy client thus gets
// all the time that nobody else wants, but delays others, and the Kafka listeners, by about one slice only.

import type { Host } from '../../host/host.ts'
import type { Holder } from './pool.ts'

const SLICE_MS = 10
/** What a request does after its first wait is not measured, so the number of starts in a turn is bounded too. */
const MAX_STARTS_PER_TURN = 128

type SchedulerHost = Pick<Host, 'clock' | 'timers' | 'offload'>

export class Scheduler {
  readonly #host: SchedulerHost
  /** By project and user, each in the order of their turns. The pool of requests bounds it. */
  readonly #waiting = new Map<string, Map<string, (() => void)[]>>()
  #waitingCount = 0
  #isDraining = false
  /** For the requests that arrive in this turn. */
  #takeStart: (() => boolean) | null = null

  constructor(host: SchedulerHost) {
    this.#host = host
  }

  /** null if the request may start now. */
  enter({ user, project }: Holder): Promise<void> | null {
    if (this.#takeStart === null) {
      this.#takeStart = this.#newSlice()
      this.#host.timers.endOfTurn(() => {
        this.#takeStart = null
      })
    }
    if (!this.#isDraining && this.#takeStart()) return null
    const users = this.#waiting.get(project) ?? new Map<string, (() => void)[]>()
    const queue = users.get(user) ?? []
    this.#waiting.set(project, users.set(user, queue))
    this.#waitingCount++
    const started = new Promise<void>((resolve) => queue.push(resolve))
    if (!this.#isDraining) void this.#drain()
    return started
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
        // Each start has a callback of its own in the next turn, so its request has run when the clock is read again.
        const start = () => nextTurn().then(() => takeStart() && this.#startNext())
        await Promise.all(Array.from({ length: Math.min(this.#waitingCount, MAX_STARTS_PER_TURN) }, start))
      }
      this.#isDraining = false
    }
    return this.#host.offload(inTurns, () => {
      while (this.#waitingCount > 0) this.#startNext()
      this.#isDraining = false
    })
  }

  #startNext(): void {
    const [project, users] = this.#waiting.entries().next().value!
    const [user, queue] = users.entries().next().value!
    queue.shift()!()
    this.#waitingCount--
    users.delete(user)
    if (queue.length > 0) users.set(user, queue)
    this.#waiting.delete(project)
    if (users.size > 0) this.#waiting.set(project, users)
  }
}
