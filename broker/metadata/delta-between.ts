// The delta between two images that no records connect: the one a broker has, and that of a snapshot it had to load.

import { MetadataDelta } from './delta.ts'
import type { MetadataImage, PartitionImage } from './image.ts'
import { quotasOf } from './keyed-records.ts'

export function deltaBetween(from: MetadataImage, to: MetadataImage): MetadataDelta {
  const delta = new MetadataDelta(from)
  for (const topic of from.topics.values()) {
    if (to.topics.byId(topic.id) === undefined) delta.deletedTopics.push(topic)
  }
  for (const topic of to.topics.values()) {
    const before = from.topics.byId(topic.id)
    if (before === undefined) delta.createdTopics.push(topic)
    const changed = [...topic.partitions.keys()].filter(
      (index) => !isSamePartition(topic.partitions[index]!, before?.partitions[index]),
    )
    if (changed.length > 0) delta.changedPartitions.set(topic.id, new Set(changed))
  }
  for (const [resource] of from.configs) {
    if (to.configs.of(resource.type, resource.name).size === 0) delta.changedConfigs.push(resource)
  }
  for (const [resource, values] of to.configs) {
    if (!isEqual(values, from.configs.of(resource.type, resource.name))) delta.changedConfigs.push(resource)
  }
  for (const { id } of [...from.brokers.values(), ...to.brokers.values()]) {
    if (!isEqual(from.brokers.get(id), to.brokers.get(id))) delta.changedBrokers.add(id)
  }
  delta.featuresChanged = !isEqual(new Map(from.features), new Map(to.features))
  delta.quotasChanged = !isEqual(quotasOf(from), quotasOf(to))
  delta.unknownCount = Math.max(0, to.unknown.length - from.unknown.length)
  return delta
}

/** One image continues the other, and only the clearing of the ELR may leave the partition epoch as it was. */
function isSamePartition(after: PartitionImage, before: PartitionImage | undefined): boolean {
  return (
    after.partitionEpoch === before?.partitionEpoch &&
    after.leaderEpoch === before.leaderEpoch &&
    after.eligibleLeaderReplicas.length === before.eligibleLeaderReplicas.length &&
    after.lastKnownElr.length === before.lastKnownElr.length
  )
}

/** Compares plain data. Two maps that differ only in their order count as changed, which subscribers tolerate. */
function isEqual(left: unknown, right: unknown): boolean {
  const plain = (_key: string, value: unknown) => {
    if (typeof value === 'bigint') return String(value)
    return value instanceof Map ? [...value] : value
  }
  return JSON.stringify(left, plain) === JSON.stringify(right, plain)
}
