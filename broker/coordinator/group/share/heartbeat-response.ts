// The response to a share group heartbeat, and the follow-up work that it needs.

import type { ApiError } from '../../../../protocol/api-error.ts'
import type { ResponseInputOf } from '../../../../protocol/apis.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { GroupOutcome } from '../model/group-machine.ts'
import type { StatePartitions } from './state-topics.ts'

export type ShareHeartbeatResponse = ResponseInputOf<'ShareGroupHeartbeat'>

export interface ShareHeartbeat {
  readonly response: ShareHeartbeatResponse
  readonly toInitialize: readonly StatePartitions[]
}

export function shareHeartbeatError(errorCode: number, errorMessage: string | null = null): ShareHeartbeat {
  return {
    response: {
      throttleTimeMs: 0,
      errorCode,
      errorMessage,
      memberId: null,
      memberEpoch: 0,
      heartbeatIntervalMs: 0,
      assignment: null,
    },
    toInitialize: [],
  }
}

export function shareApiError(reply: Reply<ShareHeartbeat>, { errorCode, errorMessage }: ApiError): GroupOutcome {
  return reply.only(shareHeartbeatError(errorCode, errorMessage))
}
