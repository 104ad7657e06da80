// Counts what each broker holds, in all and of each topic, and evens the counts out. draft.ts uses it for replicas and
// for leaderships.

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
  level(tryMove: (item: Item, from: number, to: number) => boolean): void {
    const keepsTopicLevel = (item: Item, from: number, to: number) =>
      this.count(from, item.topic) > this.count(to, item.topic) && tryMove(item, from, to)
    for (let moveCount = 1; moveCount > 0; ) {
      moveCount = 0
      for (const [topic, holdings] of this.#byTopic) moveCount += this.#levelOnce(holdings, topic, tryMove)
      moveCount += this.#levelOnce(this.#all, undefined, keepsTopicLevel)
    }
  }

  #levelOnce(
    holdings: Holdings<Item>,
    topic: string | undefined,
    tryMove: (item: Item, from: number, to: number) => boolean,
  ): number {
    const refused = new Set<string>()
    for (let moveCount = 0; ; ) {
      const pair = this.#widestGap(topic, refused)
      if (pair === null) return moveCount
      const [from, to] = pair
      const item = findRotating(holdings.get(from)!, (candidate) => tryMove(candidate, from, to))
      if (item === undefined) refused.add(`${from} ${to}`)
      else {
        this.remove(from, item)
        this.add(to, item)
        moveCount++
      }
    }
  }

  #widestGap(topic: string | undefined, refused: ReadonlySet<string>): [from: number, to: number] | null {
    const emptiestFirst = this.#brokerIds.toSorted((a, b) => this.compare(a, b, topic))
    for (const from of emptiestFirst.toReversed()) {
      for (const to of emptiestFirst) {
        if (this.count(from, topic) - this.count(to, topic) < 2) break
        if (!refused.has(`${from} ${to}`)) return [from, to]
      }
    }
    return null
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
