// The interface through which the requests of each group type reach the shard of a group.

import { heapSizeOf } from '../../../../host/memory/heap-size.ts'
import { mapDistinct } from '../../../../host/scheduling/in-windows.ts'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { CreatingClient } from '../../../network/clients/creators.ts'
import type { OnError, RunOptions } from '../../runtime/coordinator-runtime.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { CommitTopic } from './commit-request.ts'
import type { GroupConfig } from './group-config.ts'
import type { GroupMachine, GroupOutcome } from './group-machine.ts'
import type { TopicLookup } from './topic-lookup.ts'

export interface Joiner {
  readonly memberId: string
  readonly instanceId: string | null
  /** What the request takes in the heap, in bytes. */
  readonly size: number
}

/** Describes what an event with `addsState` would add to its group, for the admission check. */
export interface GroupRunOptions extends RunOptions {
  readonly client?: CreatingClient | undefined
  /** This is set if the request asks to join the group. The sender may be a member already. */
  readonly joiner?: Joiner | undefined
  /** A JoinGroup or SyncGroup, which may have to wait for the other members. */
  readonly waiter?: Joiner & { readonly isSync: boolean }
  readonly commits?: readonly CommitTopic[]
  readonly isTransactional?: boolean
}

/** The options for a consumer, share or streams heartbeat. A leave adds no state, so no limit refuses it. */
export function heartbeatOptions(
  client: CreatingClient,
  request: { memberId: string; memberEpoch: number; instanceId?: string | null },
): GroupRunOptions {
  const { memberId, memberEpoch, instanceId = null } = request
  const joiner = memberEpoch === 0 ? { memberId, instanceId, size: heapSizeOf(request) } : undefined
  return { addsState: memberEpoch >= 0, client, joiner }
}

export interface GroupShards {
  readonly config: GroupConfig
  readonly topics: TopicLookup
  /** Loads the package for topic hashes, which all but classic groups need. Returns null on success. */
  loadHashPackage(): ApiError | null
  /** Whether the members that exist may keep so many further bytes. */
  hasRoomFor(size: number): boolean
  /** Runs an event on the shard of the group. */
  run<T>(
    groupId: string,
    event: (machine: GroupMachine, reply: Reply<T>) => GroupOutcome,
    onError: OnError<T>,
    options?: GroupRunOptions,
  ): Promise<T>
  /** Runs an event on the shard of a partition of `__consumer_offsets`. An undefined partition fails the event. */
  runOn<T>(
    partition: number | undefined,
    event: (machine: GroupMachine, reply: Reply<T>) => GroupOutcome,
    onError: (errorCode: number) => T,
  ): Promise<T>
}

/** Describes each group, in request order. */
export function describeEach<T>(
  groups: GroupShards,
  groupIds: readonly string[],
  describe: (machine: GroupMachine, groupId: string) => T,
  onError: (groupId: string, errorCode: number) => T,
): Promise<T[]> {
  const ask = (groupId: string) =>
    groups.run<T>(
      groupId,
      (machine, reply) => reply.only(describe(machine, groupId)),
      (errorCode) => onError(groupId, errorCode),
    )
  return mapDistinct(groupIds, (groupId) => (groupId === '' ? onError('', ErrorCode.INVALID_GROUP_ID) : ask(groupId)))
}
