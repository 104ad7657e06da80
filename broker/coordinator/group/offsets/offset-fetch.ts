// Handles OffsetFetch for one group. A partition without a committed offset gets the offset -1 and no error, so an
// unknown group looks like one without commits.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import type { CommittedOffset } from '../model/offset-store.ts'

export interface FetchTopic {
  readonly name: string
  /** The response echoes this id. It is ZERO_UUID in versions that name topics by name. */
  readonly topicId: string
  readonly partitionIndexes: readonly number[]
}

export interface FetchedPartition {
  readonly partitionIndex: number
  readonly committedOffset: bigint
  readonly committedLeaderEpoch: number
  readonly metadata: string
  readonly errorCode: number
}

export interface FetchedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly FetchedPartition[]
}

/**
 * `topics` is null for all offsets of the group. With `requireStable`, an offset that an open transaction may change
 * gets an error.
 */
export function fetchOffsets(
  machine: GroupMachine,
  groupId: string,
  topics: readonly FetchTopic[] | null,
  requireStable: boolean,
): FetchedTopic[] {
  const fetch = (topic: string, partition: number): FetchedPartition => {
    if (requireStable && machine.offsets.isUnstable(groupId, topic, partition)) {
      return noOffset(partition, ErrorCode.UNSTABLE_OFFSET_COMMIT)
    }
    const committed = machine.offsets.get(groupId, topic, partition)
    if (committed === undefined || isOfFormerTopic(machine, topic, committed)) {
      return noOffset(partition, ErrorCode.NONE)
    }
    return {
      partitionIndex: partition,
      committedOffset: committed.offset,
      committedLeaderEpoch: committed.leaderEpoch,
      metadata: committed.metadata,
      errorCode: ErrorCode.NONE,
    }
  }
  if (topics !== null) {
    return topics.map(({ name, topicId, partitionIndexes }) => {
      return { name, topicId, partitions: partitionIndexes.map((partition) => fetch(name, partition)) }
    })
  }
  return [...machine.offsets.of(groupId)].flatMap(([name, partitions]) => {
    const indexes = [...partitions].flatMap(([index, one]) => (isOfFormerTopic(machine, name, one) ? [] : index))
    const fetched = indexes.map((partition) => fetch(name, partition))
    return fetched.length === 0 ? [] : { name, topicId: ZERO_UUID, partitions: fetched }
  })
}

/**
 * The topic was deleted and recreated, and its offsets survived because the broker stopped before it had processed the
 * deletion. Resuming from them would skip records. Kafka compares topic ids only from v10.
 */
function isOfFormerTopic({ topics }: GroupMachine, name: string, { topicId }: CommittedOffset): boolean {
  if (topicId === ZERO_UUID) return false
  const current = topics.idOf(name)
  return current !== undefined && current !== topicId
}

export function noOffset(partitionIndex: number, errorCode: number): FetchedPartition {
  return { partitionIndex, committedOffset: -1n, committedLeaderEpoch: -1, metadata: '', errorCode }
}
