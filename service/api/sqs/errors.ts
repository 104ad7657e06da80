// The errors of SQS, and the one that stands for each error of the service.

import { CommonError } from '../../errors.ts'
import { ApiFailure, commonErrors, DMS_ERROR, type ErrorTable } from '../../http/failure.ts'
import { QueueError } from '../../queues/errors.ts'

const LEGACY = 'AWS.SimpleQueueService.'
const MAX_QUOTED_LENGTH = 1024

/**
 * By name, the status, and the code of the query protocol if that is not the name. SDKs read that code from a header,
 * and applications compare errors with it. A 401 is audited as a failed login, and is sent as the 403 that AWS sends.
 */
const ERRORS = {
  AccessDeniedException: [403, 'AccessDenied'],
  BatchEntryIdsNotDistinct: [400, `${LEGACY}BatchEntryIdsNotDistinct`],
  BatchRequestTooLong: [400, `${LEGACY}BatchRequestTooLong`],
  EmptyBatchRequest: [400, `${LEGACY}EmptyBatchRequest`],
  IncompleteSignature: [401],
  InternalFailure: [500],
  InvalidAction: [400],
  InvalidAddress: [404],
  InvalidAttributeName: [400],
  InvalidAttributeValue: [400],
  InvalidBatchEntryId: [400, `${LEGACY}InvalidBatchEntryId`],
  InvalidClientTokenId: [401],
  InvalidMessageContents: [400],
  InvalidParameterValueException: [400, 'InvalidParameterValue'],
  MalformedQueryString: [404],
  MessageNotInflight: [400, `${LEGACY}MessageNotInflight`],
  MissingAction: [400],
  MissingAuthenticationToken: [403],
  MissingRequiredParameterException: [400, 'MissingParameter'],
  OverLimit: [403],
  PurgeQueueInProgress: [403, `${LEGACY}PurgeQueueInProgress`],
  QueueDoesNotExist: [400, `${LEGACY}NonExistentQueue`],
  QueueNameExists: [400, 'QueueAlreadyExists'],
  ReceiptHandleIsInvalid: [404],
  RequestThrottled: [403],
  ResourceNotFoundException: [404],
  SerializationException: [400],
  ServiceUnavailable: [503],
  SignatureDoesNotMatch: [401],
  TooManyEntriesInBatchRequest: [400, `${LEGACY}TooManyEntriesInBatchRequest`],
  UnknownOperationException: [404],
  UnsupportedOperation: [400, `${LEGACY}UnsupportedOperation`],
} as const satisfies Record<string, readonly [status: number, queryCode?: string]>

type ErrorName = keyof typeof ERRORS

export class SqsFailure extends ApiFailure {
  readonly type: ErrorName
  readonly queryCode: string

  constructor(type: ErrorName, message: string, headers: ApiFailure['headers'] = {}) {
    const [status, queryCode = type] = ERRORS[type]
    super(status, status, message, headers)
    this.type = type
    this.queryCode = queryCode
  }

  override get label(): string {
    return this.type
  }

  override get isMissing(): boolean {
    return this.type === 'QueueDoesNotExist'
  }

  get isSendersFault(): boolean {
    return this.status < 500
  }
}

/** Bounds what a message repeats of the request. */
export const quoted = (value: string | number): string => String(value).slice(0, MAX_QUOTED_LENGTH).toWellFormed()

export const invalidParameter = (message: string) => new SqsFailure('InvalidParameterValueException', message)

export const invalidValue = (name: string, value: string | number, reason: string) =>
  invalidParameter(`Value ${quoted(value)} for parameter ${name} is invalid. Reason: ${reason}`)

export const missingParameter = (name: string) =>
  new SqsFailure('MissingRequiredParameterException', `The request must contain the parameter ${name}.`)

export const noSuchQueue = () => new SqsFailure('QueueDoesNotExist', 'The specified queue does not exist.')

export const noIamPolicies = () =>
  new SqsFailure(
    'UnsupportedOperation',
    "IAM policy documents and permissions are not supported. Share the queue with its policies in Milena's REST API.",
  )

/** SQS takes an empty string for an absent one. */
export function required<Value>(name: string, value: Value | undefined): Value {
  if (value === undefined || value === '') throw missingParameter(name)
  return value
}

export function checkRange(name: string, value: number | undefined, minimum: number, maximum: number): void {
  if (value === undefined || (value >= minimum && value <= maximum)) return
  throw invalidValue(name, value, `Must be >= ${minimum} and <= ${maximum}, if provided.`)
}

export const sqsErrors: ErrorTable = (error) => {
  if (error instanceof CommonError) return sqsFailureOf(commonErrors(error)!)
  if (!(error instanceof QueueError)) return null
  switch (error.reason) {
    // The message has the id of a queue that the caller may not be allowed to know of.
    case 'unknown-queue':
    case 'unknown-group':
      return noSuchQueue()
    case 'being-created':
      return new SqsFailure('ServiceUnavailable', 'The queue is being created. Try again shortly.')
    case 'storage-failed':
      return new SqsFailure('ServiceUnavailable', error.message)
    case 'delay-not-allowed':
      return new SqsFailure('UnsupportedOperation', 'A queue of a KAFKA mode cannot delay messages.')
    case 'consumer-group':
      return new SqsFailure('UnsupportedOperation', "Kafka consumers use the queue's group as a consumer group.")
    case 'move-task-running':
      return invalidParameter(
        'There is already a task running. Only one active task is allowed for a source queue arn at a given time.',
      )
    case 'unknown-move-task':
      return new SqsFailure('ResourceNotFoundException', 'Task does not exist.')
    case 'dead-letters-permanent':
      return invalidParameter('The groups of this queue keep their own dead letters, which cannot be disabled.')
    case 'dead-letters-not-allowed':
      return new SqsFailure('UnsupportedOperation', 'A queue of a KAFKA mode cannot have dead letters.')
    default:
      return invalidParameter(error.message)
  }
}

/** For the failures of the steps that SQS shares with the REST routes. */
export function sqsFailureOf(failure: ApiFailure): SqsFailure {
  return failure instanceof SqsFailure ? failure : new SqsFailure(nameOf(failure), failure.message, failure.headers)
}

function nameOf({ status, code }: ApiFailure): ErrorName {
  if (status === 403) return 'AccessDeniedException'
  if (status === 429) return 'RequestThrottled'
  if (status >= 500) return status === 500 ? 'InternalFailure' : 'ServiceUnavailable'
  if (code === DMS_ERROR.quotaExceeded) return 'OverLimit'
  return code === DMS_ERROR.bodyNotJson ? 'SerializationException' : 'InvalidParameterValueException'
}
