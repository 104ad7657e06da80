// ShareGroupHeartbeat (76), v1. KIP-932: members of share groups join, receive partitions, and leave. The response
// waits until its records are committed. The first member to subscribe to a topic gets its partitions at once; in Kafka
// it gets them with its next heartbeat.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { shareHeartbeatError } from '../../../coordinator/group/share/heartbeat-response.ts'
import { shareGroupHeartbeat as heartbeat } from '../../../coordinator/group/share/requests.ts'
import { handler } from '../handler.ts'
import { hasShareGroups } from './enabled.ts'

export const shareGroupHeartbeat = handler('ShareGroupHeartbeat', (services, request, context) => {
  if (!hasShareGroups(services)) return shareHeartbeatError(ErrorCode.UNSUPPORTED_VERSION).response
  return heartbeat(services.groups, services.shareState, context, request)
})
