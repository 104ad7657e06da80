// Deletes single offsets (OffsetDelete, KIP-496), whole groups (DeleteGroups, KIP-229), and the offsets of deleted
// topics.

import type { ApiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import type { Reply } from '../runtime/reply.ts'
import { NOTHING } from '../runtime/state-machine.ts'
import type { Group } from './model/group.ts'
import type { GroupMachine, GroupOutcome } from './model/group-machine.ts'
import { type GroupRecord, offsetTombstone } from './model/group-records.ts'
import type { CommittedOffset } from './model/offset-store.ts'
import { ShareGroup } from './share/share-group.ts'
import { forgetTopics } from './share/state-plans.ts'

export interface DeleteOffsetsTopic {
  readonly name: string
  readonly partitions: readonly { readonly partitionIndex: number }[]
}

export interface DeleteOffsetsResponse {
  readonly errorCode: number
  /** The error codes, in the order of the request's topics and partitions. */
  readonly topics: readonly (readonly number[])[]
}

/** The offsets of subscribed topics are not deleted, because the members still depend on them. */
export function deleteOffsets(
  machine: GroupMachine,
  groupId: string,
  topics: readonly DeleteOffsetsTopic[],
  reply: Reply<DeleteOffsetsResponse>,
): GroupOutcome {
  const group = machine.groups.get(groupId)
  const errorCode = group?.deleteOffsetsError() ?? ErrorCode.GROUP_ID_NOT_FOUND
  if (group === undefined || errorCode !== ErrorCode.NONE) return reply.only({ errorCode, topics: [] })
  const records: GroupRecord[] = []
  /** Each partition gets one tombstone, however often the request names it. */
  const deleted = new Set<string>()
  const responses = topics.map(({ name, partitions }) => {
    const isSubscribed = group.isSubscribedTo(name)
    return partitions.map(({ partitionIndex }) => {
      if (isSubscribed) return ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
      const isThere = machine.offsets.get(groupId, name, partitionIndex) !== undefined
      if (isThere || machine.offsets.isUnstable(groupId, name, partitionIndex)) {
        const key = `${partitionIndex}:${name}`
        if (!deleted.has(key)) records.push(offsetTombstone(groupId, name, partitionIndex))
        deleted.add(key)
      }
      return ErrorCode.NONE
    })
  })
  const response = { errorCode: ErrorCode.NONE, topics: responses }
  return { records, inPieces: true, applied: () => reply.send(response), refused: (code) => reply.sendError(code) }
}

export type DeleteGroupResponse = ApiError

export function deleteGroup(machine: GroupMachine, groupId: string, reply: Reply<DeleteGroupResponse>): GroupOutcome {
  const group = machine.groups.get(groupId)
  const refusal = group === undefined ? MISSING : hasDeliveryState(group) ? NEW_STATE : group.deleteError()
  if (group === undefined || refusal !== null) return reply.only(refusal ?? MISSING)
  return {
    // The tombstones of a group with many offsets need several batches. The group's own comes last.
    records: groupTombstones(machine, group),
    inPieces: true,
    applied: () => {
      machine.forgetTimers(group)
      reply.send({ errorCode: ErrorCode.NONE, errorMessage: null })
    },
    refused: (refusal) => reply.sendError(refusal),
  }
}

const MISSING: ApiError = { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: null }
const NEW_STATE: ApiError = { errorCode: ErrorCode.NON_EMPTY_GROUP, errorMessage: null }

/**
 * A share group's state is deleted first, so any state here is from a member that joined since. It would block the next
 * group with this id.
 */
function hasDeliveryState(group: Group): boolean {
  return group instanceof ShareGroup && group.state.initialized.size + group.state.initializing.size > 0
}

/** The offsets' tombstones come first, because replaying an offset without its group would create a simple group. */
function groupTombstones(machine: GroupMachine, group: Group): GroupRecord[] {
  const { groupId } = group
  const offsets = machine.offsets.partitionsOf(groupId)
  const tombstones = offsets.map(({ topic, partition }) => offsetTombstone(groupId, topic, partition))
  return [...tombstones, ...group.tombstones()]
}

/** Also drops the deleted topics from the state of share groups. */
export function deleteOffsetsOfTopics(machine: GroupMachine, topics: readonly string[]): GroupOutcome {
  const records: GroupRecord[] = []
  const names = new Set(topics)
  for (const groupId of machine.offsets.groupsWith(names)) {
    for (const { topic, partition } of machine.offsets.partitionsOf(groupId, names)) {
      records.push(offsetTombstone(groupId, topic, partition))
    }
  }
  for (const group of machine.groups.values()) {
    if (group instanceof ShareGroup) records.push(...forgetTopics(group, names))
  }
  return { records, inPieces: true, refused: () => {} }
}

/**
 * Called for new topics while the metadata is unconfirmed. An offset without a topic id may then belong to an earlier
 * topic of the same name.
 */
export function deleteOffsetsWithoutId({ offsets }: GroupMachine, topics: readonly string[]): GroupOutcome {
  const names = new Set(topics)
  const records = [...offsets.groupsWith(names)].flatMap((groupId) =>
    offsets
      .partitionsOf(groupId, names)
      .filter(({ topic, partition }) => offsets.get(groupId, topic, partition)?.topicId === ZERO_UUID)
      .map(({ topic, partition }) => offsetTombstone(groupId, topic, partition)),
  )
  return { records, inPieces: true, refused: () => {} }
}

/**
 * Deletes the offsets of topics that were deleted before their tombstones were written, or while this broker did not
 * lead the shard. That is safe, because no client can commit an offset of an unknown topic. Kafka keeps such offsets
 * until they expire.
 */
export function deleteOffsetsOfLostTopics(machine: GroupMachine): GroupOutcome {
  const { offsets, topics, groups, host } = machine
  if (!machine.config.mayDeleteUnknown) return NOTHING
  const records: GroupRecord[] = []
  const lost = new Set<string>()
  for (const groupId of groups.keys()) {
    for (const { topic, partition } of offsets.partitionsOf(groupId)) {
      const topicId = topics.idOf(topic)
      const isLost = (one: CommittedOffset) =>
        topicId === undefined || (one.topicId !== topicId && one.topicId !== ZERO_UUID)
      if (!offsets.all(groupId, topic, partition).every(isLost)) continue
      records.push(offsetTombstone(groupId, topic, partition))
      lost.add(topic)
    }
  }
  if (lost.size > 0) {
    host.logger.info('group: deleted the offsets of deleted topics', {
      offsets: records.length,
      topics: lost.size,
    })
  }
  // If the log refuses the tombstones, the next load tries again.
  return { records, inPieces: true, refused: () => {} }
}
