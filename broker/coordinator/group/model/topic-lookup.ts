// The facts about topics that groups need, from the current metadata image.

export interface TopicLookup {
  /** Returns undefined if the topic does not exist. */
  idOf(name: string): string | undefined
  nameOf(topicId: string): string | undefined
  /** Returns 0 if the topic does not exist. */
  partitionCount(name: string): number
  /** Returns the racks of the partition's replicas. Brokers without a rack are left out. */
  racksOf(name: string, partition: number): readonly string[]
  names(): Iterable<string>
  /** Returns the offset of the metadata image. */
  version(): number
  /** The version of the last image that added a topic name. */
  versionWithNewTopics(): number
  /** The result of `compute` for the topic, cached until the topic changes. */
  hashOf(name: string, compute: (topics: TopicLookup, name: string) => bigint): bigint
}
