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
import { decodeResult, type JobResult, resetCountIn } from './format.ts'
import type { ResultWriter } from './result-writer.ts'
import { JobsChanged, type Outcome, type Place, RENEWAL_MS, Watches, WatchJob } from './watches.ts'

/** While a partition has no leader that responds. */
const RETRY_MS = 200

/** `sentAtMs` is only where the search begins, so a wrong clock makes it slower and no less complete. */
const findRequest = { ...place, id: string(), sentAtMs: float64() }
const findResponse = { errorCode: int16(), result: bytes({ nullable: true }), resetCount: float64() }
const FindResult = privateCall('FindResult', versions(0, 0, { flexible: 0 }), findRequest, findResponse)
const failure = (errorCode: number): Body<typeof findResponse> => ({ errorCode, result: null, resetCount: 0 })

export interface WatchedJob extends Place {
  readonly offset: number
}

type Wake = (outcome?: Outcome) => void

const keyOf = ({ groupId, topicId, index }: Place, offset: number): string => `${groupId} ${topicId} ${index} ${offset}`

export class Results {
  readonly #parts: JobParts
  readonly #nodeId: number
  readonly #watches: Watches
  readonly #waiting = new Map<string, Set<Wake>>()

  constructor(parts: JobParts, nodeId: number, writer: ResultWriter) {
    const { calls } = parts
    this.#parts = parts
    this.#nodeId = nodeId
    this.#watches = new Watches(parts)
    writer.onStored = (share, results) => this.#watches.onStored(share, results)
    calls.serve(FindResult, asLeader(parts, failure, this.#findHere.bind(this)))
    calls.serve(JobsChanged, ({ jobs, ...changed }) => {
      for (const job of jobs) for (const wake of this.#waiting.get(keyOf(changed, job.offset)) ?? []) wake(job)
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
    const { errorCode, result, resetCount } = response ?? failure(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    return { errorCode, result: result && decodeResult(result), resetCount }
  }

  #findHere(partition: Partition, asked: Body<typeof findRequest>): Promise<Body<typeof findResponse> | number> {
    const { host, search } = this.#parts
    return searchAllCommitted(this.#parts, partition, partition.leaderEpoch, async () => {
      const sent = Math.min(await offsetAt(partition, asked.sentAtMs), partition.committedOffset)
      // A block that is read from its start gets a page, which the searches for its other results use.
      const start = sent - (sent % BLOCK_OFFSETS)
      const offsets: number[] = []
      let resetCount = 0
      const searchIn = (from: number, end: number) =>
        search.find(partition, { from, end }, new Set([asked.id]), (_id, { offset }, headers) => {
          offsets.push(offset)
          resetCount = resetCountIn(headers)
        })
      const isInTime = (await searchIn(start, Infinity)) && (offsets.length > 0 || (await searchIn(0, start)))
      if (!isInTime) return ErrorCode.REQUEST_TIMED_OUT
      const nextTurn = () => new TimeBudget(host, 'bulk', 'reading a result').next()
      const [record] = await recordsAt(partition, offsets.slice(-1), nextTurn)
      return { errorCode: ErrorCode.NONE, result: record?.value ?? null, resetCount }
    })
  }

  /**
   * Resolves to the record's result as soon as that is stored, provided that the record has this id. Resolves to
   * undefined if it has ended in another way or long ago, if its topic is gone, after `waitMs`, and on the signal.
   */
  async wait(job: WatchedJob, id: string, waitMs: number, signal: AbortSignal): Promise<JobResult | undefined> {
    const { host, metadata, calls } = this.#parts
    const endMs = host.clock.monotonic() + waitMs
    const key = keyOf(job, job.offset)
    const waiters = this.#waiting.getOrInsertComputed(key, () => new Set())
    let woken = Promise.withResolvers<void>()
    let result: JobResult | undefined
    const wake: Wake = (outcome) => {
      if (outcome?.id === id && outcome.result !== null) result ??= decodeResult(outcome.result)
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
        if (watch?.hasEnded) {
          wake(watch)
          break
        }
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
