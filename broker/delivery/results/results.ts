// What any node can do with results: find the one of a job that is done, and wait for a job to end.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { bytes, float64, int16, string, versions } from '../../../protocol/schema.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import { recordsAt } from '../delay/source-log.ts'
import { BLOCK_OFFSETS } from '../jobs/id-pages.ts'
import { offsetAt } from '../jobs/id-search.ts'
import { asLeader, CALL_TIMEOUT_MS, type JobParts, place, placeOf, searchAllCommitted } from '../jobs/leader.ts'
import { decodeResult, type JobResult } from './format.ts'
import { ReadRecentResult, RecentResults } from './recent-results.ts'
import type { ResultWriter } from './result-writer.ts'
import { JobsChanged, type Place, RENEWAL_MS, Watches, WatchJob } from './watches.ts'

/** While a partition has no leader that responds. */
const RETRY_MS = 200
/** The search that follows has time for a leader that is slower. */
const RECENT_TIMEOUT_MS = 1000

/** `sentAtMs` is only where the search begins, so a wrong clock makes it slower and no less complete. */
const findRequest = { ...place, id: string(), sentAtMs: float64() }
const findResponse = { errorCode: int16(), result: bytes({ nullable: true }) }
const FindResult = privateCall('FindResult', versions(0, 0, { flexible: 0 }), findRequest, findResponse)
const failure = (errorCode: number): Body<typeof findResponse> => ({ errorCode, result: null })

export interface WatchedJob extends Place {
  readonly offset: number
}

type Wake = (id?: string, result?: JobResult) => void

const keyOf = ({ groupId, topicId, index }: Place, offset: number): string => `${groupId} ${topicId} ${index} ${offset}`

export class Results {
  readonly #parts: JobParts
  readonly #nodeId: number
  readonly #watches: Watches
  readonly #waiting = new Map<string, Set<Wake>>()

  constructor(parts: JobParts, nodeId: number, writer: ResultWriter) {
    const { calls } = parts
    const recent = new RecentResults(parts)
    this.#parts = parts
    this.#nodeId = nodeId
    this.#watches = new Watches(parts)
    writer.onStored = (share, results) => {
      this.#watches.onStored(share, results)
      recent.add(share, results)
    }
    calls.serve(FindResult, asLeader(parts, failure, this.#findHere.bind(this)))
    calls.serve(JobsChanged, ({ jobs, ...changed }) => {
      for (const { offset, id, result } of jobs) {
        const decoded = result === null ? undefined : decodeResult(result)
        for (const wake of this.#waiting.get(keyOf(changed, offset)) ?? []) wake(id, decoded)
      }
      return {}
    })
  }

  close(): void {
    this.#watches.close()
  }

  /** Searches a partition of a group's results. Without an error code, null means that the job has none. */
  async find(topic: TopicImage, index: number, id: string, sentAtMs: number) {
    const asked = { ...placeOf(this.#parts, topic, index), id, sentAtMs }
    const response = await this.#parts.calls.toLeader(topic.name, index, FindResult, asked, CALL_TIMEOUT_MS)
    const { errorCode, result } = response ?? failure(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    return { errorCode, result: result && decodeResult(result) }
  }

  #findHere(partition: Partition, asked: Body<typeof findRequest>): Promise<Body<typeof findResponse> | number> {
    const { host, search } = this.#parts
    return searchAllCommitted(this.#parts, partition, partition.leaderEpoch, async () => {
      const sent = Math.min(await offsetAt(partition, asked.sentAtMs), partition.committedOffset)
      // A block that is read from its start gets a page, which the searches for its other results use.
      const start = sent - (sent % BLOCK_OFFSETS)
      const offsets: number[] = []
      const searchIn = (from: number, end: number) =>
        search.find(partition, { from, end }, new Set([asked.id]), (_id, { offset }) => void offsets.push(offset))
      const isInTime = (await searchIn(start, Infinity)) && (offsets.length > 0 || (await searchIn(0, start)))
      if (!isInTime) return ErrorCode.REQUEST_TIMED_OUT
      const nextTurn = () => new TimeBudget(host, 'bulk', 'reading a result').next()
      const [record] = await recordsAt(partition, offsets.slice(-1), nextTurn)
      return { errorCode: ErrorCode.NONE, result: record?.value ?? null }
    })
  }

  /** The result of a job that has ended lately, without a search. Undefined says nothing about the job. */
  async findRecent(topic: TopicImage, groupId: string, id: string): Promise<JobResult | undefined> {
    const ask = (leaderId: number) =>
      this.#parts.calls.toBroker(leaderId, ReadRecentResult, { groupId, topicId: topic.id, id }, RECENT_TIMEOUT_MS)
    const responses = await Promise.all(Array.from(new Set(topic.partitions.map(({ leader }) => leader)), ask))
    const result = responses.find((response) => response?.result)?.result
    return result ? decodeResult(result) : undefined
  }

  /**
   * Resolves to the result of the job with this id as soon as that is stored. Resolves to undefined if the record has
   * ended in another way or earlier, if its topic is gone, after `waitMs`, and when the signal aborts.
   */
  async wait(job: WatchedJob, id: string, waitMs: number, signal: AbortSignal): Promise<JobResult | undefined> {
    const { host, metadata, calls } = this.#parts
    const endMs = host.clock.monotonic() + waitMs
    const key = keyOf(job, job.offset)
    const waiters = this.#waiting.getOrInsertComputed(key, () => new Set())
    let woken = Promise.withResolvers<void>()
    let result: JobResult | undefined
    const wake: Wake = (storedId, stored) => {
      if (storedId === id) result ??= stored
      woken.resolve()
    }
    const onAbort = () => wake()
    waiters.add(wake)
    signal.addEventListener('abort', onAbort)
    try {
      const leftMs = () => Math.ceil(endMs - host.clock.monotonic())
      while (result === undefined && !signal.aborted && leftMs() > 0) {
        const leaderId = metadata.image.topics.byId(job.topicId)?.partitions[job.index]?.leader
        if (leaderId === undefined) break
        woken = Promise.withResolvers()
        const watch = await calls.toBroker(leaderId, WatchJob, { ...job, watcherId: this.#nodeId }, RENEWAL_MS)
        if (watch?.hasEnded) break
        const pauseMs = watch?.errorCode === ErrorCode.NONE ? RENEWAL_MS : RETRY_MS
        await within(host.timers, Math.max(1, Math.min(pauseMs, leftMs())), woken.promise, undefined)
      }
      return result
    } finally {
      signal.removeEventListener('abort', onAbort)
      waiters.delete(wake)
      if (waiters.size === 0) this.#waiting.delete(key)
    }
  }
}
