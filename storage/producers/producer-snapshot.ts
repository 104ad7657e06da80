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
// Only the last batch of each producer is kept; the others of its five are looked for in the log when a decision needs
// them (ProducerSnapshots.recent). Source: ProducerStateManager.
//
// Kafka's format has no field for the count of stored sequences. A producer's entry is therefore preceded by a count
// entry: a copy with last offset -1, no transaction, and the count less one as its offset delta. A reader that does not
// know count entries, such as Kafka, replaces it with the entry that follows.

import { crc32c } from '../../protocol/records/crc32c.ts'
import { getInt64, setInt64 } from '../../protocol/records/int64.ts'
import { createEntry, lastSequence, MAX_STORED_COUNT, type ProducerEntry } from './producer-entry.ts'

const VERSION = 1
const CRC_POSITION = 2
const COUNT_POSITION = 6
const HEADER_SIZE = 10
const ENTRY_SIZE = 46
const NONE = -1

export function encodeSnapshot(producers: Iterable<ProducerEntry>): Uint8Array {
  const entries = [...producers]
  const count = entries.reduce((sum, entry) => sum + (hasCountEntry(entry) ? 2 : 1), 0)
  const bytes = new Uint8Array(HEADER_SIZE + count * ENTRY_SIZE)
  const view = new DataView(bytes.buffer)
  view.setInt16(0, VERSION)
  view.setInt32(COUNT_POSITION, count)
  let position = HEADER_SIZE
  const write = (entry: ProducerEntry, lastOffset: number, offsetDelta: number, transactionOffset: number): void => {
    view.setBigInt64(position, BigInt(entry.key))
    view.setInt16(position + 8, entry.epoch)
    view.setInt32(position + 10, lastSequence(entry))
    setInt64(view, position + 14, lastOffset)
    view.setInt32(position + 22, offsetDelta)
    setInt64(view, position + 26, entry.lastTimestamp)
    view.setInt32(position + 34, entry.coordinatorEpoch)
    setInt64(view, position + 38, transactionOffset)
    position += ENTRY_SIZE
  }
  for (const entry of entries) {
    if (hasCountEntry(entry)) write(entry, NONE, entry.storedCount - 1, NONE)
    write(entry, entry.batches.at(-3) ?? NONE, entry.batches.at(-2) ?? 0, entry.currentTransactionFirstOffset)
  }
  view.setUint32(CRC_POSITION, crc32c(bytes, COUNT_POSITION))
  return bytes
}

/** Whether more sequences are stored than those of the last batch. */
function hasCountEntry({ batches, storedCount }: ProducerEntry): boolean {
  return batches.length > 0 && storedCount > batches.at(-2)! + 1
}

/** What is wrong with the snapshot, as text, or its entries. */
export function decodeSnapshot(bytes: Uint8Array): ProducerEntry[] | string {
  if (bytes.length < HEADER_SIZE) return `has ${bytes.length} bytes`
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const version = view.getInt16(0)
  if (version !== VERSION) return `is of version ${version}`
  if (view.getUint32(CRC_POSITION) !== crc32c(bytes, COUNT_POSITION)) return 'fails its checksum'
  const count = view.getInt32(COUNT_POSITION)
  if (bytes.length !== HEADER_SIZE + count * ENTRY_SIZE) return `states ${count} entries in ${bytes.length} bytes`
  const entries: ProducerEntry[] = []
  for (let position = HEADER_SIZE; position < bytes.length; position += ENTRY_SIZE) {
    const id = getInt64(view, position)
    const entry = createEntry(Number.isSafeInteger(id) ? id : view.getBigInt64(position))
    entry.hasWritten = false
    entry.epoch = view.getInt16(position + 8)
    entry.lastTimestamp = getInt64(view, position + 26)
    entry.coordinatorEpoch = view.getInt32(position + 34)
    entry.currentTransactionFirstOffset = getInt64(view, position + 38)
    const lastOffset = getInt64(view, position + 14)
    const hasCount = entries.at(-1)?.key === entry.key
    if (hasCount) entries.pop()
    // A producer that only ended transactions has no batch.
    if (lastOffset >= 0) {
      entry.batches.push(view.getInt32(position + 10), lastOffset, view.getInt32(position + 22), entry.lastTimestamp)
      entry.isPartial = true
      const storedDelta = view.getInt32((hasCount ? position - ENTRY_SIZE : position) + 22)
      entry.storedCount = lastSequence(entry) < 0 ? 0 : Math.min(storedDelta + 1, MAX_STORED_COUNT)
    }
    entries.push(entry)
  }
  return entries
}
