// Resolves where a read begins and ends in each partition of a topic.

import { listOffsets, type OffsetQuery } from '../admin/offsets.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { RETRY_FOR_MS } from '../retries.ts'
import { checkPartition, topicLeaders } from './topic-leaders.ts'

/**
 * A time means the first record at or after it, and `last` that many offsets before the end. A position outside the log
 * means its nearest end.
 */
export type Position =
  'beginning' | 'end' | { readonly offset: bigint } | { readonly timeMs: number } | { readonly last: bigint }

export interface RangeOptions {
  /** The default is all. */
  readonly partitions?: readonly number[] | undefined
  /** The default is `beginning`. */
  readonly from?: Position | undefined
  /** Overrides `from` for some partitions, to continue an earlier read. */
  readonly offsets?: ReadonlyMap<number, bigint> | undefined
  /** Exclusive, and never beyond the end of the log at the start. The default is `end`; `never` follows the topic. */
  readonly until?: Position | 'never' | undefined
  /** The default is `read_committed`, for which the log ends at its first open transaction. */
  readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined
  readonly signal?: AbortSignal | undefined
}

export interface PartitionRange {
  readonly partition: number
  readonly offset: bigint
  /** Exclusive; null follows the partition. */
  readonly endOffset: bigint | null
}

export interface ResolvedRange extends PartitionRange {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

export async function resolveRanges(
  client: KafkaClient,
  topic: string,
  options: RangeOptions = {},
): Promise<ResolvedRange[]> {
  const { from = 'beginning', until = 'end', offsets, signal } = options
  const { leaders } = await topicLeaders(client, topic, { signal })
  const partitions = [...new Set(options.partitions ?? leaders.keys())].sort((a, b) => a - b)
  for (const partition of partitions) checkPartition(topic, partition, leaders.length)
  const list = (query: OffsetQuery) => offsetsAt(client, topic, partitions, query, options)
  const listTime = (position: Position | 'never') =>
    typeof position === 'object' && 'timeMs' in position ? list(position.timeMs) : []
  const [starts, ends, fromTimes, untilTimes] = [
    await list('earliest'),
    await list('latest'),
    await listTime(from),
    await listTime(until),
  ]
  return partitions.map((partition, index) => {
    const [logStartOffset, logEndOffset] = [starts[index]!, ends[index]!]
    const resolve = (position: Position, atTime = -1n): bigint => {
      if (typeof position === 'string') return position === 'beginning' ? logStartOffset : logEndOffset
      if ('timeMs' in position) return atTime < 0n ? logEndOffset : resolve({ offset: atTime })
      const offset = 'offset' in position ? position.offset : logEndOffset - position.last
      return offset < logStartOffset ? logStartOffset : offset > logEndOffset ? logEndOffset : offset
    }
    const given = offsets?.get(partition)
    const offset = resolve(given === undefined ? from : { offset: given }, fromTimes[index])
    const endOffset = until === 'never' ? null : resolve(until, untilTimes[index])
    return { partition, offset, endOffset, logStartOffset, logEndOffset }
  })
}

/** In the order of `partitions`; -1 where no record is that late. Rejects if any partition has no result. */
export async function offsetsAt(
  client: KafkaClient,
  topic: string,
  partitions: readonly number[],
  query: OffsetQuery,
  { isolation, signal }: RangeOptions,
): Promise<bigint[]> {
  const wanted = partitions.map((partition) => ({ topic, partition }))
  const options = { signal, retryForMs: RETRY_FOR_MS, readCommitted: isolation !== 'read_uncommitted' }
  return (await listOffsets(client, wanted, query, options)).map(({ offset, error }) => {
    if (error !== null) throw error
    return offset ?? -1n
  })
}
