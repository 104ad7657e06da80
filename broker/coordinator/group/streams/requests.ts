// The handlers' entry points for streams groups. Each validates its request, and runs it on the group's shard. Source:
// GroupCoordinatorService and KafkaApis of Apache Kafka.

import { heapSizeOf } from '../../../../host/memory/heap-size.ts'
import { type ApiError, invalidRequest } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { describeEach, type GroupShards, heartbeatOptions } from '../model/group-shards.ts'
import { clientOf, type GroupRequestContext, isBlank } from '../model/request-context.ts'
import { LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { type DescribedStreamsGroup, describeStreamsGroup, describeStreamsGroupError } from './describe.ts'
import { heartbeat } from './heartbeat.ts'
import { type HeartbeatResult, heartbeatError } from './heartbeat-response.ts'

type Heartbeat = RequestOf<'StreamsGroupHeartbeat'>

const NO_REPORTS = { taskOffsets: null, taskEndOffsets: null }

export async function streamsGroupHeartbeat(
  groups: GroupShards,
  context: GroupRequestContext,
  request: Heartbeat,
): Promise<HeartbeatResult> {
  const fault = heartbeatProblem(request) ?? groups.loadHashPackage()
  if (fault !== null) return heartbeatError(fault.errorCode, fault.errorMessage)
  // The reports only improve the next assignment, so a member is better off without them than refused.
  const reports = [request.taskOffsets, request.taskEndOffsets]
  const dropped = reports.some(Boolean) && !groups.hasRoomFor(heapSizeOf(reports)) && NO_REPORTS
  const withClient = { ...request, ...dropped, apiVersion: context.apiVersion, ...clientOf(context) }
  return groups.run<HeartbeatResult>(
    request.groupId,
    (machine, reply) => heartbeat(machine, withClient, reply),
    heartbeatError,
    heartbeatOptions(context, request),
  )
}

function heartbeatProblem(request: Heartbeat): ApiError | null {
  const { topology, memberEpoch, activeTasks, standbyTasks, warmupTasks } = request
  if (topology?.subtopologies.some(({ sourceTopicRegex }) => sourceTopicRegex.length > 0)) {
    return invalidRequest('Regular expressions for source topics are not supported yet.')
  }
  if (isBlank(request.memberId)) return invalidRequest("MemberId can't be empty.")
  if (isBlank(request.groupId)) return invalidRequest("GroupId can't be empty.")
  if (isBlank(request.instanceId)) return invalidRequest("InstanceId can't be empty.")
  if (isBlank(request.rackId)) return invalidRequest("RackId can't be empty.")
  if (memberEpoch === 0) {
    const fault = joinProblem(request)
    if (fault !== null) return fault
  } else if (memberEpoch === LEAVE_STATIC_EPOCH) {
    if (request.instanceId === null) return invalidRequest("InstanceId can't be null.")
  } else if (memberEpoch < LEAVE_STATIC_EPOCH) {
    return invalidRequest(`MemberEpoch is ${memberEpoch}, but must be greater than or equal to -2.`)
  }
  const listCount = [activeTasks, standbyTasks, warmupTasks].filter((tasks) => tasks !== null).length
  if (listCount !== 0 && listCount !== 3) return invalidRequest('If one task-type is non-null, all must be non-null.')
  if (memberEpoch !== 0 && topology !== null) return invalidRequest('Topology can only be provided when (re-)joining.')
  return null
}

function joinProblem(request: Heartbeat): ApiError | null {
  const { rebalanceTimeoutMs, activeTasks, standbyTasks, warmupTasks, topology } = request
  if (rebalanceTimeoutMs === -1) return invalidRequest('RebalanceTimeoutMs must be provided in first request.')
  if ((activeTasks?.length ?? 0) > 0) return invalidRequest('ActiveTasks must be empty when (re-)joining.')
  if ((standbyTasks?.length ?? 0) > 0) return invalidRequest('StandbyTasks must be empty when (re-)joining.')
  if ((warmupTasks?.length ?? 0) > 0) return invalidRequest('WarmupTasks must be empty when (re-)joining.')
  if (topology === null) return invalidRequest('Topology must be non-null when (re-)joining.')
  const changelogs = topology.subtopologies.flatMap(({ stateChangelogTopics }) => stateChangelogTopics)
  const fixed = changelogs.find(({ partitions }) => partitions !== 0)
  if (fixed !== undefined) {
    const { name, partitions } = fixed
    return invalidTopology(
      `Changelog topic ${name} must have an undefined partition count, but it is set to ${partitions}.`,
    )
  }
  const ids = new Set(topology.subtopologies.map(({ subtopologyId }) => subtopologyId))
  const isUsable = topology.epoch >= 0 && ids.size === topology.subtopologies.length
  return isUsable ? null : { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: null }
}

const invalidTopology = (errorMessage: string): ApiError => {
  return { errorCode: ErrorCode.STREAMS_INVALID_TOPOLOGY, errorMessage }
}

export function describeStreamsGroups(
  groups: GroupShards,
  groupIds: readonly string[],
  includeTopologyDescription: boolean,
): Promise<DescribedStreamsGroup[]> {
  return describeEach(
    groups,
    groupIds,
    (machine, groupId) => describeStreamsGroup(machine, groupId, includeTopologyDescription),
    describeStreamsGroupError,
  )
}
