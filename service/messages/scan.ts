// One bounded step of a scan through a topic, in either direction. It only fetches: it joins no group, commits nothing
// and locks nothing.
//
// The partitions are merged by timestamp, and each keeps the order of its offsets. The cursor remembers the timestamp
// at which each partition continues, so a step reads only those whose turn it is.

import type { KafkaClient } from '../../client/kafka-client.ts'
import type { DecodedRecord, Decoder } from '../../client/payloads/decoder.ts'
import type { ConsumedRecord } from '../../client/records/record.ts'
import { type Cursor, formatCursor, type Range } from './cursor.ts'
import { matcherOf } from './filter.ts'
import { positionOf } from './ranges.ts'
import { DEFAULT_PAGE_SIZE, type ScanRequest } from './request.ts'
import { type Reading, readBackwards, readForwards, type Window } from './window.ts'

export interface ScanOptions<Shown> {
  /** A condition beside the request's filter. */
  accepts?(record: ConsumedRecord): boolean
  present(record: DecodedRecord): Shown
  /** With it, the filter and `present` get decoded records. */
  readonly decoder?: Decoder | undefined
  /** Reads one partition after the other, which costs less than merging them. */
  readonly isByPartition?: boolean
  readonly signal?: AbortSignal
}

export interface ScanStep<Shown> {
  readonly messages: Shown[]
  readonly cursor: string | null
  readonly tail_cursor: string | null
  readonly scanned: number
  readonly remaining: number
}

/** A step starts no further read after either. */
const MAX_STEP_COST = 8 * 1024 * 1024
const MAX_STEP_MS = 500

/** A step can return fewer messages than `limit`, or none, while its cursor is not null. The caller authorizes. */
export async function scan<Shown>(
  kafka: KafkaClient,
  topic: string,
  request: ScanRequest,
  { accepts = () => true, present, decoder, isByPartition = false, signal }: ScanOptions<Shown>,
): Promise<ScanStep<Shown>> {
  const matchesFilter = matcherOf(request.filter)
  const isMatch = (record: DecodedRecord) => accepts(record) && matchesFilter(record)
  const reading = { kafka, topic, signal, limit: request.limit ?? DEFAULT_PAGE_SIZE, isMatch, present, decoder }
  const { cursor, tailCursor } = await positionOf(kafka, topic, request, signal)
  const before = offsetCount(cursor.ranges)
  const messages = await advance(reading, cursor, isByPartition)
  const ranges = cursor.ranges.filter(isUnfinished)
  const remaining = offsetCount(ranges)
  const next = ranges.length === 0 ? null : formatCursor({ ...cursor, ranges })
  return { messages, cursor: next, tail_cursor: tailCursor, scanned: before - remaining, remaining }
}

/** Shrinks the cursor's ranges by what it passes. The edge of a range never passes a match that is not returned. */
async function advance<Shown>(reading: Reading<Shown>, { order, ranges }: Cursor, isByPartition: boolean) {
  const { clock } = reading.kafka.host
  const deadline = clock.monotonic() + MAX_STEP_MS
  const isForwards = order === 'oldest'
  const windows = new Map<Range, Window<Shown>>()
  const messages: Shown[] = []
  let cost = 0
  while (messages.length < reading.limit) {
    const range = isByPartition ? ranges.find(isUnfinished) : nextRange(ranges, isForwards)
    if (range === undefined) break
    let window = windows.get(range)
    const match = window?.matches.shift()
    if (window !== undefined && match !== undefined) messages.push(match.shown)
    else {
      if (cost >= MAX_STEP_COST || (cost > 0 && clock.monotonic() > deadline)) break
      window = await (isForwards ? readForwards : readBackwards)(reading, range)
      windows.set(range, window)
      cost += window.cost
      range.window = window.nextWindow
    }
    const [next] = window.matches
    if (isForwards) range.low = next?.offset ?? window.edge
    else range.high = next === undefined ? window.edge : next.offset + 1n
    range.head = next?.timestamp ?? window.edgeTimestamp ?? range.head
  }
  return messages
}

/** One that has not been read comes first, because its records may precede all others. */
function nextRange(ranges: readonly Range[], isForwards: boolean): Range | undefined {
  let best: Range | undefined
  for (const range of ranges) {
    if (!isUnfinished(range)) continue
    if (range.head === null) return range
    if (best === undefined || (isForwards ? range.head < best.head! : range.head > best.head!)) best = range
  }
  return best
}

const isUnfinished = ({ low, high }: Range): boolean => low < high

const offsetCount = (ranges: readonly Range[]): number =>
  ranges.reduce((sum, { low, high }) => sum + Number(high - low), 0)
