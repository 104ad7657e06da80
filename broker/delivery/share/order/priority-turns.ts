// The order in which a consumer is offered the priorities. The more urgent one goes first, but after MAX_STREAK
// responses in a row it lets the lower ones go first once, so that they get a share. A single urgent message therefore
// never waits for a turn. Nothing here is persisted.

import type { Priority } from '../../../../protocol/priorities.ts'

const MAX_STREAK = 9

export class PriorityTurns {
  #highStreak = 0
  #normalStreak = 0
  readonly #servedCounts: Record<Priority, number> = { high: 0, normal: 0, low: 0 }

  /** A turn of the lower priorities is given out once, so that concurrent receives do not all take it. */
  next(): readonly Priority[] {
    const [isHighLast, isLowFirst] = [this.#highStreak >= MAX_STREAK, this.#normalStreak >= MAX_STREAK]
    if (isHighLast) this.#highStreak = 0
    if (isLowFirst) this.#normalStreak = 0
    const lower: Priority[] = isLowFirst ? ['low', 'normal'] : ['normal', 'low']
    return isHighLast ? [...lower, 'high'] : ['high', ...lower]
  }

  /** `order` is what `next` has returned. `served` is null if no priority had anything to deliver. */
  onServed(order: readonly Priority[], served: Priority | null): void {
    if (served !== null) this.#servedCounts[served]++
    if (served === 'high') {
      this.#highStreak++
      // The low priority may not have been asked, so it keeps its turn.
      if (order.indexOf('low') < order.indexOf('normal')) this.#normalStreak = MAX_STREAK
    } else {
      this.#highStreak = 0
      this.#normalStreak = served === 'normal' ? this.#normalStreak + 1 : 0
    }
  }

  /** Instead of `onServed`, if the group's limits have let nothing through. */
  giveBack(order: readonly Priority[]): void {
    if (order[0] !== 'high') this.#highStreak = MAX_STREAK
    if (order.indexOf('low') < order.indexOf('normal')) this.#normalStreak = MAX_STREAK
  }

  /**
   * The partitions of one priority, beginning with another one after each of its responses. A count of all responses
   * could begin each turn of a low priority at the same partition, and starve the others.
   */
  rotated<Item>(priority: Priority, partitions: readonly Item[]): Item[] {
    const start = this.#servedCounts[priority] % partitions.length
    return [...partitions.slice(start), ...partitions.slice(0, start)]
  }
}
