// The state of a share group (KIP-932): its members, which may consume the same partitions, and the partitions for
// which it has delivery state. The handling of requests is in the other files of this folder.
//
//   Empty ⇄ Stable
//
//   partition   subscribed to ──▶ initializing: the share coordinator is asked ──▶ initialized: may be assigned
//               deleting: the group's offsets of the topic are being deleted there
//
// Invariant: `subscriptions` counts the members that subscribe to each topic. Source: ShareGroup of Apache Kafka.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Group } from '../model/group.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { type Assignment, NO_PARTITIONS } from '../modern/assignment.ts'
import { removalRecords } from '../modern/common-records.ts'
import { count } from '../modern/counts.ts'
import { ModernGroup } from '../modern/modern-group.ts'
import type { ShareMember } from './share-member.ts'
import { groupTombstones } from './share-records.ts'
import { NO_STATE, type StateTopics } from './state-topics.ts'

export class ShareGroup extends ModernGroup<ShareMember, Assignment> implements Group {
  protected readonly noTarget = NO_PARTITIONS
  readonly type = 'share'
  readonly shouldExpire = false
  readonly listedProtocolType = 'share'
  readonly subscriptions = new Map<string, number>()
  state: StateTopics = NO_STATE
  /** Whether the initialized partitions have changed since the target assignment was computed. */
  hasNewState = false
  /** When the share coordinator was last asked to initialize partitions, in monotonic ms. Retries count from then. */
  initializingSince = Number.NEGATIVE_INFINITY

  get stateName(): 'Empty' | 'Stable' {
    return this.members.size === 0 ? 'Empty' : 'Stable'
  }

  isSubscribedTo(topic: string): boolean {
    return this.subscriptions.has(topic)
  }

  topicsRead(): Iterable<string> {
    return this.subscriptions.keys()
  }

  onTopicsChanged(names: ReadonlySet<string>): void {
    this.refreshIfSubscribed(this.subscriptions, names)
  }

  protected tally(member: ShareMember, sign: 1 | -1): void {
    for (const topic of member.subscribedTopicNames) count(this.subscriptions, topic, sign)
  }

  /** A share group has no committed offsets. */
  commitError(): number {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  commitCheck(): null {
    return null
  }

  /** OffsetFetch for a share group finds no offsets, and is not an error. */
  fetchError(): number {
    return ErrorCode.NONE
  }

  retainedSince(): null {
    return null
  }

  deleteOffsetsError(): number {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  tombstones(): GroupRecord[] {
    const { groupId } = this
    return [
      ...[...this.members.keys()].flatMap((id) => removalRecords('share', groupId, id)),
      ...groupTombstones(groupId),
    ]
  }

  /** Whether an initialized partition is in no member's target assignment. */
  get hasUnassigned(): boolean {
    if (this.isEmpty) return false
    const targets = [...this.targetAssignment.values()]
    for (const [topicId, { partitions }] of this.state.initialized) {
      for (const partition of partitions) {
        if (!targets.some((target) => target.get(topicId)?.has(partition) === true)) return true
      }
    }
    return false
  }
}

export function shareGroup(machine: GroupMachine, groupId: string): ShareGroup | undefined {
  const group = machine.groups.get(groupId)
  return group instanceof ShareGroup ? group : undefined
}

/** Returns a group that is not in the state machine yet, or undefined if a group of another type has the id. */
export function newShareGroup(machine: GroupMachine, groupId: string): ShareGroup | undefined {
  const group = machine.groups.get(groupId)
  if (group !== undefined && !group.isSimple) return undefined
  return new ShareGroup(groupId)
}
