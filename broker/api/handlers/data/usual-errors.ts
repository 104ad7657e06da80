// The expected errors that failedfetchrequests_total and failedproducerequests_total do not count: a deleted topic, a
// change of leader, a consumer that has fallen behind retention. Source: ReplicaManager.

import { ErrorCode } from '../../../../protocol/error-codes.ts'

const ALWAYS = [
  ErrorCode.NONE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.KAFKA_STORAGE_ERROR,
]

export const USUAL_FETCH_ERRORS: ReadonlySet<number> = new Set([
  ...ALWAYS,
  ErrorCode.OFFSET_OUT_OF_RANGE,
  ErrorCode.INCONSISTENT_TOPIC_ID,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.REPLICA_NOT_AVAILABLE,
])

export const USUAL_PRODUCE_ERRORS: ReadonlySet<number> = new Set([
  ...ALWAYS,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
])
