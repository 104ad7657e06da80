// Reads the audit topic as events: backwards in bounded steps, or forwards as they happen.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { AUDIT_TOPIC } from '../../protocol/internal-topics.ts'
import { hasCode } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { resolveRanges } from '../records/ranges.ts'
import { readChunks } from '../records/reader.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { type AuditEvent, EventAssembler } from './events.ts'
import { type Repetitions, repetitionKey } from './repetitions.ts'

export interface ScanOptions {
  readonly matches: (event: AuditEvent) => boolean
  readonly limit: number
  /** Only events that begin below this offset. The default is the end of the topic. */
  readonly before?: bigint | undefined
  /** Nothing older is read. There is no such bound for newer records, since a node may deliver its records late. */
  readonly fromMs?: number | undefined
  /** Each scan reads about this many records at most. */
  readonly maxRecords: number
  /** Returns only the newest of the events that repeat each other. The others do not count towards `limit`. */
  readonly isFolded?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

export interface Scan {
  /** The newest first. */
  readonly events: AuditEvent[]
  /** With `isFolded`, one for each of `events`, by `repetitionKey`. */
  readonly repetitions: ReadonlyMap<string, Repetitions>
  /** The `before` of the next scan; null if nothing older is left. */
  readonly next: bigint | null
  /** How many records the next scans would read. */
  readonly remaining: bigint
  /** The end of the topic when the scan began. */
  readonly endOffset: bigint
}

const WINDOW = 1000n
/** An operation whose outcome comes later than this is shown with the outcome `unknown`. */
const LOOKAHEAD = 5000n
const MAX_SCAN_BYTES = 64 * 1024 * 1024
/**
 * A record can name 64 KiB of resources, which take several times that as objects. A window with more bytes than this
 * is given up for a smaller one, and a scan ends once its events have as many.
 */
const MAX_HELD_BYTES = 2 * 1024 * 1024
/** The limit for a window and its lookahead. The largest operation has 4 MiB. */
const MAX_READ_BYTES = 8 * 1024 * 1024
/** As LOOKAHEAD, for a reader that follows. It is longer than the timeout of any request. */
const MAX_OUTCOME_WAIT_MS = 120_000

const utf8 = new TextDecoder()
export const lineOf = ({ value }: ConsumedRecord): string => (value === null ? '' : utf8.decode(value))
const min = (a: bigint, b: bigint) => (a < b ? a : b)
const max = (a: bigint, b: bigint) => (a > b ? a : b)

/** Rejects with UNKNOWN_TOPIC_OR_PARTITION if no broker has ever written an audit record. */
export async function scanAudit(client: KafkaClient, options: ScanOptions): Promise<Scan> {
  const { matches, limit, before, fromMs, maxRecords, isFolded, signal } = options
  const from = fromMs === undefined ? 'beginning' : { timeMs: fromMs }
  const [range] = await resolveRanges(client, AUDIT_TOPIC, { from, signal })
  const { offset: first, logEndOffset: endOffset } = range!
  const events: AuditEvent[] = []
  const repetitions = new Map<string, Repetitions>()
  let cursor = min(before ?? endOffset, endOffset)
  const lowest = max(first, cursor - BigInt(maxRecords))
  let width = WINDOW
  let heldSize = 0
  for (let size = 0; cursor > lowest && events.length < limit && size < MAX_SCAN_BYTES && heldSize < MAX_HELD_BYTES;) {
    const start = max(lowest, cursor - width)
    const window = await readWindow(client, start, cursor, min(cursor + LOOKAHEAD, endOffset), signal)
    size += window.size
    if (window.events === null) {
      width = max(1n, (cursor - start) / 4n)
      continue
    }
    if (window.size < MAX_HELD_BYTES / 4) width = min(WINDOW, 2n * width)
    cursor = start
    for (const event of window.events.filter(matches).reverse()) {
      const key = isFolded ? repetitionKey(event) : null
      const known = key === null ? undefined : repetitions.get(key)
      if (known !== undefined) {
        known.count += event.count
        if (event.time < known.since) known.since = event.time
        continue
      }
      if (events.length === limit) {
        cursor = event.offset + 1n
        break
      }
      events.push(event)
      heldSize += JSON.stringify(event.resources).length
      if (key !== null) repetitions.set(key, { newest: event, count: event.count, since: event.time })
    }
  }
  return { events, repetitions, next: cursor > first ? cursor : null, remaining: max(0n, cursor - first), endOffset }
}

/**
 * The events that begin from `start` to before `end`, or null if they are too large together. Reads on, up to
 * `endOffset`, for their outcomes.
 */
async function readWindow(client: KafkaClient, start: bigint, end: bigint, endOffset: bigint, signal?: AbortSignal) {
  const assembler = new EventAssembler()
  const events: AuditEvent[] = []
  let size = 0
  for await (const chunk of readChunks(client, AUDIT_TOPIC, [{ partition: 0, offset: start, endOffset }], { signal })) {
    for (const record of chunk.records) {
      const event = assembler.add(record.offset, Number(record.timestamp), lineOf(record))
      if (event !== null && event.offset < end) events.push(event)
      size += record.value?.length ?? 0
      if (size > MAX_HELD_BYTES && record.offset + 1n < end) return { events: null, size }
    }
    if (size > MAX_READ_BYTES) break
    if (chunk.nextOffset >= end && !events.some((event) => assembler.isOpen(event))) break
  }
  return { events, size }
}

/** Yields each event from `offset` on once it is complete. Ends only by rejecting, as with the signal's reason. */
export async function* followAudit(
  client: KafkaClient,
  offset: bigint,
  signal: AbortSignal,
): AsyncGenerator<AuditEvent> {
  const assembler = new EventAssembler()
  const ranges = [{ partition: 0, offset, endOffset: null }]
  const options = { signal, retryForMs: Number.POSITIVE_INFINITY }
  let waiting: AuditEvent[] = []
  for await (const { records } of readChunks(client, AUDIT_TOPIC, ranges, options)) {
    for (const record of records) {
      const event = assembler.add(record.offset, Number(record.timestamp), lineOf(record))
      if (event !== null) waiting.push(event)
    }
    const overdueMs = Number(records.at(-1)?.timestamp ?? 0) - MAX_OUTCOME_WAIT_MS
    const isDue = (event: AuditEvent) => !assembler.isOpen(event) || Date.parse(event.time) < overdueMs
    yield* waiting.filter(isDue)
    waiting = waiting.filter((event) => !isDue(event))
  }
}

export const isTrailMissing = (error: unknown): boolean => hasCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
