// The start offset of a share group in a partition for which it has none: share.auto.offset.reset. The chosen offset is
// persisted, except for `earliest`, which is resolved again until something is acknowledged.

import type { Clock } from '../../../host/host.ts'
import type { ReadableLog } from '../../replication/partition.ts'
import type { ShareGroupSettings } from './share-group-settings.ts'

export const EARLIEST = 'earliest'
const BY_DURATION = 'by_duration:'

/** Rejects with DiskError. */
export async function initialOffset(log: ReadableLog, settings: ShareGroupSettings, clock: Clock): Promise<number> {
  const { autoOffsetReset } = settings
  // Also with read_committed: transactions that are open now began before the group arrived.
  const end = log.highWatermark
  if (autoOffsetReset === EARLIEST) return log.earliestOffset
  if (!autoOffsetReset.toLowerCase().startsWith(BY_DURATION)) return end
  const since = clock.now() - durationMs(autoOffsetReset.slice(BY_DURATION.length))
  const found = await log.offsetForTimestamp(since)
  return found === null ? end : Math.min(found.offset, end)
}

/** Parses a positive ISO 8601 duration as Java's Duration does: PnDTnHnMn.nS. */
export function durationMs(text: string): number {
  const found = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i.exec(text)
  if (found === null) return 0
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = found.slice(1).map((part) => Number(part ?? 0))
  return Math.floor((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000)
}
