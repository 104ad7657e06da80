// Recovery cannot read the sequence numbers of damaged batches. Until a repair has restored them, or the operator has
// dropped them, a leader would store the retry of such a batch twice, or fail its producer with a sequence error.

import type { LogState } from './log-state.ts'

/** Whether damage is known among the batches from which recovery has derived the producer state. */
export function hasRecoveredDamage({ recoveryReport: report, local, range }: LogState): boolean {
  if (report === null) return false
  const startOffset = Math.max(report.fromOffset, range.logStartOffset)
  return local.segments.some(({ damage }) =>
    damage.some(({ offset, nextOffset }) => nextOffset > startOffset && offset < report.logEndOffset),
  )
}

/** A repair removes the damage before it has replayed the producers. */
export function lacksSequences(log: LogState): boolean {
  return log.hasSkippedBatches && (log.local.restoring !== null || hasRecoveredDamage(log))
}
