// Finding offsets by timestamp: the time index leads to a batch, and the batch's records to the offset. If timestamps
// do not increase, a search may read a whole segment, so searches are coroutines; they restart when their segment is
// deleted or replaced. A batch that cannot be decoded is skipped. Source: LogSegment.findOffsetByTimestamp,
// FileRecords.searchForTimestamp.

import { DiskError } from '../../../host/disk.ts'
import { CANCELLED, type Coroutine } from '../../../host/scheduling/coroutines.ts'
import { batchLeaderEpoch, isEmptyBatch } from '../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { findRecord } from '../../../protocol/records/record.ts'
import { LOG_SUFFIX } from '../../file-names.ts'
import { inClear, KeyUnavailable, type LogCipher } from '../../log-cipher.ts'
import { checkEntry } from '../../segment/index-checks.ts'
import type { Segment } from '../../segment/segment.ts'
import { latestBatch, SegmentScanner } from '../../segment/segment-scanner.ts'
import { summaryOf } from '../../segment/segment-summary.ts'
import { visit } from '../../segment/segment-visit.ts'
import { NO_TIMESTAMP } from '../../segment/time-index.ts'
import { loadCheckedMaxTimestamp, type RepairedLog, repairSegment } from '../repair/segment-repair.ts'

export interface OffsetAndTimestamp {
  readonly offset: number
  readonly timestamp: number
  /** -1 for messages of magic 0 and 1. */
  readonly leaderEpoch: number
}

/**
 * The limit of batches that lack the timestamp their header claims. Only a faulty producer makes them; Kafka computes
 * that timestamp itself. Beyond the limit the header is trusted, or a search could decompress a whole log.
 */
const MAX_FALSE_HEADERS = 8

type IsWanted = (offset: number, timestamp: number) => boolean
type Found = OffsetAndTimestamp | null
type Attempt = Coroutine<Found | typeof CANCELLED>

interface Sought {
  /** Batches with a lower max timestamp are skipped. */
  readonly timestamp: number
  /** The search starts at the time index entry for this timestamp. */
  readonly entryTimestamp: number
  readonly logStartOffset: number
  readonly isWanted: IsWanted
  readonly cipher: LogCipher | null
}

export interface SearchedLog {
  readonly directory: string
  readonly segments: readonly Segment[]
  readonly logStartOffset: number
  readonly cipher: LogCipher | null
}

/** The first record with this timestamp or a later one. Throws KeyUnavailable; DiskError, also if the log closes. */
export function findByTimestamp(log: SearchedLog, local: RepairedLog, timestamp: number): Coroutine<Found> {
  return search(log, function* (segments, logStartOffset): Attempt {
    const isWanted: IsWanted = (offset, time) => time >= timestamp && offset >= logStartOffset
    for (let index = 0; index < segments.length; index = summaryOf(segments).nextReaching(index, timestamp)) {
      const segment = segments[index]!
      const found = yield* visit(
        segment,
        findInSegment(local, segment, {
          timestamp,
          entryTimestamp: timestamp,
          logStartOffset,
          isWanted,
          cipher: log.cipher,
        }),
      )
      if (found !== null)
        return found === CANCELLED ? found : unlessBehindDamage(segments, index, found, logStartOffset)
      summaryOf(segments).noteMaxTimestamp(index)
    }
    return null
  })
}

/** The wanted record may be among the lost ones just before, so returning this one would skip them. */
function unlessBehindDamage(segments: readonly Segment[], index: number, found: OffsetAndTimestamp, start: number) {
  const before = segments[index - 1]
  const damage = before?.damage.at(-1)
  if (before === undefined || damage?.nextOffset !== found.offset || found.offset <= start) return found
  throw new DiskError('missing', before.path(LOG_SUFFIX), `${damage.reason} at position ${damage.position}`)
}

/** The first record with the highest timestamp below `endOffset`, which must be written. Throws as findByTimestamp. */
export function findMaxTimestamp(log: SearchedLog, local: RepairedLog, endOffset: number): Coroutine<Found> {
  return search(log, function* (segments, logStartOffset): Attempt {
    let latest: Segment | null = null
    let timestamp = NO_TIMESTAMP
    const next = (index: number) => summaryOf(segments).nextLatest(index, logStartOffset, endOffset)
    for (let index = 0; index < segments.length; index = next(index)) {
      const segment = segments[index]!
      const maxTimestamp = yield* visit(segment, maxTimestampBetween(log, local, segment, logStartOffset, endOffset))
      if (maxTimestamp === CANCELLED) return CANCELLED
      summaryOf(segments).noteMaxTimestamp(index)
      if (maxTimestamp <= timestamp) continue
      latest = segment
      timestamp = maxTimestamp
    }
    if (latest === null) return null
    const isWanted: IsWanted = (offset, time) => time === timestamp && offset >= logStartOffset
    // The batch with that timestamp comes after the index entries below it.
    const sought = { timestamp, entryTimestamp: timestamp - 1, logStartOffset, isWanted, cipher: log.cipher }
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

/** The max timestamp of the records in [from, to). The segment's own may belong to a deleted or a newer record. */
function* maxTimestampBetween(
  log: SearchedLog,
  local: RepairedLog,
  segment: Segment,
  from: number,
  to: number,
): Coroutine<number> {
  const { baseOffset, indexes } = segment
  if (segment.writtenSize === 0 || Math.max(baseOffset, from) >= to) return NO_TIMESTAMP
  yield* loadCheckedMaxTimestamp(local, segment)
  const [timestamp, next] =
    baseOffset < from
      ? yield* maxTimestampOfFirst(log.cipher, segment, from)
      : [NO_TIMESTAMP, { offset: baseOffset, position: 0 }]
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

/** The max timestamp of the batch that holds `offset`, possibly in its middle, and the position of the next batch. */
function* maxTimestampOfFirst(cipher: LogCipher | null, segment: Segment, offset: number) {
  yield* segment.indexes.offset.load('all')
  const scanner = new SegmentScanner(segment.file(), segment.positionFor(offset), segment.writtenSize, true)
  let latest = NO_TIMESTAMP
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      if (scanner.lastOffset < offset) continue
      findInBatch(cipher, scanner, (found, timestamp) => {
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
  { timestamp, entryTimestamp, logStartOffset, isWanted, cipher }: Sought,
): Coroutine<Found> {
  // A segment that waits for the thread pool has no file yet, and must not get one before its predecessor is complete.
  if (segment.writtenSize === 0) return null
  yield* loadCheckedMaxTimestamp(local, segment)
  if (segment.maxTimestamp < timestamp) return null
  yield* segment.indexes.time.load('all')
  yield* checkStart(local, segment, entryTimestamp, logStartOffset)
  yield* segment.indexes.time.load('all')
  const from = Math.max(segment.indexes.time.lookup(entryTimestamp), logStartOffset)
  yield* segment.indexes.offset.load('all')
  const scanner = new SegmentScanner(segment.file(), segment.positionFor(from), segment.writtenSize, true)
  let falseHeaders = 0
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      const { lastOffset, maxTimestamp } = scanner
      if (maxTimestamp < timestamp || lastOffset < logStartOffset || isEmptyBatch(scanner.view, scanner.at)) continue
      const isBelieved = falseHeaders === MAX_FALSE_HEADERS && isWanted(lastOffset, maxTimestamp)
      const record = isBelieved
        ? { offset: lastOffset, timestamp: maxTimestamp }
        : findInBatch(cipher, scanner, isWanted)
      if (record === null) {
        falseHeaders = Math.min(falseHeaders + 1, MAX_FALSE_HEADERS)
        continue
      }
      return { ...record, leaderEpoch: batchLeaderEpoch(scanner.view, scanner.at) }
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

function findInBatch(cipher: LogCipher | null, scanner: SegmentScanner, isWanted: IsWanted) {
  try {
    const { bytes, view, position } = inClear(cipher, {
      bytes: scanner.bytes,
      view: scanner.view,
      position: scanner.at,
    })
    return findRecord(bytes, view, position, isWanted)
  } catch (error) {
    // Skipping the batch would return a later offset as if it were the first.
    throw error instanceof CorruptBatch ? new KeyUnavailable(error.reason) : error
  }
}
