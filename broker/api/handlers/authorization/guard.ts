// A guard stands between a request and its handler. It refuses the request, or passes on the allowed part of it and
// adds an error for the rest, or filters the response. A denial never depends on whether the resource exists.

import type { Operation } from '../../../../protocol/acl.ts'
import { type ApiError, apiError } from '../../../../protocol/api-error.ts'
import type { ApiName, RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { Access } from '../../../security/acl/access.ts'
import { REGISTRY_TOPIC_REASON } from '../../../security/acl/registry-topic.ts'
import type { HandlerResponse, RequestContext } from '../handler.ts'

export type Guard<Name extends ApiName> = (
  access: Access,
  request: RequestOf<Name>,
  /** Calls the handler. */
  next: (request: RequestOf<Name>) => Promise<HandlerResponse<Name>>,
  context: RequestContext,
) => HandlerResponse<Name> | Promise<HandlerResponse<Name>>

export const TOPIC_DENIED = apiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'Topic authorization failed.')
export const GROUP_DENIED = apiError(ErrorCode.GROUP_AUTHORIZATION_FAILED, 'Group authorization failed.')
export const CLUSTER_DENIED = apiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'Cluster authorization failed.')

/** For an operation that has been denied. It says why if no ACL could allow the operation. */
export function topicDenial(access: Access, operation: Operation, name: string): ApiError {
  if (!access.harmsRegistry(operation, name)) return TOPIC_DENIED
  return apiError(TOPIC_DENIED.errorCode, `Topic authorization failed: ${REGISTRY_TOPIC_REASON}.`)
}

/** For an API that needs one operation on the cluster. */
export function onCluster<Name extends ApiName>(
  operation: Operation,
  errorResponse: (request: RequestOf<Name>, error: ApiError) => HandlerResponse<Name>,
): Guard<Name> {
  return (access, request, next) =>
    access.checkCluster(operation) ? next(request) : errorResponse(request, CLUSTER_DENIED)
}

export function split<Item>(items: readonly Item[], isAllowed: (item: Item) => boolean): [Item[], Item[]] {
  const allowed: Item[] = []
  const denied: Item[] = []
  for (const item of items) (isAllowed(item) ? allowed : denied).push(item)
  return [allowed, denied]
}

/** For a topic given by name or by id. An unknown id passes: the handler reports it in the same event loop turn. */
export function checkTopic(access: Access, operation: Operation, name: string, topicId: string): boolean {
  const resolved = topicId === ZERO_UUID ? name : access.image.topics.byId(topicId)?.name
  return resolved === undefined || access.check(operation, 'topic', resolved)
}
