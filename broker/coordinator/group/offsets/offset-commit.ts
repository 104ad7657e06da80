// Handles OffsetCommit. The sender must be a current member, unless the group is empty and the sender assigns
// partitions manually (generation -1, no member id). The caller has already resolved the names and ids of the topics.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { CommitPartition, CommitPartitionCheck, CommitRequest, CommitTopic } from '../model/commit-request.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'

/** Error codes in the order of the request's topics and partitions. */
export type CommitResponse = readonly (readonly number[])[]

export function commitError(topics: readonly CommitTopic[], errorCode: number): CommitResponse {
  return topics.map(({ partitions }) => partitions.map(() => errorCode))
}

export function commitOffsets(
  machine: GroupMachine,
  request: CommitRequest,
  reply: Reply<CommitResponse>,
): GroupOutcome {
  const { producer } = request
  const isTransactional = producer !== undefined
  const group = machine.groups.get(request.groupId)
  const errorCode = group === undefined ? missingGroupError(request) : group.commitError(request, isTransactional)
  if (errorCode !== ErrorCode.NONE) return reply.only(commitError(request.topics, errorCode))
  if (group !== undefined && !isTransactional) machine.onCommit(group, request.memberId)
  const staleError = stalePartitionError(group?.commitCheck(request) ?? null, request)
  if (staleError !== ErrorCode.NONE) return reply.only(commitError(request.topics, staleError))
  const records: GroupRecord[] = []
  const response = request.topics.map((topic) =>
    topic.partitions.map((partition) => {
      const metadata = partition.committedMetadata ?? ''
      if (metadata.length > machine.config.get('offset.metadata.max.bytes')) return ErrorCode.OFFSET_METADATA_TOO_LARGE
      records.push(offsetRecord(machine.now(), request, topic, partition, metadata))
      return ErrorCode.NONE
    }),
  )
  return {
    records,
    ...(producer !== undefined && { producer }),
    applied: () => reply.send(response),
    refused: (refusal) => reply.sendError(refusal),
  }
}

/** The whole commit is refused if the member may not commit one of its partitions. */
function stalePartitionError(check: CommitPartitionCheck | null, { topics }: CommitRequest): number {
  if (check === null) return ErrorCode.NONE
  for (const { topicId, partitions } of topics) {
    for (const { partitionIndex } of partitions) {
      const errorCode = check(topicId, partitionIndex)
      if (errorCode !== ErrorCode.NONE) return errorCode
    }
  }
  return ErrorCode.NONE
}

function missingGroupError({ generationId, apiVersion, producer }: CommitRequest): number {
  if (generationId < 0) return ErrorCode.NONE
  // Clients know GROUP_ID_NOT_FOUND from OffsetCommit v9, and from TxnOffsetCommit v6, which arrives here as v10.
  return apiVersion >= (producer === undefined ? 9 : 10) ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION
}

const MAX_INT64 = 2n ** 63n - 1n
const lesser = (a: bigint, b: bigint): bigint => (a < b ? a : b)

function offsetRecord(
  now: number,
  { groupId, retentionTimeMs }: CommitRequest,
  { name, topicId }: CommitTopic,
  partition: CommitPartition,
  metadata: string,
): GroupRecord {
  // The only record version with an expiry time has no fields for the leader epoch and the topic id.
  const expires = retentionTimeMs !== -1n
  const { commitTimestamp = -1n } = partition
  const value = {
    offset: partition.committedOffset,
    leaderEpoch: expires ? -1 : partition.committedLeaderEpoch,
    metadata,
    commitTimestamp: commitTimestamp === -1n ? BigInt(now) : commitTimestamp,
    expireTimestamp: expires ? lesser(BigInt(now) + retentionTimeMs, MAX_INT64) : -1n,
    topicId: expires ? ZERO_UUID : topicId,
  }
  return { kind: 'offset', groupId, topic: name, partition: partition.partitionIndex, value }
}
