// ConsumerGroupHeartbeat: members join (epoch 0), report that they are alive and what they own, and leave (epoch -1; -2
// for a static member that will return). The response carries the member's epoch, and its assignment if that has
// changed. Source: GroupMetadataManager of Apache Kafka.

import { isDeepStrictEqual } from 'node:util'
import { type ApiError, isApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { toTopicPartitions } from '../modern/assignment.ts'
import { type Draft, runAll } from '../modern/draft.ts'
import { membershipConfig } from '../modern/membership-config.ts'
import { LEAVE_EPOCH, LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { inPiecesByTarget } from '../modern/target-pieces.ts'
import type { ConsumerMember } from './consumer-member.ts'
import { enterGroup, enterMember, findGroup } from './enter.ts'
import {
  type HeartbeatReply,
  type HeartbeatRequest,
  type HeartbeatResponse,
  refuseHeartbeat,
} from './heartbeat-response.ts'
import { leaveConsumerGroup } from './leave.ts'
import type { MemberUpdate } from './member-update.ts'
import { approach, subscribe, targetOf } from './progress.ts'
import { extendSession } from './timers.ts'

export function heartbeat(machine: GroupMachine, request: HeartbeatRequest, reply: HeartbeatReply): GroupOutcome {
  const { groupId, memberEpoch, mayDescribe } = request
  if (memberEpoch === LEAVE_EPOCH || memberEpoch === LEAVE_STATIC_EPOCH) {
    const group = findGroup(machine, groupId)
    return isApiError(group) ? refuseHeartbeat(reply, group) : leaveConsumerGroup(machine, group, request, reply)
  }
  const draft: Draft = { records: [], whenApplied: [] }
  const isJoining = memberEpoch === 0
  const group = isJoining ? enterGroup(machine, groupId, draft) : findGroup(machine, groupId)
  if (isApiError(group)) return refuseHeartbeat(reply, group)
  const entered = enterMember(machine, group, { ...request, owned: request.topicPartitions, isClassic: false }, draft)
  if (isApiError(entered)) return refuseHeartbeat(reply, entered)
  const update: MemberUpdate = { group, ...entered, after: updatedMember(entered.before, request), mayDescribe }
  const subscribed = subscribe(machine, update, draft, false)
  if (isApiError(subscribed)) return refuseHeartbeat(reply, subscribed)
  const target = targetOf(machine, update, subscribed, draft)
  const { hasSubscriptionChanged } = subscribed
  const member = approach(machine, update, target, hasSubscriptionChanged, request.topicPartitions, draft)
  if (member === null) return refuseHeartbeat(reply, LOST)
  return {
    records: draft.records,
    ...inPiecesByTarget(draft.records),
    applied: () => {
      runAll(draft)
      extendSession(machine, groupId, member)
      reply.send(responseFor(machine, request, update.before, member))
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

const LOST: ApiError = {
  errorCode: ErrorCode.FENCED_MEMBER_EPOCH,
  errorMessage:
    'The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.',
}

/** A field that the heartbeat omits keeps its value. */
function updatedMember(member: ConsumerMember, request: HeartbeatRequest): ConsumerMember {
  const { instanceId, rackId, rebalanceTimeoutMs, serverAssignor, subscribedTopicNames, subscribedTopicRegex } = request
  return {
    ...member,
    instanceId: instanceId ?? member.instanceId,
    rackId: rackId ?? member.rackId,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : rebalanceTimeoutMs,
    serverAssignor: serverAssignor ?? member.serverAssignor,
    subscribedTopicNames: subscribedTopicNames === null ? member.subscribedTopicNames : new Set(subscribedTopicNames),
    subscribedTopicRegex: subscribedTopicRegex ?? member.subscribedTopicRegex,
    clientId: request.clientId,
    clientHost: request.clientHost,
    classic: null,
  }
}

function responseFor(
  machine: GroupMachine,
  request: HeartbeatRequest,
  before: ConsumerMember,
  member: ConsumerMember,
): HeartbeatResponse {
  const { memberEpoch, rebalanceTimeoutMs, subscribedTopicNames, subscribedTopicRegex, topicPartitions } = request
  const hasSubscription = subscribedTopicNames !== null || subscribedTopicRegex !== null
  const isFull = rebalanceTimeoutMs !== -1 && hasSubscription && topicPartitions !== null
  const sendsAssignment = memberEpoch === 0 || isFull || !isDeepStrictEqual(before.assigned, member.assigned)
  return {
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    memberId: member.memberId,
    memberEpoch: member.memberEpoch,
    heartbeatIntervalMs: membershipConfig(machine.config, 'consumer', request.groupId).heartbeatIntervalMs,
    assignment: sendsAssignment ? { topicPartitions: toTopicPartitions(member.assigned) } : null,
  }
}
