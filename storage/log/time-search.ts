// Offsets by timestamp: the time index leads to a batch, the batch's records to the offset. Where times do not
// rise that may be a whole segment, so these are steps; when a segment goes under them, they begin again.
// A batch that cannot be read has no record to be found, those behind it are.
// Source: LogSegment.findOffsetByTimestamp, FileRecords.searchForTimestamp.

import { DiskError } from '../../host/disk.ts'
import { CANCELLED, type Coroutine } from '../../host/scheduling/coroutines.ts'
import { batchLeaderEpoch, batchRecordCount } from '../../protocol/records/batch.ts'
import { findRecord } from '../../protocol/records/record.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import { checkEntry } from '../segment/index-checks.ts'
import type { Segment } from '../segment/segment.ts'
import { latestBatch, SegmentScanner } from '../segment/segment-scanner.ts'
import { summaryOf } from '../segment/segment-summary.ts'
import { visit } from '../segment/segment-visit.ts'
import { NO_TIMESTAMP } from '../segment/time-index.ts'
import { loadCheckedMaxTimestamp, type RepairedLog, repairSegment } from './segment-repair.ts'

export interface OffsetAndTimestamp {
  readonly offset: number
  readonly timestamp: number
  /** -1: not known, in messages of magic 0 and 1. */
  readonly leaderEpoch: number
}

/**
 * Batches without the time that their headers claim, which only a producer that does not tell the truth makes: Kafka
 * works that time out for itself. After so many the next header is believed, or a search would decompress a whole log.
 */
const MAX_DISAPPOINTMENTS = 8

type IsWanted = (offset: number, timestamp: number) => boolean
type Found = OffsetAndTimestamp | null
type Attempt = Coroutine<Found | typeof CANCELLED>

interface Sought {
  /** Batches with a lower one are passed over. */
  readonly timestamp: number
  /** The search begins at the entry of the time index for this one. */
  readonly entryTimestamp: number
  readonly logStartOffset: number
  readonly isWanted: IsWanted
}

export interface SearchedLog {
  readonly directory: string
  readonly segments: readonly Segment[]
  readonly logStartOffset: number
}

/** The first record with this timestamp or a later one. Throws DiskError, also when the log is closed meanwhile. */
export function findByTimestamp(log: SearchedLog, local: RepairedLog, timestamp: number): Coroutine<Found> {
  return search(log, function* (segments, logStartOffset): Attempt {
    const isWanted: IsWanted = (offset, time) => time >= timestamp && offset >= logStartOffset
    for (let index = 0; index < segments.length; index = summaryOf(segments).nextReaching(index, timestamp)) {
      const segment = segments[index]!
      const found = yield* visit(
        segment,
        findInSegment(local, segment, { timestamp, entryTimestamp: timestamp, logStartOffset, isWanted }),
      )
      if (found !== null) return found
      summaryOf(segments).noteMaxTimestamp(index)
    }
    return null
  })
}

/** The first record with the highest timestamp of those below `endOffset`, which are written. Throws the same. */
export function findMaxTimestamp(log: SearchedLog, local: RepairedLog, endOffset: number): Coroutine<Found> {
  return search(log, function* (segments, logStartOffset): Attempt {
    let latest: Segment | null = null
    let timestamp = NO_TIMESTAMP
    const next = (index: number) => summaryOf(segments).nextLatest(index, logStartOffset, endOffset)
    for (let index = 0; index < segments.length; index = next(index)) {
      const segment = segments[index]!
      const maxTimestamp = yield* visit(segment, maxTimestampBetween(local, segment, logStartOffset, endOffset))
      if (maxTimestamp === CANCELLED) return CANCELLED
      summaryOf(segments).noteMaxTimestamp(index)
      if (maxTimestamp <= timestamp) continue
      latest = segment
      timestamp = maxTimestamp
    }
    if (latest === null) return null
    const isWanted: IsWanted = (offset, time) => time === timestamp && offset >= logStartOffset
    // Entries below that timestamp: the batch that has it comes after them.
    const sought = { timestamp, entryTimestamp: timestamp - 1, logStartOffset, isWanted }
    return yield* visit(latest, findInSegment(local, latest, sought))
  })
}

function* search(log: SearchedLog, attempt: (segments: readonly Segment[], from: number) => Attempt): Coroutine<Found> {
  do {
    const found = yield* attempt(log.segments, log.logStartOffset)
    if (found !== CANCELLED) return found
  } while (!log.segments.some(({ isReleased }) => isReleased))
  throw new DiskError('missing', log.directory, 'the log was closed while it was searched')
}

/** Of the records in [from, to): the segment's own may be that of a deleted one, or of one that has just come. */
function* maxTimestampBetween(local: RepairedLog, segment: Segment, from: number, to: number): Coroutine<number> {
  const { baseOffset, indexes } = segment
  if (segment.writtenSize === 0 || Math.max(baseOffset, from) >= to) return NO_TIMESTAMP
  yield* loadCheckedMaxTimestamp(local, segment)
  const [timestamp, next] =
    baseOffset < from ? yield* maxTimestampOfFirst(segment, from) : [NO_TIMESTAMP, { offset: baseOffset, position: 0 }]
  if (segment.offsetOfMaxTimestamp >= next.offset && segment.offsetOfMaxTimestamp < to) return segment.maxTimestamp
  yield* indexes.time.load('all')
  yield* indexes.offset.load('all')
  const entry = indexes.time.lastBelow(to)
  const [known, position] =
    entry.offset >= next.offset
      ? [entry, segment.positionFor(entry.offset)]
      : [{ timestamp, offset: from }, next.position]
  return (yield* latestBatch(segment.file(), position, segment.writtenSize, known, to)).timestamp
}

/** Of the batch that holds `offset`, which may be in the middle of it; and where the next one begins. */
function* maxTimestampOfFirst(segment: Segment, offset: number) {
  yield* segment.indexes.offset.load('all')
  const scanner = new SegmentScanner(segment.file(), segment.positionFor(offset), segment.writtenSize, true)
  let latest = NO_TIMESTAMP
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      if (scanner.lastOffset < offset) continue
      findRecord(scanner.bytes, scanner.view, scanner.at, (found, timestamp) => {
        if (found >= offset) latest = Math.max(latest, timestamp)
        return false
      })
      return [latest, { offset: scanner.lastOffset + 1, position: scanner.position + scanner.size }] as const
    }
    return [latest, { offset: Number.POSITIVE_INFINITY, position: segment.writtenSize }] as const
  } finally {
    scanner.close()
  }
}

/** Verifies the index entries that a search for `timestamp` starts from, and has wrong indexes rebuilt. */
function* checkStart(local: RepairedLog, segment: Segment, timestamp: number, logStartOffset: number): Coroutine {
  if (segment.inheritedSize === 0) return
  const { time } = segment.indexes
  const entry = time.floor(timestamp)
  let reason = entry < 0 ? null : yield* checkEntry(segment, time.offsetAt(entry), time.timestampAt(entry))
  if (logStartOffset > segment.baseOffset) reason ??= yield* checkEntry(segment, logStartOffset, null)
  if (reason !== null) yield* repairSegment(local, segment, reason)
}

function* findInSegment(
  local: RepairedLog,
  segment: Segment,
  { timestamp, entryTimestamp, logStartOffset, isWanted }: Sought,
): Coroutine<Found> {
  // The file of one that waits for the pool is not there yet, and must not be before the one in front is whole.
  if (segment.writtenSize === 0) return null
  yield* loadCheckedMaxTimestamp(local, segment)
  if (segment.maxTimestamp < timestamp) return null
  yield* segment.indexes.time.load('all')
  yield* checkStart(local, segment, entryTimestamp, logStartOffset)
  yield* segment.indexes.time.load('all')
  const from = Math.max(segment.indexes.time.lookup(entryTimestamp), logStartOffset)
  yield* segment.indexes.offset.load('all')
  const scanner = new SegmentScanner(segment.file(), segment.positionFor(from), segment.writtenSize, true)
  let disappointments = 0
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      const { lastOffset, maxTimestamp } = scanner
      if (maxTimestamp < timestamp || lastOffset < logStartOffset || isEmpty(scanner)) continue
      const isBelieved = disappointments === MAX_DISAPPOINTMENTS && isWanted(lastOffset, maxTimestamp)
      const record = isBelieved
        ? { offset: lastOffset, timestamp: maxTimestamp }
        : findRecord(scanner.bytes, scanner.view, scanner.at, isWanted)
      if (record === null) {
        disappointments = Math.min(disappointments + 1, MAX_DISAPPOINTMENTS)
        continue
      }
      const leaderEpoch = scanner.magic === 2 ? batchLeaderEpoch(scanner.view, scanner.at) : -1
      return { ...record, leaderEpoch }
    }
    if (scanner.fault === null) return null
    // The record may lie in the damage or behind it, so an offset from the next segment would skip records.
    const reason = `a batch is damaged (${scanner.fault})`
    if (segment.damage.length === 0) yield* repairSegment(local, segment, reason)
    throw new DiskError('missing', segment.path(LOG_SUFFIX), `${reason} at position ${scanner.position}`)
  } finally {
    scanner.close()
  }
}

/** Compaction has left its header, with the time of what it had. */
const isEmpty = ({ magic, view, at }: SegmentScanner): boolean => magic === 2 && batchRecordCount(view, at) === 0
