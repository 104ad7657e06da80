// Encodes an outcome's records for the coordinator's log: as one batch or, if they need not be atomic, as several that
// each fit the log's size limit.

import type { Host } from '../../../host/host.ts'
import { BatchBuilder, type BatchOptions, type RecordInput } from '../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import type { Codec } from '../../../protocol/records/layout.ts'
import type { Outcome, RecordFormat, TransactionEnd } from './state-machine.ts'

export interface OutcomeBatch<R> {
  readonly batch: Uint8Array
  readonly records: readonly R[]
}

export interface BatchDependencies<R> {
  readonly host: Host
  readonly format: RecordFormat<R>
  readonly compression: () => Codec
}

/** Each record repeats its group's id, so a small request can make for gigabytes. No codec would shrink this enough. */
const MAX_UNCOMPRESSED_SIZE = 32 * 1024 * 1024

/** Returns null if the records must be one batch, and are far too large for that. */
export function outcomeBatches<R>(
  { host, format, compression }: BatchDependencies<R>,
  outcome: Outcome<R>,
  maxBatchSize: number,
): OutcomeBatch<R>[] | null {
  const timestamp = host.clock.now()
  const { marker, records, producer } = outcome
  if (marker !== undefined) return [{ batch: markerBatch(marker, timestamp), records: [] }]
  const transactional = producer !== undefined
  const options = {
    timestamp,
    baseSequence: format.baseSequence,
    compression: compression(),
    ...producer,
    transactional,
  }
  if (outcome.inPieces) return pieces(outcome, format, options, maxBatchSize)
  const builder = new BatchBuilder(options)
  for (const record of records) {
    builder.append(format.encode(record))
    if (builder.size > Math.max(maxBatchSize, MAX_UNCOMPRESSED_SIZE)) return null
  }
  return [{ batch: builder.build(), records }]
}

function pieces<R>(
  { records, beginsPiece }: Outcome<R>,
  format: RecordFormat<R>,
  options: BatchOptions,
  maxBatchSize: number,
): OutcomeBatch<R>[] {
  const batches: OutcomeBatch<R>[] = []
  let builder = new BatchBuilder(options)
  /** The first record of the current batch. */
  let first = 0
  for (let index = 0; index < records.length;) {
    const unit: RecordInput[] = []
    let size = 0
    do {
      const input = format.encode(records[index++]!)
      unit.push(input)
      size += builder.sizeOf(input) + OFFSET_GROWTH
    } while (index < records.length && beginsPiece?.(records[index]!) === false)
    if (builder.count > 0 && builder.size + size > maxBatchSize) {
      batches.push({ batch: builder.build(), records: records.slice(first, index - unit.length) })
      builder = new BatchBuilder(options)
      first = index - unit.length
    }
    for (const input of unit) builder.append(input)
  }
  batches.push({ batch: builder.build(), records: records.slice(first) })
  return batches
}

/** An atomic group is measured before it is added, and its offset deltas may then take one more byte each. */
const OFFSET_GROWTH = 1

function markerBatch(
  { producerId, producerEpoch, committed, coordinatorEpoch }: TransactionEnd,
  timestamp: number,
): Uint8Array {
  return buildEndTransactionBatch(
    { producerId, producerEpoch, timestamp },
    committed ? 'commit' : 'abort',
    coordinatorEpoch,
  )
}
