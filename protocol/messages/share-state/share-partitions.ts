// The delivery state of share partitions in `__share_group_state`: periodic snapshots, with updates between them.

import { array, type Infer, int32, int64, record, string, uuid, versions } from '../../schema.ts'
import { StateBatch } from '../common-structs.ts'

export const SharePartitionKey = { groupId: string(), topicId: uuid(), partition: int32() }

export const ShareSnapshotKey = record('ShareSnapshotKey', 0, versions(0, 0), SharePartitionKey)
export type ShareSnapshotKey = Infer<typeof ShareSnapshotKey>

export const ShareSnapshotValue = record('ShareSnapshotValue', 0, versions(0, 0, { flexible: 0 }), {
  snapshotEpoch: int32(),
  stateEpoch: int32(),
  leaderEpoch: int32(),
  startOffset: int64(),
  createTimestamp: int64(),
  writeTimestamp: int64(),
  stateBatches: array(StateBatch),
  deliveryCompleteCount: int32({ tag: 0, default: -1 }),
  /** Milena's own: the leader epoch whose log the offsets refer to. Kafka skips a tag that it does not know. */
  offsetsEpoch: int32({ tag: 10_000, default: -1 }),
})
export type ShareSnapshotValue = Infer<typeof ShareSnapshotValue>

export const ShareUpdateKey = record('ShareUpdateKey', 1, versions(0, 0), SharePartitionKey)

export const ShareUpdateValue = record('ShareUpdateValue', 1, versions(0, 0, { flexible: 0 }), {
  snapshotEpoch: int32(),
  leaderEpoch: int32(),
  startOffset: int64(),
  stateBatches: array(StateBatch),
  deliveryCompleteCount: int32({ tag: 0, default: -1 }),
})
