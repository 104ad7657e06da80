// Decides the partition counts of a topology's internal topics. A repartition topic without an explicit count gets one
// partition for each task of the subtopology that writes it. Copartitioned topics get equal counts, and a changelog
// gets one partition for each task. Source: RepartitionTopics, CopartitionedTopicsEnforcer and ChangelogTopics of
// Apache Kafka.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Subtopology } from './topology.ts'

/** A problem that every heartbeat response reports until it is fixed. */
export interface TopicStatus {
  readonly statusCode: number
  readonly statusDetail: string
}

/** The codes of the response's `status`. */
export const STATUS = {
  staleTopology: 0,
  missingSourceTopics: 1,
  incorrectlyPartitionedTopics: 2,
  missingInternalTopics: 3,
  shutdownApplication: 4,
  assignmentDelayed: 5,
  missingClientTags: 6,
} as const

/** Partition counts by topic name. */
export type PartitionCounts = ReadonlyMap<string, number>
/** The partition count of a topic that exists or is planned; otherwise 0. */
type CountOf = (topic: string) => number

export function wrongPartitions(statusDetail: string): TopicStatus {
  return { statusCode: STATUS.incorrectlyPartitionedTopics, statusDetail }
}

/** Limits the visits to subtopologies, because each link in a chain of repartition topics may need another pass. */
const MAX_LOOKED = 10_000_000

const invalid = (errorMessage: string): ApiError => ({ errorCode: ErrorCode.STREAMS_INVALID_TOPOLOGY, errorMessage })

/** All source topics must exist. `existing` returns a topic's partition count, or 0 if the topic does not exist. */
export function decidePartitionCounts(
  subtopologies: readonly Subtopology[],
  existing: CountOf,
): PartitionCounts | TopicStatus | ApiError {
  const decided = new Map<string, number>()
  const countOf: CountOf = (topic) => existing(topic) || (decided.get(topic) ?? 0)
  const fault =
    decideRepartitionTopics(subtopologies, existing, decided) ?? copartition(subtopologies, countOf, decided)
  if (fault !== null) return fault
  for (const subtopology of subtopologies) {
    const count = taskCount(subtopology, countOf)
    if (count === 0) return invalid(`No source topics found for subtopology ${subtopology.subtopologyId}`)
    for (const { name } of subtopology.stateChangelogTopics) decided.set(name, count)
  }
  return decided
}

export function taskCount({ sourceTopics, repartitionSourceTopics }: Subtopology, countOf: CountOf): number {
  const ofRepartition = repartitionSourceTopics.map(({ name }) => countOf(name))
  return Math.max(largest(sourceTopics.map(countOf)), largest(ofRepartition))
}

/** Returns at least 0. Spreading a long list into Math.max would overflow the stack. */
const largest = (counts: readonly number[]): number => counts.reduce((most, count) => Math.max(most, count), 0)

function decideRepartitionTopics(
  subtopologies: readonly Subtopology[],
  existing: CountOf,
  decided: Map<string, number>,
): ApiError | null {
  const sources = subtopologies.flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics)
  for (const { name, partitions } of sources) if (partitions !== 0) decided.set(name, partitions)
  let open = true
  for (let looked = 0; open; looked += subtopologies.length) {
    if (looked > MAX_LOOKED) return invalid('The topology has too long a chain of repartition topics.')
    open = false
    let progress = false
    for (const subtopology of subtopologies) {
      for (const sink of subtopology.repartitionSinkTopics) {
        if (decided.has(sink)) continue
        const inputs = subtopology.repartitionSourceTopics.map(({ name }) => decided.get(name) ?? 0)
        const count = Math.max(largest(inputs), largest(subtopology.sourceTopics.map(existing)))
        if (count === 0) {
          open = true
          continue
        }
        decided.set(sink, count)
        progress = true
      }
    }
    if (open && !progress) {
      return invalid(
        'Failed to compute number of partitions for all repartition topics. There may be loops in the topology that ' +
          'cannot be resolved.',
      )
    }
  }
  if (sources.every(({ name }) => decided.has(name))) return null
  return invalid(
    'Failed to compute number of partitions for all repartition topics, because a repartition source topic is never ' +
      'used as a sink topic.',
  )
}

function copartition(
  subtopologies: readonly Subtopology[],
  countOf: CountOf,
  decided: Map<string, number>,
): TopicStatus | ApiError | null {
  const sources = subtopologies.flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics)
  const fixed = new Set(sources.filter(({ partitions }) => partitions !== 0).map(({ name }) => name))
  const flexible = new Set(sources.filter(({ partitions }) => partitions === 0).map(({ name }) => name))
  const fixedCounts = new Set([...fixed].map(countOf))
  for (const { sourceTopics, repartitionSourceTopics, copartitionGroups } of subtopologies) {
    for (const group of copartitionGroups) {
      const names = [
        ...group.sourceTopics.map((index) => sourceTopics[index]),
        ...group.repartitionSourceTopics.map((index) => repartitionSourceTopics[index]?.name),
      ]
      const topics = new Set(names.filter((name) => name !== undefined))
      if (names.includes(undefined)) return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: null }
      const counts = enforce(topics, { fixed, fixedCounts, flexible }, countOf)
      if (!(counts instanceof Map)) return counts
      for (const [name, count] of counts) decided.set(name, count)
    }
  }
  return null
}

/** The repartition topics of the whole topology. Those in `fixed` have an explicit partition count. */
interface RepartitionTopics {
  readonly fixed: ReadonlySet<string>
  readonly fixedCounts: ReadonlySet<number>
  readonly flexible: ReadonlySet<string>
}

/** Returns the partition counts for the repartition topics of one copartition group, or the status of a mismatch. */
function enforce(
  topics: ReadonlySet<string>,
  { fixed, fixedCounts, flexible }: RepartitionTopics,
  countOf: CountOf,
): Map<string, number> | TopicStatus {
  if (topics.size === 0) return new Map()
  const names = [...topics].sort()
  const repartition = names.filter((name) => fixed.has(name) || flexible.has(name))
  const others = names.filter((name) => !fixed.has(name) && !flexible.has(name))
  // If the group has only repartition topics, Kafka requires equal counts of all fixed topics in the whole topology.
  const counts = others.length > 0 ? new Set(others.map(countOf)) : fixedCounts
  if (counts.size > 1) {
    const listed = (others.length > 0 ? others : repartition).map((name) => `${name}=${countOf(name)}`).join(', ')
    return wrongPartitions(`Following topics do not have the same number of partitions: [{${listed}}]`)
  }
  const [common] = counts
  const wanted = common ?? largest(repartition.map(countOf))
  const wrong = repartition.find((name) => fixed.has(name) && countOf(name) !== wanted)
  if (wrong === undefined) return new Map(repartition.map((name) => [name, wanted]))
  return wrongPartitions(
    `Number of partitions [${countOf(wrong)}] of repartition topic [${wrong}] doesn't match number of partitions ` +
      `[${wanted}] of the source topic.`,
  )
}
