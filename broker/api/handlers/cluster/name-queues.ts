// NameQueues, inside MilenaCall. It leaves out the topics and groups that the caller may not describe, and hands the
// others to the service, which knows the queues.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { MilenaCallRequest } from '../../../../protocol/messages/cluster/milena-call.ts'
import { NAME_QUEUES, NameQueuesRequest } from '../../../../protocol/messages/cluster/name-queues.ts'
import { refusal } from '../../../network/peers/private-calls.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import type { RequestContext } from '../handler.ts'

/** Throws MalformedRequest for a body that does not decode. */
export function nameQueues(services: Services, request: MilenaCallRequest, context: RequestContext) {
  if (request.callVersion !== 0) return { ...refusal(ErrorCode.UNSUPPORTED_VERSION), maxCallVersion: 0 }
  const access = new Access(services, context, NAME_QUEUES)
  const { topics, groups } = NameQueuesRequest.decode(request.body, 0)
  // Whoever may alter the cluster can grant themselves any ACL, and has to recognise the queues in the list of ACLs.
  const seesAll = access.allowsCluster('alter')
  const allowed = {
    topics: topics.filter((name) => seesAll || access.allows('describe', 'topic', name)),
    groups: groups.filter((name) => seesAll || access.allows('describe', 'group', name)),
  }
  return services.privateCalls.receiveTrusted({ ...request, body: NameQueuesRequest.encodeBytes(allowed, 0) })
}
