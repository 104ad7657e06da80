// BeginQuorumEpoch (53): a new leader of the metadata quorum announces itself.

import { array, int16, int32, request, response, string, uuid, versions } from '../../schema.ts'
import { VoterEndpoint, VoterListener } from '../common-structs.ts'

export const RequestTopicData = {
  topicName: string(),
  partitions: array({
    partitionIndex: int32(),
    voterDirectoryId: uuid({ since: 1 }),
    leaderId: int32(),
    leaderEpoch: int32(),
  }),
}

export const BeginQuorumEpochRequest = request('BeginQuorumEpoch', 53, versions(0, 1, { flexible: 1 }), {
  clusterId: string({ nullable: true, default: null }),
  voterId: int32({ since: 1, default: -1 }),
  topics: array(RequestTopicData),
  leaderEndpoints: array(VoterListener, { since: 1 }),
})

export const ResponseTopicData = {
  topicName: string(),
  partitions: array({
    partitionIndex: int32(),
    errorCode: int16(),
    leaderId: int32(),
    leaderEpoch: int32(),
  }),
}

export const BeginQuorumEpochResponse = response('BeginQuorumEpoch', 53, versions(0, 1, { flexible: 1 }), {
  errorCode: int16(),
  topics: array(ResponseTopicData),
  nodeEndpoints: array(VoterEndpoint, { since: 1, tag: 0 }),
})
