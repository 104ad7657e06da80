// Fetches the mirrored partitions that one broker of the source leads, as a consumer with `read_uncommitted` does. The
// next fetch runs while the last one is written, so a fetcher holds at most two responses.

import { offsetRanges } from '../../../client/admin/offsets.ts'
import type { WireClient } from '../../../client/connection/wire-client.ts'
import { responseError } from '../../../client/errors.ts'
import type { Host } from '../../../host/host.ts'
import { release } from '../../../host/memory/slab.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { upConvertStored } from '../../../protocol/records/up-convert.ts'
import { FINAL_EPOCH, INITIAL_EPOCH } from '../../data/fetch/session-epochs.ts'
import type { SessionRequest } from '../../replication/follower/follower-session.ts'
import type { Source } from '../source.ts'
import { checkedBatches, hasOldFormat } from './batches.ts'
import { type Asked, inTopics, isCurrent, requestedPartition, resultsOf } from './fetch-messages.ts'
import type { Fetched, PartitionCopy, Route } from './partition-copy.ts'
import { SourceSession } from './source-session.ts'

const MAX_WAIT_MS = 500
/** How often a partition that waits for this cluster is looked at. The delay grows while nothing is fetched. */
const LOCAL_WAIT = { firstMs: 1, maxMs: 100 }
/** Kafka visits all partitions of a session in each fetch. After a small response, this pause limits its CPU time. */
const PAUSE_MS_PER_PARTITION = 0.1
const SMALL_RESPONSE_SIZE = 256 * 1024
/** A few partitions with a backlog fill a response. So many are fetched outside the session during its pause. */
const MAX_BEHIND = 32
/** The versions before this one do not tell the log start offset. */
export const MIN_VERSION = 5
export const LAST_VERSION_BY_NAME = 12
const MAX_QUOTA_WAIT_MS = 30_000

export interface FetcherOptions {
  readonly host: Host
  readonly source: Source
  readonly client: WireClient
  readonly brokerId: number
  /** The size of the next response, and how long the mirror's throttle still delays it. */
  readonly limits: () => { readonly maxSize: number; readonly delayMs: number }
  readonly onFetched: (size: number) => void
}

const pauseFor = (partitionCount: number): number => Math.min(partitionCount * PAUSE_MS_PER_PARTITION, MAX_WAIT_MS)

export class Fetcher {
  readonly #options: FetcherOptions
  readonly #session: SourceSession
  readonly #localWait = new Backoff(LOCAL_WAIT)
  /** The source has more records of these than it has sent. One that got records moves to the end of the order. */
  readonly #behind = new Map<PartitionCopy, Route>()
  #allDueAtMs = 0
  #written: Promise<unknown> | null = null
  #isRunning = false

  constructor(options: FetcherOptions) {
    this.#options = options
    this.#session = new SourceSession(options.host.clock)
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** The partition is fetched for as long as it has this route. */
  add(copy: PartitionCopy, route: Route): void {
    copy.setRoute(route)
    this.#session.add(copy, route)
    if (!this.#isRunning) this.#options.host.timers.endOfTurn(() => void this.#run())
    this.#isRunning = true
  }

  async #run(): Promise<void> {
    while (this.#session.size > 0) {
      const pauseMs = await this.#round()
      if (pauseMs > 0 && this.#session.size > 0) await sleep(this.#options.host.timers, pauseMs)
    }
    this.#isRunning = false
  }

  /** Resolves to the pause before the next round. */
  async #round(): Promise<number> {
    const { host, limits } = this.#options
    const session = this.#session
    const { maxSize, delayMs } = limits()
    host.verify?.(() => session.verify())
    const asksAll = this.#behind.size === 0 || host.clock.monotonic() >= this.#allDueAtMs
    if (asksAll) session.update()
    const behind = asksAll ? [] : this.#dueBehind()
    const count = asksAll ? session.askedCount : behind.length
    const waitMs = asksAll && count === session.size ? MAX_WAIT_MS : this.#localWait.next()
    if (count === 0 || delayMs > 0) return Math.min(delayMs || waitMs, MAX_WAIT_MS)
    const request = asksAll
      ? session.nextRequest()
      : { sessionId: 0, sessionEpoch: FINAL_EPOCH, listed: behind, forgotten: [] }
    try {
      const { size, throttleTimeMs } = await this.#fetch(request, maxSize, waitMs)
      if (asksAll) this.#allDueAtMs = host.clock.monotonic() + pauseFor(count)
      const pauseMs = size < SMALL_RESPONSE_SIZE ? pauseFor(count) : 0
      return Math.ceil(Math.max(pauseMs, Math.min(throttleTimeMs, MAX_QUOTA_WAIT_MS)))
    } catch (error) {
      for (const { copy } of (asksAll ? session.abandon() : behind).filter(isCurrent)) copy.fail(error)
      return 0
    }
  }

  #dueBehind(): Asked[] {
    const nowMs = this.#options.host.clock.monotonic()
    const asked: Asked[] = []
    for (const [copy, route] of this.#behind) {
      if (!isCurrent({ copy, route })) {
        this.#behind.delete(copy)
        continue
      }
      const offset = copy.nextOffset(nowMs)
      if (offset !== null) asked.push({ copy, route, offset })
      if (asked.length === MAX_BEHIND) break
    }
    return asked
  }

  async #fetch(request: SessionRequest<Asked>, maxBytes: number, maxWaitMs: number) {
    const { client, brokerId } = this.#options
    const { sessionId, sessionEpoch, listed, forgotten } = request
    const topics = inTopics(listed, requestedPartition)
    const forgottenTopicsData = inTopics(forgotten, ({ copy }) => copy.partition.index)
    const limits = { maxWaitMs, minBytes: 1, maxBytes, isolationLevel: 0 }
    const body = { ...limits, sessionId, sessionEpoch, topics, forgottenTopicsData }
    const versions = { minVersion: MIN_VERSION, ...(this.#session.lacksIds && { maxVersion: LAST_VERSION_BY_NAME }) }
    const { response, frame } = await client.peerOf(brokerId).sendPooled('Fetch', body, versions)
    try {
      if (response.errorCode === ErrorCode.NONE) await this.#takeAll(request, response)
      // The source has evicted the session. Any other cause makes the full fetch fail too.
      else if (sessionEpoch > INITIAL_EPOCH) this.#session.abandon()
      else throw responseError(response, 'the source')
      return { size: frame.length, throttleTimeMs: response.throttleTimeMs }
    } finally {
      release(frame)
    }
  }

  async #takeAll(request: SessionRequest<Asked>, response: ResponseOf<'Fetch'>): Promise<void> {
    const session = request.sessionEpoch === FINAL_EPOCH ? null : this.#session
    const results = session?.take(request, response) ?? resultsOf(request.listed, response)
    const outOfRange: Asked[] = []
    const firstFilled = response.responses
      .flatMap(({ partitions }) => partitions)
      .find(({ records }) => records?.length)
    await this.#written
    for (const [one, fetched] of results) {
      const { copy, route, offset } = one
      if (!isCurrent(one)) continue
      if (fetched === null) {
        // Kafka leaves all partitions out of a response that exceeds a quota.
        if (response.throttleTimeMs <= 0) copy.takeSilence()
        continue
      }
      if (isOutOfRange(one, fetched)) outOfRange.push(one)
      else if (fetched.errorCode !== ErrorCode.NONE) copy.takeError(fetched.errorCode)
      else if (!firstFilled && fetched.highWatermark > offset) copy.takeSilence()
      else await this.#take(one, fetched, fetched === firstFilled).catch((error) => copy.fail(error))
      if (firstFilled && fetched.highWatermark > copy.partition.log.logEndOffset) this.#behind.set(copy, route)
      else this.#behind.delete(copy)
      session?.onTaken(one)
    }
    this.#written = whenWritten([...results.keys()])
    if (outOfRange.length > 0) this.#askRanges(outOfRange)
  }

  /** The source may cut any batch short, except the first of its response. */
  async #take(asked: Asked, fetched: Fetched, isFirst: boolean): Promise<void> {
    const { copy, offset } = asked
    const { host, onFetched } = this.#options
    const { records, highWatermark } = fetched
    if (records === null || records.length === 0) return copy.take(offset, fetched, [])
    const parts = hasOldFormat(records) ? await upConvertStored(records, host.offload, offset) : [records]
    // Kafka reads the high watermark before the records, so sound batches may lie beyond it. They are fetched again.
    const batches = parts
      .flatMap(checkedBatches)
      .filter((one) => one.endOffset > offset && one.baseOffset < highWatermark)
    if (copy.partition.pause !== null) await copy.partition.pause.ended
    if (!isCurrent(asked)) return
    if (isFirst && batches.length === 0 && offset < highWatermark) {
      throw new CorruptBatch(`no whole batch lies between there and the source's end, ${highWatermark}`)
    }
    // A comparison is not throttled, because the wait for the throttle could make the next one due.
    if (!copy.isComparing) onFetched(records.length)
    copy.take(offset, fetched, batches)
    if (batches.length === 0) return
    this.#localWait.reset()
    this.#behind.delete(copy)
  }

  /** An end below the copy's is stored as a divergence, so it must not come from a leader that has been replaced. */
  async #readRanges(asked: readonly Asked[]) {
    const { client, source } = this.#options
    const partitions = asked.map(({ copy: { partition } }) => ({ topic: partition.topic, partition: partition.index }))
    const ranges = await offsetRanges(client, partitions)
    const shorter = ranges.filter(({ end }, index) => {
      const { isFailed, partition } = asked[index]!.copy
      return !isFailed && end !== null && end < partition.log.logEndOffset
    })
    if (shorter.length === 0) return ranges
    const topics = new Set(shorter.map(({ topic }) => topic))
    await source.checkCurrent((topic) => topics.has(topic))
    return await offsetRanges(client, partitions)
  }

  #askRanges(asked: readonly Asked[]): void {
    const ranges = this.#readRanges(asked)
    for (const [index, one] of asked.entries()) {
      const take = async (): Promise<void> => {
        const { start, end, error } = (await ranges)[index]!
        if (!isCurrent(one)) return
        if (start === null || end === null)
          throw error ?? responseError({ errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }, 'the source')
        await one.copy.takeRange(Number(start), Number(end))
      }
      one.copy.whileBusy(take())
    }
  }
}

/** A new leader's high watermark may lag, so only its response to ListOffsets proves that records are gone. */
function isOutOfRange({ copy }: Asked, { errorCode, highWatermark }: Fetched): boolean {
  if (errorCode === ErrorCode.NONE) return highWatermark < copy.partition.log.logEndOffset
  return errorCode === ErrorCode.OFFSET_OUT_OF_RANGE
}

/** A failed write needs no handling here: it moves the log's end back, and the next fetch begins there. */
function whenWritten(asked: readonly Asked[]): Promise<unknown> {
  const unwritten = asked.filter(
    ({ copy: { partition } }) => partition.log.writtenEndOffset < partition.log.logEndOffset,
  )
  const waits = unwritten.map(({ copy: { partition } }) => {
    return new Promise((onOffset) => partition.whenWritten(partition.log.logEndOffset, { onOffset }))
  })
  return Promise.all(waits)
}
