// Finds records in the bucket by their timestamps. Pages, segments and blocks know their highest timestamp, so a search
// normally reads one of each.

import { batchLeaderEpoch, viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../protocol/records/errors.ts'
import { findRecord } from '../../protocol/records/record.ts'
import type { OffsetAndTimestamp } from '../log/read/time-search.ts'
import { inClear, KeyUnavailable, type LogCipher } from '../log-cipher.ts'
import type { BucketReader, Tree } from './bucket-reader.ts'
import type { Span } from './manifest.ts'

/** As in log/read/time-search.ts: beyond so many batches that lack the timestamp they claim, the header is trusted. */
const MAX_FALSE_HEADERS = 8

export interface SearchedRange {
  readonly reader: BucketReader
  readonly tree: Tree
  readonly cipher: LogCipher | null
  readonly startOffset: number
  readonly endOffset: number
}

/** The first record with this timestamp or a later one. Rejects with StoreError or KeyUnavailable. */
export async function findByTimestamp(range: SearchedRange, timestamp: number): Promise<OffsetAndTimestamp | null> {
  const search = new BatchSearch(range)
  const isWanted = (span: Span) => span.maxTimestamp >= timestamp && overlaps(span, range)
  for await (const place of range.reader.places(range.tree, isWanted)) {
    for (const batch of batchesIn(await range.reader.batches(place), isWanted, place.block.baseOffset)) {
      const found = search.first(batch, timestamp)
      if (found !== null) return found
    }
  }
  return null
}

/** The record with the highest timestamp, if that is at least `minTimestamp`. Rejects as findByTimestamp. */
export async function findMaxTimestamp(range: SearchedRange, minTimestamp: number): Promise<OffsetAndTimestamp | null> {
  const search = new BatchSearch(range)
  let latest: OffsetAndTimestamp | null = null
  const floor = () => (latest === null ? minTimestamp : latest.timestamp + 1)
  const isWanted = (span: Span) => span.maxTimestamp >= floor() && overlaps(span, range)
  const latestFirst = (a: Span, b: Span) => b.maxTimestamp - a.maxTimestamp
  for await (const place of range.reader.places(range.tree, isWanted, latestFirst)) {
    const batches = batchesIn(await range.reader.batches(place), isWanted, place.block.baseOffset)
    for (const batch of batches.sort(latestFirst)) {
      if (isWanted(batch)) latest = search.latest(batch, floor()) ?? latest
    }
  }
  return latest
}

const overlaps = (span: Span, { startOffset, endOffset }: SearchedRange): boolean =>
  span.endOffset > startOffset && span.baseOffset < endOffset

interface Batch extends Span {
  readonly bytes: Uint8Array
  readonly leaderEpoch: number
}

function batchesIn(bytes: Uint8Array, isWanted: (span: Span) => boolean, firstOffset: number): Batch[] {
  const cursor = new BatchCursor()
  const batches: Batch[] = []
  cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
  for (let baseOffset = firstOffset; cursor.next(); baseOffset = cursor.lastOffset + 1) {
    const { position, size, view, lastOffset, maxTimestamp } = cursor
    const span = { baseOffset, endOffset: lastOffset + 1, maxTimestamp }
    if (!isWanted(span)) continue
    const leaderEpoch = batchLeaderEpoch(view, position)
    batches.push({ ...span, leaderEpoch, bytes: bytes.subarray(position, position + size) })
  }
  return batches
}

/** Looks into the batches of one search. */
class BatchSearch {
  readonly #range: SearchedRange
  #falseHeaders = 0

  constructor(range: SearchedRange) {
    this.#range = range
  }

  first(batch: Batch, minTimestamp: number): OffsetAndTimestamp | null {
    return this.#visit(batch, minTimestamp, true)
  }

  latest(batch: Batch, minTimestamp: number): OffsetAndTimestamp | null {
    return this.#visit(batch, minTimestamp, false)
  }

  #visit(batch: Batch, minTimestamp: number, stopsAtFirst: boolean): OffsetAndTimestamp | null {
    const { cipher, startOffset, endOffset } = this.#range
    const { leaderEpoch } = batch
    if (this.#falseHeaders >= MAX_FALSE_HEADERS && batch.endOffset <= endOffset) {
      return { offset: batch.endOffset - 1, timestamp: batch.maxTimestamp, leaderEpoch }
    }
    let found: OffsetAndTimestamp | null = null
    let floor = minTimestamp
    try {
      const { bytes, view, position } = inClear(cipher, { bytes: batch.bytes, view: viewOf(batch.bytes), position: 0 })
      findRecord(bytes, view, position, (offset, timestamp) => {
        if (offset < startOffset || offset >= endOffset || timestamp < floor) return false
        found = { offset, timestamp, leaderEpoch }
        floor = timestamp + 1
        return stopsAtFirst
      })
    } catch (error) {
      // Skipping the batch would return a later offset as if it were the first.
      throw error instanceof CorruptBatch ? new KeyUnavailable(error.reason) : error
    }
    if (found === null) this.#falseHeaders++
    return found
  }
}
