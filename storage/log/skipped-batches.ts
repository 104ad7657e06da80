// Recovery cannot read the sequence numbers of damaged batches. Until a repair has restored them, or the operator has
// dropped them, a leader would store the retry of such a batch twice, or fail its producer with a sequence error.

import type { LocalLog } from './local-log.ts'
import type { RecoveryReport } from './recovery.ts'
import type { VisibleRange } from './visible-range.ts'

interface OpenLog {
  readonly recoveryReport: RecoveryReport | null
  readonly local: LocalLog
  readonly range: VisibleRange
  readonly hasSkippedBatches: boolean
}

/** Whether damage is known among the batches from which recovery has derived the producer state. */
export function hasRecoveredDamage({ recoveryReport: report, local, range }: OpenLog): boolean {
  if (report === null) return false
  const startOffset = Math.max(report.fromOffset, range.logStartOffset)
  return local.segments.some(({ damage }) =>
    damage.some(({ offset, nextOffset }) => nextOffset > startOffset && offset < report.logEndOffset),
  )
}

/** Whether the producer state is incomplete. A running repair counts, as it clears the damage before its replay. */
export function lacksSequences(log: OpenLog): boolean {
  return log.hasSkippedBatches && (log.local.restoring !== null || hasRecoveredDamage(log))
}
