// The start offset of a share group in a partition for which it has none: share.auto.offset.reset. The chosen offset is
// persisted, except for `earliest`, which is resolved again until something is acknowledged.

import type { Clock } from '../../../host/host.ts'
import { resetDurationMs } from '../../config/config-row.ts'
import type { ReadableLog } from '../../replication/partition.ts'
import type { ShareGroupSettings } from './share-group-settings.ts'

export const EARLIEST = 'earliest'

/** Rejects with DiskError. */
export async function initialOffset(log: ReadableLog, settings: ShareGroupSettings, clock: Clock): Promise<number> {
  const { autoOffsetReset } = settings
  // Also with read_committed: transactions that are open now began before the group arrived.
  const end = log.highWatermark
  if (autoOffsetReset === EARLIEST) return log.earliestOffset
  const durationMs = resetDurationMs(autoOffsetReset)
  if (durationMs === null) return end
  const since = clock.now() - durationMs
  const found = await log.offsetForTimestamp(since)
  return found === null ? end : Math.min(found.offset, end)
}
