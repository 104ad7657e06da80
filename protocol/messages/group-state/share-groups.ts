// Share groups in `__consumer_offsets`.

import { array, int8, int32, int64, record, string, uuid, versions } from '../../schema.ts'
import { GroupKey, MemberKey, TargetEpoch } from '../common-structs.ts'

export const ShareGroupMetadataKey = record('ShareGroupMetadataKey', 11, versions(0, 0), GroupKey)

export const ShareGroupMetadataValue = record('ShareGroupMetadataValue', 11, versions(0, 0, { flexible: 0 }), {
  epoch: int32(),
  metadataHash: int64(),
})

export const ShareGroupMemberMetadataKey = record('ShareGroupMemberMetadataKey', 10, versions(0, 0), MemberKey)

export const ShareGroupMemberMetadataValue = record(
  'ShareGroupMemberMetadataValue',
  10,
  versions(0, 0, { flexible: 0 }),
  {
    rackId: string({ nullable: true }),
    clientId: string(),
    clientHost: string(),
    subscribedTopicNames: array(string()),
  },
)

export const ShareGroupTargetAssignmentMetadataKey = record(
  'ShareGroupTargetAssignmentMetadataKey',
  12,
  versions(0, 0),
  GroupKey,
)

export const ShareGroupTargetAssignmentMetadataValue = record(
  'ShareGroupTargetAssignmentMetadataValue',
  12,
  versions(0, 0, { flexible: 0 }),
  TargetEpoch,
)

export const ShareGroupTargetAssignmentMemberKey = record(
  'ShareGroupTargetAssignmentMemberKey',
  13,
  versions(0, 0),
  MemberKey,
)

export const ShareGroupTargetAssignmentMemberValue = record(
  'ShareGroupTargetAssignmentMemberValue',
  13,
  versions(0, 0, { flexible: 0 }),
  {
    topicPartitions: array({ topicId: uuid(), partitions: array(int32()) }),
  },
)

export const ShareGroupCurrentMemberAssignmentKey = record(
  'ShareGroupCurrentMemberAssignmentKey',
  14,
  versions(0, 0),
  MemberKey,
)

export const ShareGroupCurrentMemberAssignmentValue = record(
  'ShareGroupCurrentMemberAssignmentValue',
  14,
  versions(0, 0, { flexible: 0 }),
  {
    memberEpoch: int32(),
    previousMemberEpoch: int32(),
    state: int8(),
    assignedPartitions: array({ topicId: uuid(), partitions: array(int32()) }),
  },
)

export const ShareGroupStatePartitionMetadataKey = record(
  'ShareGroupStatePartitionMetadataKey',
  15,
  versions(0, 0),
  GroupKey,
)

export const TopicPartitionsInfo = {
  topicId: uuid(),
  topicName: string(),
  partitions: array(int32()),
}

export const ShareGroupStatePartitionMetadataValue = record(
  'ShareGroupStatePartitionMetadataValue',
  15,
  versions(0, 0, { flexible: 0 }),
  {
    initializingTopics: array(TopicPartitionsInfo),
    initializedTopics: array(TopicPartitionsInfo),
    deletingTopics: array({ topicId: uuid(), topicName: string() }),
  },
)
