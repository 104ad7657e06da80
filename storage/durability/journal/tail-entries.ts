// Takes a log's journal entries from its tail cache, which has the same bytes as its segments.

import { cursorOver } from '../../../protocol/records/cursor.ts'
import type { Tail } from '../../read/tail-cache.ts'
import type { JournalRecord } from './journal-record.ts'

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
 * Adds the written bytes from `position` on, which must be cached and must fit into two entries of the record. Returns
 * the offset of the batch that holds that position.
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
  const bytes = cursor.batch.subarray(position - batchPosition)
  record.addBatchEnd(topicId!, partition, { offset, segmentOffset: writing.baseOffset, batchPosition, position, bytes })
  if (position + bytes.length < writing.writtenSize) {
    record.beginEntry(topicId!, partition, cursor.lastOffset + 1)
    record.append(cursor.bytes.subarray(cursor.position + cursor.size))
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
