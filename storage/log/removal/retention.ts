// Selects the segments that have expired: always from the oldest on, and never one that reaches above the high
// watermark. Source: UnifiedLog.deleteOldSegments.

import { CANCELLED, type Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { Segment } from '../../segment/segment.ts'
import { isUnreadable } from '../../segment/segment-damage.ts'
import { visit } from '../../segment/segment-visit.ts'
import type { LogConfig } from '../log-config.ts'
import { loadCheckedMaxTimestamp, type RepairedLog, repairSegment } from '../repair/segment-repair.ts'

export interface Limits extends Pick<LogConfig, 'retentionMs' | 'minRetentionMs' | 'retentionBytes'> {
  /** The time by which a segment ages, if it is not `lastTime`. */
  readonly timeOf?: (segment: Segment) => number
}

/** Negative for no limit. */
export const keptMs = ({ retentionMs, minRetentionMs }: Limits): number =>
  retentionMs < 0 ? retentionMs : Math.max(retentionMs, minRetentionMs)

/**
 * Loads the age of the segments that `expiredSegments` will ask for: after a start only the disk knows it, and a
 * damaged time index must not expire a segment. The active one is verified only once it seems expired. Throws
 * DiskError.
 */
export function* loadTimes(log: RepairedLog, now: number, limits: Limits): Coroutine {
  const { segments } = log
  const retentionMs = keptMs(limits)
  if (retentionMs < 0) return
  const { timeOf = lastTime } = limits
  const isRetained = (segment: Segment): boolean => segment.size > 0 && now - timeOf(segment) <= retentionMs
  for (const segment of segments) {
    if (segment === segments.at(-1) && (segment.isReleased || segment.size === 0 || isRetained(segment))) return
    if ((yield* visit(segment, loadTime(log, segment))) === CANCELLED || isRetained(segment)) return
  }
}

/** The disk of a tiered log has no room to wait for the scrub, and no upload reads an uploaded segment again. */
function* loadTime(log: RepairedLog, segment: Segment): Coroutine {
  try {
    yield* loadCheckedMaxTimestamp(log, segment)
  } catch (error) {
    if (!isUnreadable(error) || !log.config.isTiered || segment === log.segments.at(-1)) throw error
    yield* repairSegment(log, segment, error.message)
    segment.isMaxTimestampChecked = true
  }
}

/** The topic setting by which segments have expired; on a replica that does not lead, its leader's log start offset. */
export type RetentionLimit = 'retention.ms' | 'retention.bytes' | 'leader'

export interface Expiry {
  /** How many of the oldest segments have expired. If all have, the caller rolls first. */
  readonly count: number
  readonly limit: RetentionLimit
}

export function expiredSegments(
  segments: readonly Segment[],
  config: Limits,
  now: number,
  highWatermark: number,
  logEndOffset: number,
): Expiry {
  const isDeletable = (index: number): boolean =>
    index < segments.length && isOver(segments, index, highWatermark, logEndOffset)
  const byTime = countByTime(segments, config, now, isDeletable)
  const bySize = countBySize(segments, config, isDeletable)
  return bySize > byTime ? { count: bySize, limit: 'retention.bytes' } : { count: byTime, limit: 'retention.ms' }
}

type IsDeletable = (index: number) => boolean

function countByTime(segments: readonly Segment[], config: Limits, now: number, isDeletable: IsDeletable): number {
  if (keptMs(config) < 0) return 0
  const { timeOf = lastTime } = config
  let count = 0
  for (let index = 0; isDeletable(index); index++) {
    const segment = segments[index]!
    // A segment that compaction has emptied has no timestamp, and the age of a lost end is not known. Both expire with
    // their successor.
    if (segment.size === 0 || (segment.damage.at(-1)?.endPosition === segment.size && index + 1 < segments.length))
      continue
    if (now - timeOf(segment) <= keptMs(config)) break
    count = index + 1
  }
  return count
}

/** The active segment is counted only if nothing is to be retained. */
function countBySize(segments: readonly Segment[], { retentionBytes }: Limits, isDeletable: IsDeletable): number {
  if (retentionBytes < 0) return 0
  let excess = -retentionBytes
  for (const segment of segments) excess += segment.size
  let count = 0
  while (isDeletable(count)) {
    excess -= segments[count]!.size
    if (excess < 0) break
    count++
  }
  return count
}

function isOver(segments: readonly Segment[], index: number, highWatermark: number, logEndOffset: number): boolean {
  const next = segments[index + 1]
  if (next === undefined && segments[index]!.size === 0) return false
  return (next?.baseOffset ?? logEndOffset) <= highWatermark
}

/** The time by which a segment ages. Records that were produced in message format 0 have no timestamp. */
export function lastTime(segment: Segment): number {
  const { maxTimestamp } = segment
  return maxTimestamp < 0 || segment.endsUntimed ? Math.max(maxTimestamp, segment.untimedMs) : maxTimestamp
}

/** For the disk of a tiered log. A timestamp in the future must not keep what the bucket has (KAFKA-20609). */
export function localTime(segment: Segment): number {
  return Math.min(lastTime(segment), Math.max(segment.appendedMs, segment.untimedMs))
}
