// A replay cannot read the sequence numbers of damaged batches. Until a repair has restored them, or the operator has
// dropped them, a leader would store the retry of such a batch twice, or fail its producer with a sequence error.
//
// The rule is that no producer snapshot is written beyond a batch that was not replayed (producer-snapshots.ts). Every
// start therefore passes the same damage again, and ProducerState.skippedEndOffset is all that has to be known.

import { DiskError } from '../../../host/disk.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { segmentIndexFor } from '../../segment/segment-search.ts'
import type { LogState } from '../log-state.ts'
import { knownDamage } from './segment-patch.ts'
import { replayFrom } from './segment-replay.ts'

const scannedLogs = new WeakSet<LogState>()

/**
 * For a log that lacks sequences. Only known damage is repaired, so if none is known, this scans the segments since the
 * last snapshot in the background. The scan either finds the damage, or completes the producer state.
 */
export function findSkippedBatches(log: LogState): void {
  if (!scannedLogs.has(log) && log.local.restoring === null && knownDamage(log).length === 0) void scan(log)
}

async function scan(log: LogState): Promise<void> {
  const { local } = log
  const { host } = log.environment
  const budget = new TimeBudget(host, 'bulk', 'log check')
  scannedLogs.add(log)
  try {
    // The scan writes the log's appends, which must not happen in the middle of one.
    await budget.next()
    const first = local.segments[segmentIndexFor(local.segments, local.snapshots.offsets.at(-1) ?? 0)]!
    if (log.isWritable) await budget.run(replayFrom(log, first))
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    const fields = { log: local.directory, error: error.message }
    if (log.gate.logLimiter.take()) host.logger.warn('the search for damaged batches has failed', fields)
  } finally {
    scannedLogs.delete(log)
  }
}
