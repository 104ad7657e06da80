// Receives jobs and runs a function for each, up to a concurrency. It receives only as many as it can start at once.

import { EventEmitter } from 'node:events'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { MAX_BATCH_COUNT } from './batcher.ts'
import { Connection, type ConnectionOptions, pauseMs } from './connection.ts'
import { chosenOutcome, isTransient, type Outcome, reasonOf } from './errors.ts'
import { acknowledgements, type Delivery, type Job, Lock, type Locking } from './lock.ts'
import { checkOptions, checkValue, DAY_MS, integer, object, text, texts } from './options.ts'
import { DEFAULT_GROUP } from './queue.ts'

export interface WorkerOptions {
  readonly connection?: ConnectionOptions | undefined
  /** The jobs that run at once; 1 by default. */
  readonly concurrency?: number | undefined
  /** `default` by default. */
  readonly group?: string | undefined
  /** How long a job waits after its worker has died. By default the queue's lock time, or 30 if that is 0. */
  readonly lockSeconds?: number | undefined
  /** The rule of a group that gets only jobs with any (`or`, the default) or all (`and`) of some labels. */
  readonly labels?: readonly string[] | undefined
  readonly labelMatch?: 'or' | 'and' | undefined
  /** Names this worker in a broadcast group. */
  readonly subscriber?: string | undefined
}

interface WorkerEvents<Body> {
  /** The queue has confirmed that the job is done. */
  completed: [job: Job<Body>]
  /** The job's function has thrown, and has not postponed the job. */
  failed: [job: Job<Body>, error: unknown]
  /** A problem of the worker itself, which goes on. Without a listener, it is written to stderr. */
  error: [error: Error]
}

/** What the worker has learned from the queue's definition. */
interface Subscription extends Locking {
  readonly isFifo: boolean
}

/** `close` waits for the last receive. Aborting it could drop a response, whose jobs would stay locked for nobody. */
const POLL_SECONDS = 2
const DEFAULT_LOCK_SECONDS = 30
/** A fraction of the third of the shortest lock. */
const LOCK_CHECK_MS = 100
/** Below the 30 s after which Kubernetes kills a pod. */
const CLOSE_WAIT_MS = 20_000
/** The time in which an interrupted function can end before its job is released. */
const INTERRUPTION_MS = 2000
const EVENTS = ['completed', 'failed', 'error', 'newListener', 'removeListener']
const SUCCESS: Outcome = { status: 'success' }
const RELEASE: Outcome = { status: 'release' }

const CHECKS = {
  connection: object,
  concurrency: integer(1, 10_000),
  group: text,
  lockSeconds: integer(1, 12 * 3600),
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
  /** The jobs that run, wait for an earlier one of their key, or wait for the confirmation of their outcome. */
  readonly #locks = new Set<Lock<Body>>()
  readonly #stopped: Promise<void>
  #isClosing = false
  #runningCount = 0
  #wake = () => {}

  /** Starts at once. A job is done when `work` resolves, and has failed when it throws. */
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
    checkOptions(options, { waitMs: integer(0, DAY_MS) })
    const { waitMs = CLOSE_WAIT_MS } = options
    const interrupt = () => {
      for (const lock of this.#locks) if (!lock.isEnding) lock.interrupt(new Error('The worker is closing'))
    }
    const release = () => {
      for (const lock of this.#locks) void this.#end(lock, RELEASE)
    }
    const timers = [setTimeout(interrupt, waitMs), setTimeout(release, waitMs + INTERRUPTION_MS)]
    this.#isClosing = true
    this.#wake()
    await this.#stopped
    for (const timer of timers) clearTimeout(timer)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #serve(): Promise<void> {
    const renewals = setInterval(() => {
      const nowMs = performance.now()
      for (const lock of this.#locks) lock.keep(nowMs)
    }, LOCK_CHECK_MS)
    await this.#receiveUntilClosed()
    while (this.#locks.size > 0) await this.#change()
    clearInterval(renewals)
    this.#connection.close()
  }

  async #receiveUntilClosed(): Promise<void> {
    let subscription: Subscription | null = null
    // Jobs that end in one turn make room for one receive.
    for (let failureCount = 0; !this.#isClosing; await nextTurn()) {
      try {
        if (subscription === null) subscription = await this.#subscribe()
        else if (this.#room > 0) await this.#receive(subscription)
        else await this.#change()
        failureCount = 0
      } catch (error) {
        // The queue may come back with another mode.
        if (!isTransient(error)) subscription = null
        this.#onError(new Error(`Jobs cannot be received: ${reasonOf(error)}`, { cause: error }))
        await sleep(pauseMs(isTransient(error) ? ++failureCount : Number.POSITIVE_INFINITY))
      }
    }
  }

  /** A job gives up its place when its function ends, but only so many may wait for their confirmation. */
  get #room(): number {
    const { concurrency = 1 } = this.#options
    return Math.min(concurrency - this.#runningCount, 2 * concurrency - this.#locks.size, MAX_BATCH_COUNT)
  }

  #change(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve))
  }

  async #subscribe(): Promise<Subscription> {
    const connection = this.#connection
    const request = { path: `/${encodeURIComponent(this.name)}` }
    const queue = await connection.request<{ queue_mode: string; ack_wait: number }>(request)
    const lockMs = 1000 * (this.#options.lockSeconds ?? (queue.ack_wait || DEFAULT_LOCK_SECONDS))
    return {
      connection,
      lockMs,
      isFifo: queue.queue_mode === 'FIFO',
      acknowledgements: acknowledgements(connection, this.#groupPath, lockMs),
      onError: (error) => this.#onError(error),
    }
  }

  async #receive(subscription: Subscription): Promise<void> {
    const { labels = [], labelMatch, subscriber } = this.#options
    const query = new URLSearchParams(labels.map((label): [string, string] => ['tag', label]))
    if (labelMatch !== undefined) query.set('tag_type', labelMatch)
    if (subscriber !== undefined) query.set('client_id', subscriber)
    const limits = `max_msgs=${this.#room}&time_wait=${POLL_SECONDS}&lock_seconds=${subscription.lockMs / 1000}`
    const deliveries = await this.#connection.request<Delivery<Body>[]>({
      path: `${this.#groupPath}/messages?${limits}${query.size > 0 ? '&' : ''}${query}`,
      timeoutMs: POLL_SECONDS * 1000 + this.#connection.timeoutMs,
    })
    const sequences = new Map<unknown, Lock<Body>[]>()
    for (const delivery of deliveries) {
      const lock = new Lock(subscription, delivery)
      this.#locks.add(lock)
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
      const mayRun: boolean = (previous === null || (await previous)) && !lock.isLost && !this.#isClosing
      if (!mayRun) {
        previous = this.#end(lock, RELEASE)
        continue
      }
      try {
        if (!lock.isReadable) throw new Error('The body of the job is binary, or too large for the REST API')
        await this.#work(lock.job)
        previous = this.#end(lock, SUCCESS)
      } catch (error) {
        const outcome = chosenOutcome(error) ?? (lock.job.signal.aborted ? RELEASE : failure(error))
        previous = this.#end(lock, outcome)
        if (outcome.status !== 'release') this.#notify(() => this.emit('failed', lock.job, error))
      }
    }
    this.#runningCount--
    this.#wake()
  }

  /** Resolves to whether the job is done. */
  async #end(lock: Lock<Body>, outcome: Outcome): Promise<boolean> {
    if (lock.isEnding) return false
    const isDone = (await lock.end(outcome)) && outcome === SUCCESS
    if (isDone) this.#notify(() => this.emit('completed', lock.job))
    this.#locks.delete(lock)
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
    queueMicrotask(emit)
  }
}

const failure = (error: unknown): Outcome => ({ status: 'fail', reason: reasonOf(error) })
