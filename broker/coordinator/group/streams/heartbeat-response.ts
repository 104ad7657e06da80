// The request and response types of StreamsGroupHeartbeat.

import type { ApiError } from '../../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { GroupOutcome } from '../model/group-machine.ts'
import type { TopicInfo } from './topology.ts'

export interface HeartbeatRequest extends RequestOf<'StreamsGroupHeartbeat'> {
  readonly apiVersion: number
  readonly clientId: string
  readonly clientHost: string
}

/** The throttle time is left out, because it is added in one place for all APIs. */
export type HeartbeatResponse = Omit<ResponseInputOf<'StreamsGroupHeartbeat'>, 'throttleTimeMs'>

export interface HeartbeatResult {
  readonly response: HeartbeatResponse
  /** The internal topics that the caller must create. */
  readonly missingTopics: readonly TopicInfo[]
}

export type HeartbeatReply = Reply<HeartbeatResult>

export function heartbeatError(errorCode: number, errorMessage: string | null = null): HeartbeatResult {
  const response = {
    errorCode,
    errorMessage,
    memberId: '',
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
    taskOffsetIntervalMs: 0,
    status: [],
    endpointInformationEpoch: 0,
  }
  return { response, missingTopics: [] }
}

export function refuseHeartbeat(reply: HeartbeatReply, { errorCode, errorMessage }: ApiError): GroupOutcome {
  return reply.only(heartbeatError(errorCode, errorMessage))
}
