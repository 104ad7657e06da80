// The response for a Kafka error that a route's client has met.

import type { ClientError } from '../../client/errors.ts'
import { ApiFailure, DMS_ERROR, unavailableFailure } from './failure.ts'

/** By the name of Kafka's error; the first match decides. */
const STATUSES: readonly (readonly [names: RegExp, status: number, code: number])[] = [
  [/_AUTHORIZATION_FAILED$/, 403, DMS_ERROR.denied],
  [/^(UNKNOWN_TOPIC_\w+|(GROUP_ID|RESOURCE|LOG_DIR)_NOT_FOUND|BROKER_ID_NOT_REGISTERED)$/, 404, DMS_ERROR.unknownUrl],
  [/_ALREADY_EXISTS$|_DISABLED$|REASSIGNMENT_IN_PROGRESS$/, 409, DMS_ERROR.invalidField],
  [
    /^(NON_EMPTY_GROUP|GROUP_SUBSCRIBED_TO_TOPIC|UNKNOWN_MEMBER_ID|REBALANCE_IN_PROGRESS)$/,
    409,
    DMS_ERROR.invalidField,
  ],
  [/_TOO_LARGE$/, 400, DMS_ERROR.tooLarge],
  [/^(INVALID|UNSUPPORTED|UNACCEPTABLE|DUPLICATE)_/, 400, DMS_ERROR.invalidField],
  [/^(POLICY_VIOLATION|OFFSET_OUT_OF_RANGE|CORRUPT_MESSAGE)$/, 400, DMS_ERROR.invalidField],
  [/^THROTTLING_QUOTA_EXCEEDED$/, 429, DMS_ERROR.flowControl],
]

/** Errors that the table does not list concern the state of the cluster, such as a partition without a leader. */
export function clientFailure({ errorName, message }: ClientError): ApiFailure {
  const sentence = `${message.charAt(0).toUpperCase()}${message.slice(1).replace(/\.$/, '')}.`
  const row = STATUSES.find(([names]) => names.test(errorName))
  return row === undefined ? unavailableFailure(sentence) : new ApiFailure(row[1], row[2], sentence)
}
