// A job that a worker has received, and its lock: renews it, notices its loss, and reports the job's outcome.

import { Batcher } from './batcher.ts'
import { nowMs } from './clock.ts'
import type { Connection } from './connection.ts'
import { type Outcome, ServiceError } from './errors.ts'
import type { Json } from './json.ts'
import type { Priority } from './options.ts'
import { progressMember, resultMember } from './reports.ts'

export interface Job<Body = unknown> {
  readonly id: string
  /** What JSON has made of the body that was sent. */
  readonly body: Json<Body>
  /** 1 for the first attempt. */
  readonly attempt: number
  readonly key: string | undefined
  readonly priority: Priority
  readonly attributes: Readonly<Record<string, unknown>>
  readonly labels: readonly string[]
  /** Fires if the lock is lost, at the worker's time limit, or if `close` cannot wait any longer. */
  readonly signal: AbortSignal
  /** Takes any JSON of up to 1 KiB, which `Queue.state` shows a moment later. It may be called at any rate. */
  readonly reportProgress: (progress: unknown) => void
}

/** A message in the response to a receive. */
export interface Delivery<Body> {
  readonly message: Pick<Job<Body>, 'body' | 'key' | 'attributes'> & {
    readonly tags: string[]
    readonly priority?: Priority
    readonly body_encoding?: string
    readonly truncated?: boolean
  }
  readonly message_id: string
  readonly handler: string
  readonly delivery_count: number
  readonly timeout_count?: number
  readonly confirm_start?: boolean
}

/** A Kafka producer can store a record that the REST API does not return as it is. */
export const isReadable = ({ body_encoding, truncated }: Delivery<unknown>['message']): boolean =>
  body_encoding === undefined && truncated !== true

type Result = 'confirmed' | 'invalid_handle' | 'no_dead_letters' | 'no_results'

/** A second request lets renewals pass while the first waits for a new leader. */
const MAX_REQUESTS = 2
const MIN_TIMEOUT_MS = 1000
const NO_REPORTS =
  "The results and the progress of a worker's jobs are dropped, because the queue refuses them, as it does in a " +
  'broadcast group, while the cluster has a node older than Milena 0.9, and if their topic cannot be created'
const warned = new WeakSet<Locking>()

/** Makes one attempt for each entry. Its timeout leaves time to try the other nodes before a lock ends. */
export function acknowledgements(connection: Connection, groupPath: string, lockMs: number): Batcher<Result> {
  const timeoutMs = Math.min(connection.timeoutMs, Math.max(MIN_TIMEOUT_MS, Math.floor(lockMs / 5)))
  const flush = async (entries: string[]) => {
    const request = {
      path: `${groupPath}/ack`,
      body: `{"independent":true,"message":[${entries.join()}]}`,
      timeoutMs,
      isExpected: (json: { results?: unknown[] }) => json.results?.length === entries.length,
    }
    const { results } = await connection.request<{ results: (Result | 'unavailable')[] }>(request)
    return results.map((result) =>
      result === 'unavailable' ? new ServiceError('The acknowledgement may not be stored', { status: 503 }) : result,
    )
  }
  return new Batcher(flush, { maxRequests: MAX_REQUESTS, maxSize: () => connection.batchSize(timeoutMs) })
}

/** What the locks of one worker have in common. */
export interface Locking {
  readonly connection: Connection
  readonly acknowledgements: Batcher<Result>
  /** For the successes with a result. They wait for the results' leader too, which must not hold up renewals. */
  readonly results: Batcher<Result>
  readonly lockMs: number
  /** False if the queue's mode has neither results nor progress. */
  readonly takesReports: boolean
  readonly onError: (error: Error) => void
}

export class Lock<Body> {
  readonly job: Job<Body>
  readonly isReadable: boolean
  /** The attempts in a row before this one that had no outcome. Each may have crashed its worker. */
  readonly crashCount: number
  readonly isRateLimited: boolean
  readonly askedAtMs: number
  readonly receivedAtMs = nowMs()
  /** Infinity until the job starts. */
  startedAtMs = Number.POSITIVE_INFINITY
  isLost = false
  /** The outcome is being reported, so the lock is no longer renewed. */
  isEnding = false
  readonly #locking: Locking
  readonly #handle: string
  readonly #interruption = new AbortController()
  /** The lock began no earlier than this. */
  #renewedAtMs: number
  #renewal: Promise<void> | null = null
  #renewalError: unknown
  /** Members of entries, or empty. Each renewal has the progress, because a new leader lacks it. */
  #result = ''
  #progress = ''
  #isProgressNew = false

  /** `askedAtMs` is when the receive began. Its response may have been long on its way, or unread. */
  constructor(locking: Locking, delivery: Delivery<Body>, askedAtMs: number) {
    const { message, message_id: id, handler, delivery_count: attempt } = delivery
    const { body, key, priority = 'normal', attributes, tags: labels } = message
    const reportProgress = (progress: unknown) => {
      this.#progress = progressMember(progress)
      this.#isProgressNew = locking.takesReports
    }
    const { signal } = this.#interruption
    this.job = { id, body, attempt, key, priority, attributes, labels, signal, reportProgress }
    // Programs copy a job's members to another thread, which a function would prevent.
    Object.defineProperty(this.job, 'reportProgress', { enumerable: false })
    this.isReadable = isReadable(message)
    this.crashCount = delivery.timeout_count ?? 0
    this.#locking = locking
    this.#handle = handler
    this.isRateLimited = delivery.confirm_start === true
    this.askedAtMs = askedAtMs
    this.#renewedAtMs = askedAtMs
  }

  interrupt(reason: Error): void {
    this.#interruption.abort(reason)
  }

  /** For the job's success. The value is read at once, and may be anything. */
  keepResult(value: unknown): void {
    this.#result = resultMember(value)
  }

  get isHeld(): boolean {
    return !this.isLost && !this.isEnding && nowMs() - this.#renewedAtMs < this.#locking.lockMs
  }

  /** Most of the lock time is left. */
  get isFresh(): boolean {
    return nowMs() - this.#renewedAtMs < this.#locking.lockMs / 3
  }

  /** To be called several times in each third of the lock time. A renewal that fails is repeated by the next call. */
  keep(): void {
    // A job that has not started can get its lock back, unless another worker has taken it.
    if (!this.isHeld && Number.isFinite(this.startedAtMs))
      this.#lose('it could not be renewed in time', this.#renewalError)
    if (!this.isLost && !this.isEnding && (!this.isFresh || this.#isProgressNew)) void this.renew()
  }

  /** Resolves to whether the queue has confirmed the lock. */
  async renew(): Promise<boolean> {
    this.#renewal ??= this.#requestRenewal()
    await this.#renewal
    return !this.isLost && this.#renewalError === undefined
  }

  async #requestRenewal(): Promise<void> {
    const { lockMs } = this.#locking
    this.#isProgressNew = false
    const [askedAtMs, entry] = [nowMs(), { status: 'renew', lock_seconds: lockMs / 1000 }]
    try {
      if ((await this.#send(this.#entryOf(entry), this.#progress)) === 'confirmed') this.#renewedAtMs = askedAtMs
      else this.#lose('the queue has refused its renewal')
      this.#renewalError = undefined
    } catch (error) {
      this.#renewalError = error
    }
    this.#renewal = null
  }

  /** Resolves to whether the queue has confirmed the outcome. If it has not, the worker has got an error. */
  async end(outcome: Outcome): Promise<boolean> {
    const { connection, onError } = this.#locking
    this.isEnding = true
    // A success still counts, and may save the job another attempt. Any other outcome is the next holder's to decide.
    if (this.isLost && outcome.status !== 'success') return false
    const entry = this.#entryOf(outcome)
    const what = `The status ${outcome.status} of job ${this.job.id} is not confirmed`
    try {
      const result = await connection.repeat(() => this.#send(entry, outcome.status === 'success' ? this.#result : ''))
      if (result === 'confirmed') return true
      if (result === 'no_dead_letters') {
        onError(new Error(`${what}, because the queue has no dead letters. The job fails instead`))
        return await this.end({ ...outcome, status: 'fail' })
      }
      onError(new Error(`${what}, because the worker no longer holds its lock`))
    } catch (cause) {
      onError(new Error(`${what}: ${Object(cause).message}`, { cause }))
    }
    return false
  }

  /** A rate limit takes any entry for the job's start, unless it says otherwise. */
  #entryOf(fields: object): string {
    const started = this.isRateLimited && !Number.isFinite(this.startedAtMs) ? false : undefined
    return JSON.stringify({ handler: this.#handle, ...fields, started })
  }

  /** The entry counts for more than its report, so it goes alone if the queue takes no reports. */
  #send(entry: string, report: string): Promise<Result> {
    const { acknowledgements, results, takesReports } = this.#locking
    if (report === '' || !takesReports) return acknowledgements.add(entry)
    const alone = async () => {
      const result = await acknowledgements.add(entry)
      if (!warned.has(this.#locking)) process.emitWarning(NO_REPORTS, 'MilenaWarning')
      warned.add(this.#locking)
      return result
    }
    return (this.isEnding ? results : acknowledgements).add(`${entry.slice(0, -1)},${report}}`).then(
      (result) => (result === 'no_results' ? alone() : result),
      (error) =>
        error instanceof ServiceError && error.status === 400 && !error.isTransient ? alone() : Promise.reject(error),
    )
  }

  #lose(why: string, cause?: unknown): void {
    if (this.isLost || this.isEnding) return
    this.isLost = true
    const error = new Error(`The lock of job ${this.job.id} is lost: ${why}`, cause === undefined ? {} : { cause })
    this.interrupt(error)
    this.#locking.onError(error)
  }
}
