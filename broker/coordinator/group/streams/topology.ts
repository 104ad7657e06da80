// The topology of a streams application as its members send it. Each subtopology names its source, repartition and
// changelog topics, and says how to create the internal ones. Source: StreamsTopology of Apache Kafka.

import type { StreamsGroupTopologyValue } from '../../../../protocol/messages/group-state/streams-groups.ts'

export type Subtopology = StreamsGroupTopologyValue['subtopologies'][number]
export type TopicInfo = Subtopology['repartitionSourceTopics'][number]

export class Topology {
  readonly value: StreamsGroupTopologyValue
  /** The source, repartition and changelog topics. All must exist before tasks are assigned. */
  readonly requiredTopics: ReadonlySet<string>
  /** The id of the subtopology that reads each topic, by topic name. */
  readonly #readers = new Map<string, string>()

  constructor(value: StreamsGroupTopologyValue) {
    this.value = value
    for (const { subtopologyId, sourceTopics, repartitionSourceTopics } of value.subtopologies) {
      for (const topic of sourceTopics) this.#readers.set(topic, subtopologyId)
      for (const { name } of repartitionSourceTopics) this.#readers.set(name, subtopologyId)
    }
    const changelogs = value.subtopologies.flatMap(({ stateChangelogTopics }) => stateChangelogTopics)
    this.requiredTopics = new Set([...this.#readers.keys(), ...changelogs.map(({ name }) => name)])
  }

  get epoch(): number {
    return this.value.epoch
  }

  /** The subtopologies are sorted by id. */
  get subtopologies(): Subtopology[] {
    return [...this.value.subtopologies].sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1))
  }

  /** Returns the id of the subtopology that reads the topic. */
  readerOf(topic: string): string | undefined {
    return this.#readers.get(topic)
  }

  equals(other: Topology): boolean {
    // JSON can compare the two, because the same schema has decoded both into numbers and strings in one field order.
    return this.epoch === other.epoch && JSON.stringify(this.subtopologies) === JSON.stringify(other.subtopologies)
  }
}
