// Waits for jobs to end. Each wait is a request that its node holds open, and that is repeated until the time is up.

import { nowMs, sleep, within } from './clock.ts'
import { type Connection, pauseMs } from './connection.ts'
import { isTransient, ServiceError, UNKNOWN_JOB } from './errors.ts'

export interface WaitOptions {
  /** The name of one of the queue's groups; `default` by default. */
  readonly group?: string | undefined
  /** 60 s by default. The job goes on when the wait ends. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

type Ending = 'done' | 'dead' | 'cancelled' | 'expired' | 'skipped' | 'unknown' | 'not_found'
type Status = { state: Ending; detail: string; last_error?: string; result?: unknown; result_error?: string }

/** The job has ended without a result that `wait` could return. */
export class JobError extends Error {
  override readonly name = 'JobError'
  /** `done` if the job has succeeded, but what its function returned could not be stored. */
  readonly state: Ending
  readonly lastError: string | undefined

  constructor(id: string, { state, detail, last_error: lastError, result_error: resultError }: Status) {
    const what = state === 'not_found' ? 'is not found' : `has the state ${state}`
    super(
      `The job ${id} ${what}. ${resultError ?? detail}${lastError === undefined ? '' : ` Last error: ${lastError}`}`,
    )
    this.state = state
    this.lastError = lastError
  }
}

const OPEN_STATES = ['delayed', 'waiting', 'running', 'retrying']
/** A frozen node is noticed this much later than in other calls. */
const HOLD_MS = 10_000
/** Below the 500 that a node gives one user by default. Further waits take turns, which are then shorter. */
const MAX_REQUESTS = 400
/** Each turn costs the node two searches for the job, so shorter ones would leave it no time for the workers. */
const TURN_MS = 4000
/** The time that a node has to respond once the wait is over. */
const GRACE_MS = 1000

export class Waits {
  readonly #connection: Connection
  /** Each starts a request. */
  readonly #queued = new Set<() => void>()
  #requestCount = 0

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** `path` is that of the job's group. */
  async result(path: string, id: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<unknown> {
    signal?.throwIfAborted()
    const ending = new AbortController()
    const aborted = Promise.withResolvers<never>()
    const onAbort = () => aborted.reject(signal!.reason)
    signal?.addEventListener('abort', onAbort)
    const asking = this.#untilEnded(`${path}/jobs/${encodeURIComponent(id)}/wait`, nowMs() + timeoutMs, ending.signal)
    let isInTime = false
    try {
      isInTime = await within(timeoutMs + GRACE_MS, Promise.race([asking, aborted.promise]))
    } finally {
      signal?.removeEventListener('abort', onAbort)
      if (!isInTime) ending.abort()
    }
    const { status, cause } = isInTime ? await asking : {}
    if (status === undefined) {
      const error = new Error(`The job ${id} has not ended within ${timeoutMs} ms`, cause ? { cause } : {})
      throw Object.assign(error, { name: 'TimeoutError' })
    }
    if (status.state !== 'done' || status.result_error !== undefined) throw new JobError(id, status)
    return status.result
  }

  /** Without a status the time is up, and `cause` is the error of the last request, if that has failed. */
  async #untilEnded(path: string, endMs: number, signal: AbortSignal): Promise<{ status?: Status; cause?: unknown }> {
    for (let failureCount = 0, cause: unknown; ;) {
      try {
        const status = await this.#ask(path, endMs, signal)
        if (!OPEN_STATES.includes(status.state)) return { status }
        ;[failureCount, cause] = [0, undefined]
      } catch (error) {
        if (error instanceof ServiceError && error.code === UNKNOWN_JOB) {
          return { status: { state: 'not_found', detail: 'Its retention may have ended.' } }
        }
        if (!isTransient(error) && !signal.aborted) throw error
        cause = error
        await sleep(Math.max(0, Math.min(pauseMs(++failureCount), endMs - nowMs())), signal)
      }
      if (signal.aborted || nowMs() >= endMs) return { cause }
    }
  }

  async #ask(path: string, endMs: number, signal: AbortSignal): Promise<Status> {
    if (this.#requestCount < MAX_REQUESTS) this.#requestCount++
    else await new Promise<void>((start) => this.#queued.add(start))
    try {
      signal.throwIfAborted()
      const holdMs = Math.max(0, Math.min(Math.ceil(endMs - nowMs()), this.#queued.size > 0 ? TURN_MS : HOLD_MS))
      return await this.#connection.request<Status>({
        path: `${path}?time_wait=${holdMs / 1000}`,
        timeoutMs: holdMs + this.#connection.timeoutMs,
        isExpected: (json) => typeof json.state === 'string',
        signal,
      })
    } finally {
      const [next] = this.#queued
      if (this.#queued.delete(next!)) next!()
      else this.#requestCount--
    }
  }
}
