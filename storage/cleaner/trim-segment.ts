// Replaces a log's first segment by one that begins at the log start offset, so that deleted records leave the disk.
//
//   000.log   │ 0–479 deleted │ 480–519 │ 520–899 │         the log starts at 500
//   500.log                     │500–519│ 520–899 │         with 500.snapshot, the producers of what is left out
//
// The result is what a roll at that offset and retention would have left, so the log gets no gap. A crash in the swap
// may leave both segments. The old one then lies below the checkpointed log start offset, and any broker deletes it.

import { awaitIo } from '../../host/disk.ts'
import * as batch from '../../protocol/records/batch.ts'
import { batchFrom } from '../../protocol/records/filter.ts'
import { NO_LEADER_EPOCH } from '../../protocol/records/layout.ts'
import { LOG_SUFFIX } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import { type BatchAt, inClear, sealedCopy, whenKeysLoaded } from '../log-cipher.ts'
import { firstOffsetOf } from '../segment/batch-checks.ts'
import type { Segment } from '../segment/segment.ts'
import { StorageFault } from '../storage-fault.ts'
import { checkSegment } from './checked-cleaning.ts'
import { codecToSpare, hasRecords, underCodec } from './long-codecs.ts'
import { CleaningAborted, type Pace } from './pace.ts'
import { SegmentReader } from './segment-reader.ts'
import { removeCleaned, swapIn } from './segment-swap.ts'

const READ_SIZE = 256 * 1024

/** Where a segment can begin. Both are the log start offset, unless that lies in a batch which cannot be split. */
interface Boundary {
  readonly baseOffset: number
  readonly endOffset: number
}

/**
 * Run it within `exclusively`, once the checkpoints have `startOffset` and a recovery point beyond the segment.
 * Throws CleaningAborted, DiskError, StorageFault, and the errors of keys and codecs.
 */
export async function trimSegment(log: Log, old: Segment, startOffset: number, pace: Pace): Promise<Boundary> {
  const { integrity } = log
  const reader = new SegmentReader(pace, READ_SIZE)
  const position = await soundPosition(log, old, startOffset, pace)
  const boundary = await boundaryAt(reader, old, position, startOffset)
  const { baseOffset } = boundary
  if (baseOffset <= old.baseOffset) return boundary
  if (!(await pace.run(integrity.snapshotWithin(old, baseOffset)))) throw new CleaningAborted()
  pace.check()
  const trimmed = integrity.newReplacement(baseOffset)
  try {
    for (const aborted of old.indexes.transactions.entries) {
      if (aborted.lastOffset >= baseOffset) trimmed.indexes.transactions.append(aborted)
    }
    await reader.read(old, position, () => copyPiece(log, reader, trimmed, pace))
    trimmed.untimedMs = old.untimedMs
    trimmed.appendedMs = old.appendedMs
    pace.check()
    await swapIn(integrity.environment, log, trimmed, [old], 0)
  } catch (error) {
    if (!trimmed.isReleased && !log.segments.includes(trimmed)) removeCleaned(integrity.environment, trimmed)
    throw error
  }
  if (!log.isEnding) log.producers.deletedBelow(log.segments[0]!.baseOffset)
  return boundary
}

/**
 * A position at or before the batch of `offset` that no damage follows. Reads trust a segment that this process has
 * written, so the old one and its indexes are verified first.
 */
async function soundPosition(log: Log, segment: Segment, offset: number, pace: Pace): Promise<number> {
  if (segment.damage.length === 0) await checkSegment(log, segment, pace, () => {})
  if (segment.isReleased) throw new CleaningAborted()
  const damage = segment.damage.at(-1)
  if (damage !== undefined && damage.nextOffset > offset) {
    throw new StorageFault(segment.path(LOG_SUFFIX), `must be repaired first: ${damage.reason}`)
  }
  return Math.max(segment.positionFor(offset), damage?.endPosition ?? 0)
}

/** Replicas compare a batch that has no leader epoch by its checksum, so such a batch is never split. */
async function boundaryAt(reader: SegmentReader, segment: Segment, position: number, offset: number) {
  const { cursor } = reader
  let boundary: Boundary = { baseOffset: offset, endOffset: offset }
  await reader.read(segment, position, async () => {
    while (cursor.next()) {
      if (cursor.lastOffset < offset) continue
      const hasEpoch = batch.batchLeaderEpoch(cursor.view, cursor.position) !== NO_LEADER_EPOCH
      const baseOffset = hasEpoch ? offset : firstOffsetOf(cursor)
      if (baseOffset < offset) boundary = { baseOffset, endOffset: cursor.lastOffset + 1 }
      return false
    }
    return true
  })
  return boundary
}

async function copyPiece(log: Log, { cursor }: SegmentReader, trimmed: Segment, pace: Pace): Promise<boolean> {
  const { baseOffset } = trimmed
  while (cursor.next()) {
    if (pace.isOver) await pace.pause()
    const { bytes, view, position, size, lastOffset } = cursor
    if (lastOffset < baseOffset) continue
    if (!cursor.verifyCrc()) throw new StorageFault(log.directory, `has a wrong checksum at offset ${lastOffset}`)
    const isSplit = (batch.statedBaseOffset(view, position) ?? baseOffset) < baseOffset
    const kept = isSplit ? await split(log, cursor, baseOffset) : bytes.subarray(position, position + size)
    if (isSplit) pace.resumed()
    const maxTimestamp = isSplit ? batch.batchMaxTimestamp(batch.viewOf(kept), 0) : cursor.maxTimestamp
    trimmed.append(kept)
    trimmed.note(trimmed.size - kept.length, kept.length, lastOffset, maxTimestamp, log.config.indexIntervalBytes)
  }
  const size = trimmed.unwrittenSize
  if (size === 0) return true
  await awaitIo((done) => trimmed.startWriting(done))
  trimmed.keepWritten()
  await pace.throttle(size)
  pace.resumed()
  return true
}

/** As `batchFrom`, for a batch that may be sealed, or too large to be recompressed on the event loop. */
async function split(log: Log, stored: BatchAt, offset: number): Promise<Uint8Array> {
  const { host } = log.integrity.environment
  await whenKeysLoaded(log)
  const clear = inClear(log.cipher, stored)
  const codec = codecToSpare(clear)
  const plain = codec === null ? clear : await underCodec(host, clear, 'none')
  const rest = batchFrom(plain.bytes, plain.view, plain.position, offset)
  if (!hasRecords(rest)) return rest
  const rewritten = { bytes: rest, view: batch.viewOf(rest), position: 0 }
  const { bytes } = codec === null ? rewritten : await underCodec(host, rewritten, codec)
  return clear === stored ? bytes : sealedCopy(log.cipher, bytes)
}
