// Why an operation on a queue is refused. Each API maps the reasons to its own codes.

import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { CommonError, ResourceError, throttled, unavailable } from '../errors.ts'

type Reason =
  | 'unknown-queue'
  | 'queue-exists'
  | 'being-created'
  | 'retention-not-allowed'
  | 'dead-letters-not-allowed'
  | 'dead-letters-disabled'
  | 'dead-letters-permanent'
  | 'dead-letter-queue'
  | 'attempts-range'
  | 'attempts-need-dead-letters'
  | 'unknown-schedule'
  | 'unknown-job'
  | 'unknown-tag'
  | 'tag-repeated'
  | 'tag-value-missing'
  | 'too-many-tags'
  | 'unknown-group'
  | 'group-exists'
  | 'too-many-groups'
  | 'group-has-members'
  | 'delay-not-allowed'
  | 'storage-failed'
  | 'subscriber-name'
  | 'too-many-subscribers'
  | 'other-label-rule'
  | 'consumer-group'
  | 'invalid-handle'
  | 'foreign-handle'
  | 'letters-not-chosen'
  | 'letters-chosen-twice'
  | 'move-task-running'
  | 'move-task-target'
  | 'unknown-move-task'

/** An error has a message only if that varies. Otherwise each API words the reason in the terms of its requests. */
export class QueueError extends ResourceError<Reason> {
  constructor(reason: Reason, message: string = reason) {
    super(reason, message)
  }
}

export const unknownQueue = (id: string) => new QueueError('unknown-queue', `The queue ${id} does not exist.`)

export const unknownGroup = (id: string) =>
  new QueueError('unknown-group', `The consumer group ${id} does not exist in this queue.`)

/** `what` begins the message, as in "The messages cannot be stored". */
export function kafkaFailure(what: string, errorCode: number, reason: string | null = null): QueueError | CommonError {
  if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) {
    const message = `${what}: the disk is full or has failed, or an encryption key is unavailable.`
    return new QueueError('storage-failed', message)
  }
  if (errorCode === ErrorCode.MESSAGE_TOO_LARGE) {
    return new CommonError('too-large', `${what}: the limit max.message.bytes of the topic is exceeded.`)
  }
  if (errorCode === ErrorCode.POLICY_VIOLATION) {
    return new CommonError('quota-exceeded', `${what}: ${reason ?? 'a limit on storage is reached'}.`)
  }
  if (errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED) return throttled(`${what}: too many are waiting.`)
  return unavailable(`${what} at present: ${errorName(errorCode)}.`)
}
