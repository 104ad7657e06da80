// The handlers' entry points for consumer groups. Each validates its request, and runs it on the group's shard. Source:
// GroupCoordinatorService and KafkaApis of Apache Kafka.

import { type ApiError, invalidRequest } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { GroupConfig } from '../model/group-config.ts'
import { describedError } from '../model/group-not-found.ts'
import { describeEach, type GroupShards, heartbeatOptions } from '../model/group-shards.ts'
import { clientOf, type GroupRequestContext, isBlank } from '../model/request-context.ts'
import { LEAVE_EPOCH, LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { type DescribedConsumerGroup, describeConsumerGroup } from './describe.ts'
import { heartbeat } from './heartbeat.ts'
import { type HeartbeatResponse, heartbeatError } from './heartbeat-response.ts'
import { loadRegexEngine } from './regex.ts'

export async function consumerGroupHeartbeat(
  groups: GroupShards,
  context: GroupRequestContext,
  request: RequestOf<'ConsumerGroupHeartbeat'>,
  mayDescribe: (topic: string) => boolean = () => true,
): Promise<HeartbeatResponse> {
  const fault = heartbeatProblem(groups.config, context.apiVersion, request) ?? groups.loadHashPackage()
  if (fault !== null) return heartbeatError(fault.errorCode, fault.errorMessage)
  if (request.subscribedTopicRegex !== null && request.subscribedTopicRegex !== '') await loadRegexEngine()
  const withClient = { ...request, ...clientOf(context), mayDescribe }
  return groups.run<HeartbeatResponse>(
    request.groupId,
    (machine, reply) => heartbeat(machine, withClient, reply),
    heartbeatError,
    heartbeatOptions(context, request),
  )
}

function heartbeatProblem(
  config: GroupConfig,
  apiVersion: number,
  request: RequestOf<'ConsumerGroupHeartbeat'>,
): ApiError | null {
  const { memberId, memberEpoch, groupId, instanceId, rackId, serverAssignor } = request
  const needsMemberId = apiVersion >= 1 || memberEpoch > 0 || memberEpoch === LEAVE_EPOCH
  if (needsMemberId && isBlank(memberId)) return invalidRequest("MemberId can't be empty.")
  if (isBlank(groupId)) return invalidRequest("GroupId can't be empty.")
  if (isBlank(instanceId)) return invalidRequest("InstanceId can't be empty.")
  if (isBlank(rackId)) return invalidRequest("RackId can't be empty.")
  if (memberEpoch === 0) {
    const fault = joinProblem(request)
    if (fault !== null) return invalidRequest(fault)
  } else if (memberEpoch === LEAVE_STATIC_EPOCH) {
    if (instanceId === null) return invalidRequest("InstanceId can't be null.")
  } else if (memberEpoch < LEAVE_STATIC_EPOCH) return invalidRequest('MemberEpoch is invalid.')
  const assignors = config.get('group.consumer.assignors') ?? []
  if (serverAssignor === null || assignors.includes(serverAssignor)) return null
  const supported = [...assignors].sort().join(', ')
  return {
    errorCode: ErrorCode.UNSUPPORTED_ASSIGNOR,
    errorMessage: `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${supported}.`,
  }
}

function joinProblem(request: RequestOf<'ConsumerGroupHeartbeat'>): string | null {
  if (request.rebalanceTimeoutMs === -1) return 'RebalanceTimeoutMs must be provided in first request.'
  if (request.topicPartitions?.length !== 0) return 'TopicPartitions must be empty when (re-)joining.'
  if (request.subscribedTopicNames === null && request.subscribedTopicRegex === null) {
    return 'Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.'
  }
  return null
}

export function describeConsumerGroups(
  groups: GroupShards,
  groupIds: readonly string[],
): Promise<DescribedConsumerGroup[]> {
  return describeEach(groups, groupIds, describeConsumerGroup, describedError)
}
