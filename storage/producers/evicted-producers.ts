// What a log remembers of all the producers that it has evicted: enough to tell which batches cannot be their retries.
//
// A snapshot holds this as one more entry, whose producer id is negative. No batch has such an id, so Kafka and older
// releases keep the entry without using it, until it expires.

import {
  createEntry,
  lastOffsetOf,
  MAX_RETRY_LEAD_MS,
  type ProducerEntry,
  type ProducerKey,
  STRIDE,
} from './producer-entry.ts'

export interface EvictedProducers {
  readonly maxId: ProducerKey
  /** The highest timestamp and the highest offset of their retained batches. */
  readonly maxTimestamp: number
  readonly lastOffset: number
  /** When the last of them was evicted, or their snapshot was loaded. */
  readonly sinceMs: number
}

export const isEvictionEntry = ({ key }: ProducerEntry): boolean => key < 0

/** `entry` is an evicted producer's, or the result of `evictionEntry`. */
export function withEvicted(
  known: EvictedProducers | null,
  entry: ProducerEntry,
  nowMs: number,
): EvictedProducers | null {
  const { key, batches } = entry
  if (batches.length === 0) return known
  const id = key < 0 ? complement(key) : key
  let maxTimestamp = known?.maxTimestamp ?? Number.NEGATIVE_INFINITY
  for (let index = STRIDE - 1; index < batches.length; index += STRIDE) {
    maxTimestamp = Math.max(maxTimestamp, batches[index]!)
  }
  const maxId = known !== null && known.maxId > id ? known.maxId : id
  return { maxId, maxTimestamp, lastOffset: Math.max(known?.lastOffset ?? 0, lastOffsetOf(entry)), sinceMs: nowMs }
}

export function evictionEntry({ maxId, maxTimestamp, lastOffset }: EvictedProducers): ProducerEntry {
  const batches = [0, lastOffset, 0, maxTimestamp]
  return { ...createEntry(complement(maxId)), epoch: 0, lastTimestamp: maxTimestamp, batches }
}

/** A retry has the timestamp of its original, whereas a new batch of a quiet producer is usually much newer. */
export function mayBeRetry(evicted: EvictedProducers, key: ProducerKey, timestamp: number): boolean {
  return key <= evicted.maxId && timestamp <= evicted.maxTimestamp + MAX_RETRY_LEAD_MS
}

const complement = (key: ProducerKey): ProducerKey => (typeof key === 'number' ? -1 - key : -1n - key)
