// The error for a group that does not exist or is of another type, in Kafka's wording.

import { type ApiError, apiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'

/** `noun` is what Kafka's message for this API calls a group that does not exist. */
export function groupNotFound(
  { groups }: { readonly groups: ReadonlyMap<string, unknown> },
  groupId: string,
  kind: 'classic' | 'consumer' | 'share' | 'streams',
  noun = 'Group',
): ApiError {
  const message = groups.has(groupId) ? `Group ${groupId} is not a ${kind} group.` : `${noun} ${groupId} not found.`
  return apiError(ErrorCode.GROUP_ID_NOT_FOUND, message)
}

/** An error as ConsumerGroupDescribe and ShareGroupDescribe return it. */
export function describedError(groupId: string, errorCode: number, errorMessage: string | null = null) {
  const nothing = { groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '', members: [] }
  return { errorCode, errorMessage, groupId, ...nothing }
}
