// The three steps of a streams heartbeat. The group epoch is bumped if the members, topology, topics or configs have
// changed. A new target assignment is computed if one is due. Then the member is reconciled with its target. Each step
// reads the stored group together with the member's update, and changes the group only through records. Source:
// GroupMetadataManager.streamsGroupHeartbeat of Apache Kafka.

import { isDeepStrictEqual } from 'node:util'
import type { ApiError } from '../../../../protocol/api-error.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { targetEpochRecord } from '../modern/common-records.ts'
import type { Draft } from '../modern/draft.ts'
import { metadataHash } from '../modern/metadata-hash.ts'
import { type ConfiguredTopology, configureTopology } from './configured-topology.ts'
import { STATUS, type TopicStatus } from './partition-counts.ts'
import { reconcile } from './reconcile.ts'
import { assignSticky } from './sticky-assignor.ts'
import { assignmentConfigs, standbyReplicas, streamsConfig } from './streams-config.ts'
import type { StreamsGroup } from './streams-group.ts'
import { equalMetadata, equalPlace, isReconciledTo, MEMBER_STATE, type StreamsMember } from './streams-member.ts'
import {
  currentAssignmentRecord,
  groupEpochRecord,
  memberRecord,
  targetRecord,
  topologyRecord,
} from './streams-records.ts'
import { isSame, NO_TASKS, type TaskSets } from './tasks.ts'
import { awaitRevocation, endRevocation } from './timers.ts'
import type { Topology } from './topology.ts'

/** The member that sent the heartbeat, before and after the heartbeat's fields are applied. */
export interface MemberUpdate {
  readonly group: StreamsGroup
  readonly before: StreamsMember
  readonly after: StreamsMember
  /** The static member that this member replaces. */
  readonly replaces: StreamsMember | null
  /** The group's topology, or the member's if the group has none yet. */
  readonly topology: Topology
}

/** A draft with the statuses that the response will report. */
export interface StreamsDraft extends Draft {
  readonly status: TopicStatus[]
}

export interface Prepared {
  readonly groupEpoch: number
  readonly configured: ConfiguredTopology
}

/** Stores the member's metadata, and bumps the group epoch if an input of the target assignment has changed. */
export function prepare(machine: GroupMachine, update: MemberUpdate, draft: StreamsDraft): Prepared | ApiError {
  const { group, before, after, topology } = update
  const { groupId } = group
  let bump = false
  if (!equalMetadata(before, after) || !equalPlace(before, after)) {
    draft.records.push(memberRecord(groupId, after))
    // A static member that rejoins with the same inputs to the assignor causes no rebalance.
    bump = after.instanceId === null || !equalPlace(before, after)
  }
  if (group.topology === null) draft.records.push(topologyRecord(groupId, topology.value))
  const known = group.configured
  const isCurrent = known !== null && known.version === machine.topics.version()
  const hash = isCurrent ? group.metadataHash : metadataHash(machine.topics, topology.requiredTopics)
  if (hash !== group.metadataHash) bump = true
  const configured =
    known !== null && hash === group.metadataHash
      ? { ...known, version: machine.topics.version() }
      : configureTopology(machine.topics, topology)
  if ('errorCode' in configured) return configured
  const validatedTopologyEpoch = configured.fault === null ? topology.epoch : -1
  const configs = assignmentConfigs(machine.config, groupId)
  if (validatedTopologyEpoch !== group.validatedTopologyEpoch || !isDeepStrictEqual(configs, group.assignmentConfigs)) {
    bump = true
  }
  if (!bump) return { groupEpoch: group.groupEpoch, configured }
  const { storedDescriptionTopologyEpoch, failedDescriptionTopologyEpoch } = group
  const groupEpoch = group.groupEpoch + 1
  draft.records.push(
    groupEpochRecord(groupId, {
      groupEpoch,
      metadataHash: hash,
      validatedTopologyEpoch,
      assignmentConfigs: configs,
      storedDescriptionTopologyEpoch,
      failedDescriptionTopologyEpoch,
    }),
  )
  machine.host.logger.info('group: new epoch', { group: groupId, epoch: groupEpoch })
  return { groupEpoch, configured }
}

export interface Target {
  readonly epoch: number
  readonly target: TaskSets
}

/** Returns the member's target assignment, which is recomputed if it is outdated and no delay applies. */
export function targetOf(machine: GroupMachine, update: MemberUpdate, prepared: Prepared, draft: StreamsDraft): Target {
  const { group, after, replaces } = update
  const { initialRebalanceDelayMs, assignmentIntervalMs } = streamsConfig(machine.config, group.groupId)
  if (group.isDelayed || (group.isEmpty && initialRebalanceDelayMs > 0)) {
    draft.status.push(delayed('initial rebalance delay'))
    return { epoch: group.assignmentEpoch, target: NO_TASKS }
  }
  const last = { epoch: group.assignmentEpoch, target: group.targetOf(replaces?.memberId ?? after.memberId) }
  if (group.assignmentEpoch >= prepared.groupEpoch) return last
  if (group.isTargetYoung(machine.now(), assignmentIntervalMs)) {
    draft.status.push(delayed('assignment interval'))
    return last
  }
  const targets = retarget(machine, group, prepared, update, draft.records)
  return { epoch: prepared.groupEpoch, target: targets.get(after.memberId) ?? NO_TASKS }
}

const delayed = (reason: string): TopicStatus => ({
  statusCode: STATUS.assignmentDelayed,
  statusDetail: `Assignment delayed due to the configured ${reason}.`,
})

/** Returns the new target assignments by member id, and adds records for those that have changed. */
export function retarget(
  machine: GroupMachine,
  group: StreamsGroup,
  { groupEpoch, configured }: Prepared,
  update: MemberUpdate | null,
  records: GroupRecord[],
): ReadonlyMap<string, TaskSets> {
  const { groupId } = group
  const members = new Map(group.members)
  const replaces = update?.replaces ?? null
  if (replaces !== null) members.delete(replaces.memberId)
  if (update !== null) members.set(update.after.memberId, update.after)
  const targets =
    configured.fault === null
      ? assignSticky({
          members: [...members.values()].map(({ memberId, processId, assigned }) => {
            return { memberId, processId, assigned, offsets: group.taskOffsets.get(memberId) }
          }),
          subtopologies: configured.subtopologies,
          standbyReplicas: standbyReplicas(assignmentConfigs(machine.config, groupId)),
        })
      : new Map<string, TaskSets>()
  for (const memberId of members.keys()) {
    // An earlier record of this heartbeat has copied a replaced static member's target to its new member id.
    const wasId = replaces !== null && memberId === update?.after.memberId ? replaces.memberId : memberId
    const old = group.targetAssignment.get(wasId)
    const target = targets.get(memberId) ?? NO_TASKS
    if (old === undefined || !isSame(target, old)) records.push(targetRecord(groupId, memberId, target))
  }
  records.push(targetEpochRecord('streams', groupId, groupEpoch, machine.now()))
  return targets
}

/** Returns the member after its next reconciliation step, or null if it must be fenced. */
export function approach(
  machine: GroupMachine,
  { group, after }: MemberUpdate,
  { epoch, target }: Target,
  owned: TaskSets | null,
  draft: StreamsDraft,
): StreamsMember | null {
  if (isReconciledTo(after, epoch)) return after
  const { groupId, owners } = group
  const next = reconcile({ member: after, targetEpoch: epoch, target, owners, owned })
  if (next === null || isDeepStrictEqual(next, after)) return next
  draft.records.push(currentAssignmentRecord(groupId, next))
  draft.whenApplied.push(() => {
    if (next.state === MEMBER_STATE.unrevokedTasks) awaitRevocation(machine, groupId, next)
    else endRevocation(machine, groupId, next.memberId)
  })
  return next
}
