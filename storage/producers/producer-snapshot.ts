// Producer state on disk, so that a start need not read the whole log: <offset>.snapshot is the state just before
// that offset. One is written when a segment is rolled (at the new base offset) and at a clean stop (at the log's end).
//
//    0         2         6        10
//   +---------+---------+--------+------------------------------ … entries
//   | version | crc-32c | count  | producer id i64, epoch i16, last sequence i32, last offset i64, offset delta i32,
//   | i16 = 1 | u32     | i32    | timestamp i64, coordinator epoch i32, transaction's first offset i64 (-1: none)
//   +---------+---------+--------+
//                        └ the checksum covers from here to the end ─►
//
// Kafka writes one entry for a producer, with its last batch (source: ProducerStateManager). That is too little for the
// retries of five batches in flight once their segments are deleted, which tiered storage may do within a second. So a
// producer has up to six entries here. A reader that expects one, such as Kafka, replaces each with the next.
//
//   earlier batch × ≤ 4   oldest first, without a transaction
//   count entry           last offset -1, no transaction, and the count of stored sequences less one as offset delta
//   last batch            as Kafka writes it
//
// Batches that a snapshot lacks are looked for in the log when a decision needs them (ProducerSnapshots.recent).

import { crc32c } from '../../protocol/records/crc32c.ts'
import { getInt64, setInt64 } from '../../protocol/records/int64.ts'
import {
  BATCHES_KEPT,
  createEntry,
  lastOffsetOf,
  lastSequence,
  MAX_STORED_COUNT,
  type ProducerEntry,
  STRIDE,
} from './producer-entry.ts'

const VERSION = 1
const CRC_POSITION = 2
const COUNT_POSITION = 6
const HEADER_SIZE = 10
const ENTRY_SIZE = 46
const NONE = -1
/** Bounds the entries of earlier batches to 1.8 MB. The producers that wrote last get them, since those may retry. */
const MAX_RECENT_PRODUCERS = 10_000

export function encodeSnapshot(producers: Iterable<ProducerEntry>): Uint8Array {
  const entries = [...producers]
  const recentOffset = recentOffsetOf(entries)
  const earlierCountOf = (entry: ProducerEntry): number =>
    lastOffsetOf(entry) >= recentOffset ? entry.batches.length / STRIDE - 1 : 0
  const count = entries.reduce((sum, entry) => sum + earlierCountOf(entry) + (hasCountEntry(entry) ? 2 : 1), 0)
  const bytes = new Uint8Array(HEADER_SIZE + count * ENTRY_SIZE)
  const view = new DataView(bytes.buffer)
  view.setInt16(0, VERSION)
  view.setInt32(COUNT_POSITION, count)
  let position = HEADER_SIZE
  const write = (
    entry: ProducerEntry,
    sequence: number,
    lastOffset: number,
    offsetDelta: number,
    timestamp: number,
    transactionOffset = NONE,
  ): void => {
    view.setBigInt64(position, BigInt(entry.key))
    view.setInt16(position + 8, entry.epoch)
    view.setInt32(position + 10, sequence)
    setInt64(view, position + 14, lastOffset)
    view.setInt32(position + 22, offsetDelta)
    setInt64(view, position + 26, timestamp)
    view.setInt32(position + 34, entry.coordinatorEpoch)
    setInt64(view, position + 38, transactionOffset)
    position += ENTRY_SIZE
  }
  for (const entry of entries) {
    const { batches, lastTimestamp, currentTransactionFirstOffset } = entry
    for (let index = 0, end = earlierCountOf(entry) * STRIDE; index < end; index += STRIDE) {
      // Kafka skips the entries that have expired, so an earlier one must not outlive the last.
      const timestamp = Math.min(batches[index + 3]!, lastTimestamp)
      write(entry, batches[index]!, batches[index + 1]!, batches[index + 2]!, timestamp)
    }
    const sequence = lastSequence(entry)
    if (hasCountEntry(entry)) write(entry, sequence, NONE, entry.storedCount - 1, lastTimestamp)
    write(entry, sequence, lastOffsetOf(entry), batches.at(-2) ?? 0, lastTimestamp, currentTransactionFirstOffset)
  }
  view.setUint32(CRC_POSITION, crc32c(bytes, COUNT_POSITION))
  return bytes
}

/** The producers whose last batch ends at this offset or above get entries for their earlier batches. */
function recentOffsetOf(entries: readonly ProducerEntry[]): number {
  if (entries.length <= MAX_RECENT_PRODUCERS) return 0
  const offsets = new Float64Array(entries.filter(({ batches }) => batches.length > STRIDE).map(lastOffsetOf))
  return offsets.sort().at(-MAX_RECENT_PRODUCERS) ?? 0
}

/** Whether more is known than the last batch. */
function hasCountEntry({ batches, storedCount }: ProducerEntry): boolean {
  return batches.length > STRIDE || (batches.length > 0 && storedCount > batches.at(-2)! + 1)
}

/** What is wrong with the snapshot, as text, or its entries. They come one at a time, because not all may fit. */
export function decodeSnapshot(bytes: Uint8Array): Generator<ProducerEntry> | string {
  if (bytes.length < HEADER_SIZE) return `has ${bytes.length} bytes`
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const version = view.getInt16(0)
  if (version !== VERSION) return `is of version ${version}`
  if (view.getUint32(CRC_POSITION) !== crc32c(bytes, COUNT_POSITION)) return 'fails its checksum'
  const count = view.getInt32(COUNT_POSITION)
  if (bytes.length !== HEADER_SIZE + count * ENTRY_SIZE) return `states ${count} entries in ${bytes.length} bytes`
  return decodeEntries(view)
}

function* decodeEntries(view: DataView): Generator<ProducerEntry> {
  let last: ProducerEntry | undefined
  for (let position = HEADER_SIZE; position < view.byteLength; position += ENTRY_SIZE) {
    const id = getInt64(view, position)
    const entry = createEntry(Number.isSafeInteger(id) ? id : view.getBigInt64(position))
    entry.hasWritten = false
    entry.epoch = view.getInt16(position + 8)
    entry.lastTimestamp = getInt64(view, position + 26)
    entry.coordinatorEpoch = view.getInt32(position + 34)
    entry.currentTransactionFirstOffset = getInt64(view, position + 38)
    const lastOffset = getInt64(view, position + 14)
    const previous = last?.key === entry.key ? last : undefined
    if (last !== undefined && previous === undefined) yield last
    if (previous !== undefined) entry.batches.push(...previous.batches.slice(-(BATCHES_KEPT - 1) * STRIDE))
    // A producer that only ended transactions has no batch.
    if (lastOffset >= 0) {
      entry.batches.push(view.getInt32(position + 10), lastOffset, view.getInt32(position + 22), entry.lastTimestamp)
      entry.isPartial = entry.batches.length < BATCHES_KEPT * STRIDE
      const hasCount = previous !== undefined && getInt64(view, position - ENTRY_SIZE + 14) === NONE
      const storedDelta = view.getInt32((hasCount ? position - ENTRY_SIZE : position) + 22)
      entry.storedCount = lastSequence(entry) < 0 ? 0 : Math.min(storedDelta + 1, MAX_STORED_COUNT)
    }
    last = entry
  }
  if (last !== undefined) yield last
}
