// Guards of the APIs by which members find, join and leave groups. A member needs Read on its group, and Describe on
// the topics that it subscribes to. Regular expressions match only such topics
// (coordinator/group/consumer/regex-refresh.ts).

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { heartbeatError as consumerHeartbeatError } from '../../../coordinator/group/consumer/heartbeat-response.ts'
import { shareHeartbeatError } from '../../../coordinator/group/share/heartbeat-response.ts'
import { heartbeatError as streamsHeartbeatError } from '../../../coordinator/group/streams/heartbeat-response.ts'
import type { Access } from '../../../security/acl/access.ts'
import { topologyTopics } from '../groups/topology-topics.ts'
import { CLUSTER_DENIED, GROUP_DENIED, type Guard, split, TOPIC_DENIED } from './guard.ts'

const { errorCode } = GROUP_DENIED
const SEVERAL_KEYS_SINCE = 4
const NULLABLE_PROTOCOL_SINCE = 7
const KEY_TYPE = { group: 0, transaction: 1 } as const
const NO_NODE = { nodeId: -1, host: '', port: -1 }

export const findCoordinator: Guard<'FindCoordinator'> = async (access, request, next, { apiVersion }) => {
  const { keyType } = request
  const error = { ...NO_NODE, errorCode: keyErrorCode(keyType) }
  if (apiVersion < SEVERAL_KEYS_SINCE) {
    return checkKey(access, keyType, request.key) ? next(request) : { ...error, errorMessage: 'Authorization failed.' }
  }
  const [coordinatorKeys, denied] = split(request.coordinatorKeys, (key) => checkKey(access, keyType, key))
  const { coordinators = [] } = await next({ ...request, coordinatorKeys })
  const errorMessage = error.errorCode === CLUSTER_DENIED.errorCode ? CLUSTER_DENIED.errorMessage : ''
  return { coordinators: [...coordinators, ...denied.map((key) => ({ key, ...error, errorMessage }))] }
}

/** Only brokers look for a share coordinator. */
function checkKey(access: Access, keyType: number, key: string): boolean {
  if (keyType === KEY_TYPE.group) return access.check('describe', 'group', key)
  if (keyType === KEY_TYPE.transaction) return access.check('describe', 'transactionalId', key)
  return access.checkCluster('clusterAction')
}

function keyErrorCode(keyType: number): number {
  if (keyType === KEY_TYPE.group) return errorCode
  return keyType === KEY_TYPE.transaction ? ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED : CLUSTER_DENIED.errorCode
}

const isMember = (access: Access, { groupId }: { readonly groupId: string }) => access.check('read', 'group', groupId)

export const joinGroup: Guard<'JoinGroup'> = (access, request, next, { apiVersion }) => {
  if (isMember(access, request)) return next(request)
  const protocolName = apiVersion >= NULLABLE_PROTOCOL_SINCE ? null : ''
  return { errorCode, protocolName, leader: '', memberId: '', members: [] }
}

export const syncGroup: Guard<'SyncGroup'> = (access, request, next) =>
  isMember(access, request) ? next(request) : { errorCode, assignment: new Uint8Array(0) }

export const heartbeat: Guard<'Heartbeat'> = (access, request, next) =>
  isMember(access, request) ? next(request) : { errorCode }

export const leaveGroup: Guard<'LeaveGroup'> = (access, request, next) =>
  isMember(access, request) ? next(request) : { errorCode, members: [] }

function subscriptionError(access: Access, request: { readonly groupId: string }, topics: readonly string[]): number {
  if (!isMember(access, request)) return errorCode
  return topics.every((name) => access.check('describe', 'topic', name)) ? ErrorCode.NONE : TOPIC_DENIED.errorCode
}

export const consumerGroupHeartbeat: Guard<'ConsumerGroupHeartbeat'> = (access, request, next) => {
  const error = subscriptionError(access, request, request.subscribedTopicNames ?? [])
  return error === ErrorCode.NONE ? next(request) : consumerHeartbeatError(error)
}

export const shareGroupHeartbeat: Guard<'ShareGroupHeartbeat'> = (access, request, next) => {
  const error = subscriptionError(access, request, request.subscribedTopicNames ?? [])
  return error === ErrorCode.NONE ? next(request) : shareHeartbeatError(error).response
}

/** The handler checks Create for the internal topics that are missing. */
export const streamsGroupHeartbeat: Guard<'StreamsGroupHeartbeat'> = (access, request, next) => {
  const error = subscriptionError(access, request, topologyTopics(request.topology))
  return error === ErrorCode.NONE ? next(request) : streamsHeartbeatError(error).response
}

export const streamsTopologyUpdate: Guard<'StreamsGroupTopologyDescriptionUpdate'> = (access, request, next) =>
  isMember(access, request) ? next(request) : { errorCode }
