// Looks in the log for the original of a batch that may be the retry of an evicted producer. A search may read much, so
// it runs in the background. The producer gets a retriable error meanwhile, and the result at its next attempt.

import { asDiskError } from '../../host/disk.ts'
import { LogRateLimiter } from '../../host/logging/log-rate-limiter.ts'
import { CANCELLED, type Coroutine, cancellable } from '../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import * as batch from '../../protocol/records/batch.ts'
import { MAX_RETRY_LEAD_MS, type ProducerKey, producerKey } from '../producers/producer-entry.ts'
import type { Segment } from '../segment/segment.ts'
import { SegmentScanner } from '../segment/segment-scanner.ts'
import { visit } from '../segment/segment-visit.ts'
import { type AppendResult, appendError, appended } from './append/append-result.ts'
import type { LocalLog } from './local-log.ts'
import { loadCheckedMaxTimestamp } from './repair/segment-repair.ts'

/** For one log. A further producer replaces the oldest result that was not collected, or has to try again. */
const MAX_SEARCHES = 64
/** The original lies near the first batch with its timestamp, unless it is much older than its neighbours. */
const MAX_SEARCHED_SIZE = 1024 * 1024 * 1024

export const SEARCHING = appendError(ErrorCode.REQUEST_TIMED_OUT, 'the leader checks whether it has stored this batch')

interface Search {
  readonly key: ProducerKey
  readonly epoch: number
  readonly firstSequence: number
  readonly lastSequence: number
  /** The original's timestamp is above this one. */
  readonly afterTimestamp: number
  /** The original ends at this offset or below. */
  readonly lastOffset: number
  searchedSize: number
  /** False if the original could lie in a part of the log that was not read. */
  isComplete: boolean
  /** SEARCHING, the offsets of the original, or null if there is none. */
  result: AppendResult | null
}

export class RetrySearches {
  readonly #local: LocalLog
  /** Oldest first. */
  readonly #searches = new Map<ProducerKey, Search>()
  readonly #warnings: LogRateLimiter

  constructor(local: LocalLog) {
    this.#local = local
    this.#warnings = new LogRateLimiter(local.environment.host.clock)
  }

  /** Returns SEARCHING, the offsets of the original, or null if the batch is new. Throws DiskError. */
  resultFor(view: DataView, lastOffset: number): AppendResult | null {
    const key = producerKey(view, 0)
    const epoch = batch.batchProducerEpoch(view, 0)
    const firstSequence = batch.batchBaseSequence(view, 0)
    const lastSequence = batch.batchLastSequence(view, 0)
    const known = this.#searches.get(key)
    if (known?.result === SEARCHING) return SEARCHING
    this.#searches.delete(key)
    if (known?.epoch === epoch && known.firstSequence === firstSequence && known.lastSequence === lastSequence) {
      return known.result
    }
    if (!this.#makeRoom()) return SEARCHING
    // With LogAppendTime the original has the broker's time, which may be behind the producer's.
    const leadMs = this.#local.config.messageTimestampType === 'LogAppendTime' ? MAX_RETRY_LEAD_MS : 0
    const afterTimestamp = batch.batchMaxTimestamp(view, 0) - leadMs - 1
    const sought = { key, epoch, firstSequence, lastSequence, afterTimestamp, lastOffset }
    // The search reads the files, so they must hold all appends.
    this.#local.write()
    void this.#run({ ...sought, searchedSize: 0, isComplete: true, result: SEARCHING })
    return SEARCHING
  }

  /** The batch that a search has not found may be the one that the producer appends. */
  onAppend(key: ProducerKey): void {
    this.#searches.delete(key)
  }

  /** The log has changed in another way than by a leader's append, so no result holds any more. */
  clear(): void {
    this.#searches.clear()
  }

  #makeRoom(): boolean {
    if (this.#searches.size < MAX_SEARCHES) return true
    for (const { key, result } of this.#searches.values()) if (result !== SEARCHING) return this.#searches.delete(key)
    return false
  }

  /** A search that fails or is cancelled begins again when the producer sends its batch the next time. */
  async #run(search: Search): Promise<void> {
    const { environment } = this.#local
    const { key } = search
    const isWanted = (): boolean => this.#searches.get(key) === search
    this.#searches.set(key, search)
    try {
      const result = await environment.timeSearches.run(cancellable(isWanted, findOriginal(this.#local, search)))
      if (result === CANCELLED) return
      search.result = result
      if (result !== null || search.isComplete) return
      this.#warn('a batch of an evicted producer counts as new, but may be a retry', search)
    } catch (error) {
      this.#warn("the search for an evicted producer's batch failed", search, { error: asDiskError(error).message })
    } finally {
      if (isWanted() && search.result === SEARCHING) this.#searches.delete(key)
    }
  }

  #warn(message: string, { key, firstSequence }: Search, more = {}): void {
    const { environment, directory } = this.#local
    const fields = { log: directory, producerId: String(key), sequence: firstSequence, ...more }
    if (this.#warnings.take()) environment.host.logger.warn(message, fields)
  }
}

function* findOriginal(local: LocalLog, search: Search): Coroutine<AppendResult | null | typeof CANCELLED> {
  for (const segment of local.segments.filter(({ baseOffset }) => baseOffset <= search.lastOffset)) {
    const found = yield* visit(segment, findInSegment(local, segment, search))
    if (found !== null) return found
    if (search.searchedSize < MAX_SEARCHED_SIZE) continue
    search.isComplete = false
    break
  }
  // Without an earlier batch, the original may have been in a segment that retention or tiering has removed.
  const first = local.segments[0]!
  if (first.baseOffset > 0 && !(yield* beginsBefore(first, search.afterTimestamp))) search.isComplete = false
  return null
}

function* findInSegment(local: LocalLog, segment: Segment, search: Search): Coroutine<AppendResult | null> {
  if (segment.writtenSize === 0) return null
  yield* loadCheckedMaxTimestamp(local, segment)
  if (segment.maxTimestamp <= search.afterTimestamp) return null
  yield* segment.indexes.time.load('all')
  const from = segment.indexes.time.lookup(search.afterTimestamp)
  yield* segment.indexes.offset.load('all')
  const scanner = new SegmentScanner(segment.file(), segment.positionFor(from), segment.writtenSize, true)
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      const { view, at, lastOffset, maxTimestamp } = scanner
      if (lastOffset > search.lastOffset || search.searchedSize >= MAX_SEARCHED_SIZE) return null
      search.searchedSize += scanner.size
      if (isOriginal(view, at, search)) return appended(batch.batchBaseOffset(view, at), lastOffset, maxTimestamp, true)
    }
    if (scanner.fault !== null) search.isComplete = false
    return null
  } finally {
    scanner.close()
  }
}

function isOriginal(view: DataView, at: number, { key, epoch, firstSequence, lastSequence }: Search): boolean {
  return (
    batch.hasProducerId(view, at) &&
    producerKey(view, at) === key &&
    batch.batchProducerEpoch(view, at) === epoch &&
    batch.batchBaseSequence(view, at) === firstSequence &&
    batch.batchLastSequence(view, at) === lastSequence
  )
}

/** Whether the segment's first batch has at most this timestamp. */
function* beginsBefore(segment: Segment, timestamp: number): Coroutine<boolean> {
  function* read(): Coroutine<boolean> {
    const scanner = new SegmentScanner(segment.file(), 0, segment.writtenSize, true)
    try {
      return (yield* scanner.nextFromFile()) && scanner.maxTimestamp <= timestamp
    } finally {
      scanner.close()
    }
  }
  return segment.writtenSize > 0 && (yield* visit(segment, read())) === true
}
