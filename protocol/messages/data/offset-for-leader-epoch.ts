// OffsetForLeaderEpoch (23): finds the end offset of a leader epoch, so that consumers and followers detect truncation.

import { array, int16, int32, int64, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(2, 4, { flexible: 4, oldest: 0 })

export const OffsetForLeaderTopic = {
  topic: string(),
  partitions: array({
    partition: int32(),
    currentLeaderEpoch: int32({ since: 2, default: -1 }),
    leaderEpoch: int32(),
  }),
}

export const OffsetForLeaderEpochRequest = request('OffsetForLeaderEpoch', 23, VERSIONS, {
  replicaId: int32({ since: 3, default: -2 }),
  topics: array(OffsetForLeaderTopic),
})

export const OffsetForLeaderTopicResult = {
  topic: string(),
  partitions: array({
    errorCode: int16(),
    partition: int32(),
    leaderEpoch: int32({ since: 1, default: -1 }),
    endOffset: int64({ default: -1n }),
  }),
}

export const OffsetForLeaderEpochResponse = response('OffsetForLeaderEpoch', 23, VERSIONS, {
  throttleTimeMs: int32({ since: 2 }),
  topics: array(OffsetForLeaderTopicResult),
})
