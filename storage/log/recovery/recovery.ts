// Opening a partition's directory. After a clean stop only the tail of the last segment is verified, from its last
// index entry on. If that is damaged or ends before the checkpoints say, or if the stop was unclean, every batch from
// the recovery point's segment on is read and its checksum verified; the log is truncated at the first that is not
// sound, its indexes, epochs and producer state are rebuilt, and what was done is reported. Source: LogLoader,
// LogSegment.recover.
//
//   segments   [ ………… ][ ………│………… ][ …… ✗ ………][ …………… ]
//                       │   recovery point  │   └ removed: nothing after a truncation can be trusted to follow it
//                       └ scanned from here └ truncated
//
// Whatever is truncated or removed is set aside first (recovery-set-aside.ts). Before that, damage and missing
// records that a power failure cannot explain are noted (directory/loss-notes.ts).
//
// Damage below the recovery point is not a torn write. If fsynced batches follow it, it is reported and left in place:
// a truncation would delete acknowledged records and reuse their offsets.
//
// Only truncations and the segments before a gap are fsynced here. Other records past the recovery point may be in the
// page cache alone, so they do not count as durable until the log's first fsync, which follows at once
// (LogSync.recovered). One fsync after the other takes seven seconds for 5,000 logs.
//
// A gap between two segments ends the log too, unless compaction has made it (recovery-gaps.ts). The journal completes
// batches before the scan (batch-completion.ts), and its later records are replayed after it (journal-replay.ts).
//
// There may be a gigabyte to scan, so recovery is a coroutine that frees the event loop while the thread pool reads.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { batchCrc, batchLeaderEpoch, statedBaseOffset } from '../../../protocol/records/batch.ts'
import { batchesBehind, firstOffset, type Replay } from '../../durability/journal/journal-replay.ts'
import {
  join,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  offsetOfFileName,
  segmentFileName,
  TIME_INDEX_SUFFIX,
} from '../../file-names.ts'
import { ProducerSnapshots } from '../../producers/producer-snapshots.ts'
import type { ProducerState } from '../../producers/producer-state.ts'
import { type Boundary, findSound, scanSound, showsCompaction } from '../../segment/batch-checks.ts'
import { type CheckedScan, checkTail } from '../../segment/index-checks.ts'
import { Segment } from '../../segment/segment.ts'
import { reportDamage } from '../../segment/segment-damage.ts'
import { newSegment, removeSegments } from '../../segment/segment-files.ts'
import { checkEpochs } from '../epochs/epoch-check.ts'
import { type EpochEntry, LeaderEpochCache } from '../epochs/leader-epoch-cache.ts'
import type { LogOptions } from '../log-options.ts'
import { readTopicId } from '../partition-metadata.ts'
import { marked, syncIfMarked } from '../removal/truncation-mark.ts'
import { completeSwaps } from '../swap/swap-files.ts'
import { completeBatches } from './batch-completion.ts'
import { keepMissingStart } from './missing-start.ts'
import { type GapEvidence, isGapOfCompaction, syncUpToLastGap } from './recovery-gaps.ts'
import { keepEnd, keepUnreplayed, type RecoveredLog } from './recovery-set-aside.ts'
import { mayBeTorn } from './torn-write.ts'

const INTERNAL_PREFIX = '__'
/** The internal topic that is not truncated at damage: the batches behind it may hold the only keys to other topics. */
const CATALOG_TOPIC = '__milena_catalog'

export interface RecoveryReport {
  /** The number of segments scanned. */
  readonly segments: number
  readonly fromOffset: number
  readonly logEndOffset: number
  readonly bytesCut: number
  readonly segmentsRemoved: number
  /** Batches replayed from the journal. */
  readonly replayed: number
  /** Why the log was truncated; null if it was not. */
  readonly reason: string | null
}

interface LoadOptions extends RecoveredLog, GapEvidence {
  readonly epochs: LeaderEpochCache
  readonly snapshots: ProducerSnapshots
  readonly recoveryPoint: number
  readonly logStartOffset: number
  readonly cleanedOffset?: number | null
  readonly cleanShutdown: boolean
  readonly isTopicIdSound?: boolean
  /** Everything below was on disk before this start. */
  readonly syncedOffset: number
  readonly replicatedEpoch?: number
  readonly lossNotes?: LogOptions['lossNotes']
  readonly beforeAppendAt?: LogOptions['beforeAppendAt']
  /** Set when a batch is read whose leader epoch is not the one in `epochs`. */
  readonly found: { hasEpochMismatch: boolean }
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
  /** The log's directory entries and partition.metadata are known to be durable. */
  readonly hasDurableNames: boolean
  /** False for a new log, whose first append creates the directory. */
  readonly hasDirectory: boolean
  /** partition.metadata is there. */
  readonly hasTopicId: boolean
  readonly report: RecoveryReport | null
  /** The log was durable up to this offset before it was opened. */
  readonly durableEndOffset: number
  /** Segments that were scanned and may be in the page cache alone, or whose indexes were rebuilt. */
  readonly unsynced: readonly Segment[]
}

type Loaded = Omit<LoadedSegments, 'hasDirectory' | 'hasTopicId'>

export function* loadLog(given: LogOptions): Coroutine<LoadedLog> {
  const { environment, directory, replicatedEpoch } = given
  const epochs = new LeaderEpochCache(environment.host, directory, replicatedEpoch !== undefined)
  const snapshots = new ProducerSnapshots(environment, directory, replicatedEpoch !== undefined)
  const { recoveryPoint = 0, logStartOffset = 0, cleanShutdown = false, journal, topicId, partition } = given
  snapshots.range = { logStartOffset }
  const isInJournal = journal !== undefined && topicId !== undefined && !cleanShutdown
  if (isInJournal) yield* completeBatches(environment.host.disk, directory, journal.batchEndsOf(topicId, partition))
  const journaled = isInJournal ? journal.entriesOf(topicId, partition) : (given.journaled ?? [])
  const gapsAllowedBelow = cleanShutdown ? Number.POSITIVE_INFINITY : Math.max(recoveryPoint, given.cleanedOffset ?? 0)
  const knownEndOffset = Math.max(recoveryPoint, given.highWatermark ?? 0, given.lostEndOffset ?? 0)
  const syncedOffset = cleanShutdown ? Number.POSITIVE_INFINITY : recoveryPoint
  const known = {
    recoveryPoint,
    logStartOffset,
    cleanShutdown,
    journaled,
    gapsAllowedBelow,
    knownEndOffset,
    syncedOffset,
  }
  const options = { ...given, ...known, epochs, snapshots, found: { hasEpochMismatch: false } }
  const compactedEpochs = replicatedEpoch !== undefined && isCompacted(given) ? [...epochs.entries] : null
  const loaded = yield* load(options)
  const reason = yield* settleEpochs(loaded, options, compactedEpochs)
  if (reason !== null) {
    const again = yield* loadLog(given)
    return { ...again, report: again.report && { ...again.report, reason } }
  }
  const { logEndOffset } = loaded
  if (logEndOffset < knownEndOffset) {
    const fields = { log: directory, firstOffset: logEndOffset, lastOffset: knownEndOffset - 1 }
    environment.host.logger.error('records are missing from the end of a log: their offsets will be used again', fields)
  }
  return { ...loaded, epochs, snapshots }
}

/**
 * Checks the leader epochs, and only then stores them: the next start would trust a checkpoint that was written
 * earlier. Returns why the files were truncated, or null. A truncated log has to be loaded again.
 */
function* settleEpochs(
  loaded: LoadedSegments,
  options: LoadOptions,
  compactedEpochs: readonly EpochEntry[] | null,
): Coroutine<string | null> {
  const { environment, directory, epochs, replicatedEpoch: leaderEpoch } = options
  const { segments, report, logEndOffset } = loaded
  const recentOffset = report?.fromOffset ?? segments.at(-1)!.baseOffset
  const known = { ...options, ...loaded, recentOffset, compactedEpochs, hasMetMismatch: options.found.hasEpochMismatch }
  let isInUse = false
  try {
    const damaged = leaderEpoch === undefined ? null : yield* checkEpochs({ ...known, leaderEpoch })
    if (damaged === null) {
      // The next recovery finds the epochs of the active segment again.
      const mustStore = report !== null && (report.segments > 1 || epochs.hasStaleEntries(logEndOffset))
      if (mustStore) yield* epochs.flush(logEndOffset)
      isInUse = true
      return null
    }
    options.lossNotes?.noteDamage()
    const later = segments.slice(segments.indexOf(damaged.segment) + 1)
    yield* keepEnd(options, damaged.segment, { position: damaged.position, offset: damaged.startOffset }, later)
    yield* truncate(options, damaged.segment, damaged.position, later)
    const reason = `the batch at offset ${damaged.startOffset} has the damaged leader epoch ${damaged.epoch}`
    environment.host.logger.warn('log recovered', { log: directory, reason })
    return reason
  } finally {
    if (!isInUse) for (const segment of segments) segment.abandon()
  }
}

function truncate({ environment, directory }: LoadOptions, last: Segment, size: number, later: readonly Segment[]) {
  function* removal(): Coroutine {
    yield* removeSegments(environment, later)
    yield* last.truncateFile(size)
  }
  return marked(environment.host.disk, directory, removal())
}

function* load(options: LoadOptions): Coroutine<LoadedSegments> {
  const { environment, directory, snapshots } = options
  const { disk } = environment.host
  if (!disk.exists(directory))
    return beginsInJournal(options) ? yield* recreateFromJournal(options, false) : withoutDirectory(options)
  const names = yield* completeSwaps(environment, directory)
  yield* syncIfMarked(disk, directory, names)
  // After a crash partition.metadata may be empty.
  const hasTopicId = options.isTopicIdSound ?? readTopicId(disk, directory) !== null
  snapshots.found(names)
  const bases = names.map((name) => offsetOfFileName(name, LOG_SUFFIX)).filter((offset) => offset >= 0)
  bases.sort((a, b) => a - b)
  removeOrphanIndexes(names, bases, options)
  const segments = bases.map((base) => new Segment(environment, directory, base))
  if (!options.cleanShutdown) yield* dropBelowLogStart(segments, options)
  if (segments.length === 0 && beginsInJournal(options)) return yield* recreateFromJournal(options, hasTopicId)
  if (segments.length === 0) {
    const { logStartOffset } = options
    if (hasTopicId)
      environment.host.logger.warn('a log has no segment, and restarts empty', { log: directory, logStartOffset })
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
    return { ...(yield* recover(segments, { ...options, recoveryPoint })), hasDirectory: true, hasTopicId }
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
  let checked: CheckedScan | null = null
  try {
    // A file that cannot be written fails here, and not at the first append.
    active.file(true)
    const { offset, reason: damage } = yield* checkTail(active, activeEndOffset(options), (batch) => {
      compareEpoch(batch, options)
      return true
    })
    const endOffset = Math.max(options.knownEndOffset, options.snapshots.offsets.at(-1) ?? 0)
    const reason = damage ?? (offset < endOffset ? `it ends at offset ${offset}, and had reached ${endOffset}` : null)
    if (reason !== null) options.lossNotes?.noteDamage()
    checked = { offset, reason }
    return checked
  } finally {
    if (checked === null) active.abandon()
  }
}

/**
 * ScanRange.endOffset of the last segment, where only the follower of a compacted log has gaps. A gap before the last
 * batch may as well be a damaged base offset, so a replica that can copy that batch again keeps it only if a checkpoint
 * covers it.
 */
function activeEndOffset(options: LoadOptions): number {
  const { cleanShutdown, knownEndOffset, replicatedEpoch } = options
  if (cleanShutdown && knownEndOffset > 0) return knownEndOffset
  if (!isCompacted(options)) return 0
  return replicatedEpoch === undefined || cleanShutdown ? Number.POSITIVE_INFINITY : knownEndOffset
}

function isCompacted({ config, cleanedOffset }: LogOptions): boolean {
  return config.cleanupPolicy.includes('compact') || (cleanedOffset ?? null) !== null
}

function compareEpoch({ view, at }: Pick<RecoveredBatch, 'view' | 'at'>, options: LoadOptions): void {
  const { epochs, found, replicatedEpoch, logStartOffset } = options
  const offset = statedBaseOffset(view, at)
  if (replicatedEpoch === undefined || offset === null || offset < logStartOffset) return
  found.hasEpochMismatch ||= batchLeaderEpoch(view, at) !== epochs.epochForOffset(offset)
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
    // A crash in a roll or a truncation leaves such an index beyond the recovery point.
    const level = !cleanShutdown && base >= options.recoveryPoint ? 'warn' : 'error'
    if (!isExpired && !mayBeCompacted)
      environment.host.logger[level]('a segment is missing', { path: pathOf(LOG_SUFFIX) })
    // The transaction index stays: it describes records in earlier segments, should the .log file be restored.
    for (const suffix of [TIME_INDEX_SUFFIX, OFFSET_INDEX_SUFFIX]) environment.host.disk.remove(pathOf(suffix))
  }
}

function withoutDirectory({ environment, directory, logStartOffset }: LoadOptions): LoadedSegments {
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

/**
 * Recreates a new log whose directory or first segment was lost in a crash. If the journal lacks its first records, a
 * log with other replicas stays empty, and the journal's records are set aside. A follower fetches only from its end,
 * so it would never get them, and a later start could not tell that they are missing.
 */
function* recreateFromJournal(options: LoadOptions, hasTopicId: boolean): Coroutine<LoadedSegments> {
  const { environment, directory, journaled } = options
  const baseOffset = firstOffset(journaled) ?? options.logStartOffset
  const lacksStart = baseOffset > options.logStartOffset
  if (lacksStart) {
    const fields = { log: directory, firstOffset: options.logStartOffset, lastOffset: baseOffset - 1 }
    environment.host.logger.error('records are missing from the start of a log', fields)
    options.lossNotes?.noteLoss(baseOffset)
  }
  environment.host.disk.makeDirectory(directory)
  const staysEmpty = lacksStart && options.replicatedEpoch !== undefined
  const segment = newSegment(environment, directory, staysEmpty ? options.logStartOffset : baseOffset)
  return { ...(yield* recover([segment], options)), hasDirectory: true, hasTopicId }
}

/**
 * Removes the segments that retention was deleting, because a crash may have undone part of that. It stops at the last
 * valid snapshot: retention cannot have gone further.
 */
function* dropBelowLogStart(segments: Segment[], options: LoadOptions): Coroutine {
  let count = 0
  while (count + 1 < segments.length && segments[count + 1]!.baseOffset <= options.logStartOffset) count++
  while (count > 0 && !options.snapshots.isSound(segments[count]!.baseOffset)) count--
  if (count === 0) return
  // After a kill the snapshot may be in the page cache alone.
  yield* options.snapshots.sync(segments[count]!.baseOffset)
  yield* removeSegments(options.environment, segments.splice(0, count))
  options.snapshots.removeBelow(segments[0]!.baseOffset)
}

/** If cancelled, recovery leaves no file open. */
function* recover(segments: Segment[], options: LoadOptions): Coroutine<Loaded> {
  let loaded: Loaded | null = null
  try {
    loaded = yield* recoverAll(segments, options)
    return loaded
  } finally {
    if (loaded === null) for (const segment of segments) segment.abandon()
  }
}

function* recoverAll(segments: Segment[], options: LoadOptions): Coroutine<Loaded> {
  const { environment, directory, snapshots } = options
  const first = firstToRecover(segments, options.recoveryPoint)
  const start = segments[first]!.baseOffset
  // Compaction may have taken markers out of the first segment, without which a transaction would seem open for ever.
  const isPointNext = segments[first + 1]?.baseOffset === options.recoveryPoint
  const atPoint = isPointNext ? snapshots.at(options.recoveryPoint) : null
  // What was written past the recovery point may be torn, or stale from before a truncation.
  snapshots.truncateTo(atPoint === null ? start : options.recoveryPoint)
  let producers = yield* snapshots.rebuild(segments.slice(0, first + 1), start)
  let next = start
  let position = 0
  let reason: string | null = null
  let lastCrc: number | null = null
  let isSparse = false
  let count = first
  for (; count < segments.length && reason === null; count++) {
    const segment = segments[count]!
    if (count > first && segment.baseOffset !== next) {
      if (segment.baseOffset < next || !isGapOfCompaction(next, segment.baseOffset, isSparse, options)) {
        reason = `a segment begins at offset ${segment.baseOffset}, the one before ends at ${next}`
        break
      }
      segments[count - 1]!.precedesGap = true
    }
    if (count === first + 1 && atPoint !== null) producers = atPoint
    if (count > first) snapshots.write(producers, segment.baseOffset)
    const result = yield* recoverSegment(segment, segments[count + 1], options, producers)
    next = result.nextOffset
    isSparse = result.isSparse
    // Compaction rewrites batches.
    lastCrc = segment.baseOffset >= (options.cleanedOffset ?? 0) ? result.lastCrc : null
    position = result.position
    if (result.reason !== null)
      reason = `${result.reason} at ${result.position} of ${segmentFileName(segment.baseOffset, LOG_SUFFIX)}`
  }
  const removed = segments.slice(count)
  const kept = segments.slice(0, count)
  const last = kept.at(-1)!
  const bytesCut = removed.reduce((sum, { size }) => sum + size, last.size - position)
  const epochOf = (offset: number): number => options.epochs.epochForOffset(offset)
  const endsAtDamage = position < last.size && !(yield* mayBeTorn(last, position))
  const journaled = batchesBehind({ offset: next, lastCrc, epochOf }, options.journaled)
  if (endsAtDamage || journaled.gap === 'lost') options.lossNotes?.noteDamage()
  yield* keepUnreplayed(options, journaled.left)
  if (reason !== null) {
    yield* keepEnd(options, last, { position, offset: next }, removed, journaled.batches)
    yield* truncate(options, last, position, removed)
    snapshots.truncateTo(next)
  }
  options.beforeAppendAt?.(next)
  // What this start or a killed one has replayed is in the page cache alone, even below the recovery point.
  const replayOffset = Math.max(start, firstOffset(options.journaled) ?? Number.POSITIVE_INFINITY)
  const knownPoint = Math.min(options.recoveryPoint, replayOffset)
  const replayed = replay(kept, options, producers, next, journaled)
  next = replayed.nextOffset
  const scanned = kept.slice(first)
  for (const segment of scanned) {
    if (segment === kept.at(-1)) segment.indexes.transactions.flush()
    else segment.flushIndexes()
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
  const hasChanged = reason !== null || replayed.count > 0
  if (hasChanged) environment.host.logger.warn('log recovered', { log: directory, ...report })
  const syncedCount = yield* syncUpToLastGap(environment.host.disk, scanned)
  const unsynced = scanned.slice(syncedCount)
  const recoveryPoint = Math.max(knownPoint, syncedCount > 0 ? unsynced[0]!.baseOffset : 0)
  return yield* finish(kept, { ...options, recoveryPoint }, next, producers, report, unsynced)
}

/** Appends what the journal holds behind the end of the last segment, which rolls as with any append. */
function replay(
  segments: Segment[],
  options: LoadOptions,
  producers: ProducerState,
  endOffset: number,
  journaled: Replay,
): { nextOffset: number; count: number } {
  const { environment, directory, snapshots, config } = options
  const { batches, reason } = journaled
  const level = journaled.gap === 'torn' ? 'warn' : 'error'
  if (reason !== null) environment.host.logger[level]('not all of the journal fits the log', { log: directory, reason })
  let segment = segments[segments.length - 1]!
  let nextOffset = endOffset
  for (const { bytes, view, at, size, baseOffset, lastOffset, maxTimestamp } of batches) {
    if (segment.size > 0 && (segment.size > config.segmentBytes - size || !segment.canHold(lastOffset))) {
      segment.writePending()
      segment = newSegment(environment, directory, baseOffset)
      segments.push(segment)
      snapshots.write(producers, baseOffset)
    }
    const position = segment.size
    segment.append(bytes.subarray(at, at + size))
    const batch = { bytes, view, at, position, size, baseOffset, lastOffset, maxTimestamp }
    noteRecovered(batch, segment, options, producers)
    nextOffset = lastOffset + 1
  }
  segment.writePending()
  return { nextOffset, count: batches.length }
}

/**
 * The segment that holds the recovery point. If that is a segment's base offset, the previous segment: the checkpoint
 * may date from just before the roll, and then that segment's indexes were never fsynced.
 */
function firstToRecover(segments: readonly Segment[], recoveryPoint: number): number {
  let first = segments.length - 1
  while (first > 0 && segments[first]!.baseOffset >= recoveryPoint) first--
  return first
}

interface SegmentRecovery {
  readonly nextOffset: number
  /** The checksum of the last batch; null if there is none. */
  readonly lastCrc: number | null
  /** Compaction has removed records from the segment. */
  readonly isSparse: boolean
  /** The end of the last sound batch. */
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
  // Compaction makes gaps anywhere in the other segments.
  const reachedOffset = following === undefined ? knownEndOffset : 0
  let from: Boundary = { position: 0, offset: segment.baseOffset }
  let next = from.offset
  let lastCrc: number | null = null
  let isSparse = false
  for (;;) {
    const end = yield* scanSound(segment, { from, endPosition: size, endOffset, reachedOffset }, (batch) => {
      isSparse ||= showsCompaction(batch, next)
      noteRecovered(batch, segment, options, producers)
      // The batch at the log's start may have been split since it was journaled (trim-segment.ts).
      const mayBeSplit = batch.position === 0 && next > 0 && next <= options.logStartOffset
      lastCrc = mayBeSplit ? null : batchCrc(batch.view, batch.at)
      next = batch.lastOffset + 1
      return true
    })
    const { position, reason } = end
    const result = { nextOffset: end.offset, lastCrc, isSparse, position, reason }
    if (reason === null) return result
    // A coordinator cannot load past damage, and an operator cannot make it skip offsets as a consumer can.
    const isCoordinatorLog = options.topic.startsWith(INTERNAL_PREFIX) && options.topic !== CATALOG_TOPIC
    // Other replicas can supply the batches, but may themselves lack some that a truncation would remove here.
    const mayStay = end.offset < syncedOffset && (!isCoordinatorLog || options.replicatedEpoch !== undefined)
    const maxOffset = Math.min(syncedOffset, following?.baseOffset ?? Number.POSITIVE_INFINITY)
    const sound = mayStay ? yield* findSound(segment, end, size, maxOffset) : null
    const resume = sound ?? (mayStay && isFollowedBySynced ? { position: size, offset: following.baseOffset } : null)
    if (resume === null) {
      // Below the recovery point nothing may be missing: the disk has lost what it had promised to keep.
      const point = Math.min(syncedOffset, knownEndOffset)
      return end.offset < point ? { ...result, reason: `${reason}, below the recovery point ${point}` } : result
    }
    const damage = { ...end, reason, endPosition: resume.position, nextOffset: resume.offset }
    segment.damage = [...segment.damage, damage]
    producers.skipTo(resume.offset)
    reportDamage(environment.host.logger, segment.path(LOG_SUFFIX), damage)
    from = resume
    next = resume.offset
    lastCrc = null
  }
}

interface RecoveredBatch {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** The batch's position in `bytes`. */
  readonly at: number
  /** The batch's position in the segment. */
  readonly position: number
  readonly size: number
  readonly baseOffset: number
  readonly lastOffset: number
  readonly maxTimestamp: number
}

/** Updates the indexes, leader epochs and producer state for a batch. */
function noteRecovered(batch: RecoveredBatch, segment: Segment, options: LoadOptions, producers: ProducerState): void {
  const { epochs, config } = options
  const { lastOffset } = batch
  segment.note(batch.position, batch.size, lastOffset, batch.maxTimestamp, config.indexIntervalBytes)
  const epoch = batchLeaderEpoch(batch.view, batch.at)
  if (epoch > epochs.latestEpoch && epoch <= (options.replicatedEpoch ?? epoch)) epochs.assign(epoch, batch.baseOffset)
  compareEpoch(batch, options)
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
  keepMissingStart(segments, options)
  const logStartOffset = Math.max(options.logStartOffset, segments[0]!.baseOffset)
  if (logEndOffset < logStartOffset) {
    // DeleteRecords had moved the log start offset past the end of what remains.
    const size = segments.reduce((sum, segment) => sum + segment.size, 0)
    const fields = { log: directory, logEndOffset, logStartOffset, segments: segments.length, size }
    environment.host.logger.warn('the log ends before its log start offset and restarts there', fields)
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
  }
  // Needed after a clean shutdown too, because each one leaves a snapshot.
  snapshots.removeStray(segments)
  for (const segment of segments) segment.unload()
  const durableEndOffset = report === null ? logEndOffset : Math.min(options.recoveryPoint, logEndOffset)
  const unsynced = durableEndOffset < logEndOffset ? scanned : scanned.slice(0, -1)
  // Otherwise the previous run may have created the files and been killed before the directory fsync.
  const hasDurableNames = report === null || durableEndOffset > segments[segments.length - 1]!.baseOffset
  return { segments, logStartOffset, logEndOffset, producers, hasDurableNames, report, durableEndOffset, unsynced }
}
