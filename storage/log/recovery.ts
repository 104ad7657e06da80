// Opening a partition's directory. After a clean stop only the tail of the last segment is verified, from its last
// index entry on. If that is damaged or ends before the checkpoints say, or if the stop was unclean, every batch from
// the recovery point's segment on is read and its checksum verified; the log is cut at the first that is not sound, its
// indexes, epochs and producer state are rebuilt, and what was done is reported. Source: LogLoader, LogSegment.recover.
//
//   segments   [ ………… ][ ………│………… ][ …… ✗ ………][ …………… ]
//                       │   recovery point  │   └ removed: nothing after a cut can be trusted to follow it
//                       └ scanned from here └ cut
//
// Damage below the recovery point is no torn write. Where synced batches follow it, it is reported and left in place:
// a cut would delete acknowledged records, and give their offsets out again.
//
// Nothing is synced here but cuts: what was found past the recovery point may be in the page cache alone, is not called
// durable, and goes with the log's first sync, which follows at once (LogSync.recovered). One by one, 5,000 logs took
// seven seconds.
//
// A gap between two segments past the recovery point is damage too: the end of the former was lost, on a batch's
// border. Unless compaction has made it: a Kafka that was killed in the middle of a round has left some above all
// checkpoints, and then the batches before the gap have lost records as well, or the segment that was replaced still
// waits for its removal. What the journal holds behind the end follows (journal-replay.ts).
//
// There may be a gigabyte to scan: these are steps, and while the pool reads the event loop is somebody else's.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import {
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchMaxTimestamp,
  batchRecordCount,
} from '../../protocol/records/batch.ts'
import type { JournalEntry } from '../durability/journal/journal-contents.ts'
import { batchesBehind, crcOf, firstOffset, holdsOffset, type LogEnd } from '../durability/journal/journal-replay.ts'
import type { StorageEnvironment } from '../environment.ts'
import {
  join,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  offsetOfFileName,
  segmentFileName,
  TIME_INDEX_SUFFIX,
} from '../file-names.ts'
import { ProducerSnapshots } from '../producers/producer-snapshots.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import { type Boundary, findSound, scanSound } from '../segment/batch-checks.ts'
import { type CheckedScan, checkTail } from '../segment/index-checks.ts'
import { Segment } from '../segment/segment.ts'
import { reportDamage } from '../segment/segment-damage.ts'
import { newSegment, removeSegments } from '../segment/segment-files.ts'
import type { SegmentScanner } from '../segment/segment-scanner.ts'
import { LeaderEpochCache } from './leader-epoch-cache.ts'
import type { LogConfig } from './log-config.ts'
import type { LogOptions } from './log-options.ts'
import { readTopicId } from './partition-metadata.ts'
import { completeSwaps } from './swap-files.ts'

const INTERNAL_PREFIX = '__'

export interface RecoveryReport {
  /** Scanned. */
  readonly segments: number
  readonly fromOffset: number
  readonly logEndOffset: number
  readonly bytesCut: number
  readonly segmentsRemoved: number
  /** Batches that came out of the journal. */
  readonly replayed: number
  /** Why it was cut; null when it was not. */
  readonly reason: string | null
}

interface LoadOptions {
  readonly environment: StorageEnvironment
  readonly directory: string
  readonly config: LogConfig
  readonly epochs: LeaderEpochCache
  readonly snapshots: ProducerSnapshots
  readonly recoveryPoint: number
  readonly logStartOffset: number
  readonly cleanedOffset?: number | null
  readonly isRecoveryPointKnown?: boolean
  /** A gap below it was made by compaction. */
  readonly wholeBelow: number
  readonly cleanShutdown: boolean
  readonly topic: string
  readonly isTopicIdSound?: boolean
  /** The checkpoints prove that the log once reached this offset. */
  readonly knownEndOffset: number
  /** Everything below was on disk before this start. */
  readonly syncedOffset: number
  readonly removeOnceRecovered?: (path: string) => void
  /** What the journal has of it. */
  readonly journaled: readonly JournalEntry[]
}

export interface LoadedLog extends LoadedSegments {
  readonly epochs: LeaderEpochCache
  readonly snapshots: ProducerSnapshots
}

interface LoadedSegments {
  readonly segments: Segment[]
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly producers: ProducerState | null
  /** Its names, and partition.metadata, are known to be on disk. */
  readonly hasDurableNames: boolean
  /** A new log's comes with its first append. */
  readonly hasDirectory: boolean
  /** partition.metadata is there. */
  readonly hasTopicId: boolean
  readonly report: RecoveryReport | null
  /** Up to here it was on disk before it was opened. */
  readonly durableEndOffset: number
  /** Scanned, and perhaps in the page cache alone; or with indexes made anew. */
  readonly unsynced: readonly Segment[]
}

type Loaded = Omit<LoadedSegments, 'hasDirectory' | 'hasTopicId'>

export function* loadLog(given: LogOptions): Coroutine<LoadedLog> {
  const { environment, directory } = given
  const epochs = new LeaderEpochCache(environment.host, directory)
  const snapshots = new ProducerSnapshots(environment, directory)
  const { recoveryPoint = 0, logStartOffset = 0, cleanShutdown = false, journal, topicId, partition } = given
  const isInJournal = journal !== undefined && topicId !== undefined && !cleanShutdown
  const journaled = isInJournal ? journal.entriesOf(topicId, partition) : []
  const wholeBelow = cleanShutdown ? Number.POSITIVE_INFINITY : Math.max(recoveryPoint, given.cleanedOffset ?? 0)
  const knownEndOffset = Math.max(recoveryPoint, given.highWatermark ?? 0, given.lostEndOffset ?? 0)
  const syncedOffset = cleanShutdown ? Number.POSITIVE_INFINITY : recoveryPoint
  const known = { recoveryPoint, logStartOffset, cleanShutdown, journaled, wholeBelow, knownEndOffset, syncedOffset }
  const loaded = yield* load({ ...given, ...known, epochs, snapshots })
  const { logEndOffset } = loaded
  if (logEndOffset < knownEndOffset) {
    const fields = { log: directory, firstOffset: logEndOffset, lastOffset: knownEndOffset - 1 }
    environment.host.logger.error('records are missing from the end of a log: their offsets will be used again', fields)
  }
  return { ...loaded, epochs, snapshots }
}

function* load(options: LoadOptions): Coroutine<LoadedSegments> {
  const { environment, directory, snapshots } = options
  const { disk } = environment.host
  if (!disk.exists(directory)) return beginsInJournal(options) ? yield* beginAnew(options, false) : notThere(options)
  const removeLater = options.cleanShutdown ? undefined : options.removeOnceRecovered
  const { names, replaced } = yield* completeSwaps(environment, directory, removeLater)
  // After a crash it may have come without its content.
  const hasTopicId = options.isTopicIdSound ?? readTopicId(disk, directory) !== null
  snapshots.found(names)
  const bases = names.map((name) => offsetOfFileName(name, LOG_SUFFIX)).filter((offset) => offset >= 0)
  bases.sort((a, b) => a - b)
  removeOrphanIndexes(names, bases, options)
  const segments = bases.map((base) => new Segment(environment, directory, base))
  if (!options.cleanShutdown) yield* dropBelowLogStart(segments, options)
  if (segments.length === 0 && beginsInJournal(options)) return yield* beginAnew(options, hasTopicId)
  if (segments.length === 0) {
    const { logStartOffset } = options
    if (hasTopicId)
      environment.host.logger.warn('a log has no segment, and begins anew', { log: directory, logStartOffset })
    snapshots.truncateTo(logStartOffset)
    options.epochs.truncateFromEnd(logStartOffset)
    const empty = [newSegment(environment, directory, logStartOffset)]
    return {
      segments: empty,
      logStartOffset,
      logEndOffset: logStartOffset,
      producers: null,
      hasDurableNames: false,
      hasDirectory: true,
      hasTopicId,
      report: null,
      durableEndOffset: logStartOffset,
      unsynced: [],
    }
  }
  const present = new Set(names)
  const active = segments[segments.length - 1]!
  const hasNoIndex = (segment: Segment): boolean =>
    !present.has(segmentFileName(segment.baseOffset, OFFSET_INDEX_SUFFIX)) &&
    (options.cleanShutdown || segment !== active) &&
    segment.size > 0
  const lacking = segments.find(hasNoIndex)
  const recoverFrom = function* (offset: number): Coroutine<LoadedSegments> {
    const recoveryPoint = Math.min(options.recoveryPoint, offset)
    return { ...(yield* recover(segments, { ...options, recoveryPoint }, replaced)), hasDirectory: true, hasTopicId }
  }
  if (lacking !== undefined) {
    // A stop does not sync the index of an active segment that is too short to have entries.
    const level = lacking === active && lacking.size <= options.config.indexIntervalBytes ? 'debug' : 'warn'
    environment.host.logger[level]('an index is missing, and is rebuilt', { path: lacking.path(OFFSET_INDEX_SUFFIX) })
    return yield* recoverFrom(lacking.baseOffset)
  }
  if (!options.cleanShutdown) return yield* recoverFrom(options.recoveryPoint)
  const tail = yield* checkActive(active, options)
  if (tail.reason !== null) {
    const fields = { path: active.path(LOG_SUFFIX), reason: tail.reason }
    environment.host.logger.warn('a log has changed since its clean stop, and is recovered', fields)
    return yield* recoverFrom(active.baseOffset)
  }
  return { ...(yield* finish(segments, options, tail.offset, null, null, [])), hasDirectory: true, hasTopicId }
}

/** After a clean stop: nothing may be appended behind a damaged tail, or at offsets that were in use. */
function* checkActive(active: Segment, options: LoadOptions): Coroutine<CheckedScan> {
  let tail: CheckedScan | null = null
  try {
    // A file that cannot be written fails here, and not at the first append.
    active.file(true)
    tail = yield* checkTail(active, activeEndOffset(options))
  } finally {
    if (tail === null) active.abandon()
  }
  const endOffset = Math.max(options.knownEndOffset, options.snapshots.offsets.at(-1) ?? 0)
  if (tail.reason !== null || tail.offset >= endOffset) return tail
  return { offset: tail.offset, reason: `it ends at offset ${tail.offset}, and had reached ${endOffset}` }
}

/** ScanRange.endOffset of the last segment, where only the follower of a compacted log has gaps. */
function activeEndOffset({ config, cleanedOffset, cleanShutdown, knownEndOffset }: LoadOptions): number {
  if (cleanShutdown && knownEndOffset > 0) return knownEndOffset
  const isCompacted = config.cleanupPolicy.includes('compact') || (cleanedOffset ?? null) !== null
  return isCompacted ? Number.POSITIVE_INFINITY : 0
}

/** An index without its .log file is what remains of a deletion, or else the sign of a lost segment. */
function removeOrphanIndexes(names: readonly string[], bases: readonly number[], options: LoadOptions): void {
  const { environment, directory, config, cleanShutdown, logStartOffset } = options
  const present = new Set(bases)
  for (const name of names) {
    const base = offsetOfFileName(name, OFFSET_INDEX_SUFFIX)
    if (base < 0 || present.has(base)) continue
    const pathOf = (suffix: string): string => join(directory, segmentFileName(base, suffix))
    const isExpired = base < logStartOffset && (bases.find((other) => other > base) ?? base) <= logStartOffset
    const mayBeCompacted = !cleanShutdown && config.cleanupPolicy.includes('compact')
    if (!isExpired && !mayBeCompacted)
      environment.host.logger.error('a segment is missing', { path: pathOf(LOG_SUFFIX) })
    // The transaction index stays: it describes records in earlier segments, should the .log file be restored.
    for (const suffix of [TIME_INDEX_SUFFIX, OFFSET_INDEX_SUFFIX]) environment.host.disk.remove(pathOf(suffix))
  }
}

function notThere({ environment, directory, logStartOffset }: LoadOptions): LoadedSegments {
  const segment = new Segment(environment, directory, logStartOffset)
  segment.begin()
  return {
    segments: [segment],
    logStartOffset,
    logEndOffset: logStartOffset,
    producers: null,
    hasDurableNames: false,
    hasDirectory: false,
    hasTopicId: false,
    report: null,
    durableEndOffset: logStartOffset,
    unsynced: [],
  }
}

const beginsInJournal = ({ journaled }: LoadOptions): boolean => firstOffset(journaled) !== null

/** A new log whose directory, or the first segment in it, a crash has taken: it begins where its first append did. */
function* beginAnew(options: LoadOptions, hasTopicId: boolean): Coroutine<LoadedSegments> {
  const { environment, directory, journaled } = options
  environment.host.disk.makeDirectory(directory)
  const baseOffset = firstOffset(journaled) ?? options.logStartOffset
  if (baseOffset > options.logStartOffset) {
    const fields = { log: directory, firstOffset: options.logStartOffset, lastOffset: baseOffset - 1 }
    environment.host.logger.error('records are missing from the start of a log', fields)
  }
  const segment = newSegment(environment, directory, baseOffset)
  return { ...(yield* recover([segment], options)), hasDirectory: true, hasTopicId }
}

/**
 * Retention was about to delete them, and of what it had begun a crash may have undone a part. It goes as far as the
 * snapshot at what is kept is on disk: without one it had not come that far.
 */
function* dropBelowLogStart(segments: Segment[], options: LoadOptions): Coroutine {
  let count = 0
  while (count + 1 < segments.length && segments[count + 1]!.baseOffset <= options.logStartOffset) count++
  while (count > 0 && !options.snapshots.isSound(segments[count]!.baseOffset)) count--
  if (count === 0) return
  // After a kill it may be in the page cache alone.
  yield* options.snapshots.sync(segments[count]!.baseOffset)
  yield* removeSegments(options.environment, segments.splice(0, count))
  options.snapshots.removeBelow(segments[0]!.baseOffset)
}

/** `replaced`: base offsets of segments that compaction has just replaced. Given up, it leaves no file open. */
function* recover(segments: Segment[], options: LoadOptions, replaced: readonly number[] = []): Coroutine<Loaded> {
  let loaded: Loaded | null = null
  try {
    loaded = yield* recoverAll(segments, options, replaced)
    return loaded
  } finally {
    if (loaded === null) for (const segment of segments) segment.abandon()
  }
}

function* recoverAll(segments: Segment[], options: LoadOptions, replaced: readonly number[]): Coroutine<Loaded> {
  const { environment, directory, snapshots, config } = options
  const first = firstToRecover(segments, options.recoveryPoint)
  const start = segments[first]!.baseOffset
  // Compaction may have taken markers out of the first segment, without which a transaction would seem open for ever.
  const isPointNext = segments[first + 1]?.baseOffset === options.recoveryPoint
  const atPoint = isPointNext ? snapshots.at(options.recoveryPoint) : null
  // What was written past the recovery point may be torn, or stale from before a truncation.
  snapshots.truncateTo(atPoint === null ? start : options.recoveryPoint)
  let producers = yield* snapshots.rebuild(segments.slice(0, first + 1), start)
  // Our recovery point is checkpointed before compaction leaves gaps. Where that file was damaged, nothing is known.
  const isGapDamage = !config.cleanupPolicy.includes('compact') || options.isRecoveryPointKnown !== false
  let next = start
  let bytesCut = 0
  let reason: string | null = null
  let lastCrc: number | null = null
  let isSparse = false
  let count = first
  for (; count < segments.length && reason === null; count++) {
    const segment = segments[count]!
    if (count > first && segment.baseOffset !== next) {
      const before = segments[count - 1]!.baseOffset
      const isCompacted = isSparse || replaced.some((offset) => offset >= before && offset < segment.baseOffset)
      const isLost = (isGapDamage && !isCompacted) || holdsOffset(options.journaled, next)
      const isGap = segment.baseOffset > options.wholeBelow && isLost
      if (segment.baseOffset < next || isGap) {
        reason = `a segment begins at offset ${segment.baseOffset}, the one before ends at ${next}`
        break
      }
    }
    if (count === first + 1 && atPoint !== null) producers = atPoint
    if (count > first) snapshots.write(producers, segment.baseOffset)
    const result = yield* recoverSegment(segment, segments[count + 1], options, producers)
    next = result.nextOffset
    isSparse = result.isSparse
    // Compaction rewrites batches.
    lastCrc = segment.baseOffset >= (options.cleanedOffset ?? 0) ? result.lastCrc : null
    bytesCut += result.bytesCut
    if (result.reason !== null)
      reason = `${result.reason} at ${result.position} of ${segmentFileName(segment.baseOffset, LOG_SUFFIX)}`
  }
  const removed = segments.slice(count)
  for (const segment of removed) bytesCut += segment.size
  const kept = segments.slice(0, count)
  yield* removeSegments(environment, removed)
  if (reason !== null) snapshots.truncateTo(next)
  const epochOf = (offset: number): number => options.epochs.epochForOffset(offset)
  const replayed = replay(kept, options, producers, { offset: next, lastCrc, epochOf })
  next = replayed.nextOffset
  const scanned = kept.slice(first)
  for (const segment of scanned) {
    if (segment === kept.at(-1)) segment.indexes.transactions.flush(false)
    else segment.flushIndexes(false)
  }
  const report: RecoveryReport = {
    segments: kept.length - first,
    fromOffset: start,
    logEndOffset: next,
    bytesCut,
    segmentsRemoved: removed.length,
    replayed: replayed.count,
    reason,
  }
  const isNews = reason !== null || replayed.count > 0
  if (isNews) environment.host.logger.warn('log recovered', { log: directory, ...report })
  return yield* finish(kept, options, next, producers, report, scanned)
}

/** Appends what the journal holds behind the end of the last segment, which rolls as with any append. */
function replay(
  segments: Segment[],
  options: LoadOptions,
  producers: ProducerState,
  end: LogEnd,
): { nextOffset: number; count: number } {
  const { environment, directory, snapshots, config } = options
  const { batches, reason } = batchesBehind(end, options.journaled)
  if (reason !== null) environment.host.logger.error('not all of the journal fits the log', { log: directory, reason })
  let segment = segments[segments.length - 1]!
  let nextOffset = end.offset
  for (const { bytes, view, at, size, baseOffset, lastOffset } of batches) {
    if (segment.size > 0 && (segment.size > config.segmentBytes - size || !segment.canHold(lastOffset))) {
      segment.writePending()
      segment = newSegment(environment, directory, baseOffset)
      segments.push(segment)
      snapshots.write(producers, baseOffset)
    }
    const position = segment.size
    const maxTimestamp = batchMaxTimestamp(view, at)
    segment.append(bytes.subarray(at, at + size))
    const batch = { bytes, view, at, position, size, magic: 2, baseOffset, lastOffset, maxTimestamp }
    noteRecovered(batch, segment, options, producers)
    nextOffset = lastOffset + 1
  }
  segment.writePending()
  return { nextOffset, count: batches.length }
}

/**
 * The segment that holds the recovery point. When that is where a segment begins, the one before: it may have been
 * checkpointed just before the roll, and then nobody has synced the files beside that one.
 */
function firstToRecover(segments: readonly Segment[], recoveryPoint: number): number {
  let first = segments.length - 1
  while (first > 0 && segments[first]!.baseOffset >= recoveryPoint) first--
  return first
}

interface SegmentRecovery {
  readonly nextOffset: number
  /** Of the last batch; null when there is none. */
  readonly lastCrc: number | null
  /** Compaction has been there. */
  readonly isSparse: boolean
  readonly bytesCut: number
  readonly position: number
  readonly reason: string | null
}

function* recoverSegment(
  segment: Segment,
  following: Segment | undefined,
  options: LoadOptions,
  producers: ProducerState,
): Coroutine<SegmentRecovery> {
  const { syncedOffset, knownEndOffset, environment } = options
  const { size } = segment
  segment.resetForRecovery()
  const isFollowedBySynced = following !== undefined && following.baseOffset <= syncedOffset
  const endOffset = following?.baseOffset ?? activeEndOffset(options)
  let from: Boundary = { position: 0, offset: segment.baseOffset }
  let next = from.offset
  let lastCrc: number | null = null
  let isSparse = false
  for (;;) {
    const end = yield* scanSound(segment, { from, endPosition: size, endOffset }, (batch) => {
      isSparse ||= batch.magic === 2 && (batch.baseOffset > next || lacksRecords(batch))
      noteRecovered(batch, segment, options, producers)
      if (batch.magic === 2) lastCrc = crcOf(batch)
      next = batch.lastOffset + 1
      return true
    })
    const { position, reason } = end
    const result = { nextOffset: end.offset, lastCrc, isSparse, bytesCut: size - position, position, reason }
    if (reason === null) return result
    // A coordinator cannot load past damage, and nobody can move it on as one moves a consumer.
    const mayStay = end.offset < syncedOffset && !options.topic.startsWith(INTERNAL_PREFIX)
    const maxOffset = Math.min(syncedOffset, following?.baseOffset ?? Number.POSITIVE_INFINITY)
    const sound = mayStay ? yield* findSound(segment, end, size, maxOffset) : null
    const resume = sound ?? (mayStay && isFollowedBySynced ? { position: size, offset: following.baseOffset } : null)
    if (resume === null) {
      yield* segment.cutFile(position)
      // Below the recovery point nothing may be missing: the disk has lost what it had promised to keep.
      const point = Math.min(syncedOffset, knownEndOffset)
      return end.offset < point ? { ...result, reason: `${reason}, below the recovery point ${point}` } : result
    }
    const damage = { ...end, reason, endPosition: resume.position, nextOffset: resume.offset }
    segment.damage = [...segment.damage, damage]
    reportDamage(environment.host.logger, segment.path(LOG_SUFFIX), damage)
    from = resume
    next = resume.offset
    lastCrc = null
  }
}

/** Some of those that it was appended with. */
function lacksRecords({ view, at }: SegmentScanner): boolean {
  return batchRecordCount(view, at) !== batchLastOffsetDelta(view, at) + 1
}

interface RecoveredBatch {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** In `bytes`. */
  readonly at: number
  /** In the segment. */
  readonly position: number
  readonly size: number
  readonly magic: number
  readonly baseOffset: number
  readonly lastOffset: number
  readonly maxTimestamp: number
}

/** Indexes, leader epochs and producer state learn of a batch. */
function noteRecovered(batch: RecoveredBatch, segment: Segment, options: LoadOptions, producers: ProducerState): void {
  const { epochs, config } = options
  const { lastOffset } = batch
  segment.note(batch.position, batch.size, lastOffset, batch.maxTimestamp, config.indexIntervalBytes)
  if (batch.magic !== 2) return
  const epoch = batchLeaderEpoch(batch.view, batch.at)
  if (epoch > epochs.latestEpoch) epochs.assign(epoch, batch.baseOffset)
  const aborted = producers.apply(batch.bytes, batch.view, batch.at)
  if (aborted !== null) segment.indexes.transactions.append(aborted)
}

function* finish(
  segments: Segment[],
  options: LoadOptions,
  logEndOffset: number,
  producers: ProducerState | null,
  report: RecoveryReport | null,
  scanned: readonly Segment[],
): Coroutine<Loaded> {
  const { environment, directory, epochs, snapshots } = options
  const logStartOffset = Math.max(options.logStartOffset, segments[0]!.baseOffset)
  if (logEndOffset < logStartOffset) {
    // DeleteRecords had gone further than what is left.
    const size = segments.reduce((sum, segment) => sum + segment.size, 0)
    const fields = { log: directory, logEndOffset, logStartOffset, segments: segments.length, size }
    environment.host.logger.warn('the log ends before its log start offset and begins anew there', fields)
    yield* removeSegments(environment, segments)
    const segment = newSegment(environment, directory, logStartOffset)
    epochs.truncateFromEnd(logStartOffset)
    snapshots.truncateTo(-1)
    const end = { logStartOffset, logEndOffset: logStartOffset, durableEndOffset: logStartOffset }
    return { segments: [segment], ...end, producers: null, hasDurableNames: false, report, unsynced: [] }
  }
  if (report !== null) {
    epochs.truncateFromEnd(logEndOffset)
    epochs.truncateFromStart(logStartOffset)
    // Those of the active segment are found again by the next recovery.
    if (scanned.length > 1 || epochs.hasForgotten(logEndOffset)) yield* epochs.flush(logEndOffset)
  }
  // Also after a clean stop, each of which leaves one.
  snapshots.removeStray(segments)
  for (const segment of segments) segment.unload()
  const durableEndOffset = report === null ? logEndOffset : Math.min(options.recoveryPoint, logEndOffset)
  const unsynced = durableEndOffset < logEndOffset ? scanned : scanned.slice(0, -1)
  // Else the broker before may have made them and been killed.
  const hasDurableNames = report === null || durableEndOffset > segments[segments.length - 1]!.baseOffset
  return { segments, logStartOffset, logEndOffset, producers, hasDurableNames, report, durableEndOffset, unsynced }
}
