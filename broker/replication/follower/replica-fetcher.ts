// Copies some partitions from one leader, in rounds:
//
//   fetch ──▶ append, or truncate ──▶ fetch from the new end, which acknowledges what is durable
//               └──▶ fsync ──▶ report it, unless a fetch is about to leave (durable-reports.ts)
//
// The rounds go on during an fsync, within the limit of fetch-window.ts. With a leader that takes no reports, that
// limit is 0, so each round waits for its fsync.
//
// A partition is left out of the rounds while its log is truncated or replaced, and for a short, growing time after a
// failure. Source: ReplicaFetcherThread.
//
// A round visits only the active partitions. One that has caught up is idle until a response names it, or its replica
// changes. The session keeps its position, which every request confirms without listing it.

import type { PeerClient } from '../../../client/connection/peer-client.ts'
import { PeerError } from '../../../client/connection/peer-error.ts'
import { DiskError } from '../../../host/disk.ts'
import type { Host, Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { release } from '../../../host/memory/slab.ts'
import type { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { RequestInputOf, ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import type { ReplicationThrottle } from '../../network/quotas/replication-throttle.ts'
import { nameOf } from '../role.ts'
import type { PartitionWatcher } from '../waiting/watchers.ts'
import { DurableReports, type DurableReportsOptions } from './durable-reports.ts'
import { FetchWindow } from './fetch-window.ts'
import type { Follower, Step } from './follower.ts'
import { isAt, type Position, positionOf, sessionFields } from './follower-position.ts'
import { FollowerSession } from './follower-session.ts'

type FetchedPartition = ResponseOf<'Fetch'>['responses'][number]['partitions'][number]

/** Fetch has topic ids from this version on. */
const MIN_FETCH_VERSION = 13
/** Most errors mean that the leader has not applied the same metadata yet, which takes milliseconds. */
const FIRST_BACKOFF_MS = 10
/** Giving up a long poll costs a full fetch, so with many partitions it waits for further changes first. */
const INTERRUPT_MS_PER_PARTITION = 0.02
const MAX_INTERRUPT_DELAY_MS = 100
/** A full fetch of so few partitions costs little more than any other. */
const SMALL_SESSION_SIZE = 50
/** A throttled partition is looked at again after this long at most, because the throttle may have been lifted. */
const MAX_THROTTLE_DELAY_MS = 500
const WHILE_LEFT_OUT = Number.POSITIVE_INFINITY
const NO_BATCHES = new Uint8Array(0)
const EARLIEST = -2n
const LATEST = -1n

/** Errors that every change of leadership brings. */
const EXPECTED: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

export interface FetchSettings {
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly partitionMaxBytes: number
  readonly maxBackoffMs: number
  readonly timeoutMs: number
}

export interface ReplicaFetcherOptions extends DurableReportsOptions {
  readonly host: Host
  /** A client of this fetcher's own, which it aborts and closes; undefined while the leader cannot be reached. */
  readonly connect: () => PeerClient | undefined
  readonly brokerProof: () => string | null
  readonly settings: () => FetchSettings
  readonly throttle: ReplicationThrottle
  readonly truncations: Semaphore
  /** For the changes that wait for the leader or for a swap, and must not hold up the truncations of a failover. */
  readonly replacements: Semaphore
  readonly onFetched: (size: number) => void
}

interface Fetched extends PartitionWatcher {
  readonly key: string
  readonly follower: Follower
  /** null while it is left out. */
  position: Position | null
  /** It takes no part in rounds before then. */
  retryAtMs: number
  backoffMs: number
}

export class ReplicaFetcher {
  readonly #options: ReplicaFetcherOptions
  /** By `topicId-index`. */
  readonly #partitions = new Map<string, Fetched>()
  readonly #active = new Set<Fetched>()
  readonly #session = new FollowerSession<Position>()
  readonly #window: FetchWindow
  readonly #reports: DurableReports
  readonly #warnings: LogRateLimiter
  #client: PeerClient | undefined
  #backoffMs = 0
  /** Ends the pause or the long poll that is under way; null while there is neither. */
  #interrupt: (() => void) | null = null
  #isStopped = false

  constructor(options: ReplicaFetcherOptions) {
    this.#options = options
    this.#reports = new DurableReports(options)
    this.#window = new FetchWindow(options.host, {
      onAdvanced: (follower) => {
        if (this.#window.limit > 0) this.#reports.add(follower)
      },
      onFailed: (follower) => {
        const fetched = this.#partitions.get(keyOf(follower))
        if (fetched?.follower !== follower || fetched.retryAtMs === WHILE_LEFT_OUT) return
        // The failure may be that of a copy which was discarded, and the partition may have become idle since.
        this.#wake(fetched)
        this.#delay(fetched)
      },
    })
    this.#warnings = new LogRateLimiter(options.host.clock)
    options.host.timers.endOfTurn(() => void this.#run())
  }

  get isEmpty(): boolean {
    return this.#partitions.size === 0
  }

  /**
   * A new leader's high watermark waits for this replica's first fetch, so the long poll under way is given up. No
   * producer waits for the new replica of a reassignment, and thousands of moves must not each cause a full fetch.
   */
  add(follower: Follower, isBeingAdded: boolean): void {
    const key = keyOf(follower)
    const onProgress = (): void => this.#wake(fetched)
    const fetched: Fetched = { key, follower, position: null, retryAtMs: 0, backoffMs: 0, waitIndex: -1, onProgress }
    this.#partitions.set(key, fetched)
    this.#active.add(fetched)
    if (!isBeingAdded || this.#session.size <= SMALL_SESSION_SIZE) this.#interrupt?.()
  }

  remove(follower: Follower): void {
    const fetched = this.#partitions.get(keyOf(follower))
    if (fetched === undefined) return
    follower.idleWatchers.remove(fetched)
    this.#partitions.delete(fetched.key)
    this.#active.delete(fetched)
    this.#window.remove(follower)
    this.#session.set(fetched.key, null)
  }

  /** The leader has registered again, perhaps at another address. */
  reconnect(): void {
    this.#client?.close()
    this.#client = undefined
    this.#interrupt?.()
  }

  stop(): void {
    this.#isStopped = true
    this.reconnect()
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.#round()
        if (this.#backoffMs > 0) this.#options.host.failures?.clear(this)
        this.#backoffMs = 0
      } catch (error) {
        this.#session.reset()
        if (!this.#isStopped) await this.#backOff(error)
      }
    }
    this.#options.host.failures?.clear(this)
  }

  async #backOff(error: unknown): Promise<void> {
    const { host, leaderId, settings } = this.#options
    this.#backoffMs = nextBackoff(this.#backoffMs, settings())
    host.failures?.failed(this, `fetching from broker ${leaderId}`, error)
    if (!(error instanceof PeerError)) {
      const stack = error instanceof Error ? error.stack : String(error)
      host.logger.error('replica fetcher failed', { leaderId, error: stack })
    } else if (this.#backoffMs >= settings().maxBackoffMs && this.#warnings.take()) {
      host.logger.warn('cannot fetch from the leader', { leaderId, error: error.message })
    }
    await this.#pause(this.#backoffMs)
  }

  async #round(): Promise<void> {
    const { host, leaderId, connect, sender } = this.#options
    const settings = this.#options.settings()
    host.verify?.(() => this.#verify())
    this.#window.limit = this.#reports.areAvailable ? settings.maxBytes : 0
    const nextRetryMs = this.#updatePositions()
    const maxWaitMs = Math.ceil(Math.min(settings.maxWaitMs, nextRetryMs))
    if (this.#session.size === 0) return this.#pause(Math.max(1, maxWaitMs))
    this.#client ??= connect()
    const client = this.#client
    if (client === undefined) throw new PeerError('unreachable', `broker ${leaderId} has no inter-broker listener`)
    const { brokerId: replicaId, brokerEpoch: replicaEpoch } = sender()
    const request = {
      ...sessionFields(this.#session.nextRequest(), settings.partitionMaxBytes),
      replicaId,
      replicaState: { replicaId, replicaEpoch },
      brokerProof: this.#options.brokerProof(),
      maxWaitMs,
      minBytes: settings.minBytes,
      maxBytes: this.#window.limit > 0 ? Math.ceil(this.#window.limit / 2) : settings.maxBytes,
      isolationLevel: 0,
    }
    const received = await this.#poll(client, request, settings.timeoutMs + maxWaitMs)
    if (received === null) return this.#session.reset()
    const { response, frame } = received
    const outOfRange: Fetched[] = []
    try {
      if (this.#isStopped) return
      if (response.errorCode !== ErrorCode.NONE) throw new PeerError('closed', errorName(response.errorCode))
      this.#session.onResponse(response.sessionId)
      for (const { topicId, partitions } of response.responses) {
        for (const data of partitions) {
          const fetched = this.#partitions.get(keyOf({ topicId, index: data.partitionIndex }))
          // A follower that was added after the request has no position yet.
          if (fetched === undefined || fetched.position === null) continue
          this.#wake(fetched)
          if (data.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) outOfRange.push(fetched)
          else this.#guarded(fetched, () => this.#take(fetched, data))
        }
      }
    } finally {
      release(frame)
    }
    if (outOfRange.length > 0) await this.#resetOffsets(client, outOfRange)
    await this.#window.whenOpen()
    if (response.throttleTimeMs > 0) await sleep(host.timers, response.throttleTimeMs)
  }

  /** null: the poll was interrupted. */
  async #poll(client: PeerClient, request: RequestInputOf<'Fetch'>, timeoutMs: number) {
    let isInterrupted = false
    let timer: Timer | undefined
    this.#interrupt = () => {
      const delayMs = Math.min(MAX_INTERRUPT_DELAY_MS, this.#partitions.size * INTERRUPT_MS_PER_PARTITION)
      timer ??= this.#options.host.timers.after(delayMs, () => {
        isInterrupted = true
        client.abort('the fetched partitions have changed')
      })
    }
    try {
      return await client.sendPooled('Fetch', request, { minVersion: MIN_FETCH_VERSION, timeoutMs })
    } catch (error) {
      if (isInterrupted && error instanceof PeerError) return null
      throw error
    } finally {
      timer?.cancel()
      this.#interrupt = null
    }
  }

  /** Returns how long the next fetch may wait before some partition's position has to be sent again. */
  #updatePositions(): number {
    const now = this.#options.host.clock.monotonic()
    let nextRetryMs = Number.POSITIVE_INFINITY
    const { throttle } = this.#options
    const throttleMs = Math.min(throttle.delayMs, MAX_THROTTLE_DELAY_MS)
    for (const fetched of this.#active) {
      // A follower in the ISR has all committed records, so its lag is 0.
      if (throttleMs > 0 && fetched.follower.lag > 0 && throttle.holdsBack(fetched.follower)) {
        fetched.position = null
        fetched.retryAtMs = Math.max(fetched.retryAtMs, now + throttleMs)
      }
      if (fetched.retryAtMs <= now) this.#guarded(fetched, () => this.#updatePosition(fetched))
      // A failure of the disk may have removed the partition just now.
      if (!this.#active.has(fetched)) continue
      this.#session.set(fetched.key, fetched.position)
      const { position, follower } = fetched
      // Only a fetch, and no report, brings a follower into the ISR.
      const awaitsSync = position === null || (!follower.isInSync && !follower.isSettled)
      if (fetched.retryAtMs > now) nextRetryMs = Math.min(nextRetryMs, fetched.retryAtMs - now)
      else if (awaitsSync) nextRetryMs = Math.min(nextRetryMs, this.#window.recheckMs)
      else if (follower.isIdle) {
        this.#active.delete(fetched)
        follower.idleWatchers.add(fetched)
      }
    }
    return nextRetryMs
  }

  #wake(fetched: Fetched): void {
    fetched.follower.idleWatchers.remove(fetched)
    this.#active.add(fetched)
  }

  /** Compares the active partitions with a scan of all. */
  #verify(): void {
    for (const fetched of this.#partitions.values()) {
      const { key, follower, position } = fetched
      if (this.#active.has(fetched)) continue
      if (follower.isIdle && isAt(follower, position) && this.#session.get(key) === position) continue
      throw new Error(`assertion: a replica fetcher has missed a change of ${nameOf(follower)}`)
    }
  }

  #updatePosition(fetched: Fetched): void {
    const { follower, position } = fetched
    // It may have records from its time as the leader that are not fsynced yet, or its disk may have failed.
    if (!follower.isSettled) this.#window.add(follower, 0)
    if (!this.#window.admits(follower)) {
      fetched.position = null
      return
    }
    const step = follower.prepare()
    if (step !== null) this.#perform(fetched, step)
    else if (!isAt(follower, position)) {
      fetched.position = positionOf(follower)
      this.#reports.remove(follower)
    }
  }

  #take(fetched: Fetched, data: FetchedPartition): void {
    const { follower } = fetched
    const { epoch, endOffset } = data.divergingEpoch
    const batches = data.records ?? NO_BATCHES
    // A failed write may have shortened the log since the request.
    if (fetched.position?.fetchOffset !== follower.fetchOffset || (batches.length > 0 && follower.isPaused)) {
      this.#delay(fetched)
      return
    }
    const highWatermark = Number(data.highWatermark)
    const step = follower.take({
      errorCode: data.errorCode,
      divergence: endOffset < 0n ? null : { epoch, endOffset: Number(endOffset) },
      logStartOffset: Number(data.logStartOffset),
      highWatermark,
      uncompactedOffset: highWatermark,
      batches,
    })
    if (step !== null) this.#perform(fetched, step)
    else fetched.backoffMs = 0
    if (step !== null || batches.length === 0) return
    this.#window.add(follower, batches.length)
    const { throttle, onFetched } = this.#options
    if (throttle.isActive) throttle.record(follower, batches.length)
    onFetched(batches.length)
  }

  #perform(fetched: Fetched, step: Step): void {
    const { truncations, replacements } = this.#options
    // The same response will come again once the follower is settled.
    if ('run' in step && !fetched.follower.isSettled) this.#delay(fetched)
    else if ('run' in step)
      this.#whileLeftOut(fetched, step.run, step.kind === 'truncation' ? truncations : replacements)
    else if (step.kind === 'refusal') this.#delay(fetched, step.reason)
    else this.#delay(fetched, this.#isExpected(fetched, step) ? null : `the leader responds with ${step.reason}`)
  }

  /** The catalog's leader denies a follower until it has applied that follower's registration. */
  #isExpected({ backoffMs }: Fetched, { errorCode }: { readonly errorCode: number }): boolean {
    if (errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) return EXPECTED.has(errorCode)
    return backoffMs < this.#options.settings().maxBackoffMs
  }

  /** Changes a log while the other partitions go on being fetched. */
  #whileLeftOut(fetched: Fetched, change: () => Promise<void>, queue: Semaphore): void {
    fetched.position = null
    fetched.retryAtMs = WHILE_LEFT_OUT
    const run = async (): Promise<void> => {
      const { follower } = fetched
      const { progress } = follower
      try {
        if (!follower.hasEnded && !this.#isStopped) await change()
        if (follower.progress === progress) this.#delay(fetched)
        else fetched.retryAtMs = 0
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.#delay(fetched, follower.hasEnded || this.#isStopped ? null : error.message)
      }
      this.#interrupt?.()
    }
    void queue.run(run)
  }

  /** A response with OFFSET_OUT_OF_RANGE does not say where the leader's log starts and ends. */
  async #resetOffsets(client: PeerClient, partitions: readonly Fetched[]): Promise<void> {
    const starts = await this.#leaderOffsets(client, partitions, EARLIEST)
    const ends = await this.#leaderOffsets(client, partitions, LATEST)
    for (const fetched of partitions) {
      const { follower } = fetched
      if (follower.hasEnded || this.#isStopped) continue
      const [start, end] = [starts.get(nameOf(follower)), ends.get(nameOf(follower))]
      const step = start === undefined || end === undefined ? null : follower.takeRange(start, end)
      if (step === null) this.#delay(fetched)
      else this.#perform(fetched, step)
    }
  }

  /** By partition name; a partition with an error is left out. */
  async #leaderOffsets(client: PeerClient, partitions: readonly Fetched[], timestamp: bigint) {
    const { timeoutMs } = this.#options.settings()
    const byTopic = Map.groupBy(partitions, ({ follower }) => follower.topic)
    const topics = Array.from(byTopic, ([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ follower }) => {
        return { partitionIndex: follower.index, currentLeaderEpoch: follower.leaderEpoch, timestamp }
      }),
    }))
    const request = { replicaId: this.#options.sender().brokerId, isolationLevel: 0, topics, timeoutMs }
    const offsets = new Map<string, number>()
    for (const { name, partitions } of (await client.send('ListOffsets', request, { timeoutMs })).topics) {
      for (const { partitionIndex: index, errorCode, offset } of partitions) {
        if (errorCode === ErrorCode.NONE && offset >= 0n) offsets.set(nameOf({ topic: name, index }), Number(offset))
      }
    }
    return offsets
  }

  #guarded(fetched: Fetched, run: () => void): void {
    try {
      run()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#delay(fetched, error.message)
    }
  }

  #delay(fetched: Fetched, problem: string | null = null): void {
    const { host, settings, leaderId } = this.#options
    fetched.position = null
    fetched.backoffMs = nextBackoff(fetched.backoffMs, settings())
    fetched.retryAtMs = host.clock.monotonic() + fetched.backoffMs
    if (problem !== null) host.failures?.repeated('replicating partitions', problem, fetched.backoffMs)
    if (problem === null || !this.#warnings.take()) return
    host.logger.warn('cannot replicate a partition', { partition: nameOf(fetched.follower), leaderId, error: problem })
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.#interrupt = null
        resolve()
      }
      const timer = this.#options.host.timers.after(delayMs, end)
      this.#interrupt = end
    })
  }
}

function nextBackoff(previousMs: number, { maxBackoffMs }: FetchSettings): number {
  return Math.max(FIRST_BACKOFF_MS, Math.min(maxBackoffMs, previousMs * 2))
}

function keyOf({ topicId, index }: { readonly topicId: string; readonly index: number }): string {
  return `${topicId}-${index}`
}
