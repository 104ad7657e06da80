// Where this node has just stored the jobs of queues that have results. A wait usually follows its send at once, and
// finding the job would take longer than a short job does.

import type { Prepared, SendOutcome } from '../outgoing.ts'

/** Of each of two generations. */
const MAX_PLACES = 5000

interface Place {
  readonly topicId: string
  readonly index: number
  readonly offset: number
}

export class RecentSends {
  #newer = new Map<string, Place>()
  #older = new Map<string, Place>()

  /** `indexOf` gives a message's partition. */
  note(
    topicId: string,
    messages: readonly Prepared[],
    outcomes: readonly SendOutcome[],
    indexOf: (message: Prepared) => number,
  ): void {
    let last: Place | undefined
    for (const [at, outcome] of outcomes.entries()) {
      if (outcome.failure !== null || outcome.id === null || outcome.isDuplicate || messages[at]!.delayMs > 0) continue
      const index = indexOf(messages[at]!)
      // The messages that share a request's id all have the offset of the first.
      last = { topicId, index, offset: Math.max(outcome.offset, last?.index === index ? last.offset + 1 : 0) }
      if (this.#newer.size >= MAX_PLACES) [this.#older, this.#newer] = [this.#newer, new Map()]
      this.#newer.set(outcome.id, last)
    }
  }

  /** Only a hint: another job may be at that place. */
  placeOf(id: string): Place | undefined {
    return this.#newer.get(id) ?? this.#older.get(id)
  }
}
