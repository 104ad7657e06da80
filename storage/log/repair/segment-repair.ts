// Repairs a segment of an open log after a read or the scrub has found something wrong in it. The whole file is scanned
// once: the indexes are rebuilt from its sound batches, wrong leader epochs are corrected, and damaged or missing
// ranges are logged and remembered, so that reads behind them work. The .log file is not truncated, because sound
// records follow the damage; see segment-patch.ts.

import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { CANCELLED, type Coroutine, cancellable, runBlocking } from '../../../host/scheduling/coroutines.ts'
import { looksLikeFiller } from '../../../protocol/records/gaps.ts'
import { LOG_SUFFIX } from '../../file-names.ts'
import type { ProducerSnapshots } from '../../producers/producer-snapshots.ts'
import type { ProducerState } from '../../producers/producer-state.ts'
import { type Boundary, findReadable, findSound, scanSound, showsCompaction } from '../../segment/batch-checks.ts'
import { checkMaxTimestamp } from '../../segment/index-checks.ts'
import type { Segment } from '../../segment/segment.ts'
import { type Damage, hole, isSameDamage, isUnreadable, reportDamage } from '../../segment/segment-damage.ts'
import type { SegmentScanner } from '../../segment/segment-scanner.ts'
import { segmentAfter, segmentIndexFor } from '../../segment/segment-search.ts'
import { dropSummaries } from '../../segment/segment-summary.ts'
import { visit } from '../../segment/segment-visit.ts'
import { NO_TIMESTAMP, type TimeEntry } from '../../segment/time-index.ts'
import type { AbortedTransaction } from '../../segment/transaction-index.ts'
import { EPOCH_MISMATCH, EpochScan, writeEpoch } from '../epochs/batch-epochs.ts'
import type { LeaderEpochCache } from '../epochs/leader-epoch-cache.ts'
import type { LogConfig } from '../log-config.ts'
import { checkEnd, endFault, fileFault, type SegmentedLog, storedSize } from '../recovery/segment-ends.ts'

/** What a segment has grown by during its scan is read on the event loop up to this size, so that the scan ends. */
const MAX_BLOCKING_SIZE = 2 * 1024 * 1024

export interface RepairedLog extends SegmentedLog {
  readonly config: LogConfig
  readonly snapshots: ProducerSnapshots
  readonly epochs: LeaderEpochCache
  readonly mayHaveGaps: boolean
  readonly writtenEndOffset: number
  onDamaged(): void
  onCompactionFound(): void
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
  readonly epochs: EpochScan
  readonly producers: ProducerState
  /** The batches show compaction, of which the log has no record. */
  revealsCompaction: boolean
  hasFillers: boolean
  /** A transaction was open where damage begins, so the scan may have missed its marker. */
  mayLackMarker: boolean
  latest: TimeEntry
  end: Boundary
}

/** The offset after the last one that the segment's file may hold. */
export function endOffsetOf(log: Pick<RepairedLog, 'segments' | 'writtenEndOffset'>, segment: Segment): number {
  const next = log.segments[segmentIndexFor(log.segments, segment.baseOffset) + 1]
  return Math.min(next?.baseOffset ?? Number.POSITIVE_INFINITY, log.writtenEndOffset)
}

const repairLimiters = new WeakMap<Segment, LogRateLimiter>()

/** A fault that a repair has not fixed must not cost a scan for every fetch, so reads repeat one only once a minute. */
export function mayRepair({ environment }: RepairedLog, segment: Segment): boolean {
  if (segment.repairCount === 0) return true
  const limiter = repairLimiters.get(segment) ?? new LogRateLimiter(environment.host.clock)
  repairLimiters.set(segment, limiter)
  return limiter.take()
}

/**
 * Does nothing if another repair has finished between this call and its first step, so that many readers of one damaged
 * place cause one scan. The steps throw DiskError.
 */
export function repairSegment(log: RepairedLog, segment: Segment, reason: string): Coroutine {
  const { repairCount } = segment
  return (function* () {
    if (segment.repairCount === repairCount) yield* rescan(log, segment, reason)
  })()
}

/**
 * Returns the producer state at the segment's end. `reason` is null if batches have just been restored. `writeAppends`
 * is called before the scan looks for more bytes. Throws DiskError.
 */
export function* rescan(
  log: RepairedLog,
  segment: Segment,
  reason: string | null,
  writeAppends: () => void = () => {},
): Coroutine<ProducerState | typeof CANCELLED> {
  const { repairCount } = segment
  const scan = yield* visit(segment, scanSegment(log, segment, writeAppends))
  // Batches may have been restored behind this scan.
  if (scan === CANCELLED || (reason !== null && segment.repairCount !== repairCount)) return CANCELLED
  install(log, segment, scan, reason)
  return scan.producers
}

/**
 * Loads the segment's max timestamp. If it comes from the index file of an earlier run, it is verified once, and so is
 * the segment's end: retention would otherwise take the records that are missing behind it for expired.
 */
export function* loadCheckedMaxTimestamp(log: RepairedLog, segment: Segment): Coroutine {
  if (segment.inheritedSize > 0 && !segment.isMaxTimestampChecked) {
    const isActive = segment === log.segments.at(-1)
    const reason = (yield* checkMaxTimestamp(segment, isActive)) ?? (isActive ? null : yield* checkEnd(log, segment))
    if (reason !== null) yield* repairSegment(log, segment, reason)
    segment.isMaxTimestampChecked = true
  }
  yield* segment.loadMaxTimestamp()
}

/** The state just before an offset of the segment. Throws DiskError. */
export function* producersAt(
  log: RepairedLog,
  { baseOffset }: Segment,
  offset: number,
): Coroutine<ProducerState | typeof CANCELLED> {
  const before = log.segments.filter((other) => other.baseOffset <= baseOffset)
  return yield* visitAll(before, log.snapshots.rebuild(before, offset))
}

function* scanSegment(
  log: RepairedLog,
  segment: Segment,
  writeAppends: () => void,
): Coroutine<SegmentScan | typeof CANCELLED> {
  const { baseOffset } = segment
  // A snapshot at the segment's start usually makes this a single read. Without one, earlier segments are replayed.
  const producers = yield* producersAt(log, segment, baseOffset)
  if (producers === CANCELLED) return CANCELLED
  const scan: SegmentScan = {
    entries: [],
    aborted: [],
    damage: [],
    epochs: new EpochScan(log.epochs.entries),
    producers,
    revealsCompaction: false,
    hasFillers: false,
    mayLackMarker: false,
    latest: { timestamp: NO_TIMESTAMP, offset: baseOffset },
    end: { position: 0, offset: baseOffset },
  }
  const firstSize = segment.writtenSize
  // The active segment may grow between two steps.
  for (writeAppends(); scan.end.position < segment.writtenSize; writeAppends()) {
    const isRest = scan.end.position >= firstSize && segment.writtenSize - scan.end.position <= MAX_BLOCKING_SIZE
    if (isRest) runBlocking(scanOn(log, segment, scan))
    else yield* scanOn(log, segment, scan)
  }
  // A replica that Kafka created after its topic had ceased to be compacted has gaps, and no cleaner checkpoint.
  if (scan.revealsCompaction && scan.damage.length === 0) log.onCompactionFound()
  if (segment.unwrittenSize === 0 && endFault(log, segment, scan.end.offset) !== null) {
    scan.mayLackMarker ||= producers.openTransactions().length > 0
    scan.damage.push(hole(scan.end, segmentAfter(log.segments, segment)!.baseOffset))
  }
  producers.skipTo(scan.damage.at(-1)?.nextOffset ?? 0)
  return scan
}

/** Scans up to the end of what is written, or of the next damage. */
function* scanOn(log: RepairedLog, segment: Segment, scan: SegmentScan): Coroutine {
  const endOffset = endOffsetOf(log, segment)
  const segmentEnd = { position: segment.writtenSize, offset: endOffset }
  const shortage = fileFault(log, segment)
  const endPosition = shortage === null ? segmentEnd.position : Math.max(scan.end.position, storedSize(log, segment))
  const startPosition = scan.end.position
  let reason = shortage
  let sound: Boundary | null = null
  let hasReadFailed = false
  try {
    if (scan.end.position < endPosition) {
      const end = yield* scanSound(segment, { from: scan.end, endPosition, endOffset }, (batch) =>
        note(log, scan, batch),
      )
      reason = end.reason ?? shortage
      if (end.reason !== null) sound = yield* findSound(segment, end, endPosition, endOffset - 1)
    }
  } catch (error) {
    // A swap may have closed the file, and a failure to reopen it is not damage.
    if (!isUnreadable(error) || !segment.isFileOpen) throw error
    // The next scan begins with a small read, which may still end before the unreadable sector.
    if (scan.end.position > startPosition) return
    reason = error.message
    hasReadFailed = true
    sound = yield* findReadable(segment, scan.end, endPosition, endOffset - 1)
  }
  if (reason === null) return
  scan.mayLackMarker ||= scan.producers.openTransactions().length > 0
  const { position: resumePosition, offset: nextOffset } = sound ?? segmentEnd
  // A repair copies the rest of the file around one range, so all unreadable places have to be in the same one.
  const earlier = hasReadFailed ? scan.damage.findIndex((damage) => damage.isUnreadable) : -1
  const { position, offset } = earlier < 0 ? scan.end : scan.damage.splice(earlier)[0]!
  const damage = { position, offset, reason, endPosition: resumePosition, nextOffset }
  scan.damage.push(hasReadFailed ? { ...damage, isUnreadable: true } : damage)
  scan.end = sound ?? segmentEnd
}

function note({ config, mayHaveGaps }: RepairedLog, scan: SegmentScan, batch: SegmentScanner): true {
  const { lastOffset, maxTimestamp, position } = batch
  if (maxTimestamp > scan.latest.timestamp) scan.latest = { timestamp: maxTimestamp, offset: lastOffset }
  if (position - (scan.entries.at(-1)?.position ?? 0) > config.indexIntervalBytes) {
    scan.entries.push({ lastOffset, position, latest: scan.latest })
  }
  const aborted = scan.producers.apply(batch.bytes, batch.view, batch.at)
  if (aborted !== null) scan.aborted.push(aborted)
  scan.epochs.note(batch)
  scan.hasFillers ||= looksLikeFiller(batch.size, maxTimestamp)
  scan.revealsCompaction ||= !mayHaveGaps && showsCompaction(batch, scan.end.offset)
  scan.end = { position: position + batch.size, offset: lastOffset + 1 }
  return true
}

/** Gives up when retention or compaction takes any of the segments. */
function* visitAll<Result>(
  segments: readonly Segment[],
  steps: Coroutine<Result>,
): Coroutine<Result | typeof CANCELLED> {
  return yield* cancellable(() => !segments.some(({ isReleased }) => isReleased), steps)
}

function install(log: RepairedLog, segment: Segment, scan: SegmentScan, reason: string | null): void {
  const { host, damage: counts } = log.environment
  correctEpochs(log, segment, scan.epochs)
  installIndexes(segment, scan)
  installTransactions(log, segment, scan)
  // A repair that is under way recognises its damage by identity.
  const found = scan.damage.map((damage) => segment.damage.find((known) => isSameDamage(known, damage)) ?? damage)
  segment.repaired(scan.latest, found)
  segment.hasFillers ||= scan.hasFillers
  dropSummaries()
  const path = segment.path(LOG_SUFFIX)
  for (const damage of found) {
    counts.note(damage)
    reportDamage(host.logger, path, damage)
  }
  if (found.length > 0) log.onDamaged()
  else if (reason !== null && reason !== EPOCH_MISMATCH && !scan.revealsCompaction) {
    counts.noteCorrected()
    host.logger.warn('the indexes of a segment are rebuilt', { path, reason })
  }
  // Not synced: an index that a crash damages again is found and rebuilt again.
  if (segment.unwrittenSize === 0) segment.flushIndexes()
}

function installIndexes(segment: Segment, scan: SegmentScan): void {
  const { offset, time } = segment.indexes
  offset.reset()
  time.reset()
  for (const { lastOffset, position, latest } of scan.entries) {
    offset.append(lastOffset, position)
    time.maybeAppend(latest.timestamp, latest.offset)
  }
}

function installTransactions({ environment }: RepairedLog, segment: Segment, scan: SegmentScan): void {
  const { transactions } = segment.indexes
  // Without a damaged marker the scan takes two transactions for one, so it knows only those that end before damage.
  const knownEnd = scan.damage[0]?.offset ?? (segment.unwrittenSize > 0 ? scan.end.offset : Number.POSITIVE_INFINITY)
  const old = knownEnd === Number.POSITIVE_INFINITY ? [] : transactions.readableEntries
  if (old === null && scan.mayLackMarker) {
    // A new index could show aborted records. With the old one, reads of committed records keep failing.
    const advice = 'if no replica repairs the segment, run milena topics drop-damage'
    environment.host.logger.error('a transaction index cannot be read or rebuilt', { path: transactions.path, advice })
    return
  }
  const aborted = new Map<number, AbortedTransaction>()
  for (const entry of scan.aborted) {
    // The old index may lack entries. A marker certainly applies to its producer's records since the last damage.
    const sinceOffset = scan.damage.findLast(({ nextOffset }) => nextOffset <= entry.lastOffset)?.nextOffset ?? 0
    const firstOffset = Math.max(entry.firstOffset, sinceOffset)
    if (firstOffset < entry.lastOffset) aborted.set(entry.lastOffset, { ...entry, firstOffset })
  }
  for (const entry of old ?? []) if (entry.lastOffset >= knownEnd) aborted.set(entry.lastOffset, entry)
  transactions.reset()
  for (const entry of [...aborted.values()].sort((a, b) => a.lastOffset - b.lastOffset)) transactions.append(entry)
}

/** Not synced: a field that a crash brings back is found and corrected again. */
function correctEpochs({ environment }: RepairedLog, segment: Segment, { corrections }: EpochScan): void {
  const { logger } = environment.host
  const path = segment.path(LOG_SUFFIX)
  if (corrections === null && !segment.areEpochsUnknown) {
    logger.warn('the leader epoch checkpoint does not match a segment, whose epochs are not checked', { path })
  }
  segment.areEpochsUnknown = corrections === null
  for (const { position, ...fields } of corrections ?? []) {
    writeEpoch(segment, position, fields.epoch)
    environment.damage.noteCorrected()
    logger.warn('the damaged leader epoch of a batch is corrected', { path, ...fields })
  }
}
