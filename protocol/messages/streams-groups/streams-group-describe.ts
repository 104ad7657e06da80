// StreamsGroupDescribe (89): state, topology and members of streams groups.

import { array, bool, int8, int16, int32, request, response, string, struct, versions } from '../../schema.ts'
import { Endpoint, KeyValue, TaskIds, TaskOffset, TopicInfo } from './streams-group-heartbeat.ts'
import { TopologyDescription } from './streams-group-topology-description-update.ts'

export const StreamsGroupDescribeRequest = request('StreamsGroupDescribe', 89, versions(0, 1, { flexible: 0 }), {
  groupIds: array(string()),
  includeAuthorizedOperations: bool(),
  includeTopologyDescription: bool({ since: 1 }),
})

export const Subtopology = {
  subtopologyId: string(),
  sourceTopics: array(string()),
  repartitionSinkTopics: array(string()),
  stateChangelogTopics: array(TopicInfo),
  repartitionSourceTopics: array(TopicInfo),
}

export const Topology = {
  epoch: int32(),
  subtopologies: array(Subtopology, { nullable: true, default: null }),
}

export const Assignment = {
  activeTasks: array(TaskIds),
  standbyTasks: array(TaskIds),
  warmupTasks: array(TaskIds),
}

export const Member = {
  memberId: string(),
  memberEpoch: int32(),
  instanceId: string({ nullable: true, default: null }),
  rackId: string({ nullable: true, default: null }),
  clientId: string(),
  clientHost: string(),
  topologyEpoch: int32(),
  processId: string(),
  userEndpoint: struct(Endpoint, { nullable: true, default: null }),
  clientTags: array(KeyValue),
  taskOffsets: array(TaskOffset),
  taskEndOffsets: array(TaskOffset),
  assignment: struct(Assignment),
  targetAssignment: struct(Assignment),
  isClassic: bool(),
}

export const DescribedGroup = {
  errorCode: int16(),
  errorMessage: string({ nullable: true, default: null }),
  groupId: string(),
  groupState: string(),
  groupEpoch: int32(),
  assignmentEpoch: int32(),
  topology: struct(Topology, { nullable: true, default: null }),
  members: array(Member),
  authorizedOperations: int32({ default: -2147483648 }),
  topologyDescription: struct(TopologyDescription, { since: 1, nullable: true, default: null }),
  topologyDescriptionStatus: int8({ since: 1 }),
  assignorName: string({ since: 1, nullable: true, default: null }),
}

export const StreamsGroupDescribeResponse = response('StreamsGroupDescribe', 89, versions(0, 1, { flexible: 0 }), {
  throttleTimeMs: int32(),
  groups: array(DescribedGroup),
})
