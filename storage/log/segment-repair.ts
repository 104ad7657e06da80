// Repairs a segment of an open log after a read has found it at odds with its indexes. The whole file is scanned once:
// the indexes are rebuilt from its sound batches, and damaged stretches are logged and remembered, so that reads behind
// them work. The .log file is not truncated, because sound records follow the damage; see segment-patch.ts.

import { CANCELLED, type Coroutine, cancellable } from '../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../environment.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import type { ProducerSnapshots } from '../producers/producer-snapshots.ts'
import { type Boundary, findSound, scanSound } from '../segment/batch-checks.ts'
import { checkMaxTimestamp } from '../segment/index-checks.ts'
import type { Segment } from '../segment/segment.ts'
import { type Damage, reportDamage } from '../segment/segment-damage.ts'
import { segmentIndexFor } from '../segment/segment-search.ts'
import { dropSummaries } from '../segment/segment-summary.ts'
import { visit } from '../segment/segment-visit.ts'
import { NO_TIMESTAMP, type TimeEntry } from '../segment/time-index.ts'
import type { AbortedTransaction } from '../segment/transaction-index.ts'
import type { LogConfig } from './log-config.ts'

export interface RepairedLog {
  readonly environment: StorageEnvironment
  readonly config: LogConfig
  readonly segments: readonly Segment[]
  readonly snapshots: ProducerSnapshots
  readonly writtenEndOffset: number
  onDamaged(): void
}

interface IndexEntry {
  readonly lastOffset: number
  readonly position: number
  readonly latest: TimeEntry
}

interface SegmentScan {
  readonly entries: IndexEntry[]
  readonly aborted: AbortedTransaction[]
  readonly damage: Damage[]
  latest: TimeEntry
  end: Boundary
}

/** The offset after the last one that the segment's file may hold. */
export function endOffsetOf(log: Pick<RepairedLog, 'segments' | 'writtenEndOffset'>, segment: Segment): number {
  const next = log.segments[segmentIndexFor(log.segments, segment.baseOffset) + 1]
  return Math.min(next?.baseOffset ?? Number.POSITIVE_INFINITY, log.writtenEndOffset)
}

/**
 * Does nothing if another repair has finished between this call and its first step, so that many readers of one damaged
 * place cause one scan. The steps throw DiskError.
 */
export function repairSegment(log: RepairedLog, segment: Segment, reason: string): Coroutine {
  const { repairCount } = segment
  return (function* () {
    if (segment.repairCount !== repairCount) return
    const scan = yield* visit(segment, scanSegment(log, segment))
    if (scan !== CANCELLED) install(log, segment, scan, reason)
  })()
}

/** Loads the segment's max timestamp. If it comes from the index file of an earlier run, it is verified once. */
export function* loadCheckedMaxTimestamp(log: RepairedLog, segment: Segment): Coroutine {
  if (segment.inheritedSize > 0 && !segment.isMaxTimestampChecked) {
    const reason = yield* checkMaxTimestamp(segment, segment === log.segments.at(-1))
    if (reason !== null) yield* repairSegment(log, segment, reason)
    segment.isMaxTimestampChecked = true
  }
  yield* segment.loadMaxTimestamp()
}

function* scanSegment(log: RepairedLog, segment: Segment): Coroutine<SegmentScan | typeof CANCELLED> {
  const { baseOffset } = segment
  const before = log.segments.filter((other) => other.baseOffset <= baseOffset)
  // A snapshot at the segment's start usually makes this a single read. Without one, earlier segments are replayed.
  const producers = yield* visitAll(before, log.snapshots.rebuild(before, baseOffset))
  if (producers === CANCELLED) return CANCELLED
  const latest = { timestamp: NO_TIMESTAMP, offset: baseOffset }
  const scan: SegmentScan = { entries: [], aborted: [], damage: [], latest, end: { position: 0, offset: baseOffset } }
  let indexedPosition = 0
  // The active segment may grow between two steps.
  while (scan.end.position < segment.writtenSize) {
    const range = { from: scan.end, endPosition: segment.writtenSize, endOffset: endOffsetOf(log, segment) }
    const end = yield* scanSound(segment, range, (batch) => {
      const { lastOffset, maxTimestamp, position } = batch
      if (maxTimestamp > scan.latest.timestamp) scan.latest = { timestamp: maxTimestamp, offset: lastOffset }
      if (position - indexedPosition > log.config.indexIntervalBytes) {
        scan.entries.push({ lastOffset, position, latest: scan.latest })
        indexedPosition = position
      }
      const aborted = batch.magic === 2 ? producers.apply(batch.bytes, batch.view, batch.at) : null
      if (aborted !== null) scan.aborted.push(aborted)
      return true
    })
    scan.end = end
    if (end.reason === null) continue
    const sound = yield* findSound(segment, end, range.endPosition, range.endOffset - 1)
    scan.end = sound ?? { position: range.endPosition, offset: range.endOffset }
    scan.damage.push({ ...end, reason: end.reason, endPosition: scan.end.position, nextOffset: scan.end.offset })
  }
  return scan
}

/** Gives up when retention or compaction takes any of the segments. */
function* visitAll<Result>(
  segments: readonly Segment[],
  steps: Coroutine<Result>,
): Coroutine<Result | typeof CANCELLED> {
  return yield* cancellable(() => !segments.some(({ isReleased }) => isReleased), steps)
}

function install(log: RepairedLog, segment: Segment, scan: SegmentScan, reason: string): void {
  const { logger } = log.environment.host
  const { offset, time, transactions } = segment.indexes
  // The scan has seen neither the markers within damage nor those that are not written yet.
  const isUnseen = ({ lastOffset }: AbortedTransaction): boolean =>
    (segment.unwrittenSize > 0 && lastOffset >= scan.end.offset) ||
    scan.damage.some((damage) => lastOffset >= damage.offset && lastOffset < damage.nextOffset)
  const aborted = [...scan.aborted, ...transactions.entries.filter(isUnseen)]
  transactions.reset()
  for (const entry of aborted.sort((a, b) => a.lastOffset - b.lastOffset)) transactions.append(entry)
  offset.reset()
  time.reset()
  for (const { lastOffset, position, latest } of scan.entries) {
    offset.append(lastOffset, position)
    time.maybeAppend(latest.timestamp, latest.offset)
  }
  segment.repaired(scan.latest, scan.damage)
  dropSummaries()
  const path = segment.path(LOG_SUFFIX)
  for (const damage of scan.damage) reportDamage(logger, path, damage)
  if (scan.damage.length === 0) logger.warn('the indexes of a segment are rebuilt', { path, reason })
  else log.onDamaged()
  // Not synced: an index that a crash damages again is found and rebuilt again.
  if (segment.unwrittenSize === 0) segment.flushIndexes(false)
}
