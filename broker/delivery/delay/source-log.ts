// Reads the records of a forwarder's source partition: the committed ones in order, or those at given offsets.

import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { isControl } from '../../../protocol/records/batch.ts'
import type { RecordInput } from '../../../protocol/records/builder.ts'
import type { NextTurn } from '../../../protocol/records/compression.ts'
import type { VisitedRecord } from '../../../protocol/records/log-record.ts'
import { copyHeaders, MAX_WALKED_SIZE, walkRecords } from '../../../protocol/records/record.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import { type ReadDone, STALE_READ } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import type { Partition } from '../../replication/partition.ts'
import { abortedBatches, ReadBatches } from '../share/read-batches.ts'

/** About a millisecond of parsing. */
const READ_SIZE = 256 * 1024
/** Wanted records that lie further apart are read one batch at a time. */
const NEAR_OFFSETS = 32

export type SourceRecord = RecordInput &
  Pick<VisitedRecord, 'offset' | 'timestamp'> & { readonly encodedHeaders: Uint8Array }

/** `size` counts key, value and headers. False: stop before this record. */
export type Visit = (record: VisitedRecord, headers: RecordReader, size: number) => boolean

/** Below this offset records are durable, and their transactions are decided. */
export function stableEnd(partition: Partition): number {
  return Math.min(partition.log.lastStableOffset, partition.committedOffset)
}

/** Visits the committed records of one read in [from, end). Resolves to the offset at which to continue. */
export function scan(partition: Partition, from: number, end: number, visit: Visit): Promise<number> {
  const { log } = partition
  const { segments } = log
  return read(partition, { from, size: READ_SIZE, end, isCommitted: true }, (batches, nextOffset) => {
    const aborted = new Set(abortedBatches(batches, log.abortedTransactions(from, nextOffset, segments)).bases)
    let next = Math.min(nextOffset, end)
    const walked = walk(batches, from, aborted, (record, headers, size) => {
      if (record.offset < next && !visit(record, headers, size)) next = record.offset
      return record.offset < next
    })
    return Math.min(next, walked.end)
  })
}

/** Copies of the records, in the order of `offsets`. Those that retention or compaction has removed are left out. */
export const recordsAt = (
  partition: Partition,
  offsets: readonly number[],
  nextTurn: NextTurn,
): Promise<SourceRecord[]> => takeAt(partition, offsets, nextTurn, copyOf)

/** As `recordsAt`, with what `take` makes of each record, whose bytes it must not keep. */
export async function takeAt<Taken>(
  partition: Partition,
  offsets: readonly number[],
  nextTurn: NextTurn,
  take: (...visited: Parameters<Visit>) => Taken,
): Promise<Taken[]> {
  const found = new Map<number, Taken | null>(offsets.map((offset) => [offset, null]))
  const sorted = offsets.toSorted((a, b) => a - b)
  const last = sorted.at(-1) ?? -1
  let readEnd = 0
  let walkedSize = 0
  for (const [index, offset] of sorted.entries()) {
    if (offset < readEnd || offset < partition.log.earliestOffset) continue
    if (walkedSize >= MAX_WALKED_SIZE) {
      await nextTurn()
      walkedSize = 0
    }
    const size = (sorted[index + 2] ?? Infinity) - offset <= NEAR_OFFSETS ? READ_SIZE : 1
    const range = { from: offset, size, end: partition.log.logEndOffset, isCommitted: false }
    readEnd = await read(partition, range, (batches, nextOffset) => {
      const walked = walk(batches, offset, null, (record, headers, recordSize) => {
        if (found.has(record.offset)) found.set(record.offset, take(record, headers, recordSize))
        return record.offset < last
      })
      walkedSize += walked.size
      return Math.min(nextOffset, walked.end)
    })
  }
  return [...found.values()].filter((record) => record !== null)
}

function copyOf({ key, value, offset, timestamp }: VisitedRecord, headers: RecordReader, size: number) {
  const encodedHeaders = copyHeaders(headers, size - (key?.length ?? 0) - (value?.length ?? 0))
  return { key: key && new Uint8Array(key), value: value && new Uint8Array(value), offset, timestamp, encodedHeaders }
}

/**
 * Visits the data records from an offset on, until `visit` returns false. Returns the decompressed size of the batches,
 * and the offset at which their size has ended the walk, or else Infinity. Throws CorruptBatch.
 */
function walk(batches: ReadBatches, from: number, skippedBases: ReadonlySet<number> | null, visit: Visit) {
  const walked = { size: 0, end: Infinity }
  let goesOn = true
  batches.forEach((batch, bytes, view, position) => {
    const base = batches.bases[batch]!
    if (!goesOn || isControl(view, position) || skippedBases?.has(base)) return
    if (walked.size >= MAX_WALKED_SIZE && base > from) {
      walked.end = base
      goesOn = false
      return
    }
    walked.size += walkRecords(bytes, view, position, from, (record, headers, headersSize) => {
      const size = (record.key?.length ?? 0) + (record.value?.length ?? 0) + headersSize
      goesOn = visit(record, headers, size)
      return goesOn
    })
  })
  return walked
}

interface ReadRange {
  readonly from: number
  readonly size: number
  readonly end: number
  readonly isCommitted: boolean
}

type UseBatches = (batches: ReadBatches, nextOffset: number) => number

/** Rejects unless it reads past `from`: nothing may be skipped because a read failed. */
function read({ log }: Partition, { from, size, end, isCommitted }: ReadRange, use: UseBatches): Promise<number> {
  const start = (done: ReadDone) => log.read(from, size, end, true, done, isCommitted)
  return readOnce(start, (errorCode, slices, _size, nextOffset) => {
    if (errorCode !== ErrorCode.NONE) throw new Error(`offset ${from} cannot be read: ${errorName(errorCode)}`)
    if (nextOffset === STALE_READ || nextOffset <= from) throw new Error(`the log changed at offset ${from}`)
    return use(new ReadBatches(slices), nextOffset)
  })
}
