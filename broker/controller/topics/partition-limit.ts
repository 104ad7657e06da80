// milena.limit.partitions. Internal topics are exempt, so that groups and transactions work in a full cluster.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { ControllerState } from '../decision.ts'

/** For one request. The function takes the new partitions of a topic from what is left, or returns the error. */
export function partitionAllowance({ config, image }: ControllerState) {
  const limit = config.get('milena.limit.partitions')
  let used = 0
  if (limit !== null) {
    for (const { name, partitions } of image.topics.values()) used += isInternalTopic(name) ? 0 : partitions.length
  }
  return (topic: string, count: number): ApiError | null => {
    if (limit === null || isInternalTopic(topic)) return null
    if (used + count > limit) {
      const message = `${count} more partitions would exceed the limit of ${limit}, of which ${used} are used.`
      return apiError(ErrorCode.POLICY_VIOLATION, message)
    }
    used += count
    return null
  }
}
