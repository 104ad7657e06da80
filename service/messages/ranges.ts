// Turns the request for a step of a scan into the offsets that are left to read.

import { clamp } from '../../client/admin/lag.ts'
import { describeTopic, isOffline, selectPartitions } from '../../client/admin/topics.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { resolveRanges } from '../../client/records/ranges.ts'
import { invalid, unavailable } from '../errors.ts'
import { type Cursor, formatCursor, parseCursor, type Range } from './cursor.ts'
import { DEFAULT_PAGE_SIZE, type ScanRequest } from './request.ts'

/** `tailCursor` is null unless the scan begins. Rejects with CommonError or ClientError. */
export async function positionOf(
  kafka: KafkaClient,
  name: string,
  request: ScanRequest,
  signal: AbortSignal | undefined,
): Promise<{ cursor: Cursor; tailCursor: string | null }> {
  const topic = await describeTopic(kafka, name)
  const parse = (text: string) => parseCursor(text, { id: topic.id, partitionCount: topic.partitions.length })
  if (request.cursor !== undefined) return { cursor: parse(request.cursor), tailCursor: null }

  const { order = 'newest', partition, from_offset: from, to_offset: to, from_time: since, to_time: until } = request
  if (from !== undefined && to !== undefined && BigInt(from) > BigInt(to))
    throw invalid('from_offset is after to_offset.')
  if (since !== undefined && until !== undefined && since > until) throw invalid('from_time is after to_time.')
  const seen = new Map(
    request.after === undefined ? [] : parse(request.after).ranges.map((one) => [one.partition, one]),
  )
  const partitions = selectPartitions(topic, partition === undefined ? undefined : [partition])
  const offline = partitions.find(isOffline)
  if (offline !== undefined) {
    throw unavailable(`Partition ${offline.partition} is offline. The other partitions can be read one at a time.`)
  }
  const resolved = await resolveRanges(kafka, name, {
    partitions: partitions.map((one) => one.partition),
    from: since === undefined ? 'beginning' : { timeMs: since },
    until: until === undefined ? 'end' : { timeMs: until + 1 },
    signal,
  })
  const unread = { window: DEFAULT_PAGE_SIZE, head: null }
  const ranges = resolved.map(({ partition, offset, endOffset, logEndOffset }): Range => {
    const end = endOffset ?? logEndOffset
    const high = to === undefined ? end : clamp(BigInt(to) + 1n, 0n, end)
    const lows = [offset, BigInt(from ?? 0), seen.get(partition)?.high ?? 0n]
    return { partition, low: lows.reduce((most, low) => clamp(low, most, high), 0n), high, ...unread }
  })
  const ends = resolved.map(({ partition, logEndOffset: end }) => ({ partition, low: end, high: end, ...unread }))
  const cursor = { order, topicId: topic.id, ranges }
  return { cursor, tailCursor: formatCursor({ ...cursor, ranges: ends }) }
}
