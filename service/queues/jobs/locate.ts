// Finds the records of a job by its id. An id of version 7 holds the time of its send, so the search begins there, and
// widens until it finds a record or has covered the whole queue. A wrong clock therefore only makes it slower.
//
// Any other id is a producer's own. It is searched for in the whole queue, and names the last message that has it.

import { BROKER, timeOfId } from '../../../broker/api/service-port.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { readChunks } from '../../../client/records/reader.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import { ONLY_GROUP_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { ProjectCaller } from '../../caller.ts'
import { type QueueContext, topicImage } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { kafkaFailure } from '../errors.ts'
import { atEachLeader } from '../leaders.ts'
import { lastValue } from '../message-format.ts'

/** Milliseconds before and after the expected time of the append. A search without bounds follows these. */
const WINDOWS = [
  [2, 20],
  [100, 500],
  [2000, 10_000],
  [60_000, Infinity],
] as const
/** For each offset that is read. A response has at least one batch nevertheless. */
const READ_SIZE = 2048

export interface Lookup {
  readonly context: QueueContext
  readonly caller: ProjectCaller
  readonly id: string
  /** The dead letters are searched whatever the caller's rights, so their details have to be hidden afterwards. */
  readonly searchesLetters?: true
}

export interface JobRecord {
  readonly record: ConsumedRecord
  readonly isCancelled: boolean
  /** Both are only for a record in the inlet. */
  readonly dueAtMs: number
  readonly isReleased: boolean
}

export interface Found {
  /** Oldest first. */
  readonly records: readonly JobRecord[]
  /** False if a search was cut short. */
  readonly isComplete: boolean
}

export interface Located extends Found {
  /** The record in the inlet, if the job has not left it. It has no others then. */
  readonly delayed: JobRecord | undefined
}

export async function locate(lookup: Lookup, queue: Queue): Promise<Located> {
  const topic = topicOf(queue)
  const sentAtMs = timeOfId(lookup.id)
  const sent = windowsAround(sentAtMs)
  let inInlet: Found = { records: [], isComplete: true }
  for (const [stage, window] of sent.entries()) {
    // The inlet is searched first, so that the job cannot slip from one topic into the other.
    if (!isKafkaMode(queue.mode) && inInlet.records.length === 0) {
      inInlet = await search(lookup, inletName(topic), ...window)
    }
    const held = inInlet.records.filter(({ isReleased, isCancelled }) => isCancelled || !isReleased)
    const delayed = held.find(({ isCancelled }) => !isCancelled) ?? held.at(-1)
    const isDue = delayed === undefined || delayed.dueAtMs <= lookup.context.services.host.clock.now()
    if (sentAtMs !== null && (!isDue || delayed?.isCancelled)) return { delayed, records: [], isComplete: true }
    const dueAtMs = inInlet.records[0]?.dueAtMs
    const around = sentAtMs === null || dueAtMs === undefined ? window : windowsAround(dueAtMs)[stage]!
    const { records, isComplete } = await search(lookup, topic, ...around)
    if (records.length === 0 && isComplete && stage < sent.length - 1) continue
    const whole = { isComplete: isComplete && inInlet.isComplete }
    if (delayed !== undefined && !isSuperseded(delayed, isDue, records)) return { ...whole, delayed, records: [] }
    const start = sentAtMs === null ? records.findLastIndex(({ record }) => !isRedriven(record)) : 0
    return { ...whole, delayed: undefined, records: records.slice(Math.max(0, start)) }
  }
  throw new Error('assertion: the last search has no bounds')
}

/** A job that is due may have reached the topic since the inlet was searched. A cancelled one may be sent again. */
function isSuperseded(delayed: JobRecord, isDue: boolean, records: readonly JobRecord[]): boolean {
  const sinceMs = delayed.isCancelled ? delayed.record.timestamp : delayed.dueAtMs
  return (isDue || delayed.isCancelled) && records.some(({ record }) => record.timestamp >= sinceMs)
}

const isRedriven = ({ headers }: ConsumedRecord): boolean => lastValue(headers, ONLY_GROUP_HEADER) !== undefined

function windowsAround(timeMs: number | null): (readonly [number, number])[] {
  const near = timeMs === null ? [] : WINDOWS.map(([before, after]) => [timeMs - before, timeMs + after] as const)
  return [...near, [0, Infinity]]
}

/** Searches all partitions of a topic for the records with timestamps from `fromMs` to before `toMs`. */
export async function search(lookup: Lookup, topic: string, fromMs: number, toMs = Infinity): Promise<Found> {
  const { context, caller, id } = lookup
  const results = await atEachLeader(context, caller, topic, 'The job cannot be found', (image, index) =>
    context.services.jobs.find(image, index, { id, from: fromMs, end: toMs, isByTime: true }),
  )
  const records: JobRecord[] = []
  for (const [partition, result] of results.entries()) {
    for (const { offset, ...marks } of result.records) {
      const [record] = await readRecords(context, topic, partition, offset, offset)
      if (record !== undefined) records.push({ record, ...marks })
    }
  }
  records.sort((a, b) => Number(a.record.timestamp - b.record.timestamp))
  return { records, isComplete: results.every(({ isComplete }) => isComplete) }
}

/** Asks the leader again about a record that a search has found. */
export async function isCancelledNow({ context, id }: Lookup, record: ConsumedRecord): Promise<boolean> {
  const from = Number(record.offset)
  const sought = { id, from, end: from + 1, isByTime: false }
  const { errorCode, records } = await context.services.jobs.find(
    topicImage(context, record.topic),
    record.partition,
    sought,
  )
  if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The job cannot be found', errorCode)
  return records.some(({ isCancelled }) => isCancelled)
}

/**
 * The first records from `first` to `last` that the log still has: all of them, unless they are large. The leader has
 * named these offsets, so they are read even behind an open transaction.
 */
export async function readRecords(
  context: QueueContext,
  topic: string,
  partition: number,
  first: number,
  last: number,
) {
  const ranges = [{ partition, offset: BigInt(first), endOffset: BigInt(last + 1) }]
  const options = { isolation: 'read_uncommitted', maxBytes: (last - first + 1) * READ_SIZE } as const
  for await (const { records } of readChunks(context.localClient.as(BROKER), topic, ranges, options)) {
    if (records.length > 0) return records
  }
  return []
}
