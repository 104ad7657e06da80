// A streams group (KIP-1071). Its members are threads of Kafka Streams processes, which share the tasks of a topology.
// The handling of their requests is in the other files of this folder.
//
//      Empty ──▶ NotReady: topics are missing ──▶ Assigning: the group epoch is ahead of the target
//                                                     ──▶ Reconciling: a member is behind ──▶ Stable
//
// Invariant: `owners` has every task that is assigned or pending revocation, with its member's process. The fields
// `configured`, `taskOffsets`, `endpointEpoch`, `shutdownRequestedBy` and `isDelayed` are not in the log. Source:
// StreamsGroup of Apache Kafka.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { CommitPartitionCheck, CommitRequest } from '../model/commit-request.ts'
import type { Group } from '../model/group.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'
import type { CommittedOffset } from '../model/offset-store.ts'
import { membershipTombstones } from '../modern/common-records.ts'
import { MEMBER_EPOCH_SINCE, ModernGroup } from '../modern/modern-group.ts'
import type { ConfiguredTopology } from './configured-topology.ts'
import { TaskOwners } from './owners.ts'
import type { AssignmentConfigs } from './streams-config.ts'
import { isReconciledTo, type StreamsMember } from './streams-member.ts'
import { type GroupEpoch, groupEpochTombstone, topologyTombstone } from './streams-records.ts'
import type { TaskOffsets } from './task-offsets.ts'
import { NO_TASKS, type TaskSets } from './tasks.ts'
import type { Topology } from './topology.ts'

export class StreamsGroup extends ModernGroup<StreamsMember, TaskSets> implements Group, GroupEpoch {
  readonly type = 'streams'
  readonly shouldExpire = true
  readonly listedProtocolType = 'streams'
  protected readonly noTarget = NO_TASKS
  #topology: Topology | null = null
  validatedTopologyEpoch = -1
  assignmentConfigs: AssignmentConfigs = new Map()
  storedDescriptionTopologyEpoch = -1
  failedDescriptionTopologyEpoch = -1
  readonly owners = new TaskOwners()
  configured: ConfiguredTopology | null = null
  /** The task offsets that each member last reported, by member id. */
  readonly taskOffsets = new Map<string, TaskOffsets>()
  /** This epoch grows whenever an endpoint, or the partitions that it serves, change. */
  endpointEpoch = 0
  /** The member that asked to shut down the application. All members are notified until the group is empty. */
  shutdownRequestedBy: string | null = null
  /** Whether the initial rebalance delay is running. */
  isDelayed = false

  get topology(): Topology | null {
    return this.#topology
  }

  setTopology(topology: Topology | null): void {
    this.#topology = topology
    this.configured = null
  }

  get stateName(): 'Empty' | 'NotReady' | 'Assigning' | 'Reconciling' | 'Stable' {
    if (this.members.size === 0) return 'Empty'
    if (this.topology === null || this.topology.epoch !== this.validatedTopologyEpoch) return 'NotReady'
    if (this.groupEpoch > this.assignmentEpoch) return 'Assigning'
    for (const member of this.members.values()) {
      if (!isReconciledTo(member, this.assignmentEpoch)) return 'Reconciling'
    }
    return 'Stable'
  }

  isSubscribedTo(topic: string): boolean {
    return this.members.size > 0 && this.topology?.readerOf(topic) !== undefined
  }

  topicsRead(): Iterable<string> {
    return [...(this.topology?.requiredTopics ?? [])].filter((topic) => this.isSubscribedTo(topic))
  }

  /** Nothing is needed here, because a heartbeat checks the topics after every change of the metadata. */
  onTopicsChanged(): void {}

  protected tally(member: StreamsMember, sign: 1 | -1): void {
    if (sign > 0) this.owners.add(member)
    else this.owners.remove(member)
  }

  override remove(memberId: string): void {
    if (!this.members.has(memberId)) return
    super.remove(memberId)
    if (this.members.size === 0) this.shutdownRequestedBy = null
  }

  commitError(commit: CommitRequest, isTransactional: boolean): number {
    const { generationId, memberId, groupInstanceId, apiVersion } = commit
    if (generationId < 0 && this.members.size === 0) return ErrorCode.NONE
    if (isTransactional && generationId === -1 && memberId === '' && groupInstanceId === null) return ErrorCode.NONE
    const member = this.members.get(memberId)
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    if (!isTransactional && apiVersion < MEMBER_EPOCH_SINCE) return ErrorCode.UNSUPPORTED_VERSION
    const isKnown = generationId === member.memberEpoch || (generationId < member.memberEpoch && this.topology !== null)
    return isKnown ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH
  }

  /** A member may commit with an older epoch the inputs of active tasks that it has owned since then (KIP-1251). */
  commitCheck({ generationId, memberId, topics }: CommitRequest): CommitPartitionCheck | null {
    const member = this.members.get(memberId)
    if (member === undefined || generationId >= member.memberEpoch) return null
    const names = new Map(topics.map(({ name, topicId }) => [topicId, name]))
    return (topicId, partition) => {
      const subtopologyId = this.topology?.readerOf(names.get(topicId) ?? '') ?? ''
      const since =
        member.assigned.active.get(subtopologyId)?.get(partition) ??
        member.pendingRevocation.active.get(subtopologyId)?.get(partition)
      return since === undefined || generationId < since ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.NONE
    }
  }

  fetchError(memberId: string | null, memberEpoch: number): number {
    if (memberId === null && memberEpoch < 0) return ErrorCode.NONE
    const member = this.members.get(memberId ?? '')
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    return memberEpoch === member.memberEpoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH
  }

  retainedSince(topic: string, offset: CommittedOffset): number | null {
    return this.isSubscribedTo(topic) ? null : Number(offset.commitTimestamp)
  }

  deleteOffsetsError(): number {
    return ErrorCode.NONE
  }

  /** The tombstones are in the order in which Kafka writes them. */
  tombstones(): GroupRecord[] {
    const { groupId } = this
    const memberIds = [...this.members.keys()]
    return [
      ...membershipTombstones('streams', groupId, memberIds),
      groupEpochTombstone(groupId),
      topologyTombstone(groupId),
    ]
  }
}

export function streamsGroup(machine: GroupMachine, groupId: string): StreamsGroup | undefined {
  const group = machine.groups.get(groupId)
  return group instanceof StreamsGroup ? group : undefined
}
