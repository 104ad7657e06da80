// ConsumerGroupHeartbeat (68), v0–1. KIP-848: members of consumer groups join, receive and revoke partitions, and
// leave. v1: regular expressions and client-generated member ids. The response waits until its records are committed.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { heartbeatError } from '../../../coordinator/group/consumer/heartbeat-response.ts'
import { consumerGroupHeartbeat as heartbeat } from '../../../coordinator/group/consumer/requests.ts'
import { Access } from '../../../security/acl/access.ts'
import { handler } from '../handler.ts'
import { isGroupProtocolEnabled } from './protocol-enabled.ts'

export const consumerGroupHeartbeat = handler('ConsumerGroupHeartbeat', (services, request, context) => {
  if (!isGroupProtocolEnabled(services, 'consumer', 'group.version')) {
    return heartbeatError(ErrorCode.UNSUPPORTED_VERSION)
  }
  services.groups.evictions.onHeartbeat(context, request)
  const access = new Access(services, context, 'ConsumerGroupHeartbeat')
  return heartbeat(services.groups, context, request, (topic) => access.isOffered(topic))
})
