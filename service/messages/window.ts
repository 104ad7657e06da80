// One bounded read at an edge of a range. A log can be read only forwards, so going backwards reads a window of offsets
// before the edge, and adapts the window to the size and the density of the records.

import type { KafkaClient } from '../../client/kafka-client.ts'
import { type DecodedRecord, type Decoder, readableOf } from '../../client/payloads/decoder.ts'
import type { RecordChunk } from '../../client/records/decode.ts'
import { readChunks } from '../../client/records/reader.ts'
import type { ConsumedRecord } from '../../client/records/record.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { memorySizeOf } from '../../protocol/records/headers.ts'
import type { Range } from './cursor.ts'

export interface Reading<Shown> {
  readonly kafka: KafkaClient
  readonly topic: string
  readonly signal: AbortSignal | undefined
  /** The limit for the matches of one window. */
  readonly limit: number
  readonly decoder: Decoder | undefined
  isMatch(record: DecodedRecord): boolean
  present(record: DecodedRecord): Shown
}

export interface Window<Shown> {
  /** In the order of the scan. */
  readonly matches: { readonly offset: bigint; readonly timestamp: number; readonly shown: Shown }[]
  /** Where the range begins, or ends, once the matches are taken. */
  readonly edge: bigint
  /** The timestamp of the last record that the scan passes on its way to `edge`. */
  readonly edgeTimestamp: number | null
  /** Roughly the bytes that were read. */
  readonly cost: number
  readonly nextWindow: number
}

const FETCH_SIZE = 256 * 1024
const TARGET_COST = 1024 * 1024
/** A backward window that costs more is given up for a smaller one. */
const MAX_COST = 4 * TARGET_COST
/** So that empty records count too, as do fetches of nothing but aborted records. */
const RECORD_COST = 64
const MIN_CHUNK_COST = 64 * 1024
const MAX_GROWTH = 8
const MAX_WINDOW = 100_000_000
/** Time for decoding and for the registry counts too, so that a slow schema makes the windows small. */
const COST_PER_MS = 4 * 1024

export async function readForwards<Shown>(reading: Reading<Shown>, range: Range): Promise<Window<Shown>> {
  const matches: ConsumedRecord[] = []
  let edge = range.low
  let last: ConsumedRecord | undefined
  let cost = 0
  for await (const chunk of chunksOf(reading, range.partition, range.low, range.high)) {
    cost += chunk.cost
    edge = chunk.nextOffset
    for (last of chunk.records) {
      if (!reading.isMatch(last) || matches.push(last) < reading.limit) continue
      edge = last.offset + 1n
      break
    }
    if (matches.length === reading.limit || cost >= TARGET_COST) break
  }
  return { ...presented(reading, matches, last), edge, cost, nextWindow: range.window }
}

export async function readBackwards<Shown>(reading: Reading<Shown>, range: Range): Promise<Window<Shown>> {
  const { partition, low, high } = range
  const start = high - low > range.window ? high - BigInt(range.window) : low
  let found: ConsumedRecord[] = []
  let first: ConsumedRecord | undefined
  let cost = 0
  for await (const chunk of chunksOf(reading, partition, start, high)) {
    cost += chunk.cost
    if (cost > MAX_COST && chunk.nextOffset < high) {
      const nextWindow = Math.ceil((Number(chunk.nextOffset - start) * TARGET_COST) / cost)
      return { matches: [], edge: high, edgeTimestamp: null, cost, nextWindow: Math.max(1, nextWindow) }
    }
    first ??= chunk.records[0]
    found = [...found, ...chunk.records.filter(reading.isMatch)].slice(-reading.limit)
  }
  const isFull = found.length >= reading.limit
  const matches = found.reverse()
  const last = isFull ? matches.at(-1) : first
  const growth = Math.min(isFull ? 1 : MAX_GROWTH, TARGET_COST / cost)
  const nextWindow = Math.min(MAX_WINDOW, Math.ceil(range.window * growth))
  return { ...presented(reading, matches, last), edge: isFull ? last!.offset : start, cost, nextWindow }
}

/** A match is presented at once, because its record retains the whole batch. */
function presented<Shown>({ present }: Reading<Shown>, records: ConsumedRecord[], last: ConsumedRecord | undefined) {
  return {
    matches: records.map((one) => ({ offset: one.offset, timestamp: Number(one.timestamp), shown: present(one) })),
    edgeTimestamp: last === undefined ? null : Number(last.timestamp),
  }
}

async function* chunksOf(reading: Reading<unknown>, partition: number, from: bigint, to: bigint) {
  const { kafka, topic, signal, decoder } = reading
  const ranges = [{ partition, offset: from, endOffset: to }]
  for await (const chunk of readChunks(kafka, topic, ranges, { maxBytes: FETCH_SIZE, signal })) {
    const size = chunk.records.reduce((sum, record) => sum + RECORD_COST + memorySizeOf(record), 0)
    const cost = Math.max(MIN_CHUNK_COST, size)
    if (decoder === undefined || chunk.records.length === 0) yield { ...chunk, cost }
    else yield* decodedPieces(reading, decoder, chunk, cost / chunk.records.length)
  }
}

/**
 * Other requests get a turn after each piece, and a read that has its matches decodes no further. The decoded text
 * counts too, because a few bytes can decode to megabytes.
 */
async function* decodedPieces(reading: Reading<unknown>, decoder: Decoder, chunk: RecordChunk, recordCost: number) {
  const { clock, timers } = reading.kafka.host
  const all = chunk.records
  for (let index = 0; index < all.length;) {
    const startMs = clock.monotonic()
    const records = await decoder.decodeSome(all, index)
    index += records.length
    let cost = records.length * recordCost
    for (const { decoded = {} } of records) {
      for (const part of Object.values(decoded)) cost += readableOf(part)?.text.length ?? 0
    }
    const elapsedMs = clock.monotonic() - startMs
    yield { records, nextOffset: all[index]?.offset ?? chunk.nextOffset, cost: cost + elapsedMs * COST_PER_MS }
    await new TimeBudget({ timers }, 'bulk', 'decoding records').next()
    reading.signal?.throwIfAborted()
  }
}
