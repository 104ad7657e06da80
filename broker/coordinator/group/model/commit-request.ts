// The common form of OffsetCommit and TxnOffsetCommit, as a group checks it.

import type { TransactionProducer } from '../../runtime/state-machine.ts'

export interface CommitPartition {
  readonly partitionIndex: number
  readonly committedOffset: bigint
  readonly committedLeaderEpoch: number
  /** Only OffsetCommit v1 has this field. Retention counts from this time, and -1n means now. */
  readonly commitTimestamp?: bigint
  readonly committedMetadata: string | null
}

export interface CommitTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly CommitPartition[]
}

export interface CommitRequest {
  readonly groupId: string
  readonly generationId: number
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** Only OffsetCommit v2 to v4 have this field. With -1n, the broker's retention applies. */
  readonly retentionTimeMs: bigint
  readonly topics: readonly CommitTopic[]
  readonly apiVersion: number
  /** The producer of a transactional commit. The offsets take effect only if its transaction commits. */
  readonly producer?: TransactionProducer
}

/** Returns the error code for one partition of a commit whose member epoch is behind. */
export type CommitPartitionCheck = (topicId: string, partition: number) => number
