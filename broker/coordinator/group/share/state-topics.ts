// The partitions whose delivery state the share coordinator has for a share group, is initializing or is deleting.

export interface StateTopic {
  readonly name: string
  readonly partitions: ReadonlySet<number>
}

/** All three maps are keyed by topic id. */
export interface StateTopics {
  readonly initializing: ReadonlyMap<string, StateTopic>
  readonly initialized: ReadonlyMap<string, StateTopic>
  /** The values are topic names. */
  readonly deleting: ReadonlyMap<string, string>
}

export const NO_STATE: StateTopics = { initializing: new Map(), initialized: new Map(), deleting: new Map() }

/** The partitions of one topic whose delivery state is to be initialized. */
export interface StatePartitions {
  readonly topicId: string
  readonly name: string
  readonly partitions: readonly number[]
  readonly stateEpoch: number
  /** The group already has other partitions of the topic, so it must not skip any record of these. */
  readonly areAdded?: boolean
}

type NamedPartitions = Pick<StatePartitions, 'topicId' | 'name' | 'partitions'>

export function withPartitions(
  topics: StateTopics['initialized'],
  added: readonly NamedPartitions[],
): StateTopics['initialized'] {
  const result = new Map(topics)
  for (const { topicId, name, partitions } of added) {
    result.set(topicId, { name, partitions: new Set([...(result.get(topicId)?.partitions ?? []), ...partitions]) })
  }
  return result
}

export function withoutPartitions(
  topics: StateTopics['initialized'],
  gone: readonly NamedPartitions[],
): StateTopics['initialized'] {
  const result = new Map(topics)
  for (const { topicId, partitions } of gone) {
    const topic = result.get(topicId)
    if (topic === undefined) continue
    const dropped = new Set(partitions)
    const left = [...topic.partitions].filter((partition) => !dropped.has(partition))
    if (left.length === 0) result.delete(topicId)
    else result.set(topicId, { ...topic, partitions: new Set(left) })
  }
  return result
}
