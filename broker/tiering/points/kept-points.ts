// Which restore points stay in the bucket. The older they are, the fewer are kept.

import type { RestorePoint } from './snapshot-store.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
/** From each age on, one point stays for each period. Every period is a multiple of the one before. */
const PERIODS: readonly (readonly [ageMs: number, periodMs: number])[] = [
  [5 * MINUTE_MS, 10 * MINUTE_MS],
  [2 * HOUR_MS, HOUR_MS],
  [DAY_MS, 6 * HOUR_MS],
  [7 * DAY_MS, DAY_MS],
  [60 * DAY_MS, 7 * DAY_MS],
]
/** So many of the newest points may stay regardless of the periods, and so many for each reason to pin one. */
const MAX_RECENT = 20
export const MAX_PINNED = 100

export interface Keeping {
  readonly nowMs: number
  readonly backupRetentionMs: number
  /** For the points of a cluster that only tiers: the time in which a rehearsal can download what it needs. */
  readonly graceMs: number
  /** No point up to this key may go, because a restore is not confirmed. */
  readonly inheritedKey: string
  /** Topics are being downloaded from these points. */
  readonly usedIds?: ReadonlySet<string>
}

/** `points` are oldest first. A point's age counts from when it ceased to be the newest. */
export function keptPoints(points: readonly RestorePoint[], keeping: Keeping): RestorePoint[] {
  const pinned = [...Map.groupBy(points, ({ pin }) => pin)].flatMap(([pin, all]) => (pin ? all.slice(-MAX_PINNED) : []))
  return points.filter((point, at) => {
    const { key, timeMs, replacedMs, isBackup, pin } = point
    if (replacedMs === null || key <= keeping.inheritedKey || keeping.usedIds?.has(point.id)) return true
    const ageMs = keeping.nowMs - replacedMs
    if (ageMs >= (isBackup || pin === 'manual' ? keeping.backupRetentionMs : keeping.graceMs)) return false
    if (pinned.includes(point) || (ageMs < PERIODS[0]![0] && at >= points.length - MAX_RECENT)) return true
    const [, periodMs] = PERIODS.findLast(([fromMs]) => ageMs >= fromMs) ?? PERIODS[0]!
    return Math.floor(timeMs / periodMs) !== Math.floor(replacedMs / periodMs)
  })
}
