// Finds the messages of a topic by time and by text, within fixed limits. Nothing is consumed.

import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { type ResolvedRange, resolveRanges } from '../../../../../client/records/ranges.ts'
import { readChunks } from '../../../../../client/records/reader.ts'
import type { ConsumedRecord } from '../../../../../client/records/record.ts'
import { memorySizeOf } from '../../../../../protocol/records/headers.ts'
import { ApiFailure } from '../../../../http/failure.ts'
import { encodedJson } from '../../../../http/json-response.ts'
import { encodingOf, jsonString, MAX_SHOWN_SIZE } from '../../../../http/record-text.ts'
import { invalidParameter } from './common.ts'

const QUERY_ERROR = { timeout: 111501024, tooLarge: 111501026 } as const
const TIME_LIMIT_MS = 30_000
const MAX_READ_SIZE = 200 * 1024 * 1024
const MAX_SEARCHED_COUNT = 10_000
const MAX_HITS = 10
/** A larger key or value is returned only on request, and for one message at a time. */
const MAX_INLINE_SIZE = 4096
const MAX_STRING_SIZE = 256

/** The signal that `query` gets aborts when the client is gone or the time is up. */
export async function inTime<Result>(
  client: KafkaClient,
  gone: AbortSignal,
  query: (signal: AbortSignal) => Promise<Result>,
) {
  const timeout = new AbortController()
  const timer = client.host.timers.after(TIME_LIMIT_MS, () =>
    timeout.abort(new ApiFailure(408, QUERY_ERROR.timeout, 'The query has timed out; narrow it.')),
  )
  try {
    return await query(AbortSignal.any([gone, timeout.signal]))
  } finally {
    timer.cancel()
  }
}

function shown(bytes: Uint8Array | null, isWhole: boolean) {
  if (bytes === null || (bytes.length > MAX_INLINE_SIZE && !isWhole)) return { text: null, encoding: undefined }
  const encoding = encodingOf(bytes)
  const text = jsonString(bytes, encoding)
  // A page is chosen from up to 5,500 views, whose texts must not fill the heap.
  return {
    text: bytes.length > MAX_STRING_SIZE ? encodedJson(text) : text,
    encoding: encoding === 'base64' ? encoding : undefined,
  }
}

export function messageView({ topic, partition, offset, timestamp, key, value }: ConsumedRecord, isWhole: boolean) {
  const size = (key?.length ?? 0) + (value?.length ?? 0)
  if (isWhole && size > MAX_SHOWN_SIZE) {
    const message = `The message has ${size} bytes, and a download takes ${MAX_SHOWN_SIZE}; use a Kafka client.`
    throw new ApiFailure(400, QUERY_ERROR.tooLarge, message)
  }
  const [shownKey, shownValue] = [shown(key, isWhole), shown(value, isWhole)]
  return {
    topic,
    partition,
    message_offset: offset,
    timestamp,
    key: shownKey.text,
    key_encoding: shownKey.encoding,
    value: shownValue.text,
    value_encoding: shownValue.encoding,
    size: value?.length ?? 0,
    huge_message: Math.max(key?.length ?? 0, value?.length ?? 0) > MAX_INLINE_SIZE,
  }
}
type MessageView = ReturnType<typeof messageView>

/** null if the offset is outside the log or holds no message, as after compaction or for a transaction's marker. */
export async function recordAt(
  client: KafkaClient,
  topic: string,
  partition: number,
  offset: bigint,
  signal: AbortSignal,
) {
  const options = { partitions: [partition], from: { offset }, until: { offset: offset + 1n }, signal, maxBytes: 1 }
  for await (const { records } of readChunks(client, topic, await resolveRanges(client, topic, options), options)) {
    const found = records.find((record) => record.offset === offset)
    if (found !== undefined) return found
  }
  return null
}

export interface TimeQuery {
  readonly topic: string
  /** undefined: all. */
  readonly partitions: readonly number[] | undefined
  /** Both are inclusive. */
  readonly startMs: number
  readonly endMs: number
  readonly isAscending: boolean
  readonly signal: AbortSignal
}

/** `total` counts offsets, so it includes transaction markers and compacted messages. */
export async function pageByTime(client: KafkaClient, query: TimeQuery, offset: number, limit: number) {
  const ranges = await rangesOf(client, query)
  const parts = ranges.map((range) => firstOf(range, offset + limit, query.isAscending))
  const { views, isComplete } = await collect(client, query, parts, offset + limit, () => true)
  if (!isComplete) {
    const message = 'The query would read more than 200 MB; name a partition, or ask for fewer messages.'
    throw new ApiFailure(501, QUERY_ERROR.tooLarge, message)
  }
  return { total: ranges.reduce((sum, range) => sum + countOf(range), 0), messages: views.slice(offset) }
}

/** The partitions share the limit on searched messages evenly. `isComplete`: all in the time range were searched. */
export async function search(client: KafkaClient, query: TimeQuery, matches: (record: ConsumedRecord) => boolean) {
  const ranges = (await rangesOf(client, query)).sort((a, b) => countOf(a) - countOf(b))
  let leftCount = MAX_SEARCHED_COUNT
  const parts = ranges.map((range, index) => {
    const part = firstOf(range, Math.floor(leftCount / (ranges.length - index)), query.isAscending)
    leftCount -= countOf(part)
    return part
  })
  const { views, isComplete } = await collect(client, query, parts, MAX_HITS, matches)
  const isWholeRange = parts.every((part, index) => countOf(part) === countOf(ranges[index]!))
  return { messages: views, isComplete: isComplete && isWholeRange }
}

function rangesOf(client: KafkaClient, { topic, partitions, startMs, endMs, signal }: TimeQuery) {
  if (startMs > endMs) throw invalidParameter('start_time is after end_time.')
  return resolveRanges(client, topic, { partitions, from: { timeMs: startMs }, until: { timeMs: endMs + 1 }, signal })
}

const countOf = ({ offset, endOffset }: ResolvedRange): number => Math.max(0, Number((endOffset ?? offset) - offset))

/** The first `count` offsets of a range, in the query's direction. */
function firstOf(range: ResolvedRange, count: number, isAscending: boolean): ResolvedRange {
  const kept = BigInt(Math.min(count, countOf(range)))
  const offset = isAscending ? range.offset : range.offset + BigInt(countOf(range)) - kept
  return { ...range, offset, endOffset: offset + kept }
}

/** Keeps the first `maxCount` matches in the query's order. Stops at the limit on bytes. */
async function collect(
  client: KafkaClient,
  { topic, startMs, endMs, isAscending, signal }: TimeQuery,
  ranges: readonly ResolvedRange[],
  maxCount: number,
  matches: (record: ConsumedRecord) => boolean,
) {
  const ascending = (a: MessageView, b: MessageView) =>
    Number(a.timestamp - b.timestamp) || a.partition - b.partition || Number(a.message_offset - b.message_offset)
  const order = isAscending ? ascending : (a: MessageView, b: MessageView) => ascending(b, a)
  let views: MessageView[] = []
  let readSize = 0
  for await (const { records } of readChunks(client, topic, ranges, { signal })) {
    if (readSize > MAX_READ_SIZE) return { views, isComplete: false }
    readSize += records.reduce((sum, record) => sum + memorySizeOf(record), 0)
    const hits = records.filter((record) => record.timestamp >= startMs && record.timestamp <= endMs && matches(record))
    views = [...views, ...hits.map((record) => messageView(record, false))].sort(order).slice(0, maxCount)
  }
  return { views, isComplete: true }
}
