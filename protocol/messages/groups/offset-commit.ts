// OffsetCommit (8): commits offsets of a group.

import { array, int16, int32, int64, request, response, string, uuid, versions } from '../../schema.ts'

const VERSIONS = versions(2, 10, { flexible: 8, oldest: 0 })

export const OffsetCommitRequestTopic = {
  name: string({ until: 9 }),
  topicId: uuid({ since: 10 }),
  partitions: array({
    partitionIndex: int32(),
    committedOffset: int64(),
    committedLeaderEpoch: int32({ since: 6, default: -1 }),
    commitTimestamp: int64({ since: 1, until: 1, default: -1n }),
    committedMetadata: string({ nullable: true }),
  }),
}

export const OffsetCommitRequest = request('OffsetCommit', 8, VERSIONS, {
  groupId: string(),
  generationIdOrMemberEpoch: int32({ since: 1, default: -1 }),
  memberId: string({ since: 1 }),
  retentionTimeMs: int64({ since: 2, until: 4, default: -1n }),
  groupInstanceId: string({ since: 7, nullable: true, default: null }),
  topics: array(OffsetCommitRequestTopic),
})

export const OffsetCommitResponseTopic = {
  name: string({ until: 9 }),
  topicId: uuid({ since: 10 }),
  partitions: array({ partitionIndex: int32(), errorCode: int16() }),
}

export const OffsetCommitResponse = response('OffsetCommit', 8, VERSIONS, {
  throttleTimeMs: int32({ since: 3 }),
  topics: array(OffsetCommitResponseTopic),
})
