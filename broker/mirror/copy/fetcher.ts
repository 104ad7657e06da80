// Fetches the mirrored partitions that one broker of the source leads, as a consumer with `read_uncommitted` does. The
// next fetch runs while the last one is written, so a fetcher holds at most two responses.

import { offsetRanges } from '../../../client/admin/offsets.ts'
import type { WireClient } from '../../../client/connection/wire-client.ts'
import { responseError } from '../../../client/errors.ts'
import type { Host } from '../../../host/host.ts'
import { release } from '../../../host/memory/slab.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { upConvertStored } from '../../../protocol/records/up-convert.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import type { Source } from '../source.ts'
import { checkedBatches, hasOldFormat } from './batches.ts'
import type { Fetched, PartitionCopy, Route } from './partition-copy.ts'

const MAX_WAIT_MS = 500
/** How often a partition that waits for this cluster is looked at. The delay grows while nothing is fetched. */
const LOCAL_WAIT = { firstMs: 1, maxMs: 100 }
/** Each listed partition costs both sides CPU time. After a small response, this pause keeps that below a core. */
const PAUSE_MS_PER_PARTITION = 0.1
const SMALL_RESPONSE_SIZE = 256 * 1024
/** A few partitions with a backlog fill a response. Only so many are listed, until the pause for all has passed. */
const MAX_BEHIND = 32
const PARTITION_SIZE = 1024 * 1024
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

interface Asked {
  readonly copy: PartitionCopy
  readonly route: Route
  readonly offset: number
}

const isCurrent = ({ copy, route }: Omit<Asked, 'offset'>): boolean => copy.route === route && copy.isLeading

const pauseFor = ({ length }: readonly Asked[]): number => Math.min(length * PAUSE_MS_PER_PARTITION, MAX_WAIT_MS)

export class Fetcher {
  readonly #options: FetcherOptions
  /** A partition that got records moves to the end, because the source fills a response in the order of its request. */
  readonly #routes = new Map<PartitionCopy, Route>()
  readonly #localWait = new Backoff(LOCAL_WAIT)
  /** The source has more records of these than it has sent. */
  readonly #behind = new Set<PartitionCopy>()
  #allDueAtMs = 0
  #written: Promise<unknown> | null = null
  #isRunning = false

  constructor(options: FetcherOptions) {
    this.#options = options
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** The partition is fetched for as long as it has this route. */
  add(copy: PartitionCopy, route: Route): void {
    copy.setRoute(route)
    this.#routes.set(copy, route)
    if (!this.#isRunning) this.#options.host.timers.endOfTurn(() => void this.#run())
    this.#isRunning = true
  }

  async #run(): Promise<void> {
    const { host, limits } = this.#options
    while (this.#routes.size > 0) {
      const { maxSize, delayMs } = limits()
      const asksAll = this.#behind.size === 0 || host.clock.monotonic() >= this.#allDueAtMs
      const asked = this.#due(asksAll)
      const waitMs = asksAll && asked.length === this.#routes.size ? MAX_WAIT_MS : this.#localWait.next()
      try {
        const isIdle = asked.length === 0 || delayMs > 0
        const pauseMs = isIdle ? Math.min(delayMs || waitMs, MAX_WAIT_MS) : await this.#fetch(asked, maxSize, waitMs)
        if (asksAll && !isIdle) this.#allDueAtMs = host.clock.monotonic() + pauseFor(asked)
        if (pauseMs > 0 && this.#routes.size > 0) await sleep(host.timers, pauseMs)
      } catch (error) {
        for (const { copy } of asked.filter(isCurrent)) copy.fail(error)
      }
    }
    this.#isRunning = false
  }

  #due(asksAll: boolean): Asked[] {
    const nowMs = this.#options.host.clock.monotonic()
    const asked: Asked[] = []
    for (const [copy, route] of this.#routes) {
      if (!isCurrent({ copy, route })) {
        this.#routes.delete(copy)
        this.#behind.delete(copy)
      } else if (asksAll || (asked.length < MAX_BEHIND && this.#behind.has(copy))) {
        const offset = copy.nextOffset(nowMs)
        if (offset !== null) asked.push({ copy, route, offset })
      }
    }
    return asked
  }

  /** Resolves to the pause before the next fetch. */
  async #fetch(asked: readonly Asked[], maxBytes: number, maxWaitMs: number): Promise<number> {
    const { client, brokerId } = this.#options
    const request = { maxWaitMs, minBytes: 1, maxBytes, isolationLevel: 0, topics: requestedTopics(asked) }
    const lacksIds = asked.some(({ route }) => route.topicId === ZERO_UUID)
    const versions = { minVersion: MIN_VERSION, ...(lacksIds && { maxVersion: LAST_VERSION_BY_NAME }) }
    const { response, frame } = await client.peerOf(brokerId).sendPooled('Fetch', request, versions)
    const isByName = response.responses[0]?.topicId === ZERO_UUID
    const keyOf = ({ copy: { partition }, route }: Asked) =>
      `${isByName ? partition.topic : route.topicId}/${partition.index}`
    const byKey = new Map(asked.map((one) => [keyOf(one), one]))
    const outOfRange: Asked[] = []
    const firstFilled = response.responses
      .flatMap(({ partitions }) => partitions)
      .find(({ records }) => records?.length)
    try {
      if (response.errorCode !== ErrorCode.NONE) throw responseError(response, 'the source')
      await this.#written
      for (const { topic, topicId, partitions } of response.responses) {
        for (const fetched of partitions) {
          const key = `${isByName ? topic : topicId}/${fetched.partitionIndex}`
          const one = byKey.get(key)
          if (one === undefined || !byKey.delete(key) || !isCurrent(one)) continue
          if (isOutOfRange(one, fetched)) outOfRange.push(one)
          else if (fetched.errorCode !== ErrorCode.NONE) one.copy.takeError(fetched.errorCode)
          else if (!firstFilled && fetched.highWatermark > one.offset) one.copy.takeSilence()
          else await this.#take(one, fetched, fetched === firstFilled).catch((error) => one.copy.fail(error))
          if (firstFilled && fetched.highWatermark > one.copy.partition.log.logEndOffset) this.#behind.add(one.copy)
          else this.#behind.delete(one.copy)
        }
      }
    } finally {
      release(frame)
    }
    // Kafka leaves all partitions out of a response that exceeds a quota.
    if (response.throttleTimeMs <= 0) for (const { copy } of [...byKey.values()].filter(isCurrent)) copy.takeSilence()
    this.#written = whenWritten(asked)
    if (outOfRange.length > 0) this.#askRanges(outOfRange)
    const pauseMs = frame.length < SMALL_RESPONSE_SIZE ? pauseFor(asked) : 0
    return Math.ceil(Math.max(pauseMs, Math.min(response.throttleTimeMs, MAX_QUOTA_WAIT_MS)))
  }

  /** The source may cut any batch short, except the first of its response. */
  async #take(asked: Asked, fetched: Fetched, isFirst: boolean): Promise<void> {
    const { copy, route, offset } = asked
    const { host, onFetched } = this.#options
    const { records, highWatermark } = fetched
    if (records === null || records.length === 0) return copy.take(offset, fetched, [])
    const parts = hasOldFormat(records)
      ? await upConvertStored(records, host.offload, { fromOffset: offset })
      : [records]
    // Kafka reads the high watermark before the records, so sound batches may lie beyond it. They are fetched again.
    const batches = parts
      .flatMap(checkedBatches)
      .filter((one) => one.endOffset > offset && one.baseOffset < highWatermark)
    if (!isCurrent(asked)) return
    if (isFirst && batches.length === 0 && offset < highWatermark) {
      throw new CorruptBatch(`no whole batch lies between there and the source's end, ${highWatermark}`)
    }
    // A comparison is not throttled, because the wait for the throttle could make the next one due.
    if (!copy.isComparing) onFetched(records.length)
    copy.take(offset, fetched, batches)
    if (batches.length === 0) return
    this.#localWait.reset()
    this.#routes.delete(copy)
    this.#routes.set(copy, route)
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

/** Keeps the order of the partitions, so a topic may have several entries. Java's consumer does the same. */
function requestedTopics(asked: readonly Asked[]) {
  const topics: { topic: string; topicId: string; partitions: ReturnType<typeof requestedPartition>[] }[] = []
  for (const one of asked) {
    const { topic } = one.copy.partition
    if (topics.at(-1)?.topic !== topic) topics.push({ topic, topicId: one.route.topicId, partitions: [] })
    topics.at(-1)!.partitions.push(requestedPartition(one))
  }
  return topics
}

function requestedPartition({ copy, route: { leaderEpoch }, offset }: Asked) {
  // During a reassignment, the metadata of Kafka 2.3 keeps an old epoch (KAFKA-9212).
  const currentLeaderEpoch = leaderEpoch === copy.fencedEpoch ? -1 : leaderEpoch
  return {
    partition: copy.partition.index,
    currentLeaderEpoch,
    fetchOffset: BigInt(offset),
    partitionMaxBytes: PARTITION_SIZE,
  }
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
