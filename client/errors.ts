// The one error with which the client and its operations fail, and the text for error codes that come without one.

import type { Address } from '../host/network.ts'
import { ErrorCode, type ErrorName, errorName } from '../protocol/error-codes.ts'
import { UnencodableValue } from '../protocol/errors.ts'

/**
 * `response`: a broker responded with an error code. `invalid`: the client refused the arguments.
 * `unreachable`, `tls`, `authentication`, `unsupported`: the request was not sent.
 * `timeout`, `closed`: no response arrived, and the request may have taken effect.
 */
export type ClientErrorKind =
  'response' | 'invalid' | 'unreachable' | 'tls' | 'authentication' | 'unsupported' | 'timeout' | 'closed'

export interface ClientErrorOptions {
  /** The default is `response`. */
  readonly kind?: ClientErrorKind
  readonly cause?: unknown
  /** Where the connection went. */
  readonly address?: Address
  /** Set if `address` is what this broker advertises, and not a bootstrap address. */
  readonly brokerId?: number | undefined
}

export class ClientError extends Error {
  override readonly name = 'ClientError'
  /** Kafka's error code. Without a response it is the code that Kafka's own client reports in that case. */
  readonly errorCode: number
  readonly kind: ClientErrorKind
  readonly address: Address | undefined
  readonly brokerId: number | undefined

  constructor(errorCode: number, message: string, options: ClientErrorOptions = {}) {
    super(message, options.cause === undefined ? {} : { cause: options.cause })
    this.errorCode = errorCode
    this.kind = options.kind ?? 'response'
    this.address = options.address
    this.brokerId = options.brokerId
  }

  get errorName(): string {
    return errorName(this.errorCode)
  }

  get mayHaveTakenEffect(): boolean {
    return this.kind === 'timeout' || this.kind === 'closed' || this.errorCode === ErrorCode.REQUEST_TIMED_OUT
  }

  /** Whether the broker may be down or restarting, as opposed to refusing this client. */
  get isConnectionLoss(): boolean {
    return this.kind === 'unreachable' || this.kind === 'timeout' || this.kind === 'closed'
  }
}

export const invalidArgument = (message: string): ClientError =>
  new ClientError(ErrorCode.INVALID_REQUEST, message, { kind: 'invalid' })

/** Rethrows an error, as a ClientError if an argument does not fit into its field of the request. */
export function rethrowEncodingError(error: unknown): never {
  throw error instanceof UnencodableValue ? invalidArgument(`too large for a request: ${error.message}`) : error
}

export const hasCode = (error: unknown, ...codes: readonly number[]): error is ClientError =>
  error instanceof ClientError && codes.includes(error.errorCode)

export interface Coded {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

const explanations: Partial<Record<ErrorName, string>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'does not exist',
  GROUP_ID_NOT_FOUND: 'does not exist',
  INVALID_TOPIC_EXCEPTION: 'the name is not valid, or the topic is reserved',
  LEADER_NOT_AVAILABLE: 'has no leader',
  OFFSET_OUT_OF_RANGE: 'the offset is outside the log',
  NON_EMPTY_GROUP: 'has active members; stop them first',
  GROUP_SUBSCRIBED_TO_TOPIC: 'members of the group still subscribe to the topic',
  TOPIC_AUTHORIZATION_FAILED: 'not authorized for the topic',
  GROUP_AUTHORIZATION_FAILED: 'not authorized for the group',
  CLUSTER_AUTHORIZATION_FAILED: 'not authorized for this operation on the cluster',
  SECURITY_DISABLED: 'the broker has no authorizer; set authorizer.class.name',
  UNSUPPORTED_FOR_MESSAGE_FORMAT:
    'the message.format.version is too old; writing needs 0.11, and a search by time 0.10',
  POLICY_VIOLATION: 'a policy of the broker or the topic forbids this',
}

/** `subject` says what failed, such as `topic orders`. */
export function responseError({ errorCode, errorMessage }: Coded, subject: string): ClientError {
  const name = errorName(errorCode)
  const text = errorMessage || explanations[name as ErrorName]
  return new ClientError(errorCode, text ? `${subject}: ${text} (${name})` : `${subject}: ${name}`)
}

/** Returns a response, or an entry of one, unless it has an error code or is missing. */
export function checked<T extends Coded>(result: T | undefined, subject: string): T {
  if (result === undefined) throw new ClientError(ErrorCode.UNKNOWN_SERVER_ERROR, `${subject}: not in the response`)
  if (result.errorCode !== ErrorCode.NONE) throw responseError(result, subject)
  return result
}

/** For `catch`: a ClientError becomes the result, and any other error is thrown on. */
export function asClientError(error: unknown): ClientError {
  if (error instanceof ClientError) return error
  throw error
}

/** For `catch`: the result is null if the broker is too old for the request, and any other error is thrown on. */
export function nullIfUnsupported(error: unknown): null {
  if (error instanceof ClientError && error.kind === 'unsupported') return null
  throw error
}
