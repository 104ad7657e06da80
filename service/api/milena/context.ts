// What the cluster-wide routes under /milena/v1 share. Each needs a role on the domain, and then acts through
// `localClient.as(caller)`, so that the caller's ACLs apply. The dispatcher turns a ClientError into a response.

import { Access, type AccessDecision } from '../../../broker/api/service-port.ts'
import { type Acl, CLUSTER_NAME, describeAcl, type Operation, type ResourceType } from '../../../protocol/acl.ts'
import { PROTECTION } from '../../../protocol/registry-topic.ts'
import type { Caller } from '../../caller.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import type { ServiceParts } from '../../parts.ts'

export type AdminContext = ServiceParts

const CATCH_UP_MS = 5000

/**
 * Throws a 403 that names the deciding ACL, and audits the denial. The Kafka handlers would refuse too, but their
 * responses cannot say why.
 */
export function authorize(
  { services }: AdminContext,
  caller: Caller,
  operation: Operation,
  type: ResourceType,
  name = CLUSTER_NAME,
): void {
  const access = new Access(services, caller, 'REST')
  const isCreation = operation === 'create' && type === 'topic'
  if (isCreation ? access.checkTopicCreation(name) : access.check(operation, type, name)) return
  const resource = type === 'cluster' ? 'the cluster' : `the ${type} ${name}`
  const why = explanationOf(access.decide(operation, type, name))
  const note = services.authorizer.groupsNote(caller)
  throw new ApiFailure(403, DMS_ERROR.denied, `${caller.principal} may not ${operation} ${resource}${note}: ${why}.`)
}

/** Waits for a bounded time until this node's metadata has all committed changes, so that the next read shows them. */
export async function catchUp({ services }: AdminContext): Promise<void> {
  await services.metadata.catchUp(CATCH_UP_MS)
}

/** The reason for a decision, as a clause. */
export function explanationOf({ isAllowed, reason, acl }: AccessDecision): string {
  if (acl !== null && reason === 'unknown groups') {
    return `the user's groups are unknown, and the ACL "${aclText(acl)}" denies it to a group`
  }
  if (acl !== null) return `the ACL "${aclText(acl)}" ${isAllowed ? 'allows' : 'denies'} it`
  switch (reason) {
    case 'no authorizer':
      return 'no authorizer is configured, so ACLs are not enforced'
    case 'super user':
      return 'the principal is in super.users'
    case 'resource without ACLs':
      return `the resource has no ACLs, and allow.everyone.if.no.acl.found is ${isAllowed}`
    case 'ACLs not loaded':
      return 'this node has not loaded the ACLs yet'
    case 'operator only':
      return 'only the operator may do this'
    case 'reserved topic':
      return 'the topic is reserved for the brokers'
    case 'registry topic':
      return `the schema registry keeps its schemas in the topic; see ${PROTECTION}`
    default:
      return 'no ACL allows it'
  }
}

function aclText(acl: Acl): string {
  const { permission, principal, host, operation, resourceType, patternType, resourceName } = describeAcl(acl)
  return `${permission} ${principal} from ${host} to ${operation} ${patternType} ${resourceType} ${resourceName}`
}
