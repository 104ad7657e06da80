// A job that a worker has received, and its lock: renews it, notices its loss, and reports the job's outcome.

import { Batcher } from './batcher.ts'
import type { Connection } from './connection.ts'
import { type Outcome, ServiceError } from './errors.ts'

export interface Job<Body = unknown> {
  readonly id: string
  readonly body: Body
  /** 1 for the first attempt. */
  readonly attempt: number
  readonly key: string | undefined
  readonly attributes: Readonly<Record<string, unknown>>
  readonly labels: readonly string[]
  /** Fires if the lock is lost, so that another worker may run the job, or if `close` cannot wait any longer. */
  readonly signal: AbortSignal
}

/** A message in the response to a receive. */
export interface Delivery<Body> {
  readonly message: Pick<Job<Body>, 'body' | 'key' | 'attributes'> & {
    readonly tags: string[]
    readonly body_encoding?: string
    readonly truncated?: boolean
  }
  readonly message_id: string
  readonly handler: string
  readonly delivery_count: number
}

type Result = 'confirmed' | 'invalid_handle' | 'no_dead_letters'

/** A second request lets renewals pass while the first waits for a new leader. */
const MAX_REQUESTS = 2
const MIN_TIMEOUT_MS = 1000

/** Makes one attempt for each entry. Its timeout leaves time to try the other nodes before a lock ends. */
export function acknowledgements(connection: Connection, groupPath: string, lockMs: number): Batcher<Result> {
  const timeoutMs = Math.min(connection.timeoutMs, Math.max(MIN_TIMEOUT_MS, Math.floor(lockMs / 5)))
  const flush = async (entries: string[]) => {
    const request = { path: `${groupPath}/ack`, body: `{"independent":true,"message":[${entries.join()}]}`, timeoutMs }
    const { results } = await connection.request<{ results: (Result | 'unavailable')[] }>(request)
    return results.map((result) =>
      result === 'unavailable' ? new ServiceError('The acknowledgement may not be stored', { status: 503 }) : result,
    )
  }
  return new Batcher(flush, { maxRequests: MAX_REQUESTS })
}

/** What the locks of one worker have in common. */
export interface Locking {
  readonly connection: Connection
  readonly acknowledgements: Batcher<Result>
  readonly lockMs: number
  readonly onError: (error: Error) => void
}

export class Lock<Body> {
  readonly job: Job<Body>
  /** A Kafka producer can store a record that the REST API does not return as it is. */
  readonly isReadable: boolean
  isLost = false
  /** The outcome is being reported, so the lock is no longer renewed. */
  isEnding = false
  readonly #locking: Locking
  readonly #handle: string
  readonly #interruption = new AbortController()
  #renewedAtMs = performance.now()
  #isRenewing = false
  #renewalError: unknown

  constructor(locking: Locking, { message, message_id: id, handler, delivery_count: attempt }: Delivery<Body>) {
    const { body, key, attributes, tags: labels } = message
    this.job = { id, body, attempt, key, attributes, labels, signal: this.#interruption.signal }
    this.isReadable = message.body_encoding === undefined && message.truncated !== true
    this.#locking = locking
    this.#handle = handler
  }

  interrupt(reason: Error): void {
    this.#interruption.abort(reason)
  }

  /** To be called several times in each third of the lock time. A renewal that fails is repeated by the next call. */
  keep(nowMs: number): void {
    const { lockMs, acknowledgements } = this.#locking
    if (nowMs - this.#renewedAtMs >= lockMs) this.#lose('it could not be renewed in time', this.#renewalError)
    if (this.isLost || this.isEnding || this.#isRenewing || nowMs - this.#renewedAtMs < lockMs / 3) return
    this.#isRenewing = true
    const onResult = (result: Result) => {
      this.#renewalError = undefined
      if (result === 'confirmed') this.#renewedAtMs = nowMs
      else this.#lose('the queue has refused its renewal')
    }
    void acknowledgements
      .add(JSON.stringify({ handler: this.#handle, status: 'renew', lock_seconds: lockMs / 1000 }))
      .then(onResult, (error: unknown) => (this.#renewalError = error))
      .then(() => (this.#isRenewing = false))
  }

  /** Resolves to whether the queue has confirmed the outcome. If it has not, the worker has got an error. */
  async end(outcome: Outcome): Promise<boolean> {
    const { connection, acknowledgements, onError } = this.#locking
    this.isEnding = true
    // A success still counts, and may save the job another attempt. Any other outcome is the next holder's to decide.
    if (this.isLost && outcome.status !== 'success') return false
    const entry = JSON.stringify({ handler: this.#handle, ...outcome })
    const what = `The status ${outcome.status} of job ${this.job.id} is not confirmed`
    try {
      const result = await connection.repeat(() => acknowledgements.add(entry))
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

  #lose(why: string, cause?: unknown): void {
    if (this.isLost || this.isEnding) return
    this.isLost = true
    const error = new Error(`The lock of job ${this.job.id} is lost: ${why}`, cause === undefined ? {} : { cause })
    this.interrupt(error)
    this.#locking.onError(error)
  }
}
