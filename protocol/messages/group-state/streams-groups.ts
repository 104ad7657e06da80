// Streams groups in `__consumer_offsets`.

import { array, type Infer, int8, int32, int64, record, string, struct, versions } from '../../schema.ts'
import { GroupKey, MemberKey, TargetEpoch } from '../common-structs.ts'
import { Endpoint, KeyValue, TaskIds, Topology } from '../streams-groups/streams-group-heartbeat.ts'

export const StreamsGroupMetadataKey = record('StreamsGroupMetadataKey', 17, versions(0, 0), GroupKey)

export const StreamsGroupMetadataValue = record('StreamsGroupMetadataValue', 17, versions(0, 0, { flexible: 0 }), {
  epoch: int32(),
  metadataHash: int64(),
  validatedTopologyEpoch: int32({ tag: 0, default: -1 }),
  lastAssignmentConfigs: array(KeyValue, { nullable: true, tag: 1 }),
  storedDescriptionTopologyEpoch: int32({ tag: 2, default: -1 }),
  failedDescriptionTopologyEpoch: int32({ tag: 3, default: -1 }),
})

export const StreamsGroupMemberMetadataKey = record('StreamsGroupMemberMetadataKey', 19, versions(0, 0), MemberKey)

export const StreamsGroupMemberMetadataValue = record(
  'StreamsGroupMemberMetadataValue',
  19,
  versions(0, 0, { flexible: 0 }),
  {
    instanceId: string({ nullable: true }),
    rackId: string({ nullable: true }),
    clientId: string(),
    clientHost: string(),
    rebalanceTimeoutMs: int32({ default: -1 }),
    topologyEpoch: int32(),
    processId: string(),
    userEndpoint: struct(Endpoint, { nullable: true, default: null }),
    clientTags: array(KeyValue),
  },
)

export const StreamsGroupTargetAssignmentMetadataKey = record(
  'StreamsGroupTargetAssignmentMetadataKey',
  20,
  versions(0, 0),
  GroupKey,
)

export const StreamsGroupTargetAssignmentMetadataValue = record(
  'StreamsGroupTargetAssignmentMetadataValue',
  20,
  versions(0, 0, { flexible: 0 }),
  TargetEpoch,
)

export const StreamsGroupTargetAssignmentMemberKey = record(
  'StreamsGroupTargetAssignmentMemberKey',
  21,
  versions(0, 0),
  MemberKey,
)

export const StreamsGroupTargetAssignmentMemberValue = record(
  'StreamsGroupTargetAssignmentMemberValue',
  21,
  versions(0, 0, { flexible: 0 }),
  {
    activeTasks: array(TaskIds),
    standbyTasks: array(TaskIds),
    warmupTasks: array(TaskIds),
  },
)

export const StreamsGroupCurrentMemberAssignmentKey = record(
  'StreamsGroupCurrentMemberAssignmentKey',
  22,
  versions(0, 0),
  MemberKey,
)

export const StreamsGroupCurrentMemberAssignmentValueTaskIds = {
  subtopologyId: string(),
  partitions: array(int32()),
  assignmentEpochs: array(int32(), { nullable: true, tag: 0 }),
}

export const StreamsGroupCurrentMemberAssignmentValue = record(
  'StreamsGroupCurrentMemberAssignmentValue',
  22,
  versions(0, 0, { flexible: 0 }),
  {
    memberEpoch: int32(),
    previousMemberEpoch: int32(),
    state: int8(),
    activeTasks: array(StreamsGroupCurrentMemberAssignmentValueTaskIds),
    standbyTasks: array(StreamsGroupCurrentMemberAssignmentValueTaskIds),
    warmupTasks: array(StreamsGroupCurrentMemberAssignmentValueTaskIds),
    activeTasksPendingRevocation: array(StreamsGroupCurrentMemberAssignmentValueTaskIds),
    standbyTasksPendingRevocation: array(StreamsGroupCurrentMemberAssignmentValueTaskIds),
    warmupTasksPendingRevocation: array(StreamsGroupCurrentMemberAssignmentValueTaskIds),
  },
)

export const StreamsGroupTopologyKey = record('StreamsGroupTopologyKey', 23, versions(0, 0), GroupKey)

export const StreamsGroupTopologyValue = record(
  'StreamsGroupTopologyValue',
  23,
  versions(0, 0, { flexible: 0 }),
  Topology,
)
export type StreamsGroupTopologyValue = Infer<typeof StreamsGroupTopologyValue>
