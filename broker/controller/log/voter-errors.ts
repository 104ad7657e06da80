// Kafka's refusals of AddRaftVoter and RemoveRaftVoter, in the words that kafka-metadata-quorum prints.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'

export interface ReplicaKey {
  readonly nodeId: number
  readonly directoryId: string
}

const keyText = ({ nodeId, directoryId }: ReplicaKey): string => `ReplicaKey(id=${nodeId}, directoryId=${directoryId})`
const keysText = (keys: readonly ReplicaKey[]): string => `[${keys.map(keyText).join(', ')}]`

export function duplicateVoter(key: ReplicaKey, voters: readonly ReplicaKey[]): ApiError {
  const message = `The voter id for ${keyText(key)} is already part of the set of voters ${keysText(voters)}.`
  return apiError(ErrorCode.DUPLICATE_VOTER, message)
}

export function voterNotFound(key: ReplicaKey, voters: readonly ReplicaKey[]): ApiError {
  const message = `Cannot remove voter ${keyText(key)} from the set of voters ${keysText(voters)}`
  return apiError(ErrorCode.VOTER_NOT_FOUND, message)
}

export function voterNotReady(key: ReplicaKey, reason: string): ApiError {
  return apiError(ErrorCode.REQUEST_TIMED_OUT, `New voter ${keyText(key)} is not ready: ${reason}.`)
}
