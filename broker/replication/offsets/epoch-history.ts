// The leader epochs of another replica's log. A copy cannot take them from its batches, because compaction may have
// removed the first records of an epoch, or all of them.

import { NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import type { EpochEntry } from '../../../storage/log/epochs/leader-epoch-cache.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'

/** As OffsetForLeaderEpoch: the highest epoch of a log that is not above the given one, and where it ends. */
export interface EpochEnd {
  readonly epoch: number
  readonly endOffset: number
}

/**
 * Asks for one epoch after the other, from the log's latest back to the first that is not above `oldestEpoch`. The end
 * of NO_LEADER_EPOCH is where the first epoch begins. Resolves to null if `endOf` does.
 */
export async function fetchEpochHistory(
  mirror: LogConfig['mirror'],
  latestEpoch: number,
  endOf: (epoch: number) => Promise<EpochEnd | null>,
  oldestEpoch = 0,
): Promise<EpochEntry[] | null> {
  const entries: EpochEntry[] = []
  for (let epoch = latestEpoch; epoch >= 0 && entries[0]?.startOffset !== 0;) {
    // In a mirrored topic, the epochs below the first belong to the source cluster. The leader responds to those with
    // the log's end, for consumers that have moved here (mirrored-log.ts), and not with the start of its first epoch.
    const before = await endOf(epoch > (mirror?.firstEpoch ?? 0) ? epoch - 1 : NO_LEADER_EPOCH)
    if (before === null) return null
    // Every epoch before the first one of a log ends where that log starts.
    if (before.endOffset < 0 || before.endOffset >= (entries[0]?.startOffset ?? Number.POSITIVE_INFINITY)) break
    entries.unshift({ epoch, startOffset: before.endOffset })
    if (epoch <= oldestEpoch) break
    epoch = Math.min(before.epoch, epoch - 1)
  }
  return entries
}

/** The first offset below `endOffset` at which the two logs are in different epochs, or else `endOffset`. */
export function sharedEndOffset(own: readonly EpochEntry[], other: readonly EpochEntry[], endOffset: number): number {
  const otherPlaces = new Map(other.map(({ epoch }, place) => [epoch, place]))
  let offset = endOffset
  for (const { epoch, startOffset } of own.toReversed()) {
    if (startOffset >= offset) continue
    const place = epoch < (other[0]?.epoch ?? Number.POSITIVE_INFINITY) ? -1 : otherPlaces.get(epoch)
    if (place !== undefined) return Math.min(offset, other[place + 1]?.startOffset ?? offset)
    offset = startOffset
  }
  return offset
}
