// Counts what each broker holds, in all and of each topic, and evens the counts out. draft.ts uses it for replicas and
// for leaderships.

import type { Steps } from './steps.ts'

interface OfTopic {
  readonly topic: string
}

type Holdings<Item> = Map<number, Set<Item>>

export class Spread<Item extends OfTopic> {
  readonly #brokerIds: readonly number[]
  readonly #all: Holdings<Item> = new Map()
  readonly #byTopic = new Map<string, Holdings<Item>>()

  /** Only these brokers give and take items in `level`. */
  constructor(brokerIds: readonly number[]) {
    this.#brokerIds = brokerIds
  }

  count(brokerId: number, topic?: string): number {
    return (topic === undefined ? this.#all : this.#byTopic.get(topic))?.get(brokerId)?.size ?? 0
  }

  add(brokerId: number, item: Item): void {
    const ofTopic: Holdings<Item> = this.#byTopic.get(item.topic) ?? new Map()
    this.#byTopic.set(item.topic, ofTopic)
    for (const holdings of [this.#all, ofTopic]) holdings.set(brokerId, (holdings.get(brokerId) ?? new Set()).add(item))
  }

  remove(brokerId: number, item: Item): void {
    this.#all.get(brokerId)?.delete(item)
    this.#byTopic.get(item.topic)?.get(brokerId)?.delete(item)
  }

  /** Negative if broker `a` holds less than `b`: of the topic if one is named, and then in all. */
  compare(a: number, b: number, topic?: string): number {
    return this.count(a, topic) - this.count(b, topic) || this.count(a) - this.count(b) || a - b
  }

  /**
   * Moves items from the fullest brokers to the emptiest, until counts differ by at most one or `tryMove` refuses.
   * Topics are levelled first, since a large idle topic could otherwise hide a small busy one. Each move lowers the sum
   * of squares of a topic's counts, or keeps it and lowers that of the totals, so the loop ends.
   */
  *level(tryMove: (item: Item, from: number, to: number) => boolean): Steps {
    const keepsTopicLevel = (item: Item, from: number, to: number) =>
      this.count(from, item.topic) > this.count(to, item.topic) && tryMove(item, from, to)
    for (let moveCount = 1; moveCount > 0;) {
      moveCount = 0
      for (const holdings of this.#byTopic.values()) moveCount += yield* this.#levelOnce(holdings, tryMove)
      moveCount += yield* this.#levelOnce(this.#all, keepsTopicLevel)
    }
  }

  /** Returns the number of moves. A pair of brokers between which nothing could move is not tried again. */
  *#levelOnce(holdings: Holdings<Item>, tryMove: (item: Item, from: number, to: number) => boolean): Steps<number> {
    const refused = new Map<number, Set<number>>()
    for (let moveCount = 0; ; moveCount++) {
      let hasMoved = false
      yield
      for (const [from, to] of this.#gaps(holdings, refused)) {
        const item = findRotating(holdings.get(from)!, (candidate) => tryMove(candidate, from, to))
        if (item !== undefined) {
          this.remove(from, item)
          this.add(to, item)
          hasMoved = true
          break
        }
        refused.set(from, (refused.get(from) ?? new Set()).add(to))
        yield
      }
      if (!hasMoved) return moveCount
    }
  }

  /** The pairs of brokers whose counts differ by two or more, from the fullest to the emptiest first. */
  *#gaps(holdings: Holdings<Item>, refused: ReadonlyMap<number, Set<number>>): Generator<[from: number, to: number]> {
    const counts = this.#brokerIds.map((id) => holdings.get(id)?.size ?? 0)
    if (Math.max(...counts) - Math.min(...counts) < 2) return
    const emptiestFirst = this.#brokerIds
      .map((id, index) => ({ id, count: counts[index]!, total: this.count(id) }))
      .sort((a, b) => a.count - b.count || a.total - b.total || a.id - b.id)
    for (const from of emptiestFirst.toReversed()) {
      for (const to of emptiestFirst) {
        if (from.count - to.count < 2) break
        if (!refused.get(from.id)?.has(to.id)) yield [from.id, to.id]
      }
    }
  }
}

/** Items that do not match go to the end of the set, so that the next search does not begin with them again. */
function findRotating<Item>(items: Set<Item>, matches: (item: Item) => boolean): Item | undefined {
  let remaining = items.size
  for (const item of items) {
    if (remaining-- === 0) break
    if (matches(item)) return item
    items.delete(item)
    items.add(item)
  }
  return undefined
}
