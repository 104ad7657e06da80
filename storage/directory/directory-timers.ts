// The periodic work of a log directory: checkpoints, retention and flush.ms. Source: LogManager.startup.

import type { Timer } from '../../host/host.ts'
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
  const { checkpointWriter, opener, retention } = parts
  const { host, space } = state.environment
  const repeat = (intervalMs: number, run: () => void, firstMs = intervalMs): Timer =>
    every(host.timers, intervalMs, run, firstMs)
  return [
    repeat(intervals.checkpointIntervalMs, () => {
      for (const checkpoint of state.checkpoints.all) checkpointWriter.writeLater(checkpoint)
      opener.removeLeftovers()
      for (const log of state.logs()) log.directoryEntries.requestDirectorySync()
    }),
    repeat(intervals.highWatermarkCheckpointIntervalMs, () => {
      checkpointWriter.writeLater(state.checkpoints.highWatermarks)
    }),
    repeat(intervals.retentionCheckIntervalMs, () => void retention.apply(), intervals.firstRetentionCheckMs),
    repeat(SET_ASIDE_CHECK_MS, () => state.setAside.removeExpired()),
    repeat(FULL_DISK_RETENTION_MS, () => retention.applyIfUrgent(space.reserveOf(state.path)?.isDiskFull === true)),
    repeat(intervals.flushCheckIntervalMs, () => {
      const now = host.clock.now()
      for (const log of state.logs()) if (log.config.flushMs < UNLIMITED) log.syncIfDue(now)
    }),
  ]
}
