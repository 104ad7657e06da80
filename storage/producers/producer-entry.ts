// What a log remembers of one producer. A batch is stored as four numbers, because a log may know thousands of
// producers.

import { getInt64 } from '../../protocol/records/int64.ts'
import { NO_SEQUENCE, PRODUCER_ID } from '../../protocol/records/layout.ts'

export type ProducerKey = number | bigint

export const STRIDE = 4
/** Kafka's ProducerStateEntry.NUM_BATCHES_TO_RETAIN: as many requests as an idempotent producer may have in flight. */
export const BATCHES_KEPT = 5
const NONE = -1
const MAX_SEQUENCE = 0x7fffffff
/** Sequences wrap, so only this half of them counts as behind the last one. A batch in the other half follows a gap. */
export const MAX_STORED_COUNT = 2 ** 30
/** How much newer than its producer's last batch a retry may be: timestamps need not rise with the sequences. */
export const MAX_RETRY_LEAD_MS = 120_000

export function producerKey(view: DataView, position: number): ProducerKey {
  const id = getInt64(view, position + PRODUCER_ID)
  return Number.isSafeInteger(id) ? id : view.getBigInt64(position + PRODUCER_ID)
}

export interface ProducerEntry {
  readonly key: ProducerKey
  /** The offset of the producer's first known batch; -1 if it came from a snapshot. */
  readonly sinceOffset: number
  epoch: number
  coordinatorEpoch: number
  /** The timestamp of the last records. They may be copies of old ones, and so older than the producer. */
  lastTimestamp: number
  /** When the producer was last seen writing records with such old timestamps; -1 if never. */
  seenMs: number
  /** When the producer last wrote, which decides the order of eviction. A replay has only the records' timestamps. */
  activeMs: number
  /** The producer has written since the last expiry check. */
  hasWritten: boolean
  /** -1: no open transaction. */
  currentTransactionFirstOffset: number
  /** The offset of the latest transaction marker; -1 if none since the state was loaded. Not part of a snapshot. */
  lastMarkerOffset: number
  /** Oldest first, four numbers a batch: lastSequence, lastOffset, offsetDelta, timestamp. */
  readonly batches: number[]
  /**
   * How many consecutive sequences, up to the last one, the log is known to have stored in this epoch. The sequences
   * before those may never have arrived: an unknown producer may begin with any.
   */
  storedCount: number
  /** The log may hold more of the last five batches than this entry, which comes from a snapshot or a rollback. */
  isPartial: boolean
  /** The batch before the oldest of `batches`, restored if all of those are rolled back; null if unknown. */
  batchBefore: readonly number[] | null
}

export function createEntry(key: ProducerKey, sinceOffset = NONE): ProducerEntry {
  return {
    key,
    sinceOffset,
    epoch: NONE,
    coordinatorEpoch: NONE,
    lastTimestamp: NONE,
    seenMs: NONE,
    activeMs: NONE,
    hasWritten: true,
    currentTransactionFirstOffset: NONE,
    lastMarkerOffset: NONE,
    batches: [],
    storedCount: 0,
    isPartial: false,
    batchBefore: null,
  }
}

export const copyOf = (entry: ProducerEntry): ProducerEntry => ({ ...entry, batches: [...entry.batches] })

/** Called periodically. If a producer expired too early, a batch that it retries would be appended twice. */
export function checkExpired(entry: ProducerEntry, now: number, expirationMs: number): boolean {
  if (entry.hasWritten && now - entry.lastTimestamp >= expirationMs) entry.seenMs = now
  entry.hasWritten = false
  const lastMs = Math.max(entry.lastTimestamp, entry.seenMs)
  return entry.currentTransactionFirstOffset === NONE && now - lastMs >= expirationMs
}

/** -1: no batch in this epoch. */
export function lastSequence(entry: ProducerEntry): number {
  const { batches } = entry
  return batches.length === 0 ? NO_SEQUENCE : batches[batches.length - STRIDE]!
}

/** -1: no batch in this epoch. */
export function lastOffsetOf({ batches }: ProducerEntry): number {
  return batches.at(1 - STRIDE) ?? NONE
}

/**
 * The entry for a log that starts at `offset` and gets the later batches by replication; null if no retained batch lies
 * below. It has no open transaction, because a transaction cannot begin before its log does.
 */
export function entryBelow(entry: ProducerEntry, offset: number): ProducerEntry | null {
  const below = { ...copyOf(entry), currentTransactionFirstOffset: NONE }
  const { batches } = below
  while (batches.length > 0 && lastOffsetOf(below) >= offset) {
    below.storedCount = Math.max(0, below.storedCount - batches.at(-2)! - 1)
    batches.length -= STRIDE
    below.lastTimestamp = batches.at(-1) ?? NONE
  }
  return batches.length === 0 ? null : below
}

/** The first sequence of the oldest retained batch at `offset` or above; -1 if there is none. */
export function firstSequenceFrom({ batches }: ProducerEntry, offset: number): number {
  for (let index = 0; index < batches.length; index += STRIDE) {
    if (batches[index + 1]! >= offset) return firstOf(batches[index]!, batches[index + 2]!)
  }
  return NO_SEQUENCE
}

export function firstOf(last: number, delta: number): number {
  return last >= delta ? last - delta : MAX_SEQUENCE - (delta - last) + 1
}

export function setEpoch(entry: ProducerEntry, epoch: number): void {
  if (entry.epoch === epoch) return
  entry.epoch = epoch
  entry.batches.length = 0
  entry.storedCount = 0
  entry.isPartial = false
  entry.batchBefore = null
}

/** Counts the sequences of a batch that is about to become the last of `entry.batches`. */
export function countStored(entry: ProducerEntry, first: number, delta: number): void {
  const before = follows(lastSequence(entry), first) ? entry.storedCount : 0
  entry.storedCount = first < 0 ? 0 : Math.min(before + delta + 1, MAX_STORED_COUNT)
}

/**
 * Whether all sequences of a batch were stored before the retained batches. A batch that overlaps the retained ones
 * without matching any is no retry: its producer has given old sequences to other records. Nor is a batch that is much
 * newer than the last one: after metadata was restored from a backup, another producer may have received the same id.
 */
export function isStoredEarlier(entry: ProducerEntry, first: number, delta: number, timestamp: number): boolean {
  if (first < 0 || timestamp > entry.lastTimestamp + MAX_RETRY_LEAD_MS) return false
  const { batches } = entry
  let retainedCount = 0
  for (let index = 0; index < batches.length; index += STRIDE) retainedCount += batches[index + 2]! + 1
  const distance = (lastSequence(entry) - first) & MAX_SEQUENCE
  return distance < entry.storedCount && distance - delta >= retainedCount
}

export function follows(last: number, next: number): boolean {
  return next === last + 1 || (next === 0 && last === MAX_SEQUENCE)
}
