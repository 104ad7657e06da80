// Finds the holds (storage/log/removal/holds.ts) that keep much of a disk from being freed.

import type { HoldReason } from '../../protocol/messages/cluster/describe-holds.ts'
import type { Log } from '../../storage/log/log.ts'
import { type Hold, heldFrom, holdsOfCompacted } from '../../storage/log/removal/holds.ts'

/** The reasons that each hold at least `minSize` bytes of these logs. Throws DiskError. */
export function largeHolds(logs: Iterable<Log>, minSize: number): HoldReason[] {
  const sizes = new Map<HoldReason, number>()
  for (const log of logs) {
    const isCompacted = log.config.cleanupPolicy.includes('compact')
    for (const [reason, holds] of Map.groupBy(isCompacted ? holdsOfCompacted(log) : log.holds, (one) => one.reason)) {
      sizes.set(reason, (sizes.get(reason) ?? 0) + heldSize(log, holds, isCompacted))
    }
  }
  // A mirror's hold is its retention.
  return [...sizes].flatMap(([reason, size]) => (size >= minSize && reason !== 'mirror' ? reason : []))
}

function heldSize({ config, segments }: Log, holds: readonly Hold[], isCompacted: boolean): number {
  const offset = Math.min(
    heldFrom(holds, config.isTiered ? 'eviction' : 'retention'),
    isCompacted ? heldFrom(holds, 'compaction') : Number.POSITIVE_INFINITY,
  )
  // It is normal for the active segment to wait, unless the whole log does.
  const held = offset === 0 ? segments : segments.slice(0, -1).filter(({ baseOffset }) => baseOffset >= offset)
  return held.reduce((sum, { size }) => sum + size, 0)
}
