// The interface that every group type implements. Each type, here called KIND, consists of these parts:
//
//   KIND/KIND-group.ts       the class that implements Group
//   KIND/KIND-records.ts     its records, and KIND/replay.ts: the only place where its state changes
//   KIND/*.ts                its requests, as functions (machine, request, reply) → GroupOutcome
//   KIND/requests.ts         the handlers' entry points, which run those functions through GroupShards
//   modern/*.ts              the code that consumer, share and streams groups have in common
//   group-records.ts         its record type beside ConsumerRecord, and a case in kindOf
//   group-state-machine.ts   a case in replay(), and the handling of its timers after a load and a deletion
//
// Source: Group of Apache Kafka.

import type { ApiError } from '../../../../protocol/api-error.ts'
import type { CommitPartitionCheck, CommitRequest } from './commit-request.ts'
import type { GroupRecord } from './group-records.ts'
import type { CommittedOffset } from './offset-store.ts'

export type GroupType = 'classic' | 'consumer' | 'share' | 'streams'

export interface Group {
  readonly groupId: string
  readonly type: GroupType
  /** The name of the state, as ListGroups reports it. */
  readonly stateName: string
  readonly listedProtocolType: string

  readonly members: { readonly size: number }

  /** Whether the group has no members, and no join is pending. */
  readonly isEmpty: boolean

  /** A simple group has only offsets, from consumers that assign partitions manually. Any group type may replace it. */
  readonly isSimple: boolean

  /** Whether the group is deleted automatically once it is empty and has no offsets. */
  readonly shouldExpire: boolean

  isSubscribedTo(topic: string): boolean

  /** The topics that the members are known to read. */
  topicsRead(): Iterable<string>

  /** Called with topics that were created, deleted or changed. The group may subscribe to none of them. */
  onTopicsChanged(names: ReadonlySet<string>): void

  /** Returns the error code for a whole commit, or NONE if the group accepts it. */
  commitError(commit: CommitRequest, isTransactional: boolean): number

  /** Returns a further check for each partition of the commit, or null if none is needed. */
  commitCheck(commit: CommitRequest): CommitPartitionCheck | null

  /** Returns the error code for an OffsetFetch. From v9, that request may name a member and its epoch. */
  fetchError(memberId: string | null, memberEpoch: number): number

  /** Returns the time in ms from which the offset's retention counts, or null if the offset must not expire. */
  retainedSince(topic: string, offset: CommittedOffset): number | null

  /** Returns the error for DeleteGroups, or null if the group may be deleted. */
  deleteError(): ApiError | null

  /** Returns the error code for a whole OffsetDelete request, or NONE. */
  deleteOffsetsError(): number

  /** Returns the records that delete the group, without those for its offsets. */
  tombstones(): GroupRecord[]
}
