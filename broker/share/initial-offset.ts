// Where a share group begins with a partition that it has no offset of: share.auto.offset.reset. What it begins at is
// kept from then on; but for the earliest, which it begins with anew until something is acknowledged.

import type { Clock } from '../../host/host.ts'
import type { ReadableLog } from '../replication/partition.ts'
import type { ShareGroupSettings } from './share-group-settings.ts'

export const EARLIEST = 'earliest'
const BY_DURATION = 'by_duration:'

/** Rejects with DiskError. */
export async function initialOffset(log: ReadableLog, settings: ShareGroupSettings, clock: Clock): Promise<number> {
  const { autoOffsetReset } = settings
  // Also for those who read what is committed alone: what is open now was written before they came.
  const end = log.highWatermark
  if (autoOffsetReset === EARLIEST) return log.logStartOffset
  if (!autoOffsetReset.toLowerCase().startsWith(BY_DURATION)) return end
  const since = clock.now() - durationMs(autoOffsetReset.slice(BY_DURATION.length))
  const found = await log.offsetForTimestamp(since)
  return found === null ? end : Math.min(found.offset, end)
}

/** Of ISO 8601 as Java's Duration reads it, positive: PnDTnHnMn.nS. */
export function durationMs(text: string): number {
  const found = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i.exec(text)
  if (found === null) return 0
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = found.slice(1).map((part) => Number(part ?? 0))
  return Math.floor((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000)
}
