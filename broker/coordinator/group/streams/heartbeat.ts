// StreamsGroupHeartbeat: members join (epoch 0) with their topology, report that they are alive and which tasks they
// own, and leave (epoch -1; -2 for a static member that will return). The response carries the member's epoch and the
// group's problems as a list of statuses. If they have changed, it also carries the member's tasks and the partitions
// of each endpoint. Source: GroupMetadataManager of Apache Kafka.

import { isDeepStrictEqual } from 'node:util'
import { type ApiError, invalidRequest, isApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { runAll } from '../modern/draft.ts'
import { LEAVE_EPOCH, LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { inPiecesByTarget } from '../modern/target-pieces.ts'
import type { ConfiguredTopology } from './configured-topology.ts'
import { partitionsByEndpoint } from './endpoints.ts'
import { enterGroup, enterMember, findGroup } from './enter.ts'
import { delayFirstTarget } from './first-target.ts'
import {
  type HeartbeatReply,
  type HeartbeatRequest,
  type HeartbeatResult,
  refuseHeartbeat,
} from './heartbeat-response.ts'
import { leaveStreamsGroup } from './leave.ts'
import { STATUS, type TopicStatus } from './partition-counts.ts'
import { approach, type MemberUpdate, type Prepared, prepare, type StreamsDraft, targetOf } from './progress.ts'
import { assignmentConfigs, rackAwareTags, streamsConfig } from './streams-config.ts'
import { type StreamsGroup, streamsGroup } from './streams-group.ts'
import { equalEndpoints, type StreamsMember } from './streams-member.ts'
import { keepOffsets, NO_OFFSETS, reportOffsets } from './task-offsets.ts'
import { isSame, type TaskIds, type TaskSets, toTaskIds, toTasks } from './tasks.ts'
import { extendSession } from './timers.ts'
import { Topology } from './topology.ts'

export function heartbeat(machine: GroupMachine, request: HeartbeatRequest, reply: HeartbeatReply): GroupOutcome {
  const { groupId, memberId, memberEpoch } = request
  if (memberEpoch === LEAVE_EPOCH || memberEpoch === LEAVE_STATIC_EPOCH)
    return leaveStreamsGroup(machine, request, reply)
  const draft: StreamsDraft = { records: [], whenApplied: [], status: [] }
  const group = memberEpoch === 0 ? enterGroup(machine, groupId, draft) : findGroup(machine, groupId)
  if (isApiError(group)) return refuseHeartbeat(reply, group)
  const entered = enterMember(machine, group, request, draft)
  if (isApiError(entered)) return refuseHeartbeat(reply, entered)
  const topology = topologyOf(group, request)
  if (isApiError(topology)) return refuseHeartbeat(reply, topology)
  const update: MemberUpdate = { group, ...entered, after: updatedMember(entered.before, request), topology }
  reportStaleTopology(update, draft)
  const prepared = prepare(machine, update, draft)
  if (isApiError(prepared)) return refuseHeartbeat(reply, prepared)
  const invalidTask = taskProblem(prepared.configured, request)
  if (invalidTask !== null) return refuseHeartbeat(reply, invalidRequest(invalidTask))
  const { taskOffsets, taskEndOffsets } = request
  const offsets = reportOffsets(group.taskOffsets.get(memberId) ?? NO_OFFSETS, taskOffsets, taskEndOffsets)
  if (typeof offsets === 'string') return refuseHeartbeat(reply, invalidRequest(offsets))
  const target = targetOf(machine, update, prepared, draft)
  const member = approach(machine, update, target, ownedBy(request), draft)
  if (member === null) return refuseHeartbeat(reply, LOST)
  const wasEmpty = group.isEmpty
  const endpointEpoch = group.endpointEpoch + (hasEndpointChanged(update, member) ? 1 : 0)
  const isKnown = machine.groups.has(groupId)
  const response = responseFor(machine, request, update, member, prepared, { endpointEpoch, isKnown }, draft)
  return {
    records: draft.records,
    ...inPiecesByTarget(draft.records),
    applied: () => {
      const current = streamsGroup(machine, groupId)
      if (current !== undefined) {
        current.configured = prepared.configured
        if (taskOffsets !== null || taskEndOffsets !== null) keepOffsets(machine, current, memberId, offsets)
        if (isKnown) current.endpointEpoch = endpointEpoch
        if (request.shutdownApplication) current.shutdownRequestedBy ??= memberId
        const { initialRebalanceDelayMs } = streamsConfig(machine.config, groupId)
        if (wasEmpty && initialRebalanceDelayMs > 0) delayFirstTarget(machine, groupId)
      }
      runAll(draft)
      extendSession(machine, groupId, memberId)
      reply.send(response)
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

const LOST: ApiError = {
  errorCode: ErrorCode.FENCED_MEMBER_EPOCH,
  errorMessage: 'The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.',
}

/** Drops unknown tagged fields, because what is kept of a request is written to the log and sent to other members. */
function onlyKnown<T>(value: T): T {
  if (Array.isArray(value)) return value.map(onlyKnown) as T
  if (typeof value !== 'object' || value === null) return value
  const known = Object.entries(value).filter(([name]) => name !== 'unknownTaggedFields')
  return Object.fromEntries(known.map(([name, field]) => [name, onlyKnown(field)])) as T
}

/** A group without a topology takes the member's. A member with an older topology epoch may stay in the group. */
function topologyOf(group: StreamsGroup, { topology }: HeartbeatRequest): Topology | ApiError {
  const own = topology === null ? null : new Topology(onlyKnown(topology))
  const known = group.topology ?? own
  if (known === null) throw new Error(`assertion: streams group ${group.groupId} has no topology`)
  if (own === null || known === own || known.epoch > own.epoch || known.equals(own)) return known
  return invalidRequest('Topology updates are not supported yet.')
}

/** A field that the heartbeat omits keeps its value, except for the endpoint of a member that joins. */
function updatedMember(member: StreamsMember, request: HeartbeatRequest): StreamsMember {
  const { instanceId, rackId, rebalanceTimeoutMs, topology, processId, userEndpoint, clientTags } = request
  const isJoining = request.memberEpoch === 0
  const endpoint = userEndpoint && { host: userEndpoint.host, port: userEndpoint.port }
  return {
    ...member,
    instanceId: instanceId ?? member.instanceId,
    rackId: rackId ?? member.rackId,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : rebalanceTimeoutMs,
    topologyEpoch: topology?.epoch ?? member.topologyEpoch,
    processId: processId ?? member.processId,
    userEndpoint: isJoining ? endpoint : (endpoint ?? member.userEndpoint),
    clientTags: clientTags === null ? member.clientTags : new Map(clientTags.map(({ key, value }) => [key, value])),
    clientId: request.clientId,
    clientHost: request.clientHost,
  }
}

function reportStaleTopology({ group, after }: MemberUpdate, { status }: StreamsDraft): void {
  const epoch = group.topology?.epoch ?? -1
  if (after.topologyEpoch >= epoch) return
  const statusDetail =
    `The member's topology epoch ${after.topologyEpoch} is behind ` + `the group's topology epoch ${epoch}.`
  status.push({ statusCode: STATUS.staleTopology, statusDetail })
}

function taskProblem({ fault, subtopologies }: ConfiguredTopology, request: HeartbeatRequest): string | null {
  if (fault !== null) return null
  for (const ids of [request.activeTasks, request.standbyTasks, request.warmupTasks]) {
    for (const { subtopologyId, partitions } of ids ?? []) {
      const count = subtopologies.get(subtopologyId)?.taskCount
      if (count === undefined) return `Subtopology ${subtopologyId} does not exist in the topology.`
      const wrong = partitions.find((partition) => partition < 0 || partition >= count)
      if (wrong === undefined) continue
      const known = `Number of tasks for this subtopology: ${count}`
      return `Task ${wrong} for subtopology ${subtopologyId} is invalid. ${known}`
    }
  }
  return null
}

function ownedBy({ activeTasks, standbyTasks, warmupTasks }: HeartbeatRequest): TaskSets | null {
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return null
  const owned = (ids: readonly TaskIds[]): TaskSets['active'] =>
    toTasks(ids.filter(({ partitions }) => partitions.length > 0))
  return { active: owned(activeTasks), standby: owned(standbyTasks), warmup: owned(warmupTasks) }
}

function hasEndpointChanged({ before }: MemberUpdate, member: StreamsMember): boolean {
  if (!equalEndpoints(before.userEndpoint, member.userEndpoint)) return true
  return member.userEndpoint !== null && !isDeepStrictEqual(before.assigned, member.assigned)
}

function responseFor(
  machine: GroupMachine,
  request: HeartbeatRequest,
  update: MemberUpdate,
  member: StreamsMember,
  { configured }: Prepared,
  { endpointEpoch, isKnown }: { readonly endpointEpoch: number; readonly isKnown: boolean },
  { status }: StreamsDraft,
): HeartbeatResult {
  const { groupId } = request
  const config = streamsConfig(machine.config, groupId)
  const { active, standby, warmup } = member.assigned
  const sendsAssignment =
    request.memberEpoch === 0 ||
    !isDeepStrictEqual(update.before.assigned, member.assigned) ||
    hasMissedTasks(request, member)
  if (configured.fault !== null) status.push(configured.fault)
  const shutdownBy = update.group.shutdownRequestedBy ?? (request.shutdownApplication ? request.memberId : null)
  if (shutdownBy !== null) status.push(shutdown(shutdownBy))
  status.push(...missingTags(machine, request, member))
  const response = {
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    memberId: member.memberId,
    memberEpoch: member.memberEpoch,
    heartbeatIntervalMs: config.heartbeatIntervalMs,
    taskOffsetIntervalMs: config.taskOffsetIntervalMs,
    acceptableRecoveryLag: BigInt(config.acceptableRecoveryLag),
    status,
    activeTasks: sendsAssignment ? toTaskIds(active) : null,
    standbyTasks: sendsAssignment ? toTaskIds(standby) : null,
    warmupTasks: sendsAssignment ? toTaskIds(warmup) : null,
    // The endpoint epoch of a group that this heartbeat creates starts at 0.
    endpointInformationEpoch: isKnown ? endpointEpoch : 0,
    partitionsByUserEndpoint:
      endpointEpoch === request.endpointInformationEpoch
        ? null
        : partitionsByEndpoint(machine.topics, update, member, configured),
  }
  return { response, missingTopics: configured.fault === null ? [] : configured.missingTopics }
}

/**
 * If a member reports other tasks than it was assigned, a response may have been lost. Kafka does not resend the
 * assignment, so there the tasks stall until the next change.
 */
function hasMissedTasks(request: HeartbeatRequest, { assigned }: StreamsMember): boolean {
  const owned = ownedBy(request)
  return owned !== null && !isSame(owned, assigned)
}

function shutdown(memberId: string): TopicStatus {
  const statusDetail =
    `Streams group member ${memberId} encountered a fatal error and requested a shutdown for the entire ` +
    'application.'
  return { statusCode: STATUS.shutdownApplication, statusDetail }
}

/** Clients know this status only from v1. */
function missingTags(machine: GroupMachine, request: HeartbeatRequest, { clientTags }: StreamsMember): TopicStatus[] {
  if (request.apiVersion < 1) return []
  const missing = rackAwareTags(assignmentConfigs(machine.config, request.groupId)).filter(
    (tag) => !clientTags.has(tag),
  )
  if (missing.length === 0) return []
  const statusDetail =
    `Missing required client tags for rack-aware standby assignment: [${missing.join(', ')}]. Configure them via ` +
    "'client.tag.<tagKey>' in your Streams config."
  return [{ statusCode: STATUS.missingClientTags, statusDetail }]
}
