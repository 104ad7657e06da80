// Decides which leader gets the room that a full group has just regained. A share consumer waits at all leaders at
// once, so the one that hears first would always win. The room is therefore kept briefly for one leader, by the
// priorities of its partitions and then in turn. Consumers without a session need none of this: they ask in order.

import type { Priority } from '../../../protocol/priorities.ts'
import { PriorityTurns } from '../share/order/priority-turns.ts'
import type { Report } from './calls.ts'

const KEEP_MS = 50

export interface Place {
  readonly leaderId: number
  readonly priority: Priority
}

export class LeaderTurns {
  /** Infinity unless room is being kept. */
  keptUntilMs = Number.POSITIVE_INFINITY
  readonly #placeOf: (partition: number) => Place
  /** The partitions that have records, and whose share consumers have asked for them. */
  readonly #waiting = new Map<number, Place>()
  /** By leader, the number of its last grant. */
  readonly #lastGrants = new Map<number, number>()
  readonly #priorities = new PriorityTurns()
  #order = this.#priorities.next()
  #grantCount = 0
  #wasFull = false

  constructor(placeOf: (partition: number) => Place) {
    this.#placeOf = placeOf
  }

  onReport({ partition, asks, hasDemand, hasSessionAsk }: Report): void {
    if (!hasDemand && asks.every(({ keys }) => keys.length === 0)) this.#waiting.delete(partition)
    else if (hasSessionAsk) this.#waiting.set(partition, this.#placeOf(partition))
  }

  onGranted(partition: number): void {
    const place = this.#waiting.get(partition)
    if (place === undefined) return
    this.#lastGrants.set(place.leaderId, ++this.#grantCount)
    this.#priorities.onServed(this.#order, place.priority)
    this.#order = this.#priorities.next()
  }

  /** To be called whenever the room may have changed, and at `keptUntilMs`. */
  follow(hasRoom: boolean, nowMs: number): void {
    const isOver = nowMs >= this.keptUntilMs
    if (isOver) {
      // Its consumers are busy or gone, so it has no turn until they ask again.
      const lateId = this.#nextLeaderId()
      for (const [partition, { leaderId }] of this.#waiting) if (leaderId === lateId) this.#waiting.delete(partition)
    }
    if (isOver || !hasRoom) this.keptUntilMs = Number.POSITIVE_INFINITY
    else if (this.#wasFull && this.#waiting.size > 1) this.keptUntilMs = nowMs + KEEP_MS
    this.#wasFull = !hasRoom
  }

  /** Whether the room is kept for another leader than the partition's. */
  mustWait(partition: number): boolean {
    const nextId = Number.isFinite(this.keptUntilMs) ? this.#nextLeaderId() : undefined
    return nextId !== undefined && nextId !== this.#placeOf(partition).leaderId
  }

  #nextLeaderId(): number | undefined {
    const rankOf = ({ priority }: Place) => this.#order.indexOf(priority)
    const lastOf = ({ leaderId }: Place) => this.#lastGrants.get(leaderId) ?? 0
    return [...this.#waiting.values()].sort((a, b) => rankOf(a) - rankOf(b) || lastOf(a) - lastOf(b))[0]?.leaderId
  }
}
