// The part of a log that may be compacted now, and whether compacting it is worthwhile.
//
//   segments  [ 0 … ][ 400 … ][ 700 … ][ 900 … ][ 1300 … active ]
//             │ clean ──────▶ │ dirty ───────▶ │ not yet: active, above the last stable offset, younger than
//             0          firstDirtyOffset   upperOffset         min.compaction.lag.ms, or not known to be on disk
//
//   dirty ratio = bytes of the dirty segments / bytes of clean and dirty ones
//
// Source: LogCleanerManager.cleanableOffsets, LogToClean.

import type { IsReleased } from '../environment.ts'
import type { Log } from '../log/log.ts'
import { UNLIMITED } from '../log/log-config.ts'
import { heldFrom, holdsOfCompacted } from '../log/removal/holds.ts'
import { lastTime } from '../log/removal/retention.ts'
import type { Segment } from '../segment/segment.ts'
import { segmentIndexFor } from '../segment/segment-search.ts'

const NEVER = Number.POSITIVE_INFINITY

export interface LogToClean {
  readonly log: Log
  readonly firstDirtyOffset: number
  /** Base offset of the first segment that stays as it is. */
  readonly upperOffset: number
  readonly cleanableSize: number
  readonly ratio: number
  /** When max.compaction.lag.ms passes for a dirty record. */
  readonly overdueMs: number
  /** When max.compaction.lag.ms has passed since a tombstone's delete horizon. Its key may have to be erased too. */
  readonly purgeDueMs: number
  /** For an inlet: the records to remove. */
  readonly isReleased?: IsReleased
}

/** Returns null if nothing may be cleaned. Opens files only for logs with more than an active segment. */
export function cleanable(log: Log, now: number): LogToClean | null {
  const { segments, config } = log
  if (segments.length < 2) return null
  const firstDirtyOffset = firstDirty(log)
  const heldOffset = Math.max(heldFrom(holdsOfCompacted(log), 'compaction'), segments[0]!.baseOffset)
  const bound = Math.min(segments.at(-1)!.baseOffset, log.highWatermark, log.recoveryPoint, heldOffset)
  const upper =
    firstDirtyOffset >= bound ? segmentIndexFor(segments, bound) : upperIndex(log, firstDirtyOffset, bound, now)
  const upperOffset = segments[upper]!.baseOffset
  const dirty = segments.slice(Math.min(upper, segmentIndexFor(segments, firstDirtyOffset)), upper)
  const cleanableSize = sizeOf(dirty)
  const total = sizeOf(segments.filter(({ baseOffset }) => baseOffset < firstDirtyOffset)) + cleanableSize
  if (total === 0) return null
  const target = { log, firstDirtyOffset, upperOffset, cleanableSize, ratio: cleanableSize / total }
  const lagMs = config.maxCompactionLagMs
  if (lagMs >= UNLIMITED) return { ...target, overdueMs: NEVER, purgeDueMs: NEVER }
  const overdueMs = dirty.reduce((first, segment) => Math.min(first, firstTime(segment)), NEVER) + lagMs
  // Only a round that covers all of the compacted part renews the horizon.
  const coversCompacted = log.logStartOffset < firstDirtyOffset && firstDirtyOffset <= upperOffset
  return { ...target, overdueMs, purgeDueMs: coversCompacted ? log.integrity.segmentList.horizonMs + lagMs : NEVER }
}

export function isDirtyEnough({ log, ratio, cleanableSize, overdueMs }: LogToClean, now: number): boolean {
  return cleanableSize > 0 && (overdueMs < now || ratio > log.config.minCleanableDirtyRatio)
}

/** When the active segment has to be rolled for max.compaction.lag.ms, if no append does it. Throws DiskError. */
export function rollDueMs({ segments, config: { maxCompactionLagMs } }: Log): number {
  if (maxCompactionLagMs >= UNLIMITED) return NEVER
  const active = segments.at(-1)!
  // A stream of records with old timestamps must not cause a roll and a round at every visit.
  return Math.max(firstTime(active), active.inheritedSize > 0 ? 0 : active.createdMs) + maxCompactionLagMs
}

function firstTime(segment: Segment): number {
  if (segment.size === 0) return NEVER
  return segment.firstTimestamp > 0 ? segment.firstTimestamp : Math.min(segment.createdMs, segment.untimedMs)
}

/** Where the last round ended, unless the log has been truncated since or starts later. */
function firstDirty({ cleanedOffset, logStartOffset, logEndOffset }: Log): number {
  if (cleanedOffset === null || cleanedOffset < logStartOffset || cleanedOffset > logEndOffset) return logStartOffset
  return cleanedOffset
}

function upperIndex({ segments, config }: Log, firstDirtyOffset: number, bound: number, now: number): number {
  const end = segmentIndexFor(segments, bound)
  const lag = config.minCompactionLagMs
  if (lag <= 0) return end
  for (let index = segmentIndexFor(segments, firstDirtyOffset); index < end; index++) {
    if (segments[index]!.size > 0 && lastTime(segments[index]!) > now - lag) return index
  }
  return end
}

function sizeOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { size }) => sum + size, 0)
}
