// The DMS error codes of queues, groups and messages.

import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { ApiFailure, DMS_ERROR, unavailableFailure } from '../http/failure.ts'

export const QUEUE_ERROR = {
  label: 10240004,
  nameCharacters: 10240007,
  descriptionCharacters: 10240010,
  queueNameLength: 10240011,
  groupNameLength: 10240012,
  descriptionLength: 10240013,
  maxMessages: 10240014,
  queueIdFormat: 10240015,
  groupIdFormat: 10240016,
  queueExists: 10240017,
  groupExists: 10240018,
  tooManyGroups: 10240019,
  timeWait: 10240021,
  maxConsumeCount: 10240022,
  retentionRange: 10240027,
  retentionNotAllowed: 10240028,
  beingCreated: 10240032,
  tagKeyMissing: 10240035,
  tagKeyFormat: 10240036,
  tagValueMissing: 10240038,
  tagValueFormat: 10240039,
  tagAction: 10240040,
  tooManyTags: 10240044,
  tagKeyRepeated: 10240045,
  unknownQueue: 10240401,
  unknownGroup: 10240405,
  unknownTagKey: 10240426,
  ackStatus: 10540003,
  foreignHandle: 10540004,
  consumeFailed: 10542204,
  ackWait: 10542206,
  invalidHandle: 10542209,
  labelMatch: 10550035,
  storage: 10250004,
} as const

export const badRequest = (code: number, message: string): ApiFailure => new ApiFailure(400, code, message)

export const unknownQueue = (id: string): ApiFailure =>
  new ApiFailure(404, QUEUE_ERROR.unknownQueue, `The queue ${id} does not exist.`)

export const unknownGroup = (id: string): ApiFailure =>
  new ApiFailure(404, QUEUE_ERROR.unknownGroup, `The consumer group ${id} does not exist in this queue.`)

/** `what` begins the message, as in "The messages cannot be stored". */
export function kafkaFailure(what: string, errorCode: number, reason: string | null = null): ApiFailure {
  if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) {
    const message = `${what}: the disk is full or has failed, or an encryption key is unavailable.`
    return new ApiFailure(507, QUEUE_ERROR.storage, message)
  }
  if (errorCode === ErrorCode.MESSAGE_TOO_LARGE) {
    return badRequest(DMS_ERROR.tooLarge, `${what}: the limit max.message.bytes of the topic is exceeded.`)
  }
  if (errorCode === ErrorCode.POLICY_VIOLATION) {
    return badRequest(DMS_ERROR.quotaExceeded, `${what}: ${reason ?? 'a limit on storage is reached'}.`)
  }
  if (errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED) {
    return new ApiFailure(429, DMS_ERROR.flowControl, `${what}: too many are waiting.`, { 'Retry-After': '1' })
  }
  return unavailableFailure(`${what} at present: ${errorName(errorCode)}.`)
}
