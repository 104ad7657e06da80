// The periodic work of a log directory: checkpoints, retention and flush.ms. Source: LogManager.startup.

import type { Timer } from '../../host/host.ts'
import { type Coroutine, cancellable, TimeBudget } from '../../host/scheduling/coroutines.ts'
import { every } from '../../host/scheduling/every.ts'
import { UNLIMITED } from '../log/log-config.ts'
import type { CheckpointWriter } from './checkpoint-writer.ts'
import type { DirectoryRetention } from './directory-retention.ts'
import type { DirectoryState } from './directory-state.ts'
import type { DirectoryIntervals } from './log-directory-options.ts'
import type { LogOpener } from './log-opener.ts'

/** Retention is what frees a full disk, so there it does not wait for log.retention.check.interval.ms. */
const FULL_DISK_RETENTION_MS = 2000
const SET_ASIDE_CHECK_MS = 10_000

interface PeriodicParts {
  readonly checkpointWriter: CheckpointWriter
  readonly opener: LogOpener
  readonly retention: DirectoryRetention
}

export function startTimers(state: DirectoryState, intervals: DirectoryIntervals, parts: PeriodicParts): Timer[] {
  const { checkpointWriter, retention } = parts
  const { host, space } = state.environment
  const repeat = (intervalMs: number, run: () => void, firstMs = intervalMs): Timer =>
    every(host.timers, intervalMs, run, firstMs)
  const [checkpointing, flushing] = [state.visits.forJob(), state.visits.forJob()]
  return [
    repeat(intervals.checkpointIntervalMs, () => void checkpointAll(state, parts)),
    repeat(intervals.highWatermarkCheckpointIntervalMs, () => {
      const logs = checkpointing.due()
      checkpointWriter.writeLater(state.checkpoints.highWatermarks, logs)
      for (const log of logs) checkpointing.rest(log)
    }),
    repeat(intervals.retentionCheckIntervalMs, () => void retention.apply(), intervals.firstRetentionCheckMs),
    repeat(SET_ASIDE_CHECK_MS, () => state.setAside.removeExpired()),
    repeat(FULL_DISK_RETENTION_MS, () => retention.applyIfUrgent(space.reserveOf(state.path)?.isDiskFull === true)),
    repeat(intervals.flushCheckIntervalMs, () => {
      const now = host.clock.now()
      for (const log of flushing.due()) {
        if (log.config.flushMs < UNLIMITED && log.durableEndOffset < log.logEndOffset) log.syncIfDue(now)
        else flushing.rest(log)
      }
    }),
  ]
}

/** Visits idle logs too, because their recovery points move when the journal is emptied. */
async function checkpointAll(state: DirectoryState, { checkpointWriter, opener }: PeriodicParts): Promise<void> {
  const { all } = state.checkpoints
  function* steps(): Coroutine {
    for (const log of state.logs()) {
      for (const checkpoint of all) checkpoint.update(log)
      log.directoryEntries.requestDirectorySync()
      yield
    }
    opener.confirmRecoveryPoints()
    for (const checkpoint of all) checkpointWriter.writeLater(checkpoint, [])
  }
  await new TimeBudget(state.environment.host, 'background', 'checkpoints').run(
    cancellable(() => !state.isClosed, steps()),
  )
}
