// Which segments retention has done with: always from the oldest on, never one that reaches above the high watermark.
// Source: UnifiedLog.deleteOldSegments.

import { GIVEN_UP, type Steps } from '../../host/slices.ts'
import type { Segment } from '../segment/segment.ts'
import { visit } from '../segment/segment-visit.ts'
import type { LogConfig } from './log-config.ts'
import { loadCheckedMaxTimestamp, type RepairedLog } from './segment-repair.ts'

/**
 * Loads the age of the segments that `expiredSegmentCount` will ask for: after a start only the disk knows it, and a
 * damaged time index must not expire a segment. The active one is verified only once it seems expired. Throws
 * DiskError.
 */
export function* loadTimes(log: RepairedLog, now: number): Steps {
  const { segments } = log
  const { retentionMs } = log.config
  if (retentionMs < 0) return
  const isRetained = (segment: Segment): boolean => segment.size > 0 && now - lastTime(segment) <= retentionMs
  for (const segment of segments) {
    if (segment === segments.at(-1) && (segment.isReleased || segment.size === 0 || isRetained(segment))) return
    if ((yield* visit(segment, loadCheckedMaxTimestamp(log, segment))) === GIVEN_UP || isRetained(segment)) return
  }
}

/** All of them may be: then the caller rolls first. An active segment goes by size where nothing is to be kept. */
export function expiredSegmentCount(
  segments: readonly Segment[],
  config: LogConfig,
  now: number,
  highWatermark: number,
  logEndOffset: number,
): number {
  const { retentionMs, retentionBytes } = config
  let count = 0
  if (retentionMs >= 0) {
    for (let index = 0; index < segments.length && isOver(segments, index, highWatermark, logEndOffset); index++) {
      const segment = segments[index]!
      // What compaction has emptied has no time, and goes with what comes behind it.
      if (segment.size === 0) continue
      if (now - lastTime(segment) <= retentionMs) break
      count = index + 1
    }
  }
  if (retentionBytes < 0) return count
  let excess = -retentionBytes
  for (const segment of segments) excess += segment.size
  let bySize = 0
  while (bySize < segments.length && isOver(segments, bySize, highWatermark, logEndOffset)) {
    excess -= segments[bySize]!.size
    if (excess < 0) break
    bySize++
  }
  return Math.max(count, bySize)
}

function isOver(segments: readonly Segment[], index: number, highWatermark: number, logEndOffset: number): boolean {
  const next = segments[index + 1]
  if (next === undefined && segments[index]!.size === 0) return false
  return (next?.baseOffset ?? logEndOffset) <= highWatermark
}

function lastTime(segment: Segment): number {
  return segment.maxTimestamp >= 0 ? segment.maxTimestamp : segment.untimedMs
}
