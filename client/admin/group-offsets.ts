// Reads, writes and deletes a group's positions: committed offsets, or the start offsets of a share group.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { GroupType } from '../../protocol/group-types.ts'
import { type Coded, checked, nullIfUnsupported, responseError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { byTopic, comparePartitions, type TopicPartition } from '../partitions.ts'
import { flatten, type PartitionOffset } from './offsets.ts'

export interface GroupRef {
  readonly id: string
  readonly type: GroupType
}

export interface GroupOffset extends PartitionOffset {
  /** A share group's lag as the broker counts it: without the records after `offset` that are complete. */
  readonly shareLag: bigint | null
  /** The text that the consumer has committed with the offset. Kafka Streams keeps its stream time there. */
  readonly metadata: string
}

export type NewGroupOffset = PartitionOffset & { readonly metadata?: string }

/** Later versions of OffsetFetch and OffsetCommit name topics by id. */
const BY_NAME = { maxVersion: 9 }

/** Sorted. Partitions in which the group has no position are left out. */
export async function groupOffsets(client: KafkaClient, { id, type }: GroupRef): Promise<GroupOffset[]> {
  const offsets = await (type === 'share' ? startOffsets(client, id) : committedOffsets(client, id))
  return offsets.filter(({ offset }) => offset >= 0n).sort(comparePartitions)
}

/** Whether an open transaction may yet change the group's offset in one of the partitions. */
export async function hasPendingOffsets(client: KafkaClient, groupId: string, partitions: readonly TopicPartition[]) {
  const topics = byTopic(partitions).map(([name, own]) => ({ name, partitionIndexes: own.map((one) => one.partition) }))
  const request = { groupId, topics, groups: [{ groupId, topics }], requireStable: true }
  const response = await client.toGroupCoordinator(groupId, 'OffsetFetch', request, BY_NAME).catch(nullIfUnsupported)
  // Before Kafka 2.5, consumers do not wait for such offsets.
  if (response === null) return false
  const results = flatten(checked(response.groups[0] ?? response, `group ${groupId}`).topics)
  return results.some(({ errorCode }) => errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT)
}

/** The group must have no members. It is created if it does not exist. */
export async function setGroupOffsets(client: KafkaClient, group: GroupRef, offsets: readonly NewGroupOffset[]) {
  const results = await (group.type === 'share' ? alterStartOffsets : commitOffsets)(client, group.id, offsets)
  if (results.some(({ errorCode }) => errorCode === ErrorCode.UNKNOWN_MEMBER_ID)) {
    throw responseError({ errorCode: ErrorCode.NON_EMPTY_GROUP }, `group ${group.id}`)
  }
  checkAll(group.id, results)
}

/** Deletes the group's positions in the topics, to which no member may subscribe. */
export async function deleteGroupOffsets(client: KafkaClient, group: GroupRef, topics: readonly string[]) {
  const groupId = group.id
  if (group.type === 'share') {
    const request = { groupId, topics: topics.map((topicName) => ({ topicName })) }
    const response = await client.toGroupCoordinator(groupId, 'DeleteShareGroupOffsets', request)
    const { responses } = checked(response, `group ${groupId}`)
    for (const result of responses) checked(result, `group ${groupId}, topic ${result.topicName}`)
    return
  }
  const committed = (await groupOffsets(client, group)).filter(({ topic }) => topics.includes(topic))
  const own = byTopic(committed).map(([name, list]) => ({
    name,
    partitions: list.map(({ partition }) => ({ partitionIndex: partition })),
  }))
  const response = await client.toGroupCoordinator(groupId, 'OffsetDelete', { groupId, topics: own })
  checkAll(groupId, flatten(checked(response, `group ${groupId}`).topics))
}

async function committedOffsets(client: KafkaClient, groupId: string): Promise<GroupOffset[]> {
  // From version 8 on, the request and the response have a list of groups.
  const request = { groupId, topics: null, groups: [{ groupId, topics: null }] }
  const response = await client.toGroupCoordinator(groupId, 'OffsetFetch', request, BY_NAME)
  const results = checkAll(groupId, flatten(checked(response.groups[0] ?? response, `group ${groupId}`).topics))
  return results.map(({ topic, partition, committedOffset, metadata }) => {
    return { topic, partition, offset: committedOffset, shareLag: null, metadata: metadata ?? '' }
  })
}

async function startOffsets(client: KafkaClient, groupId: string): Promise<GroupOffset[]> {
  const request = { groups: [{ groupId, topics: null }] }
  const response = await client.toGroupCoordinator(groupId, 'DescribeShareGroupOffsets', request)
  const { topics } = checked(response.groups[0], `group ${groupId}`)
  const results = flatten(topics.map(({ topicName, partitions }) => ({ name: topicName, partitions })))
  return checkAll(groupId, results).map(({ topic, partition, startOffset, lag }) => {
    return { topic, partition, offset: startOffset, shareLag: lag < 0n ? null : lag, metadata: '' }
  })
}

async function commitOffsets(client: KafkaClient, groupId: string, offsets: readonly NewGroupOffset[]) {
  const topics = byTopic(offsets).map(([name, list]) => ({
    name,
    partitions: list.map(({ partition, offset, metadata = '' }) => {
      return { partitionIndex: partition, committedOffset: offset, committedMetadata: metadata }
    }),
  }))
  const response = await client.toGroupCoordinator(groupId, 'OffsetCommit', { groupId, memberId: '', topics }, BY_NAME)
  return flatten(response.topics)
}

async function alterStartOffsets(client: KafkaClient, groupId: string, offsets: readonly PartitionOffset[]) {
  const topics = byTopic(offsets).map(([topicName, list]) => ({
    topicName,
    partitions: list.map(({ partition, offset }) => ({ partitionIndex: partition, startOffset: offset })),
  }))
  const response = await client.toGroupCoordinator(groupId, 'AlterShareGroupOffsets', { groupId, topics })
  const { responses } = checked(response, `group ${groupId}`)
  return flatten(responses.map(({ topicName, partitions }) => ({ name: topicName, partitions })))
}

function checkAll<T extends Coded & TopicPartition>(groupId: string, results: readonly T[]): T[] {
  return results.map((one) => checked(one, `group ${groupId}, partition ${one.partition} of topic ${one.topic}`))
}
