// Checks a topology against the existing topics. The result says how many tasks each subtopology has, which internal
// topics must be created, and what keeps the group from running. Source: InternalTopicManager of Apache Kafka.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { TopicLookup } from '../model/topic-lookup.ts'
import {
  decidePartitionCounts,
  type PartitionCounts,
  STATUS,
  type TopicStatus,
  taskCount,
  wrongPartitions,
} from './partition-counts.ts'
import type { Subtopology, TopicInfo, Topology } from './topology.ts'

export interface ConfiguredSubtopology {
  readonly taskCount: number
  /** Only a stateful subtopology has standby tasks. */
  readonly isStateful: boolean
  /** The subtopology that the member sent, with the partition counts of its internal topics. */
  readonly subtopology: Subtopology
}

export interface ConfiguredTopology {
  /** The offset of the metadata image against which the topology was checked. */
  readonly version: number
  readonly epoch: number
  /** By id, in sorted order. The map is empty if a source topic is missing or a partition count is wrong. */
  readonly subtopologies: ReadonlyMap<string, ConfiguredSubtopology>
  /** The internal topics to create, with their partition counts. */
  readonly missingTopics: readonly TopicInfo[]
  /** Tasks are assigned only while this is null. */
  readonly fault: TopicStatus | null
}

/** Returns an error only for an invalid topology. A missing or wrong topic is reported in `fault`. */
export function configureTopology(topics: TopicLookup, topology: Topology): ConfiguredTopology | ApiError {
  const version = topics.version()
  const { epoch, subtopologies } = topology
  const unready = (fault: TopicStatus): ConfiguredTopology => {
    return { version, epoch, subtopologies: new Map(), missingTopics: [], fault }
  }
  const missingSource = missingSourceTopics(topics, subtopologies)
  if (missingSource !== null) return unready(missingSource)
  const counts = decidePartitionCounts(subtopologies, (topic) => topics.partitionCount(topic))
  if ('errorCode' in counts) return counts
  if ('statusCode' in counts) return unready(counts)
  const configured = new Map<string, ConfiguredSubtopology>()
  const internal = new Map<string, TopicInfo>()
  for (const subtopology of subtopologies) {
    const filled = fillIn(subtopology, counts)
    for (const topic of [...filled.repartitionSourceTopics, ...filled.stateChangelogTopics]) {
      if (topic.partitions < 1) return UNUSABLE
      internal.set(topic.name, topic)
    }
    configured.set(subtopology.subtopologyId, {
      taskCount: taskCount(subtopology, (topic) => topics.partitionCount(topic) || (counts.get(topic) ?? 0)),
      isStateful: subtopology.stateChangelogTopics.length > 0,
      subtopology: filled,
    })
  }
  const missingTopics: TopicInfo[] = []
  for (const topic of internal.values()) {
    const count = topics.partitionCount(topic.name)
    if (count === 0) missingTopics.push(topic)
    else if (count !== topic.partitions) return unready(differentCount(topic, count))
  }
  return { version, epoch, subtopologies: configured, missingTopics, fault: missingInternalTopics(missingTopics) }
}

const UNUSABLE: ApiError = { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: null }

function missingSourceTopics(topics: TopicLookup, subtopologies: readonly Subtopology[]): TopicStatus | null {
  const names = subtopologies.flatMap(({ sourceTopics }) => sourceTopics)
  const missing = [...new Set(names)].filter((name) => topics.idOf(name) === undefined).sort()
  if (missing.length === 0) return null
  return { statusCode: STATUS.missingSourceTopics, statusDetail: `Source topics ${summary(missing)} are missing.` }
}

function missingInternalTopics(missing: readonly TopicInfo[]): TopicStatus | null {
  if (missing.length === 0) return null
  const names = missing.map(({ name }) => name)
  return {
    statusCode: STATUS.missingInternalTopics,
    statusDetail: `Internal topics are missing: ${summary(names)}`,
  }
}

function differentCount({ name, partitions }: TopicInfo, count: number): TopicStatus {
  return wrongPartitions(
    `Existing topic ${name} has different number of partitions: expected ${partitions}, found ${count}`,
  )
}

const MAX_SHOWN = 3

function summary(names: readonly string[]): string {
  const rest = names.length - MAX_SHOWN
  return names.slice(0, MAX_SHOWN).join(', ') + (rest > 0 ? ` and ${rest} additional topics` : '')
}

function fillIn(subtopology: Subtopology, counts: PartitionCounts): Subtopology {
  const filled = (topic: TopicInfo): TopicInfo =>
    topic.partitions === 0 ? { ...topic, partitions: counts.get(topic.name) ?? 0 } : topic
  return {
    ...subtopology,
    repartitionSourceTopics: subtopology.repartitionSourceTopics.map(filled),
    stateChangelogTopics: subtopology.stateChangelogTopics.map(filled),
  }
}
