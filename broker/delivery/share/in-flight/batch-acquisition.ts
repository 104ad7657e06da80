// Kafka's rules for which records a member of a plain share group acquires: whole batches unless it sets a record
// limit, and smaller pieces of those that have failed often. Source: SharePartition of Apache Kafka.

import { ACQUIRED, AVAILABLE } from '../../../../protocol/share-record-state.ts'
import { type AcquiredRecords, type Acquisition, endOfBatch, type FetchedBatches } from './acquisition.ts'
import { InFlightRun, isAvailable } from './in-flight-run.ts'
import type { InFlightRuns } from './in-flight-runs.ts'

/** The offsets that may be acquired, both included, and how many of them. */
export interface Span {
  readonly from: number
  readonly upTo: number
  readonly limit: number
}

/** Batches that have failed before are delivered in smaller pieces, but not after the first failure. */
const MIN_THROTTLED_DELIVERIES = 2

/** Acquires records for redelivery. Returns how many more may be acquired. */
export function acquireAgain(
  inFlight: InFlightRuns,
  ask: Acquisition,
  { from, upTo, limit }: Span,
  maxDeliveryCount: number,
  give: (run: InFlightRun) => void,
): number {
  const { runs } = inFlight
  const throttledFrom = Math.max(MIN_THROTTLED_DELIVERIES, Math.ceil(maxDeliveryCount / 2))
  let left = limit
  /** The batch of the last acquired run. The rest of that batch is acquired too, unless a record limit applies. */
  let batchFirst = -1
  if (inFlight.counts.available === 0) return left
  for (let index = inFlight.indexFrom(from); index < runs.length; index++) {
    if (left <= 0 && (ask.isRecordLimit || runs[index]!.batchFirst !== batchFirst)) break
    if (runs[index]!.first > upTo) break
    if (!isAvailable(runs[index]!)) continue
    index = inFlight.cut(index, from)
    const run = runs[index]!
    const isThrottled = run.deliveryCount >= throttledFrom
    // A record that has failed often is delivered alone, so that it does not make its neighbours fail.
    if (isThrottled && left < limit) return 0
    let count = Math.min(run.last, upTo) - run.first + 1
    if (ask.isRecordLimit) count = Math.min(count, left)
    if (isThrottled) count = Math.min(count, throttledCount(run, throttledFrom, maxDeliveryCount))
    if (count < run.count) inFlight.cut(index, run.first + count)
    give(run)
    batchFirst = run.batchFirst
    left -= count
    if (isThrottled) return 0
  }
  return left
}

/** The runs for a first delivery, cut at batch boundaries into pieces of about the member's batch size. */
export function newRuns(ask: Acquisition, fetched: FetchedBatches, { from: first, upTo, limit }: Span): InFlightRun[] {
  let last = upTo
  if (last - first + 1 > limit) {
    last = first + limit - 1
    if (!ask.isRecordLimit) last = Math.min(upTo, endOfBatch(fetched, last))
  }
  const runs: InFlightRun[] = []
  let begin = first
  if (!ask.isRecordLimit && last - first + 1 > ask.batchSize) {
    for (let index = 0; index < fetched.count && fetched.bases[index]! <= last; index++) {
      const base = fetched.bases[index]!
      if (base - begin < ask.batchSize) continue
      runs.push(new InFlightRun(begin, base - 1, AVAILABLE, 0))
      begin = base
    }
  }
  runs.push(new InFlightRun(begin, last, AVAILABLE, 0))
  return runs
}

/** The ranges of one acquisition. Adjacent runs that were cut from one batch are merged. */
export function acquiredRanges(
  inFlight: InFlightRuns,
  acquisition: number,
  from: number,
  upTo: number,
): AcquiredRecords[] {
  const { runs } = inFlight
  const ranges: AcquiredRecords[] = []
  let before: InFlightRun | null = null
  for (let index = inFlight.indexFrom(from); index < runs.length && runs[index]!.first <= upTo; index++) {
    const run = runs[index]!
    if (run.acquisition !== acquisition || run.state !== ACQUIRED) continue
    const last = ranges[ranges.length - 1]
    const isSame =
      before?.batchFirst === run.batchFirst &&
      last?.lastOffset === run.first - 1 &&
      last.deliveryCount === run.deliveryCount
    if (isSame) last.lastOffset = run.last
    else ranges.push({ firstOffset: run.first, lastOffset: run.last, deliveryCount: run.deliveryCount })
    before = run
  }
  return ranges
}

/** Half of the batch after half of the deliveries, then a quarter, …, and one record the last time. */
function throttledCount(run: InFlightRun, throttledFrom: number, maxDeliveryCount: number): number {
  if (maxDeliveryCount > 2 && run.deliveryCount === maxDeliveryCount - 1) return 1
  return Math.max(1, run.batchCount >> (run.deliveryCount - throttledFrom + 1))
}
