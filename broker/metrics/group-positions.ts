// Where the groups that this broker coordinates stand in their partitions.

import { keyPart } from '../../host/memory/text-key.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { isSubscriber } from '../../protocol/subscribers.ts'
import { type EndOffsetOf, fetchEndOffsets, type TopicPartition } from '../replication/offsets/end-offsets.ts'
import type { Position } from './position.ts'
import type { MetricSources } from './sources.ts'

export type GroupSources = Pick<
  MetricSources,
  'host' | 'metadata' | 'router' | 'replicas' | 'groups' | 'shareCoordinator' | 'shares'
>

export const reportBudget = ({ host }: GroupSources) => new TimeBudget(host, 'background', 'metrics')

export interface LogRanges {
  readonly startOffsetOf: EndOffsetOf
  readonly endOffsetOf: EndOffsetOf
}

const NO_BATCHES: Position['batches'] = []

/** The ranges of the topics in which groups coordinated here have a position. */
export async function groupRanges(sources: GroupSources): Promise<LogRanges> {
  // A scrape does not wait for these writes. The next one shows their result.
  void sources.shareCoordinator.refresh()
  // With one broker every partition is local, and there is nothing to ask for.
  if (sources.metadata.image.brokers.size < 2) return await fetchRanges(sources, [])
  const budget = reportBudget(sources)
  const topics = new Set<string>()
  const partitions: TopicPartition[] = []
  for (const machine of machinesOf(sources.groups)) {
    await budget.forEach(machine.groups.keys(), (groupId) => {
      for (const [topic] of machine.offsets.of(groupId)) topics.add(topic)
    })
  }
  await budget.forEach(topics, (topic) => {
    for (const index of indexesOf(sources, topic)) partitions.push({ topic, index })
  })
  for (const machine of machinesOf(sources.shareCoordinator)) {
    await budget.forEach(machine.groupStates(), ({ key }) => {
      const topic = sources.metadata.image.topics.byId(key.topicId)?.name
      if (topic !== undefined) partitions.push({ topic, index: key.partition })
    })
  }
  return await fetchRanges(sources, partitions)
}

export async function fetchRanges(sources: GroupSources, partitions: readonly TopicPartition[]): Promise<LogRanges> {
  const [startOffsetOf, endOffsetOf] = await Promise.all([
    fetchEndOffsets(sources, partitions, 'start'),
    fetchEndOffsets(sources, partitions, 'end'),
  ])
  return { startOffsetOf, endOffsetOf }
}

export function* groupPositions(sources: GroupSources, ranges: LogRanges): Generator<Position> {
  yield* committed(sources, ranges)
  yield* shared(sources, ranges)
}

/** Partitions of one topic that a group's lag leaves out. */
export interface Gap {
  readonly labels: { consumergroup: string; type: string; topic: string }
  /** Their leader does not tell their end. */
  readonly unreadableCount: number
  /** They have had records, and the group has not committed in them. */
  readonly uncommittedCount: number
}

/**
 * The gaps in the topics that a group has a position in. Yields null for no gap, so that a scrape can pause. Without
 * `withEmptyGroups`, a missing commit is a gap only in a group with members, so that an abandoned one raises no alert.
 */
export function* groupGaps(
  sources: GroupSources,
  { endOffsetOf }: LogRanges,
  { withEmptyGroups = false } = {},
): Generator<Gap | null> {
  for (const machine of machinesOf(sources.groups)) {
    for (const { groupId, type, members } of machine.groups.values()) {
      if (type === 'share') continue
      for (const [topic, offsets] of machine.offsets.of(groupId)) {
        const gap = { labels: { consumergroup: groupId, type, topic }, unreadableCount: 0, uncommittedCount: 0 }
        for (const index of indexesOf(sources, topic)) {
          const endOffset = endOffsetOf(topic, index)
          if (offsets.has(index)) gap.unreadableCount += Number(endOffset === undefined)
          else gap.uncommittedCount += Number((withEmptyGroups || members.size > 0) && endOffset !== 0)
        }
        yield gap.unreadableCount + gap.uncommittedCount > 0 ? gap : null
      }
    }
  }
  const shared = new Map<string, Gap>()
  for (const machine of machinesOf(sources.shareCoordinator)) {
    for (const { key } of machine.groupStates()) {
      yield null
      const topic = sources.metadata.image.topics.byId(key.topicId)?.name
      if (topic === undefined || endOffsetOf(topic, key.partition) !== undefined) continue
      const labels = { consumergroup: key.groupId, type: 'share', topic }
      const unreadableCount = (shared.get(sumKey(labels))?.unreadableCount ?? 0) + 1
      shared.set(sumKey(labels), { labels, unreadableCount, uncommittedCount: 0 })
    }
  }
  yield* shared.values()
}

/** Topics and types have no slash. */
export const sumKey = ({ consumergroup, type, topic }: Gap['labels']): string =>
  `${topic}/${type}/${keyPart(consumergroup)}`

/** A sum that has lost partitions would look like progress, and one of 0 would look like no lag. */
export const isMisleading = (sum: number, { unreadableCount, uncommittedCount }: Omit<Gap, 'labels'>): boolean =>
  unreadableCount > 0 || (uncommittedCount > 0 && sum === 0)

const indexesOf = ({ metadata }: GroupSources, topic: string): Iterable<number> =>
  metadata.image.topics.byName(topic)?.partitions.keys() ?? []

function* committed({ groups }: GroupSources, { startOffsetOf, endOffsetOf }: LogRanges): Generator<Position> {
  for (const machine of machinesOf(groups)) {
    for (const group of machine.groups.values()) {
      const { groupId, type, members } = group
      // A share group ignores offsets that were committed under its id by an earlier group.
      if (type === 'share') continue
      for (const [topic, partitions] of machine.offsets.of(groupId)) {
        const isSubscribed = members.size === 0 || group.isSubscribedTo(topic)
        for (const [index, { offset, commitTimestamp }] of partitions) {
          const endOffset = endOffsetOf(topic, index)
          if (endOffset === undefined) continue
          const labels = { consumergroup: groupId, type, topic, partition: index }
          const abandonedAtMs = members.size === 0 ? Number(commitTimestamp) : null
          yield {
            labels,
            offset: Number(offset),
            startOffset: startOffsetOf(topic, index) ?? 0,
            endOffset,
            doneCount: 0,
            batches: NO_BATCHES,
            isSubscribed,
            abandonedAtMs,
          }
        }
      }
    }
  }
}

/** The start offsets of share groups. */
function* shared(
  { shareCoordinator, metadata, shares }: GroupSources,
  { startOffsetOf, endOffsetOf }: LogRanges,
): Generator<Position> {
  for (const machine of machinesOf(shareCoordinator)) {
    for (const { key, state } of machine.groupStates()) {
      const topic = metadata.image.topics.byId(key.topicId)?.name
      const endOffset = topic === undefined ? undefined : endOffsetOf(topic, key.partition)
      if (topic === undefined || endOffset === undefined || state.startOffset < 0) continue
      yield {
        labels: { consumergroup: key.groupId, type: 'share', topic, partition: key.partition },
        offset: state.startOffset,
        startOffset: startOffsetOf(topic, key.partition) ?? 0,
        endOffset,
        doneCount: Math.max(0, state.deliveryCompleteCount),
        batches: state.batches,
        removals: state.removals,
        // A broadcast group's own position is only where new subscribers begin.
        isSubscribed: isSubscriber(key.groupId) || !shares.settingsOf(key.groupId).isBroadcast,
        abandonedAtMs: null,
      }
    }
  }
}

export function machinesOf<T>(coordinator: { forEachMachine(visit: (machine: T) => void): void }): T[] {
  const all: T[] = []
  coordinator.forEachMachine((machine) => all.push(machine))
  return all
}
