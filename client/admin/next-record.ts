// What a consumer would get next from an offset. A lag does not tell, because it also counts transaction markers,
// aborted and uncommitted records, and the offsets whose records were compacted or deleted.

import { ErrorCode } from '../../protocol/error-codes.ts'
import * as batch from '../../protocol/records/batch.ts'
import { type BatchCursor, cursorOver } from '../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../protocol/records/errors.ts'
import * as layout from '../../protocol/records/layout.ts'
import { ClientError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { TopicPartition } from '../partitions.ts'
import { decodeChunks, hiddenBatches } from '../records/decode.ts'
import { listOffsets } from './offsets.ts'

export interface NextRecord {
  /** `uncommitted`: the record begins an open transaction. `unknown`: the search has failed or used up its requests. */
  readonly kind: 'readable' | 'uncommitted' | 'none' | 'unknown'
  /** Nothing before this offset can be read, so a later search can begin here. */
  readonly offset: bigint
  /** Both are those of the record's batch, if that has them. */
  readonly timestamp?: number | undefined
  readonly producerId?: bigint
}

/** Whether the batch has a record for the reader at or after the offset. */
export type BatchTest = (batch: BatchCursor, offset: bigint) => boolean

/** The sizes of one search's requests. A broker returns the first batch whole, and that one usually decides. */
const FETCH_SIZES = [1, 1, 1 << 16, 1 << 20, 1 << 20, 1 << 20, 1 << 20]
/** The last version that names topics. */
const FETCH_OPTIONS = { maxVersion: 12, timeoutMs: 5000 }

/** It needs permission to read the topic. */
export async function nextRecord(
  client: KafkaClient,
  leader: number,
  place: TopicPartition,
  from: bigint,
  isWanted: BatchTest = () => true,
): Promise<NextRecord> {
  let offset = from
  const fetch = async (maxBytes: number, isolationLevel: 0 | 1) => {
    const partitions = [{ partition: place.partition, fetchOffset: offset, partitionMaxBytes: maxBytes }]
    const request = {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes,
      isolationLevel,
      topics: [{ topic: place.topic, partitions }],
    }
    return (await client.toBroker(leader, 'Fetch', request, FETCH_OPTIONS)).responses[0]?.partitions[0]
  }
  try {
    for (const size of FETCH_SIZES) {
      const before = offset
      let data = await fetch(size, 1)
      if (data?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
        const start = (await listOffsets(client, [place], 'earliest', { retryForMs: 0 }))[0]?.offset ?? -1n
        if (start <= offset) break
        offset = start
        continue
      }
      if (data?.errorCode !== ErrorCode.NONE) break
      const { lastStableOffset, highWatermark } = data
      // Only a consumer that reads uncommitted records gets beyond the last stable offset, and it is not held back.
      const kind = offset === lastStableOffset ? 'uncommitted' : 'readable'
      if (offset >= lastStableOffset && offset < highWatermark) data = (await fetch(size, 0)) ?? data
      const bytes = data.records ?? new Uint8Array()
      const cursor = cursorOver(bytes)
      for (const isHidden = hiddenBatches(data); cursor.next();) {
        if (cursor.magic < 2) return { kind, offset }
        if (!isHidden(cursor) && (await hasRecordFrom(client, place, cursor, offset)) && isWanted(cursor, offset)) {
          const producerId = batch.batchProducerId(cursor.view, cursor.position)
          return { kind, offset, timestamp: timestampOf(cursor), producerId }
        }
        if (cursor.lastOffset >= offset) offset = BigInt(cursor.lastOffset) + 1n
      }
      if (offset >= highWatermark) return { kind: 'none', offset }
      if (offset === before) break
    }
  } catch (error) {
    if (!(error instanceof CorruptBatch || (error instanceof ClientError && error.isConnectionLoss))) throw error
  }
  return { kind: 'unknown', offset }
}

/** Only a batch that has lost records to compaction needs to be decoded. */
async function hasRecordFrom(client: KafkaClient, place: TopicPartition, cursor: BatchCursor, offset: bigint) {
  const { bytes, view, position, size, lastOffset } = cursor
  const count = batch.batchRecordCount(view, position)
  if (count === 0 || lastOffset < offset) return false
  if (count > offset - view.getBigInt64(position + layout.BASE_OFFSET)) return true
  const fetched = { records: bytes.subarray(position, position + size), abortedTransactions: null }
  for await (const { records } of decodeChunks(place, fetched, offset, null, () => client.sleep(0))) {
    if (records.length > 0) return true
  }
  return false
}

function timestampOf({ view, position }: BatchCursor): number | undefined {
  const attributes = view.getInt16(position + layout.ATTRIBUTES)
  const hasBase = (attributes & (layout.LOG_APPEND_TIME_FLAG | layout.DELETE_HORIZON_FLAG)) === 0
  const timestamp = Number(view.getBigInt64(position + (hasBase ? layout.BASE_TIMESTAMP : layout.MAX_TIMESTAMP)))
  return timestamp < 0 ? undefined : timestamp
}
