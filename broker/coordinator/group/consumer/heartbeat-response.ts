// The request and response types of ConsumerGroupHeartbeat.

import type { ApiError } from '../../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { GroupOutcome } from '../model/group-machine.ts'

export interface HeartbeatRequest extends RequestOf<'ConsumerGroupHeartbeat'> {
  readonly clientId: string
  readonly clientHost: string
  readonly mayDescribe: (topic: string) => boolean
}

/** The throttle time is left out, because it is added in one place for all APIs. */
export type HeartbeatResponse = Omit<ResponseInputOf<'ConsumerGroupHeartbeat'>, 'throttleTimeMs'>
export type HeartbeatReply = Reply<HeartbeatResponse>

export function heartbeatError(errorCode: number, errorMessage: string | null = null): HeartbeatResponse {
  return { errorCode, errorMessage, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
}

export function refuseHeartbeat(reply: HeartbeatReply, { errorCode, errorMessage }: ApiError): GroupOutcome {
  return reply.only(heartbeatError(errorCode, errorMessage))
}
