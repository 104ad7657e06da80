// Builds the batch of a Produce request from the records that wait for one partition.

import { computeCrc, viewOf } from '../../protocol/records/batch.ts'
import { BatchBuilder, type BatchOptions } from '../../protocol/records/builder.ts'
import * as at from '../../protocol/records/layout.ts'

export interface RecordToEncode {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly encodedHeaders: Uint8Array
  readonly timestamp: bigint
}

/** The builder takes timestamps as numbers, so it is given their differences from the first, which must be exact. */
const MAX_TIMESTAMP_DELTA = 2 ** 50

/** Takes the first record, and as many more as fit in `maxSize` before compression and in `maxCount`. */
export function encodeBatch(
  records: readonly RecordToEncode[],
  { maxSize, maxCount }: { readonly maxSize: number; readonly maxCount: number },
  options: BatchOptions,
): { readonly bytes: Uint8Array; readonly count: number } {
  const builder = new BatchBuilder(options)
  const baseTimestamp = records[0]!.timestamp
  let maxTimestamp = baseTimestamp
  for (const { key, value, encodedHeaders, timestamp } of records) {
    const input = { key, value, encodedHeaders, timestamp: Number(timestamp - baseTimestamp) }
    if (builder.count === maxCount || Math.abs(input.timestamp) > MAX_TIMESTAMP_DELTA) break
    if (builder.count > 0 && builder.size + builder.sizeOf(input) > maxSize) break
    builder.append(input)
    if (timestamp > maxTimestamp) maxTimestamp = timestamp
  }
  const bytes = builder.build()
  const view = viewOf(bytes)
  view.setBigInt64(at.BASE_TIMESTAMP, baseTimestamp)
  view.setBigInt64(at.MAX_TIMESTAMP, maxTimestamp)
  view.setUint32(at.CRC, computeCrc(bytes, view, 0))
  return { bytes, count: builder.count }
}
