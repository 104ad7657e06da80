// Topics, groups of every kind and their lag, under kafka-exporter's names, so that its dashboards and alerts keep
// working. Also transactions.

import { type Family, family, type Labels, type Sample, single } from '../../host/metrics/exposition.ts'
import type { Group } from '../coordinator/group/model/group.ts'
import type { Partition } from '../replication/partition.ts'
import { type Gap, groupGaps, groupPositions, isMisleading, type LogRanges, sumKey } from './group-positions.ts'
import { STILL_MS } from './group-stalls.ts'
import { lag, type Position } from './position.ts'
import type { MetricSources } from './sources.ts'

export function groupFamilies(sources: MetricSources, ranges: LogRanges): Family[] {
  const positions = () => groupPositions(sources, ranges)
  const gaps = () => groupGaps(sources, ranges)
  return [
    ...topicFamilies(sources),
    family(
      'kafka_consumergroup_current_offset',
      'gauge',
      'Committed offset of a group in a partition; for a share group, its start offset.',
      function* () {
        for (const { labels, offset } of positions()) yield { labels, value: offset }
      },
    ),
    family(
      'kafka_consumergroup_current_offset_sum',
      'gauge',
      "Sum of a group's committed offsets over the partitions of a topic.",
      () => byTopic(positions(), gaps(), ({ offset }) => offset),
    ),
    family(
      'kafka_consumergroup_lag',
      'gauge',
      'Offsets up to the high watermark of a partition that a group has yet to consume, less the deleted ones.',
      function* () {
        for (const position of positions()) yield { labels: position.labels, value: lag(position) }
      },
    ),
    family('kafka_consumergroup_lag_sum', 'gauge', "Sum of a group's lag over the partitions of a topic.", () =>
      byTopic(positions(), gaps(), lag),
    ),
    family(
      'milena_consumergroup_uncounted_partitions',
      'gauge',
      "Partitions that a group's lag leaves out: offline, or with records and no commit. Absent if there are none.",
      function* () {
        for (const gap of gaps()) yield gap && { labels: gap.labels, value: gap.unreadableCount + gap.uncommittedCount }
      },
    ),
    family(
      'milena_consumergroup_stalled_partitions',
      'gauge',
      'Partitions in which a group has not advanced for 30 s, although it could read a record.',
      () => byTopic(positions(), [], (position) => Number(sources.groupStalls.stalledForMs(position) >= STILL_MS)),
    ),
    family(
      'milena_consumergroup_held_back_partitions',
      'gauge',
      'Partitions in which a group has stood before one open transaction for more than 15 minutes.',
      () => byTopic(positions(), [], (position) => Number(sources.groupStalls.isHeldBack(position))),
    ),
    family('kafka_consumergroup_members', 'gauge', 'Number of members of a group.', function* () {
      for (const group of groups(sources)) {
        const labels = { consumergroup: group.groupId, type: group.type, state: group.stateName }
        yield { labels, value: group.members.size }
      }
    }),
    family(
      'kafka_server_group_coordinator_metrics_group_count',
      'gauge',
      'Number of groups, by protocol.',
      function* () {
        yield* counted(groups(sources), ({ type }) => ({ protocol: type }))
      },
    ),
    family('milena_transactions', 'gauge', 'Number of transactional ids, by transaction state.', function* () {
      const transactions: { readonly state: string }[] = []
      sources.transactions.forEachMachine((machine) => {
        for (const one of machine.transactions.values()) transactions.push(one)
      })
      yield* counted(transactions, ({ state }) => ({ state }))
    }),
  ]
}

function topicFamilies({ metadata, replicas }: MetricSources): Family[] {
  const perPartition = (name: string, help: string, value: (partition: Partition) => number): Family =>
    family(name, 'gauge', help, function* () {
      for (const partition of replicas.partitions()) {
        // Only the leader reports, so that a sum over brokers counts each partition once.
        if (partition.follower !== null) continue
        yield { labels: { topic: partition.topic, partition: partition.index }, value: value(partition) }
      }
    })
  return [
    single('kafka_brokers', 'gauge', 'Number of registered brokers in the cluster.', () => metadata.image.brokers.size),
    family('kafka_topic_partitions', 'gauge', 'Number of partitions of a topic.', function* () {
      for (const { name, partitions } of metadata.image.topics.values()) {
        yield { labels: { topic: name }, value: partitions.length }
      }
    }),
    perPartition(
      'kafka_topic_partition_current_offset',
      'High watermark of a partition.',
      ({ highWatermark }) => highWatermark,
    ),
    perPartition(
      'kafka_topic_partition_oldest_offset',
      'Log start offset of a partition.',
      ({ log }) => log.earliestOffset,
    ),
  ]
}

function* byTopic(
  positions: Iterable<Position>,
  gaps: Iterable<Gap | null>,
  value: (position: Position) => number,
): Generator<Sample | null> {
  const sums = new Map<string, { readonly labels: Labels; value: number }>()
  let count = 0
  for (const position of positions) {
    const { consumergroup, type, topic } = position.labels
    const key = sumKey(position.labels)
    const sum = sums.get(key)
    if (sum === undefined) sums.set(key, { labels: { consumergroup, type, topic }, value: value(position) })
    else sum.value += value(position)
    if (++count % 1000 === 0) yield null
  }
  for (const gap of gaps) {
    if (gap !== null && isMisleading(sums.get(sumKey(gap.labels))?.value ?? 0, gap)) sums.delete(sumKey(gap.labels))
    // Each gap has cost a pass over the partitions of a topic.
    yield null
  }
  yield* sums.values()
}

function groups({ groups }: MetricSources): Group[] {
  const all: Group[] = []
  groups.forEachMachine((machine) => {
    for (const one of machine.groups.values()) all.push(one)
  })
  return all
}

function* counted<T>(things: readonly T[], labelsOf: (thing: T) => Labels): Generator<Sample> {
  const counts = new Map<string, { labels: Labels; value: number }>()
  for (const thing of things) {
    const labels = labelsOf(thing)
    const key = JSON.stringify(labels)
    const count = counts.get(key)
    if (count === undefined) counts.set(key, { labels, value: 1 })
    else count.value++
  }
  yield* counts.values()
}
