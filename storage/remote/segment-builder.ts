// Makes the next segment for the bucket from the batches of a log. Its bounds are independent of the log's own
// segments, which differ from replica to replica. Sealed batches stay sealed.

import { isExclusive, MAX_CUT_SIZE, retain, type SlabPool } from '../../host/memory/slab.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { isTransactional, viewOf } from '../../protocol/records/batch.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { RECORDS } from '../../protocol/records/layout.ts'
import type { Log } from '../log/log.ts'
import { type ReadDone, STALE_READ } from '../log/read/log-reader.ts'
import { readOnce } from '../log/read/read-once.ts'
import { type Block, encodeHead, type Span } from './manifest.ts'

/** A block holds what one fetch takes by default. Only a single batch makes it larger. */
const BLOCK_SIZE = 1024 * 1024
/** A segment is held in memory for its upload, and is sent in one request. */
export const SEGMENT_SIZE = 16 * BLOCK_SIZE

export type SourceLog = Pick<Log, 'readStored' | 'abortedTransactions' | 'epochForOffset'>

export interface BuiltSegment extends Span {
  readonly head: Uint8Array
  /** The caller releases them. */
  readonly blocks: readonly Uint8Array[]
  readonly size: number
  readonly lastEpoch: number
  /** The last records have no timestamp. */
  readonly endsUntimed: boolean
  /** The offset after the last batch that belongs to a transaction, or 0. */
  readonly transactionalEnd: number
}

/**
 * Takes batches from `baseOffset` on that end at or below `limitOffset`. Aborted transactions are known only below
 * the last stable offset. Resolves to null if there are none. Rejects if the log cannot be read, or is damaged
 * there. The caller discards the result if the log may have been truncated meanwhile.
 */
export async function buildSegment(
  log: SourceLog,
  slabs: SlabPool,
  baseOffset: number,
  limitOffset: number,
  nextTurn: () => Promise<void>,
  maxSize = SEGMENT_SIZE,
): Promise<BuiltSegment | null> {
  const blocks: Block[] = []
  const contents: Uint8Array[] = []
  let endOffset = baseOffset
  let size = 0
  let endsUntimed = false
  let transactionalEnd = 0
  for (let offset = baseOffset; offset < limitOffset && size < maxSize;) {
    const { bytes, nextOffset } = await read(log, slabs, offset, limitOffset)
    if (nextOffset <= offset) break
    offset = nextOffset
    if (bytes.length === 0) continue
    const { isLastUntimed, lastTransactionalEnd, ...span } = spanOf(bytes, endOffset)
    transactionalEnd = Math.max(transactionalEnd, lastTransactionalEnd)
    endsUntimed = isLastUntimed ?? endsUntimed
    const block = { ...span, position: size, size: bytes.length, crc: crc32c(bytes) }
    blocks.push(block)
    contents.push(bytes)
    endOffset = block.endOffset
    size += bytes.length
    // Reads from the tail cache would otherwise keep the event loop from turning.
    await nextTurn()
  }
  if (blocks.length === 0) return null
  const aborted = log
    .abortedTransactions(baseOffset, endOffset)
    .map(({ producerId, firstOffset, lastOffset }) => [String(producerId), firstOffset, lastOffset] as const)
  return {
    baseOffset,
    endOffset,
    maxTimestamp: blocks.reduce((latest, { maxTimestamp }) => Math.max(latest, maxTimestamp), -1),
    head: encodeHead({ blocks, aborted }),
    blocks: contents,
    size,
    endsUntimed,
    transactionalEnd,
    lastEpoch: log.epochForOffset(endOffset - 1),
  }
}

/** The log verifies what it reads from a file. */
function read(
  log: SourceLog,
  slabs: SlabPool,
  offset: number,
  limit: number,
): Promise<{ bytes: Uint8Array; nextOffset: number }> {
  const start = (done: ReadDone) => log.readStored(offset, BLOCK_SIZE, limit, true, done)
  return readOnce(start, (errorCode, slices, size, nextOffset) => {
    if (errorCode !== ErrorCode.NONE) throw new Error(`offset ${offset} cannot be read: ${errorName(errorCode)}`)
    if (nextOffset === STALE_READ) throw new Error(`the log changed while offset ${offset} was read`)
    return { bytes: ownCopy(slices, size, slabs), nextOffset }
  })
}

/** Memory that no cache shares, so a slow upload pins nothing that producers need. A small block is worth no slab. */
function ownCopy(slices: readonly Uint8Array[], size: number, slabs: SlabPool): Uint8Array {
  if (size <= MAX_CUT_SIZE) return Buffer.concat(slices, size)
  const first = slices[0]!
  if (slices.length === 1 && isExclusive(first)) {
    retain(first)
    return first
  }
  const copy = slabs.take(size)
  let position = 0
  for (const slice of slices) {
    copy.set(slice, position)
    position += slice.length
  }
  return copy
}

function spanOf(bytes: Uint8Array, baseOffset: number) {
  const cursor = new BatchCursor()
  let endOffset = baseOffset
  let maxTimestamp = -1
  let isLastUntimed: boolean | null = null
  let lastTransactionalEnd = 0
  const view = viewOf(bytes)
  cursor.reset(bytes, view, 0, bytes.length)
  while (cursor.next()) {
    if (cursor.lastOffset < endOffset) throw new Error(`the batch after offset ${endOffset - 1} is out of order`)
    endOffset = cursor.lastOffset + 1
    maxTimestamp = Math.max(maxTimestamp, cursor.maxTimestamp)
    if (cursor.size !== RECORDS) isLastUntimed = cursor.maxTimestamp < 0
    if (isTransactional(view, cursor.position)) lastTransactionalEnd = endOffset
  }
  if (cursor.fault !== null) throw new Error(`assertion: a read has ended within the batch at offset ${endOffset}`)
  return { baseOffset, endOffset, maxTimestamp, isLastUntimed, lastTransactionalEnd }
}
