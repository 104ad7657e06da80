// Decides whether the broker has room for the groups, members and offsets that a request would add.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { LimitedState, StateLimit } from '../../network/clients/state-limit.ts'
import { ClassicGroup } from './classic/classic-group.ts'
import type { CommitTopic } from './model/commit-request.ts'
import type { Group } from './model/group.ts'
import type { GroupMachine } from './model/group-machine.ts'
import type { GroupRunOptions, Joiner } from './model/group-shards.ts'
import { ModernGroup } from './modern/modern-group.ts'

/** The heap size in bytes of a group and of a member, with ids of ordinary length. */
const GROUP_SIZE = 2560
const MEMBER_SIZE = 2560
/** A group with fewer members is not what fills the limit, so its consumers can still be restarted. */
const CROWD_COUNT = 100

type SumOfShards = (size: (machine: GroupMachine) => number) => number

export class GroupAdmission {
  readonly #groups: LimitedState
  readonly #members: LimitedState

  constructor(limit: StateLimit, sum: SumOfShards) {
    this.#groups = limit.add({
      name: 'groups',
      size: () => sum(({ groups, offsets }) => groups.size * GROUP_SIZE + offsets.heapSize),
    })
    // Each member has a timer for its session, and so has each member id that was given out and is not used yet.
    this.#members = limit.add({ name: 'group members', size: () => sum(({ timers }) => timers.count() * MEMBER_SIZE) })
  }

  /** For a request that may add state. Returns null if there is room. */
  refusal(machine: GroupMachine, groupId: string, { client, joiner, commits }: GroupRunOptions): ApiError | null {
    const group = machine.groups.get(groupId)
    if (group === undefined) {
      const reason = this.#groups.admit(client) ?? (joiner === undefined ? null : this.#members.admit(client))
      return reason === null ? null : apiError(ErrorCode.POLICY_VIOLATION, reason)
    }
    if (joiner !== undefined && !hasPlace(group, joiner)) {
      const isLimited = placeCount(group) >= CROWD_COUNT || this.#members.isAtCeiling
      const reason = isLimited ? this.#members.admit(client) : null
      return reason === null ? null : apiError(ErrorCode.GROUP_MAX_SIZE_REACHED, reason)
    }
    const isRefused = commits !== undefined && addsOffset(machine, groupId, commits) && this.#groups.isAtCeiling
    return isRefused ? apiError(ErrorCode.POLICY_VIOLATION, this.#groups.refuse()) : null
  }
}

function hasPlace(group: Group, { memberId, instanceId }: Joiner): boolean {
  if (!(group instanceof ClassicGroup || group instanceof ModernGroup)) return false
  return group.members.has(memberId) || (instanceId !== null && group.staticMembers.has(instanceId))
}

const placeCount = (group: Group): number =>
  group.members.size + (group instanceof ClassicGroup ? group.pendingJoin.size : 0)

function addsOffset({ offsets }: GroupMachine, groupId: string, topics: readonly CommitTopic[]): boolean {
  return topics.some(({ name, partitions }) =>
    partitions.some(({ partitionIndex }) => offsets.get(groupId, name, partitionIndex) === undefined),
  )
}
