// Turns a range that was truncated from a log into records. It has no transaction index, so a transaction counts as
// committed only if its commit marker follows with no damage in between, because damage may hide an abort marker.
// A range with transactions is read twice, which avoids holding their records in memory.

import {
  batchProducerId,
  batchRecordCount,
  isControl,
  isTransactional,
  statedBaseOffset,
  viewOf,
} from '../../protocol/records/batch.ts'
import type { NextTurn } from '../../protocol/records/compression.ts'
import { controlTypeOf } from '../../protocol/records/control.ts'
import { cursorOver } from '../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../protocol/records/errors.ts'
import { readBatch } from '../../protocol/records/record.ts'
import { invalidArgument } from '../errors.ts'
import type { TopicPartition } from '../partitions.ts'
import { decodeChunks } from './decode.ts'
import type { ConsumedRecord } from './record.ts'

export interface LogPiece {
  /** Whole batches with verified checksums. */
  readonly batches: Uint8Array
  /** The number of damaged bytes behind them. */
  readonly damagedSize: number
}

export interface SetAsideLog extends TopicPartition {
  readonly fromOffset: number
  /** A gap in the offsets may then hide a marker too. Otherwise it comes from compaction, which keeps those needed. */
  readonly mayLackSegments: boolean
  /** Each call reads from the beginning. */
  readonly read: () => AsyncIterable<LogPiece>
}

export type SetAsideLogEvent =
  | { readonly kind: 'records'; readonly records: readonly ConsumedRecord[] }
  /** Records that are left out. `undecided`: the range does not show how their transaction ended. */
  | { readonly kind: Outcome; readonly count: number }
  /** `offset` follows the last record that could be read. */
  | { readonly kind: 'damage'; readonly offset: bigint; readonly size: number }

type Outcome = 'aborted' | 'undecided'

/** Bounds the memory of the first reading to about 100 MB. */
const MAX_UNCOMMITTED_TRANSACTIONS = 1_000_000
const LOWEST_OFFSET = -(2n ** 63n)

export async function* readSetAsideLog(
  log: SetAsideLog,
  keepsUncommitted: boolean,
  nextTurn: NextTurn,
): AsyncGenerator<SetAsideLogEvent> {
  const place = { topic: log.topic, partition: log.partition }
  let uncommitted: ReadonlyMap<number, Outcome> | undefined
  let offset = BigInt(log.fromOffset)
  for await (const step of stepsOf(log)) {
    if (typeof step === 'number') {
      yield { kind: 'damage', offset, size: step }
      continue
    }
    const { batch, transaction, isMarker } = step
    if (transaction !== null && !isMarker && !keepsUncommitted) {
      uncommitted ??= await findUncommitted(log)
      const kind = uncommitted.get(transaction)
      if (kind !== undefined) {
        yield { kind, count: batchRecordCount(viewOf(batch), 0) }
        continue
      }
    }
    try {
      // No checksum covers a batch's base offset, so it must not decide whether the batch is exported.
      for await (const chunk of decodeChunks(
        place,
        { records: batch, abortedTransactions: null },
        LOWEST_OFFSET,
        null,
        nextTurn,
      )) {
        if (chunk.records.length === 0) continue
        offset = chunk.nextOffset
        yield { kind: 'records', records: chunk.records }
      }
    } catch (error) {
      if (!(error instanceof CorruptBatch)) throw error
      yield { kind: 'damage', offset, size: batch.length }
    }
  }
}

async function findUncommitted(log: SetAsideLog): Promise<Map<number, Outcome>> {
  const found = new Map<number, Outcome>()
  for await (const step of stepsOf(log)) {
    if (typeof step === 'number' || step.transaction === null) continue
    const { batch, transaction, isMarker } = step
    const marker = isMarker ? controlTypeOf(readBatch(batch, viewOf(batch), 0)[0]?.key ?? null) : undefined
    if (marker === 'commit') found.delete(transaction)
    else found.set(transaction, marker === 'abort' ? 'aborted' : 'undecided')
    if (found.size > MAX_UNCOMMITTED_TRANSACTIONS) {
      throw invalidArgument(
        `more than ${MAX_UNCOMMITTED_TRANSACTIONS} transactions are not committed; use --uncommitted`,
      )
    }
  }
  return found
}

interface Step {
  readonly batch: Uint8Array
  /** Identifies the batch's transaction by the position of its first batch; null outside transactions. */
  readonly transaction: number | null
  readonly isMarker: boolean
}

/** Each batch, and as a number the size of each damaged range. */
async function* stepsOf(log: SetAsideLog): AsyncGenerator<Step | number> {
  const open = new Map<bigint, number>()
  let start = 0
  let nextOffset = log.fromOffset
  for await (const { batches, damagedSize } of log.read()) {
    const cursor = cursorOver(batches)
    while (cursor.next()) {
      const { view, position, size } = cursor
      const batch = batches.subarray(position, position + size)
      if (log.mayLackSegments && (statedBaseOffset(view, position) ?? nextOffset) > nextOffset) open.clear()
      nextOffset = cursor.lastOffset + 1
      if (!isTransactional(view, position)) {
        yield { batch, transaction: null, isMarker: false }
        continue
      }
      const [producerId, isMarker] = [batchProducerId(view, position), isControl(view, position)]
      const transaction = open.get(producerId) ?? start + position
      if (isMarker) open.delete(producerId)
      else open.set(producerId, transaction)
      yield { batch, transaction, isMarker }
    }
    start += batches.length
    if (damagedSize === 0) continue
    open.clear()
    yield damagedSize
  }
}
