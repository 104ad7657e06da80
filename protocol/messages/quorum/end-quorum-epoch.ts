// EndQuorumEpoch (54): a leader of the metadata quorum resigns.

import { array, int16, int32, request, response, string, uuid, versions } from '../../schema.ts'
import { VoterEndpoint, VoterListener } from '../common-structs.ts'
import { ResponseTopicData } from './begin-quorum-epoch.ts'

export const ReplicaInfo = {
  candidateId: int32(),
  candidateDirectoryId: uuid(),
}

export const PartitionData = {
  partitionIndex: int32(),
  leaderId: int32(),
  leaderEpoch: int32(),
  preferredSuccessors: array(int32(), { until: 0 }),
  preferredCandidates: array(ReplicaInfo, { since: 1 }),
}

export const RequestTopicData = {
  topicName: string(),
  partitions: array(PartitionData),
}

export const EndQuorumEpochRequest = request('EndQuorumEpoch', 54, versions(0, 1, { flexible: 1 }), {
  clusterId: string({ nullable: true, default: null }),
  topics: array(RequestTopicData),
  leaderEndpoints: array(VoterListener, { since: 1 }),
})

export const EndQuorumEpochResponse = response('EndQuorumEpoch', 54, versions(0, 1, { flexible: 1 }), {
  errorCode: int16(),
  topics: array(ResponseTopicData),
  nodeEndpoints: array(VoterEndpoint, { since: 1, tag: 0 }),
})
