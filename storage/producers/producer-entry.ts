// What a log remembers of one producer. `batches`: four numbers each, since a log may know many thousands.

import { getInt64 } from '../../protocol/records/int64.ts'
import { NO_SEQUENCE, PRODUCER_ID } from '../../protocol/records/layout.ts'

export type ProducerKey = number | bigint

export const STRIDE = 4
const NONE = -1
const MAX_SEQUENCE = 0x7fffffff

export function producerKey(view: DataView, position: number): ProducerKey {
  const id = getInt64(view, position + PRODUCER_ID)
  return Number.isSafeInteger(id) ? id : view.getBigInt64(position + PRODUCER_ID)
}

export interface ProducerEntry {
  readonly key: ProducerKey
  /** Of the batch by which the log came to know it; -1: a snapshot knew it. */
  readonly sinceOffset: number
  epoch: number
  coordinatorEpoch: number
  /** Of its records, which may be older than the producer: copies of old ones. */
  lastTimestamp: number
  /** When it was found to write such records; -1: never. */
  seenMs: number
  /** It has written since it was last looked at. */
  hasWritten: boolean
  /** -1: no open transaction. */
  currentTransactionFirstOffset: number
  /** Of its latest transaction marker; -1: none since the state was loaded. Not part of a snapshot. */
  lastMarkerOffset: number
  /** Oldest first, four numbers a batch: lastSequence, lastOffset, offsetDelta, timestamp. */
  readonly batches: number[]
  /** From a snapshot, which keeps the last batch alone: the log may hold others of the five. */
  isPartial: boolean
  /** Before the oldest of `batches`, for going back to when all of those come to nothing; null: it is not known. */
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
    hasWritten: true,
    currentTransactionFirstOffset: NONE,
    lastMarkerOffset: NONE,
    batches: [],
    isPartial: false,
    batchBefore: null,
  }
}

export const copyOf = (entry: ProducerEntry): ProducerEntry => ({ ...entry, batches: [...entry.batches] })

/** Looked at now and then. Forgotten too early, a producer would have the repetition of a batch appended twice. */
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

/** Of the oldest batch that is kept; -1: there is none. */
export function firstSequence({ batches }: ProducerEntry): number {
  return batches.length === 0 ? NO_SEQUENCE : firstOf(batches[0]!, batches[2]!)
}

export function firstOf(last: number, delta: number): number {
  return last >= delta ? last - delta : MAX_SEQUENCE - (delta - last) + 1
}

export function setEpoch(entry: ProducerEntry, epoch: number): void {
  if (entry.epoch === epoch) return
  entry.epoch = epoch
  entry.batches.length = 0
  entry.isPartial = false
  entry.batchBefore = null
}

export function follows(last: number, next: number): boolean {
  return next === last + 1 || (next === 0 && last === MAX_SEQUENCE)
}
