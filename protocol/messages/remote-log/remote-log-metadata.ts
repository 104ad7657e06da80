// Segments in tiered storage, as kept in `__remote_log_metadata` (KIP-405).

import { array, bool, bytes, int8, int32, int64, record, string, struct, uuid, versions } from '../../schema.ts'

export const TopicIdPartition = { name: string(), id: uuid(), partition: int32() }

export const RemoteLogSegmentIdEntry = {
  topicIdPartition: struct(TopicIdPartition),
  id: uuid(),
}

export const RemoteLogSegmentMetadataRecord = record(
  'RemoteLogSegmentMetadataRecord',
  0,
  versions(0, 0, { flexible: 0 }),
  {
    remoteLogSegmentId: struct(RemoteLogSegmentIdEntry),
    startOffset: int64(),
    endOffset: int64(),
    brokerId: int32(),
    maxTimestampMs: int64(),
    eventTimestampMs: int64(),
    segmentLeaderEpochs: array({ leaderEpoch: int32(), offset: int64() }),
    segmentSizeInBytes: int32(),
    customMetadata: bytes({ nullable: true, default: null }),
    remoteLogSegmentState: int8(),
    txnIndexEmpty: bool({ tag: 0 }),
  },
)

export const RemoteLogSegmentMetadataUpdateRecord = record(
  'RemoteLogSegmentMetadataUpdateRecord',
  1,
  versions(0, 0, { flexible: 0 }),
  {
    remoteLogSegmentId: struct(RemoteLogSegmentIdEntry),
    brokerId: int32(),
    eventTimestampMs: int64(),
    customMetadata: bytes({ nullable: true, default: null }),
    remoteLogSegmentState: int8(),
  },
)

export const RemotePartitionDeleteMetadataRecord = record(
  'RemotePartitionDeleteMetadataRecord',
  2,
  versions(0, 0, { flexible: 0 }),
  {
    topicIdPartition: struct(TopicIdPartition),
    brokerId: int32(),
    eventTimestampMs: int64(),
    remotePartitionDeleteState: int8(),
  },
)

export const RemoteLogSegmentMetadataSnapshotRecord = record(
  'RemoteLogSegmentMetadataSnapshotRecord',
  3,
  versions(0, 0, { flexible: 0 }),
  {
    segmentId: uuid(),
    startOffset: int64(),
    endOffset: int64(),
    brokerId: int32(),
    maxTimestampMs: int64(),
    eventTimestampMs: int64(),
    segmentLeaderEpochs: array({ leaderEpoch: int32(), offset: int64() }),
    segmentSizeInBytes: int32(),
    customMetadata: bytes({ nullable: true, default: null }),
    remoteLogSegmentState: int8(),
    txnIndexEmpty: bool({ tag: 0 }),
  },
)
