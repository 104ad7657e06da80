// Reads a partition of either cluster, as a consumer does.

import { strict as assert } from 'node:assert'
import { checked } from '../../../client/errors.ts'
import type { TopicPartition } from '../../../client/partitions.ts'
import { batchProducerId, isControl, isEmptyBatch, viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor, eachBatch } from '../../../protocol/records/cursor.ts'
import { readBatch } from '../../../protocol/records/record.ts'
import { committedBatches } from '../cluster/compacted-log.ts'
import { fetchedRecords } from '../fetched.ts'
import type { Session } from './clients.ts'
import { nameOf, retryUnless } from './world.ts'

const EARLIEST = -2n

export interface ReadRecord {
  readonly offset: number
  /** It is null for a transaction's marker. */
  readonly id: string | null
  readonly key: string | null
  readonly value: string | null
  readonly timestamp: number
  readonly producerId: bigint
  /** A `read_committed` consumer gets it. Only a reading at that level can tell. */
  readonly isCommitted: boolean
}

export interface Reading {
  readonly startOffset: number
  readonly endOffset: number
  readonly records: readonly ReadRecord[]
}

const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString('latin1')

/** Reads up to the high watermark, as a step of the session. At `read_committed`, an open transaction fails it. */
export async function readFrom(
  session: Session,
  place: TopicPartition,
  fromOffset: number,
  level: 'read_committed' | 'read_uncommitted',
): Promise<Reading> {
  const { topic, partition } = place
  const asked = [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: EARLIEST }] }]
  const listed = await session.send('ListOffsets', 5, { replicaId: -1, topics: asked })
  const startOffset = Number(checked(listed.topics[0]!.partitions[0]!, nameOf(place)).offset)
  const records: ReadRecord[] = []
  const isolationLevel = Number(level === 'read_committed')
  for (let offset = Math.max(startOffset, fromOffset); ;) {
    const topics = [{ topic, partitions: [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 20 }] }]
    const response = await session.send('Fetch', 11, { maxWaitMs: 100, minBytes: 1, isolationLevel, topics })
    const fetched = checked(response.responses[0]!.partitions[0]!, nameOf(place))
    const { lastStableOffset, highWatermark } = fetched
    const isOpen = level === 'read_committed' && lastStableOffset < highWatermark
    retryUnless(!isOpen, `${nameOf(place)} has an open transaction at ${lastStableOffset}`)
    checkNoFillers(place, fetched.records ?? new Uint8Array(), Number(highWatermark))
    const { batches, nextOffset } = committedBatches(fetched)
    const committed = new Set(batches.flatMap((batch) => fetchedRecords(batch).map((record) => record.offset)))
    records.push(...recordsOf(fetched.records ?? new Uint8Array(), committed).filter((one) => one.offset >= offset))
    offset = Math.max(offset, nextOffset)
    if (offset >= highWatermark) return { startOffset, endOffset: offset, records }
  }
}

/** Every batch of the run's producers has a timestamp, and keeps it when compaction empties it. */
function checkNoFillers(place: TopicPartition, bytes: Uint8Array, endOffset: number): void {
  for (const { view, position, baseOffset, lastOffset, maxTimestamp } of eachBatch([bytes])) {
    const isFiller = isEmptyBatch(view, position) && maxTimestamp < 0
    const what = `a consumer of ${nameOf(place)} gets the filler ${baseOffset}–${lastOffset}`
    assert.ok(!isFiller || lastOffset + 1 === endOffset, `${what}, although the log ends at ${endOffset}`)
  }
}

function recordsOf(bytes: Uint8Array, committed: ReadonlySet<number>): ReadRecord[] {
  const view = viewOf(bytes)
  const cursor = new BatchCursor()
  const records: ReadRecord[] = []
  cursor.reset(bytes, view, 0, bytes.length)
  while (cursor.next()) {
    const producerId = batchProducerId(view, cursor.position)
    for (const { offset, timestamp, key, value, headers } of readBatch(bytes, view, cursor.position)) {
      const id = isControl(view, cursor.position) ? null : textOf(headers[0]!.value)
      const isCommitted = committed.has(offset)
      records.push({ offset, id, key: textOf(key), value: textOf(value), timestamp, producerId, isCommitted })
    }
  }
  return records
}
