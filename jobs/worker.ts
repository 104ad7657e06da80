// Receives jobs and runs a function for each, up to a concurrency. It receives only as many as it can start at once.

import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter } from 'node:events'
import { MAX_BATCH_COUNT } from './batcher.ts'
import { nextTurn, nowMs, sleep, within } from './clock.ts'
import { Connection, type ConnectionOptions, pauseMs, type Request } from './connection.ts'
import { chosenOutcome, chosenPauseMs, isTransient, type Outcome, RejectJob, reasonOf } from './errors.ts'
import { GroupPause, StartConfirmations } from './limits.ts'
import { acknowledgements, type Delivery, type Job, Lock, type Locking } from './lock.ts'
import { checkOptions, checkValue, DAY_MS, duration, integer, object, text, texts, wholeMs } from './options.ts'
import { DEFAULT_GROUP } from './queue.ts'
import * as turns from './turns.ts'

export interface WorkerOptions {
  readonly connection?: ConnectionOptions | undefined
  /** The jobs that run at once; 1 by default. */
  readonly concurrency?: number | undefined
  /** `default` by default. */
  readonly group?: string | undefined
  /** How long a job waits after its worker has died. By default the queue's lock time, or 30 if that is 0. */
  readonly lockSeconds?: number | undefined
  /** An attempt that takes longer gets its signal and fails; no limit by default. */
  readonly timeoutMs?: number | undefined
  /** The rule of a group that gets only jobs with any (`or`, the default) or all (`and`) of some labels. */
  readonly labels?: readonly string[] | undefined
  readonly labelMatch?: 'or' | 'and' | undefined
  /** Names this worker in a broadcast group. */
  readonly subscriber?: string | undefined
}

interface WorkerEvents<Body> {
  /** The queue has confirmed that the job is done. */
  completed: [job: Job<Body>]
  /** The job's function has thrown, and has not postponed the job, or has reached the time limit. */
  failed: [job: Job<Body>, error: unknown]
  /** A problem of the worker itself, which goes on. Without a listener, it is written to stderr. */
  error: [error: Error]
}

/** What the worker has learned from the queue's definition. */
interface Subscription extends Locking {
  readonly isFifo: boolean
  /** undefined in a queue without dead letters. */
  readonly maxAttempts: number | undefined
}

/** A frozen node is noticed this much later than in other calls. */
const POLL_SECONDS = 2
const DEFAULT_LOCK_SECONDS = 30
/** A fraction of the third of the shortest lock. */
const LOCK_CHECK_MS = 100
/** Below the 30 s after which Kubernetes kills a pod. */
const CLOSE_WAIT_MS = 20_000
/** The time in which an interrupted function can end before its job is released or fails. */
const INTERRUPTION_MS = 2000
/** Running apart is slow, and most workers die through no fault of their jobs. So one crash is not enough for it. */
const APART_CRASH_COUNT = 2
/** A service manager waits longer after each crash, and meanwhile the worker runs no job at all. */
const MAX_CRASH_COUNT = 5
/** A rate limit waits 5 s for the confirmation of a start, and may have begun to as soon as the worker asked. */
const MAX_START_WAIT_MS = 5000
const MAX_RATE_LIMITED_APART_WAIT_MS = MAX_START_WAIT_MS - 1000
const EVENTS = ['completed', 'failed', 'error', 'newListener', 'removeListener']
const SUCCESS: Outcome = { status: 'success' }
const RELEASE: Outcome = { status: 'release' }

const CHECKS = {
  connection: object,
  concurrency: integer(1, 10_000),
  group: text,
  lockSeconds: integer(1, 12 * 3600),
  timeoutMs: duration(1, 7 * DAY_MS),
  labels: texts,
  labelMatch: (value: unknown) => (value === 'or' || value === 'and' ? null : "'or' or 'and'"),
  subscriber: text,
}

export class Worker<Body = unknown> extends EventEmitter<WorkerEvents<Body>> {
  readonly name: string
  readonly #work: (job: Job<Body>) => unknown
  readonly #options: WorkerOptions
  readonly #connection: Connection
  readonly #groupPath: string
  readonly #pause: GroupPause
  readonly #confirmations = new StartConfirmations<Body>()
  /** The jobs that run, wait for an earlier one of their key, or wait for the confirmation of their outcome. */
  readonly #locks = new Set<Lock<Body>>()
  /** Each checks the time limit of a running job. */
  readonly #limited = new Set<() => void>()
  readonly #inContext = AsyncLocalStorage.snapshot()
  readonly #closing = new AbortController()
  readonly #stopped: Promise<void>
  #subscription: Subscription | null = null
  /** Ends the request in progress. */
  #asking: AbortController | null = null
  #receiveLimit = MAX_BATCH_COUNT
  #checkedAtMs = 0
  #runningCount = 0
  #wake = () => {}

  /** Starts at once. A job is done when `work` resolves to its result, and has failed when it throws. */
  constructor(name: string, work: (job: Job<Body>) => unknown, options: WorkerOptions = {}) {
    super()
    checkValue("The queue's name", name, text)
    if (typeof work !== 'function') throw new TypeError("A worker's second argument must be a function")
    checkOptions(options, CHECKS)
    this.name = name
    this.#work = work
    this.#options = { ...options }
    this.#connection = new Connection(options.connection)
    this.#groupPath = `/${encodeURIComponent(name)}/groups/${encodeURIComponent(options.group ?? DEFAULT_GROUP)}`
    this.#pause = new GroupPause(this.#connection, this.#groupPath)
    EventEmitter.prototype.on.call(this, 'newListener', (event: string | symbol) => {
      if (typeof event === 'symbol' || EVENTS.includes(event)) return
      throw new TypeError(`Unknown event ${event}: the events are completed, failed and error`)
    })
    this.#stopped = this.#serve()
  }

  /**
   * Stops receiving, and resolves when every job that the worker holds is finished or released. A job that still runs
   * after `waitMs`, 20 s by default, gets its signal and is released.
   */
  async close(options: { readonly waitMs?: number | undefined } = {}): Promise<void> {
    checkOptions(options, { waitMs: duration(0, DAY_MS) })
    this.#closing.abort()
    this.#asking?.abort()
    this.#wake()
    if (await within(wholeMs(options.waitMs ?? CLOSE_WAIT_MS), this.#stopped)) return
    for (const lock of this.#locks) if (!lock.isEnding) lock.interrupt(new Error('The worker is closing'))
    if (await within(INTERRUPTION_MS, this.#stopped)) return
    for (const lock of this.#locks) void this.#end(lock, RELEASE)
    await this.#stopped
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #serve(): Promise<void> {
    const participant: turns.Participant = {
      catchUp: () => {
        this.#checkLocks()
        const { acknowledgements, results } = this.#subscription ?? {}
        const waits = [acknowledgements, results].flatMap((one) => (one?.isIdle === false ? one.whenIdle() : []))
        return waits.length > 0 ? Promise.all(waits) : null
      },
      isExposed: (except) =>
        this.#asking !== null || [...this.#locks].some((lock) => lock !== except && turns.isRecent(lock)),
      stopWaiting: () => this.#asking?.abort(),
    }
    const stopping = new AbortController()
    const checks = (async () => {
      for (; !stopping.signal.aborted; await sleep(LOCK_CHECK_MS, stopping.signal)) this.#checkLocks()
    })()
    turns.participants.add(participant)
    await this.#receiveUntilClosed()
    while (this.#locks.size > 0) await this.#change()
    turns.participants.delete(participant)
    stopping.abort()
    await checks
    this.#connection.close()
  }

  #checkLocks(): void {
    if (nowMs() - this.#checkedAtMs < LOCK_CHECK_MS / 2) return
    this.#checkedAtMs = nowMs()
    for (const lock of this.#locks) lock.keep()
    for (const check of this.#limited) check()
  }

  async #receiveUntilClosed(): Promise<void> {
    const { signal } = this.#closing
    // Jobs that start and end in consecutive turns make room for one receive.
    for (let failureCount = 0; !signal.aborted; await turns.afterTurns().then(nextTurn)) {
      try {
        if (turns.isReserved()) await turns.whenFree(signal)
        else if (this.#subscription === null) this.#subscription = await this.#subscribe()
        else if (this.#room > 0) await this.#receive(this.#subscription)
        else await this.#change()
        failureCount = 0
      } catch (error) {
        // The queue may come back with another mode.
        if (!isTransient(error)) this.#subscription = null
        this.#onError(new Error(`Jobs cannot be received: ${reasonOf(error)}`, { cause: error }))
        await sleep(pauseMs(isTransient(error) ? ++failureCount : Number.POSITIVE_INFINITY), signal)
      }
    }
  }

  /** Resolves to null if the wait was ended on purpose. */
  async #ask<Response>(request: Request): Promise<Response | null> {
    this.#asking = new AbortController()
    const { signal } = this.#asking
    try {
      return await this.#connection.request<Response>({ ...request, signal })
    } catch (error) {
      if (signal.aborted) return null
      throw error
    } finally {
      this.#asking = null
    }
  }

  /** A job gives up its place when its function ends, but only so many may wait for their confirmation. */
  get #room(): number {
    const { concurrency = 1 } = this.#options
    return Math.min(concurrency - this.#runningCount, 2 * concurrency - this.#locks.size, this.#receiveLimit)
  }

  #change(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve))
  }

  async #subscribe(): Promise<Subscription | null> {
    const connection = this.#connection
    const queue = await this.#ask<{ queue_mode: string; ack_wait: number; max_attempts?: number }>({
      path: `/${encodeURIComponent(this.name)}`,
      isExpected: (json) => typeof json.queue_mode === 'string',
    })
    if (queue === null) return null
    const lockMs = 1000 * (this.#options.lockSeconds ?? (queue.ack_wait || DEFAULT_LOCK_SECONDS))
    return {
      connection,
      lockMs,
      takesReports: !queue.queue_mode.startsWith('KAFKA'),
      isFifo: queue.queue_mode === 'FIFO',
      maxAttempts: queue.max_attempts,
      acknowledgements: acknowledgements(connection, this.#groupPath, lockMs),
      results: acknowledgements(connection, this.#groupPath, lockMs),
      onError: (error) => this.#onError(error),
    }
  }

  async #receive(subscription: Subscription): Promise<void> {
    const { labels = [], labelMatch, subscriber } = this.#options
    const query = new URLSearchParams(labels.map((label): [string, string] => ['tag', label]))
    query.set('confirms_start', 'true')
    if (labels.length > 0) query.set('keep_tags', 'true')
    if (labelMatch !== undefined) query.set('tag_type', labelMatch)
    if (subscriber !== undefined) query.set('client_id', subscriber)
    const limits = `max_msgs=${this.#room}&time_wait=${POLL_SECONDS}&lock_seconds=${subscription.lockMs / 1000}`
    const askedAtMs = nowMs()
    const deliveries = await this.#ask<Delivery<Body>[]>({
      path: `${this.#groupPath}/messages?${limits}&${query}`,
      timeoutMs: POLL_SECONDS * 1000 + this.#connection.timeoutMs,
      isExpected: (json) => Array.isArray(json) && json.every((one) => typeof one?.handler === 'string'),
    })
    if (deliveries === null) return
    // On a slow link, a large response uses up the locks of its jobs.
    const isSlow = nowMs() - askedAtMs > POLL_SECONDS * 1000 + subscription.lockMs / 3
    this.#receiveLimit = isSlow ? deliveries.length >> 1 || 1 : Math.min(MAX_BATCH_COUNT, 2 * this.#receiveLimit)
    const locks = deliveries.map((delivery) => new Lock(subscription, delivery, askedAtMs))
    const { maxAttempts = Number.POSITIVE_INFINITY } = subscription
    // A job that is short of attempts cannot afford a second crash.
    const suspectAt = locks.findIndex(
      ({ crashCount, job }) => crashCount >= (job.attempt < maxAttempts - 1 ? APART_CRASH_COUNT : 1),
    )
    for (const lock of locks) this.#locks.add(lock)
    // A crash would cost even a job that only waits here an attempt.
    const keptCount = turns.isReserved() ? 0 : suspectAt < 0 ? locks.length : Math.max(1, suspectAt)
    for (const lock of locks.splice(keptCount)) void this.#end(lock, RELEASE)
    if (suspectAt === 0 && keptCount > 0) {
      this.#receiveLimit = 1
      // A job that misses its start is released, and would have to wait for other jobs again.
      const endMs = locks[0]!.isRateLimited ? askedAtMs + MAX_RATE_LIMITED_APART_WAIT_MS : Number.POSITIVE_INFINITY
      return void turns.reserve(locks[0]!, endMs, this.#closing.signal).then(() => this.#runInOrder(locks))
    }
    const sequences = new Map<unknown, Lock<Body>[]>()
    for (const lock of locks) {
      const key = subscription.isFifo ? lock.job.key : lock
      if (!sequences.get(key)?.push(lock)) sequences.set(key, [lock])
    }
    for (const sequence of sequences.values()) void this.#runInOrder(sequence)
  }

  /** A job runs only once the success of the one before it is confirmed. Otherwise it is released. */
  async #runInOrder(sequence: readonly Lock<Body>[]): Promise<void> {
    this.#runningCount++
    let previous: Promise<boolean> | null = null
    for (const lock of sequence) {
      previous = this.#end(lock, previous === null || (await previous) ? await this.#attempt(lock) : RELEASE)
    }
    this.#runningCount--
    this.#wake()
  }

  async #attempt(lock: Lock<Body>): Promise<Outcome> {
    await turns.takeTurn()
    if (!lock.isFresh && !lock.isLost && !lock.isEnding) {
      if (!(await lock.renew())) return RELEASE
      await turns.takeTurn()
    }
    if (!lock.isHeld || this.#closing.signal.aborted) return RELEASE
    // Other workers get jobs until the pause is confirmed, but this one knows of it.
    if (this.#pause.requested !== null) return this.#pause.requested.then(() => RELEASE)
    if (lock.isRateLimited && nowMs() - lock.askedAtMs > MAX_START_WAIT_MS) return RELEASE
    if (lock.isRateLimited) this.#confirmations.add(lock)
    lock.startedAtMs = nowMs()
    try {
      if (!lock.isReadable) throw new Error('The body of the job is binary, or too large for the REST API')
      if (lock.crashCount >= MAX_CRASH_COUNT && this.#subscription?.maxAttempts !== undefined) {
        throw new RejectJob(`The job's worker has died or lost its lock in ${lock.crashCount} attempts in a row`)
      }
      const { timeoutMs } = this.#options
      const result = this.#inContext(this.#work, lock.job)
      lock.keepResult(await (timeoutMs === undefined ? result : this.#limit(lock, result, wholeMs(timeoutMs))))
      return SUCCESS
    } catch (error) {
      const pausedMs = chosenPauseMs(error)
      if (pausedMs !== undefined) return this.#pauseGroup(pausedMs)
      const isInterrupted = lock.job.signal.aborted && !(error instanceof TimeLimitError)
      const outcome = chosenOutcome(error) ?? (isInterrupted ? RELEASE : failure(error))
      if (outcome.status !== 'release') this.#notify(() => this.emit('failed', lock.job, error))
      return outcome
    }
  }

  /** The job is released only once the pause holds, or it would run again at once. */
  async #pauseGroup(durationMs: number): Promise<Outcome> {
    try {
      await this.#pause.request(durationMs)
      return RELEASE
    } catch (cause) {
      this.#onError(new Error(`The group cannot be paused, so only the job waits: ${reasonOf(cause)}`, { cause }))
      return { ...RELEASE, delay_time: durationMs }
    }
  }

  /** After its signal, a function may return without having done its job, so that is a failure too. */
  async #limit(lock: Lock<Body>, result: unknown, limitMs: number): Promise<unknown> {
    let check = () => {}
    const isUp = new Promise<true>((resolve) => {
      check = () => nowMs() - lock.startedAtMs >= limitMs && resolve(true)
    })
    this.#limited.add(check)
    // Some thenables, such as a database's query, run again each time that they are awaited.
    const returned = Promise.resolve(result)
    const ended = returned.then(() => false)
    if (!(await Promise.race([ended, isUp]).finally(() => this.#limited.delete(check)))) return returned
    const error = new TimeLimitError(`The job has exceeded its time limit of ${limitMs} ms`)
    lock.interrupt(error)
    await within(INTERRUPTION_MS, Promise.allSettled([ended]))
    throw error
  }

  /** Resolves to whether the job is done. */
  async #end(lock: Lock<Body>, outcome: Outcome): Promise<boolean> {
    if (lock.isEnding) return false
    const isDone = (await lock.end(outcome)) && outcome === SUCCESS
    if (isDone) this.#notify(() => this.emit('completed', lock.job))
    this.#locks.delete(lock)
    turns.onEnded(lock)
    this.#wake()
    return isDone
  }

  #onError(error: Error): void {
    this.#notify(() => {
      if (this.listenerCount('error') > 0) this.emit('error', error)
      else process.stderr.write(`milena/jobs: the worker of ${this.name}: ${error.message}\n`)
    })
  }

  /** An error of a listener is then uncaught, as is usual, and is not taken for that of a job or a receive. */
  #notify(emit: () => void): void {
    void Promise.resolve().then(() => this.#inContext(emit))
  }
}

class TimeLimitError extends Error {
  override readonly name = 'TimeoutError'
}

const failure = (error: unknown): Outcome => ({ status: 'fail', reason: reasonOf(error) })
