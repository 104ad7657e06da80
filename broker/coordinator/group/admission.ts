// Decides whether the broker has room for the groups, members and offsets that a request would add. New ones are
// refused at the limit. Those that exist may grow up to the ceiling, and go on beyond it as long as they do not grow.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { CreatingClient } from '../../network/clients/creators.ts'
import { type LimitedState, nameOfLargest, type StateLimit } from '../../network/clients/state-limit.ts'
import { ClassicGroup } from './classic/classic-group.ts'
import type { CommitTopic } from './model/commit-request.ts'
import type { Group } from './model/group.ts'
import type { GroupMachine } from './model/group-machine.ts'
import type { GroupRecord } from './model/group-records.ts'
import type { GroupRunOptions, Joiner } from './model/group-shards.ts'
import { GroupSizes } from './model/group-sizes.ts'
import { offsetSize, topicSize } from './model/offset-store.ts'
import { ModernGroup } from './modern/modern-group.ts'

/** The heap size in bytes of a member's objects and its timer. */
const MEMBER_SIZE = 2048
/** A member of up to this size may always change, because it takes little more than any member does. */
const ORDINARY_SIZE = 4096
/** So may an offset. Kafka Streams commits metadata whose length varies by a few characters. */
const ORDINARY_OFFSET_SIZE = 320
/** A group below both is not what fills the limit, so its consumers can still be restarted. */
const CROWD_COUNT = 100
const CROWD_SIZE = 1024 * 1024

interface Shards {
  sumOfShards(size: (machine: GroupMachine) => number): number
  forEachMachine(look: (machine: GroupMachine) => void): void
}

export class GroupAdmission {
  readonly #groups: LimitedState
  readonly #members: LimitedState
  readonly #pendingOffsets: LimitedState
  /** The JoinGroup and SyncGroup requests that have no response yet. */
  #waitingSize = 0

  constructor(limit: StateLimit, shards: Shards) {
    this.#groups = limit.add({
      name: 'groups',
      size: () => shards.sumOfShards(({ sizes, offsets }) => sizes.groupsSize + offsets.heapSize),
    })
    this.#members = limit.add({
      name: 'group members',
      size: () => shards.sumOfShards(membersSize) + this.#waitingSize,
      largest: () => largestGroup(shards),
    })
    this.#pendingOffsets = limit.add({
      name: 'offsets of open transactions',
      size: () => shards.sumOfShards(({ offsets }) => offsets.pendingSize),
    })
  }

  hasRoomFor(size: number): boolean {
    return !this.#members.exceedsCeiling(size)
  }

  /** Counts a request that has been run, until it has its response. */
  whileWaiting<T>(size: number, response: Promise<T>): Promise<T> {
    this.#waitingSize += size
    return response.finally(() => {
      this.#waitingSize -= size
    })
  }

  /** For a request that may add state, before it runs. Returns null if there is room. */
  refusal(machine: GroupMachine, groupId: string, options: GroupRunOptions): ApiError | null {
    const { client, joiner, waiter, commits } = options
    const group = machine.groups.get(groupId)
    const addedSize = commits === undefined ? 0 : growthOfOffsets(machine, groupId, commits)
    if (group === undefined) {
      // A member that the group has lost must learn that, so that it joins again.
      if (joiner === undefined && waiter !== undefined) return null
      const reason =
        this.#groups.admit(GroupSizes.ofNewGroup(groupId) + addedSize, client) ??
        (joiner === undefined ? null : this.#members.admit(MEMBER_SIZE + joiner.size, client))
      return refused(ErrorCode.POLICY_VIOLATION, reason)
    }
    if (joiner !== undefined && !hasPlace(group, joiner)) {
      return refused(ErrorCode.GROUP_MAX_SIZE_REACHED, this.#admitMember(machine, group, joiner.size, client))
    }
    if (waiter !== undefined && waiter.size > usualSize(group, waiter)) {
      return refused(ErrorCode.COORDINATOR_NOT_AVAILABLE, this.#members.admitGrowth(waiter.size, client))
    }
    const reason = addedSize > 0 ? this.#groups.admitGrowth(addedSize, client) : null
    if (reason !== null || commits === undefined || !options.isTransactional) {
      return refused(ErrorCode.POLICY_VIOLATION, reason)
    }
    // Transactions end by themselves, so the error is one that producers retry.
    return refused(ErrorCode.COORDINATOR_NOT_AVAILABLE, this.#pendingOffsets.admit(sizeOfOffsets(commits), client))
  }

  /**
   * For the records of a heartbeat that has run. Only a change that the member asks for can be refused, since a
   * rebalance also makes single members grow.
   */
  refusalOfRecords(
    { groups, sizes }: GroupMachine,
    groupId: string,
    records: readonly GroupRecord[],
    client: CreatingClient | undefined,
  ): ApiError | null {
    const group = records.some(changesMember) ? groups.get(groupId) : undefined
    if (group === undefined) return null
    const growth = sizes.growthBy(group, records)
    if (growth <= 0 || sizes.of(group).membersSize + growth <= ORDINARY_SIZE * group.members.size) return null
    return refused(ErrorCode.COORDINATOR_NOT_AVAILABLE, this.#members.admitGrowth(growth, client))
  }

  #admitMember({ sizes }: GroupMachine, group: Group, size: number, client?: CreatingClient): string | null {
    // A topology or a protocol type stays with the group after the member has left.
    if (size > ORDINARY_SIZE && group.isEmpty && this.#groups.exceedsCeiling(size)) return this.#groups.refuse()
    const isCrowd = placeCount(group) >= CROWD_COUNT || sizes.of(group).membersSize + size >= CROWD_SIZE
    return this.#members[isCrowd ? 'admit' : 'admitGrowth'](MEMBER_SIZE + size, client)
  }
}

const refused = (errorCode: number, reason: string | null) => (reason === null ? null : apiError(errorCode, reason))

/**
 * Each member has a timer for its session, and so has each member id that was given out and is not used yet. The
 * timer's key and its callback each hold the ids.
 */
const membersSize = ({ sizes, timers }: GroupMachine): number =>
  sizes.membersSize + timers.count() * MEMBER_SIZE + 2 * timers.keysSize()

function largestGroup(shards: Shards): string | null {
  const candidates: [string, number][] = []
  shards.forEachMachine(({ groups, sizes }) => {
    for (const group of groups.values()) {
      if (!group.isEmpty)
        candidates.push([group.groupId, sizes.of(group).membersSize + placeCount(group) * MEMBER_SIZE])
    }
  })
  return nameOfLargest('group', candidates)
}

function hasPlace(group: Group, { memberId, instanceId }: Joiner): boolean {
  if (!(group instanceof ClassicGroup || group instanceof ModernGroup)) return false
  return group.members.has(memberId) || (instanceId !== null && group.staticMembers.has(instanceId))
}

const placeCount = (group: Group): number =>
  group.members.size + (group instanceof ClassicGroup ? group.pendingJoin.size : 0)

/** The size up to which a JoinGroup or SyncGroup is no growth. A leader's SyncGroup has all assignments. */
function usualSize(group: Group, { memberId, isSync }: NonNullable<GroupRunOptions['waiter']>): number {
  if (!(group instanceof ClassicGroup)) return ORDINARY_SIZE
  return isSync && group.leaderId === memberId ? ORDINARY_SIZE * group.members.size : ORDINARY_SIZE
}

const changesMember = (record: GroupRecord): boolean =>
  'type' in record && record.type.endsWith('MemberMetadata') && record.value !== null

function growthOfOffsets({ offsets }: GroupMachine, groupId: string, topics: readonly CommitTopic[]): number {
  const committed = offsets.of(groupId)
  let growth = 0
  for (const { name, partitions } of topics) {
    const known = committed.get(name)
    if (known === undefined) growth += topicSize(name)
    for (const { partitionIndex, committedMetadata } of partitions) {
      const before = known?.get(partitionIndex)?.metadata
      const size = offsetSize(committedMetadata ?? '')
      if (before === undefined) growth += size
      else if (size > ORDINARY_OFFSET_SIZE) growth += Math.max(0, size - offsetSize(before))
    }
  }
  return growth
}

function sizeOfOffsets(topics: readonly CommitTopic[]): number {
  let size = 0
  for (const { name, partitions } of topics) {
    size += topicSize(name)
    for (const { committedMetadata } of partitions) size += offsetSize(committedMetadata ?? '')
  }
  return size
}
