// What kafka-exporter shows, named as it names it, so that its dashboards and alerts go on: topics, groups of every
// kind, and how far each is behind. And transactions.

import type { Group } from '../coordinator/group/model/group.ts'
import type { Partition } from '../replication/partition.ts'
import { type Family, family, type Labels, type Sample, single } from './exposition.ts'
import type { MetricSources } from './sources.ts'

interface Position {
  readonly labels: Labels
  readonly offset: number
  /** What comes next in the partition, as its consumers see it. */
  readonly endOffset: number
  /** Above the offset, and done all the same: share groups acknowledge in any order. */
  readonly doneCount: number
}

export function groupFamilies(sources: MetricSources): Family[] {
  const positions = function* () {
    yield* committed(sources)
    yield* shared(sources)
  }
  return [
    ...topicFamilies(sources),
    family('kafka_consumergroup_current_offset', 'gauge', 'The committed offset.', function* () {
      for (const { labels, offset } of positions()) yield { labels, value: offset }
    }),
    family('kafka_consumergroup_current_offset_sum', 'gauge', 'Of all partitions of a topic.', () =>
      byTopic(positions(), ({ offset }) => offset),
    ),
    family('kafka_consumergroup_lag', 'gauge', 'Records from there to the end.', function* () {
      for (const position of positions()) yield { labels: position.labels, value: lag(position) }
    }),
    family('kafka_consumergroup_lag_sum', 'gauge', 'Of all partitions of a topic.', () => byTopic(positions(), lag)),
    family('kafka_consumergroup_members', 'gauge', 'Members of a group.', function* () {
      for (const group of groups(sources)) {
        const labels = { consumergroup: group.groupId, type: group.type, state: group.stateName }
        yield { labels, value: group.members.size }
      }
    }),
    family('kafka_server_group_coordinator_metrics_group_count', 'gauge', 'Groups, by protocol.', function* () {
      yield* counted(groups(sources), ({ type }) => ({ protocol: type }))
    }),
    family('milena_transactions', 'gauge', 'Transactional ids, by the state of their transaction.', function* () {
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
        yield { labels: { topic: partition.topic, partition: partition.index }, value: value(partition) }
      }
    })
  return [
    single('kafka_brokers', 'gauge', 'Brokers of the cluster.', () => metadata.image.brokers.size),
    family('kafka_topic_partitions', 'gauge', 'Partitions of a topic.', function* () {
      for (const { name, partitions } of metadata.image.topics.values()) {
        yield { labels: { topic: name }, value: partitions.length }
      }
    }),
    perPartition(
      'kafka_topic_partition_current_offset',
      'The end of a partition, as its consumers see it.',
      ({ highWatermark }) => highWatermark,
    ),
    perPartition(
      'kafka_topic_partition_oldest_offset',
      'The first offset of a partition.',
      ({ log }) => log.logStartOffset,
    ),
  ]
}

const lag = ({ offset, endOffset, doneCount }: Position): number => Math.max(0, endOffset - offset - doneCount)

function* byTopic(positions: Iterable<Position>, value: (position: Position) => number): Generator<Sample | null> {
  const sums = new Map<string, { readonly labels: Labels; value: number }>()
  let count = 0
  for (const position of positions) {
    const { consumergroup = '', type = '', topic = '' } = position.labels
    // Topics and types have no slash.
    const key = `${topic}/${type}/${consumergroup}`
    const sum = sums.get(key)
    if (sum === undefined) sums.set(key, { labels: { consumergroup, type, topic }, value: value(position) })
    else sum.value += value(position)
    if (++count % 1000 === 0) yield null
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

function* committed({ groups, replicas }: MetricSources): Generator<Position> {
  for (const machine of machinesOf(groups)) {
    for (const { groupId, type } of machine.groups.values()) {
      // What was committed before it became one is of no use to it.
      if (type === 'share') continue
      for (const [topic, partitions] of machine.offsets.of(groupId)) {
        for (const [index, { offset }] of partitions) {
          const endOffset = replicas.partition(topic, index)?.highWatermark
          if (endOffset === undefined) continue
          const labels = { consumergroup: groupId, type, topic, partition: index }
          yield { labels, offset: Number(offset), endOffset, doneCount: 0 }
        }
      }
    }
  }
}

/** What a share group has yet to deliver or be told the end of. */
function* shared({ shareState, replicas }: MetricSources): Generator<Position> {
  for (const machine of machinesOf(shareState)) {
    for (const { key, state } of machine.states.values()) {
      const found = replicas.partitionById(key.topicId, key.partition)
      if (found === undefined || state.startOffset < 0) continue
      yield {
        labels: { consumergroup: key.groupId, type: 'share', topic: found.topic, partition: key.partition },
        offset: state.startOffset,
        endOffset: found.highWatermark,
        doneCount: Math.max(0, state.deliveryCompleteCount),
      }
    }
  }
}

function machinesOf<T>(coordinator: { forEachMachine(visit: (machine: T) => void): void }): T[] {
  const all: T[] = []
  coordinator.forEachMachine((machine) => all.push(machine))
  return all
}
