// The size limit of a log that retention may not shrink.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { type AppendResult, appendError } from './append/append-result.ts'
import type { LogQuota } from './log-config.ts'
import type { LogState } from './log-state.ts'

/** Records below the log start offset do not count; their share of the segment that holds it is estimated. */
export function quotaError({ local, range, topic, partition }: LogState, quota: LogQuota): AppendResult | null {
  const { segments, logEndOffset } = local
  let size = local.size
  for (let index = 0; size >= quota.size && index < segments.length; index++) {
    const segment = segments[index]!
    const deleted = range.logStartOffset - segment.baseOffset
    if (deleted <= 0) break
    const count = (segments[index + 1]?.baseOffset ?? logEndOffset) - segment.baseOffset
    size -= segment.size * Math.min(1, deleted / count)
  }
  if (size < quota.size) return null
  return appendError(ErrorCode.POLICY_VIOLATION, `${topic}-${partition} has reached ${quota.name}=${quota.size}`)
}
