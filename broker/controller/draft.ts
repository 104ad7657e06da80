// Spreads a decision about thousands of partitions over several turns. The decision itself stays atomic: it is
// interrupted, and made again on the image of a later turn, where it reuses the records of the unchanged topics.

import type { MetadataImage, TopicImage } from '../metadata/image.ts'
import type { MetadataRecord } from '../metadata/records.ts'

/** A decision about fewer partitions is never interrupted. */
const PARTITIONS_AT_ONCE = 500
/** A change of the brokers or of a config voids the records. After so many, the decision is made in one turn. */
const MAX_BEGINNINGS = 4

/** Thrown through a decider, which is then to be called again with the same request and the same draft. */
export class Interrupted extends Error {}

export class Draft {
  readonly #budget: { readonly isOver: boolean }
  readonly #records = new Map<TopicImage, readonly MetadataRecord[]>()
  #basis: readonly unknown[] = []
  #beginnings = 0

  constructor(budget: { readonly isOver: boolean }) {
    this.#budget = budget
  }

  /**
   * The records for all topics. Besides the topic, `decide` may depend on the request, on the image's brokers, configs
   * and features, and on `purpose`. @throws {Interrupted}
   */
  forTopics(image: MetadataImage, purpose: string, decide: (topic: TopicImage) => MetadataRecord[]): MetadataRecord[] {
    const basis = [purpose, image.brokers, image.configs, image.features]
    if (basis.some((part, index) => part !== this.#basis[index])) {
      this.#basis = basis
      this.#records.clear()
      this.#beginnings++
    }
    const topics = [...image.topics.values()]
    // Each attempt passes over all topics, which must not cost more than the work that it does.
    const leastCount = Math.max(PARTITIONS_AT_ONCE, topics.length / 10)
    let partitionCount = 0
    for (const topic of topics) {
      if (this.#records.has(topic)) continue
      // Topics that keep changing must not put the decision off for ever either.
      const mayWait = this.#beginnings <= MAX_BEGINNINGS && this.#records.size < 2 * topics.length
      if (mayWait && partitionCount >= leastCount && this.#budget.isOver) throw new Interrupted()
      this.#records.set(topic, decide(topic))
      partitionCount += topic.partitions.length
    }
    return topics.flatMap((topic) => this.#records.get(topic)!)
  }
}
