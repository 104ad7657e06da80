// Turns one partition of a Fetch response into records: verifies checksums, decompresses, and drops control batches and
// the records of aborted transactions.

import * as batch from '../../protocol/records/batch.ts'
import type { NextTurn } from '../../protocol/records/compression.ts'
import { controlTypeOf } from '../../protocol/records/control.ts'
import { type BatchCursor, cursorOver } from '../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../protocol/records/errors.ts'
import { listHeaders, memorySizeOf } from '../../protocol/records/headers.ts'
import * as at from '../../protocol/records/layout.ts'
import { readBatch, recordEnd } from '../../protocol/records/record.ts'
import type { TopicPartition } from '../partitions.ts'
import { type ConsumedRecord, headerOf, type RecordHeader } from './record.ts'
import { type RecordPiece, recordsIfSmall, recordsInPieces } from './record-pieces.ts'

export interface FetchedPartition {
  readonly records: Uint8Array | null
  readonly abortedTransactions: readonly { readonly producerId: bigint; readonly firstOffset: bigint }[] | null
}

/** Consecutive records of one partition; possibly none, where offsets hold nothing for consumers. */
export interface RecordChunk {
  readonly partition: number
  readonly records: readonly ConsumedRecord[]
  /** Where reading continues. */
  readonly nextOffset: bigint
}

/** A small compressed batch can hold millions of records, so they become objects a chunk at a time. */
const MAX_CHUNK_RECORDS = 2000
const MAX_CHUNK_SIZE = 1024 * 1024
const NO_HEADERS: readonly RecordHeader[] = []

/** The records from `offset` up to `endOffset`. Throws CorruptBatch, after yielding the batches before the bad one. */
export async function* decodeChunks(
  place: TopicPartition,
  fetched: FetchedPartition,
  offset: bigint,
  endOffset: bigint | null,
  nextTurn: NextTurn,
): AsyncGenerator<RecordChunk> {
  const { partition } = place
  const bytes = fetched.records ?? new Uint8Array(0)
  const cursor = cursorOver(bytes)
  const isHidden = hiddenBatches(fetched)
  let records: ConsumedRecord[] = []
  let size = 0
  let nextOffset = offset
  /** Returns false at `endOffset`, so that the rest of a large batch is not read. */
  function* fullChunks(decoded: Iterable<ConsumedRecord>): Generator<RecordChunk, boolean> {
    for (const record of decoded) {
      if (endOffset !== null && record.offset >= endOffset) return false
      if (record.offset < nextOffset) continue
      records.push(record)
      nextOffset = record.offset + 1n
      size += memorySizeOf(record)
      if (records.length < MAX_CHUNK_RECORDS && size < MAX_CHUNK_SIZE) continue
      yield { partition, records, nextOffset }
      records = []
      size = 0
    }
    return nextOffset !== endOffset
  }
  try {
    while (nextOffset !== endOffset && cursor.next()) {
      if (!cursor.verifyCrc()) throw new CorruptBatch('the checksum does not match')
      if (!isHidden(cursor)) {
        const small = recordsOfSmall(place, cursor, nextOffset)
        if (small !== null) for (const chunk of fullChunks(small)) yield chunk
        else {
          for await (const piece of recordsInPieces(cursor, nextTurn)) {
            if (!(yield* fullChunks(recordsOf(place, cursor, piece, nextOffset)))) break
          }
        }
      }
      const after = BigInt(cursor.lastOffset) + 1n
      if (after > nextOffset) nextOffset = endOffset !== null && after > endOffset ? endOffset : after
    }
    // A response may end in the middle of a batch, which the next fetch gets whole.
    if (cursor.fault !== null && cursor.fault !== 'truncated') throw new CorruptBatch(`bad batch ${cursor.fault}`)
  } catch (error) {
    yield { partition, records, nextOffset }
    throw error
  }
  if (nextOffset > offset) yield { partition, records, nextOffset }
}

/** The function must see each batch, in order: an aborted transaction lasts from its first offset to its marker. */
export function hiddenBatches({ abortedTransactions }: FetchedPartition): (cursor: BatchCursor) => boolean {
  const upcoming = (abortedTransactions ?? []).toSorted((a, b) => Number(b.firstOffset - a.firstOffset))
  const aborting = new Set<bigint>()
  return ({ bytes, view, position, lastOffset }) => {
    const isControl = batch.isControl(view, position)
    if (!batch.isTransactional(view, position)) return isControl
    while (upcoming.length > 0 && upcoming.at(-1)!.firstOffset <= lastOffset) aborting.add(upcoming.pop()!.producerId)
    const producerId = batch.batchProducerId(view, position)
    if (!isControl) return aborting.has(producerId)
    if (controlTypeOf(readBatch(bytes, view, position)[0]?.key ?? null) === 'abort') aborting.delete(producerId)
    return true
  }
}

/** null for a batch that has to be decompressed in pieces. */
function recordsOfSmall(place: TopicPartition, cursor: BatchCursor, from: bigint): Iterable<ConsumedRecord> | null {
  const { bytes, view, position, magic } = cursor
  if (magic < 2) {
    return readBatch(bytes, view, position).map(({ offset, timestamp, key, value }) => {
      return { ...place, offset: BigInt(offset), timestamp: BigInt(timestamp), key, value, headers: NO_HEADERS }
    })
  }
  const piece = recordsIfSmall(cursor)
  return piece && recordsOf(place, cursor, piece, from)
}

/** Unlike the broker's `readBatch`, this keeps 64-bit timestamps and the bytes of header keys exact. */
function* recordsOf(
  { topic, partition }: TopicPartition,
  { view, position }: BatchCursor,
  { reader, count }: RecordPiece,
  from: bigint,
): Generator<ConsumedRecord> {
  const baseOffset = view.getBigInt64(position + at.BASE_OFFSET)
  const baseTimestamp = view.getBigInt64(position + at.BASE_TIMESTAMP)
  const appendTime = batch.isLogAppendTime(view, position) ? view.getBigInt64(position + at.MAX_TIMESTAMP) : null
  const firstDelta = Number(from - baseOffset)
  for (let left = count; left > 0; left--) {
    const end = recordEnd(reader)
    const timestampAt = ++reader.position // attributes: unused
    reader.varlong()
    if (reader.varint() < firstDelta) {
      reader.position = end
      continue
    }
    reader.position = timestampAt
    const createTime = BigInt.asIntN(64, baseTimestamp + reader.exactVarlong())
    const offset = baseOffset + BigInt(reader.varint())
    const key = reader.nullableBytes()
    const value = reader.nullableBytes()
    const headersAt = reader.position
    const { listed: headers, isComplete } = listHeaders(reader, headerOf)
    if (reader.position !== end) throw new CorruptBatch('a record whose length does not match its fields')
    const record = { topic, partition, offset, timestamp: appendTime ?? createTime, key, value, headers }
    yield isComplete ? record : { ...record, encodedHeaders: reader.bytes.subarray(headersAt, end) }
  }
}
