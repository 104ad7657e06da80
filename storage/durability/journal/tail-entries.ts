// Takes a log's journal entries from its tail cache, which has the same bytes as its segments.

import { batchBaseOffset } from '../../../protocol/records/batch.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { RECORDS as BATCH_HEADER_SIZE } from '../../../protocol/records/layout.ts'
import type { Tail } from '../../read/tail-cache.ts'
import { BATCH_END_HEADER_SIZE, ENTRY_HEADER_SIZE } from './journal-layout.ts'
import type { JournalRecord } from './journal-record.ts'

/** The most room that `addFrom` needs beyond the bytes from its position on, and beyond the header of one entry. */
export const SPLIT_OVERHEAD = Math.max(ENTRY_HEADER_SIZE + BATCH_END_HEADER_SIZE, BATCH_HEADER_SIZE)

export interface CachedLog {
  readonly topicId: string | null
  readonly partition: number
  readonly tail: Tail
  readonly writing: { readonly baseOffset: number; readonly writtenSize: number }
  readonly writtenEndOffset: number
}

/** The place from which on a log's written bytes go to the journal, while those before it are fsynced. */
export interface Split {
  /** In the segment being written. */
  readonly position: number
  /** The records below this offset lie entirely before `position`. */
  readonly offset: number
}

/** Adds the whole chunks from `index` on that fit into `room`, at least one. Returns their end offset. */
export function addChunks(record: JournalRecord, log: CachedLog, index: number, room: number): number {
  record.beginEntry(log.topicId!, log.partition, log.tail.baseOffsetAt(index))
  return endWithChunks(record, log, index, room)
}

/**
 * The size of the written chunks from `index` on, or 0 if their offsets have a gap. Recovery distrusts a segment's last
 * batch if it follows a gap, and the journal's batches would then not continue the log.
 */
export function sizeWithoutGap({ tail, writtenEndOffset }: CachedLog, index: number): number {
  let size = 0
  for (let offset = tail.baseOffsetAt(index); offset < writtenEndOffset; index++) {
    const cursor = cursorOver(tail.chunkAt(index)!)
    for (; cursor.next(); offset = cursor.lastOffset + 1)
      if (batchBaseOffset(cursor.view, cursor.position) !== offset) return 0
    size += cursor.position
  }
  return size
}

/**
 * Adds the written bytes from `position` on, which must be cached, and returns the offset of the batch there. That
 * batch is added whole unless its header lies before `position`, because the header is what identifies it in the file.
 */
export function addFrom(record: JournalRecord, log: CachedLog, position: number): number {
  const { tail, writing, topicId, partition } = log
  let index = tail.find(log.writtenEndOffset - 1)
  let chunkPosition = writing.writtenSize - tail.chunkAt(index)!.length
  while (chunkPosition > position) chunkPosition -= tail.chunkAt(--index)!.length
  const cursor = cursorOver(tail.chunkAt(index)!)
  let offset = tail.baseOffsetAt(index)
  while (cursor.next() && chunkPosition + cursor.position + cursor.size <= position) offset = cursor.lastOffset + 1
  const batchPosition = chunkPosition + cursor.position
  const isSplit = position - batchPosition >= BATCH_HEADER_SIZE
  if (isSplit) {
    const end = { offset, segmentOffset: writing.baseOffset, batchPosition, position }
    record.addBatchEnd(topicId!, partition, { ...end, bytes: cursor.batch.subarray(position - batchPosition) })
  }
  const from = isSplit ? cursor.position + cursor.size : cursor.position
  if (chunkPosition + from < writing.writtenSize) {
    record.beginEntry(topicId!, partition, isSplit ? cursor.lastOffset + 1 : offset)
    record.append(cursor.bytes.subarray(from))
    endWithChunks(record, log, index + 1, Number.POSITIVE_INFINITY)
  }
  return offset
}

function endWithChunks(record: JournalRecord, { tail, writtenEndOffset }: CachedLog, index: number, room: number) {
  let chunk = tail.chunkAt(index)
  while (chunk !== undefined && chunk.length <= room && tail.endOffsetAt(index) <= writtenEndOffset) {
    record.append(chunk)
    room -= chunk.length
    chunk = tail.chunkAt(++index)
  }
  record.endEntry()
  return tail.endOffsetAt(index - 1)
}
