// Maps errors of the log and the runtime to those that make a client rediscover its coordinator or retry. Source:
// GroupCoordinatorService, TransactionStateManager.appendTransactionToLog of Apache Kafka.

import { ErrorCode } from '../../../protocol/error-codes.ts'

/** For the APIs whose responses carry an error message. */
export function coordinatorApiError(errorCode: number): { errorCode: number; errorMessage: string | null } {
  return { errorCode, errorMessage: MESSAGES.get(errorCode) ?? null }
}

const MESSAGES: ReadonlyMap<number, string> = new Map([
  [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, 'The coordinator is loading its state.'],
  [ErrorCode.COORDINATOR_NOT_AVAILABLE, 'The coordinator is temporarily unavailable.'],
  [ErrorCode.NOT_COORDINATOR, 'This broker is not the coordinator.'],
])

export function coordinatorErrorOf(errorCode: number): number {
  switch (errorCode) {
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCode.NOT_ENOUGH_REPLICAS:
    case ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case ErrorCode.REQUEST_TIMED_OUT:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
    case ErrorCode.KAFKA_STORAGE_ERROR:
      return ErrorCode.NOT_COORDINATOR
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
      return ErrorCode.UNKNOWN_SERVER_ERROR
    default:
      return errorCode
  }
}
