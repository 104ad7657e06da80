// Decides which partition gets the room that a full group or key has regained. Share consumers wait at all partitions
// at once, so the one that hears first would always win. The room is therefore kept briefly for one partition, by
// priority and then in turn. Consumers without a session need none of this: they ask in order.

import type { Priority } from '../../../protocol/priorities.ts'
import { PriorityTurns } from '../share/order/priority-turns.ts'

const KEEP_MS = 50

/** In place of a key. No key has this hash. */
export const WHOLE_GROUP = -2

class Turns {
  /** The partitions whose share consumers wait for the room, or are about to. */
  readonly waiting = new Set<number>()
  /** The partitions that have had a turn. The latest comes last. */
  served: number[] = []
  readonly priorities = new PriorityTurns()
  order = this.priorities.next()
}

export class PartitionTurns {
  readonly #priorityOf: (partition: number) => Priority
  /** By key, from a refusal until the key has had room for KEEP_MS. */
  readonly #turns = new Map<number, Turns>()
  /** By key, when its room is no longer kept. Ascending. */
  readonly #keptUntilMs = new Map<number, number>()

  constructor(priorityOf: (partition: number) => Priority) {
    this.#priorityOf = priorityOf
  }

  get nextExpiryMs(): number {
    return this.#keptUntilMs.values().next().value ?? Number.POSITIVE_INFINITY
  }

  onRefused(key: number, partition: number): void {
    this.#turns.getOrInsertComputed(key, () => new Turns()).waiting.add(partition)
  }

  /** A consumer that has ended a job comes back for the next, but often later than the others hear of its room. */
  onEnded(key: number, partition: number): void {
    for (const turns of [this.#turns.get(key), this.#turns.get(WHOLE_GROUP)]) {
      if (turns?.served.includes(partition)) turns.waiting.add(partition)
    }
  }

  leave(key: number, partition: number): void {
    this.#turns.get(key)?.waiting.delete(partition)
  }

  /** False if the key has no turns. */
  onGranted(key: number, partition: number): boolean {
    const turns = this.#turns.get(key)
    if (turns === undefined) return false
    turns.waiting.delete(partition)
    turns.served = [...turns.served.filter((other) => other !== partition), partition]
    turns.priorities.onServed(turns.order, this.#priorityOf(partition))
    turns.order = turns.priorities.next()
    return true
  }

  /** To be called whenever the key's room may have changed. */
  follow(key: number, hasRoom: boolean, nowMs: number): void {
    if (!hasRoom) this.#keptUntilMs.delete(key)
    else if (this.#turns.has(key)) this.#keptUntilMs.getOrInsert(key, nowMs + KEEP_MS)
  }

  /** Calls `onFree` with each key whose room is no longer kept. */
  expire(nowMs: number, onFree: (key: number) => void): void {
    for (const [key, untilMs] of this.#keptUntilMs) {
      if (untilMs > nowMs) return
      this.#keptUntilMs.delete(key)
      this.#turns.delete(key)
      if (key !== WHOLE_GROUP) onFree(key)
    }
  }

  /** Whether the key's room is kept for another partition. */
  mustWait(key: number, partition: number): boolean {
    if (!this.#keptUntilMs.has(key)) return false
    const { waiting, served, order } = this.#turns.get(key)!
    const rankOf = (index: number) => order.indexOf(this.#priorityOf(index))
    const compare = (a: number, b: number) => rankOf(a) - rankOf(b) || served.indexOf(a) - served.indexOf(b)
    return waiting.values().some((other) => compare(other, partition) < 0)
  }

  clear(): void {
    this.#turns.clear()
    this.#keptUntilMs.clear()
  }
}
