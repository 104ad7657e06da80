// ListOffsets (2): finds offsets by timestamp, and the ends of a partition.

import { array, int8, int16, int32, int64, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(1, 11, { flexible: 6, oldest: 0 })

export const ListOffsetsTopic = {
  name: string(),
  partitions: array({
    partitionIndex: int32(),
    currentLeaderEpoch: int32({ since: 4, default: -1 }),
    timestamp: int64(),
    maxNumOffsets: int32({ until: 0, default: 1 }),
  }),
}

export const ListOffsetsRequest = request('ListOffsets', 2, VERSIONS, {
  replicaId: int32(),
  isolationLevel: int8({ since: 2 }),
  topics: array(ListOffsetsTopic),
  timeoutMs: int32({ since: 10 }),
})

export const ListOffsetsTopicResponse = {
  name: string(),
  partitions: array({
    partitionIndex: int32(),
    errorCode: int16(),
    oldStyleOffsets: array(int64(), { until: 0 }),
    timestamp: int64({ since: 1, default: -1n }),
    offset: int64({ since: 1, default: -1n }),
    leaderEpoch: int32({ since: 4, default: -1 }),
  }),
}

export const ListOffsetsResponse = response('ListOffsets', 2, VERSIONS, {
  throttleTimeMs: int32({ since: 2 }),
  topics: array(ListOffsetsTopicResponse),
})
