// The kinds of refusal that the list of clients and its metric tell apart.

import { ErrorCode } from './error-codes.ts'

/** `closed` stands for any other reason for which a broker closes a connection, except that it is idle. */
export const REFUSAL_KINDS = ['unsupported', 'malformed', 'too-large', 'login', 'denied', 'limit', 'closed'] as const
export type RefusalKind = (typeof REFUSAL_KINDS)[number]

/** The errors that reject the form of a request. Denials are noted where they are decided, with their resource. */
export const REFUSING_ERRORS: ReadonlyMap<number, RefusalKind> = new Map([
  [ErrorCode.UNSUPPORTED_VERSION, 'unsupported'],
  [ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, 'unsupported'],
  [ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT, 'unsupported'],
  [ErrorCode.INVALID_REQUEST, 'malformed'],
  [ErrorCode.INVALID_RECORD, 'malformed'],
  [ErrorCode.MESSAGE_TOO_LARGE, 'too-large'],
  [ErrorCode.RECORD_LIST_TOO_LARGE, 'too-large'],
])
