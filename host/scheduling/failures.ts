// The background jobs of one node that keep failing. A job does so if two of its attempts have failed some time apart,
// with no success between them. A single failure says nothing, however long it is until the next attempt.
// A job hangs if one attempt has neither ended nor advanced for a long time.

/** A change of leader or controller explains shorter failures. */
const LASTING_MS = 20_000
/** The time that an attempt may take before it fails again. */
const ATTEMPT_MS = 15_000
/** Most errors that recur are logged once a minute. */
const LOG_INTERVAL_MS = 60_000
/** The longest time limit of a single wait, which is for the bucket, is 10 minutes. */
const HUNG_MS = 900_000
const MAX_ENTRIES = 10_000

/** What a job does, such as "uploading segments". Every viewer sees that text, so it names nothing of a user's. */
export type Job = string | { readonly name: string; readonly instanceId: string }

export interface Failure {
  /** `stopped`: nothing will try again. `logged`: `job` is the message of a log line. */
  readonly kind: 'failing' | 'hung' | 'stopped' | 'logged'
  readonly job: Job
  /** Empty unless the job works on one topic. */
  readonly topic: string
  readonly error: string
  readonly forMs: number
}

interface Entry extends Omit<Failure, 'forMs'> {
  readonly firstMs: number
  readonly isLasting: boolean
  readonly expiresAtMs: number
}

interface Attempt {
  readonly job: Job
  /** On the monotonic clock. */
  advancedAtMs: number
}

interface Clock {
  monotonic(): number
}

const textOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

export class Failures {
  /** The attempts that are under way. Their owners add and delete them. */
  readonly attempts = new Map<object, Attempt>()
  readonly #clock: Clock
  readonly #entries = new Map<object | string, Entry>()
  /** A job logs its error right after it has noted it here, and is not to be listed twice. */
  #lastJobError = ''

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The owner calls `clear` when the job succeeds or ends. */
  failed(owner: object, job: Job, error: unknown): void {
    this.#note(owner, { kind: 'failing', job, topic: '', error: textOf(error) }, LASTING_MS, Infinity)
  }

  /** As `failed`, for a job that is not tried again. It is listed at once. */
  stopped(owner: object, job: string, error: unknown): void {
    this.#note(owner, { kind: 'stopped', job, topic: '', error: textOf(error) }, 0, Infinity)
  }

  clear(owner: object): void {
    this.#entries.delete(owner)
  }

  /** For a job that is tried again within `retryMs`, or on demand. It counts as working once it stops failing. */
  repeated(job: Job, error: unknown, retryMs = 0, topic = ''): void {
    this.#noteRepeated({ kind: 'failing', job, topic, error: textOf(error) }, retryMs)
  }

  /** For a line that is logged as an error. */
  logged(message: string, cause: unknown): void {
    const error = textOf(cause)
    const isOfJob = this.#lastJobError !== '' && error.includes(this.#lastJobError)
    if (!isOfJob) this.#noteRepeated({ kind: 'logged', job: message, topic: '', error }, LOG_INTERVAL_MS)
  }

  /** Has to be called regularly, because it also removes what has expired. */
  lasting(): Failure[] {
    const nowMs = this.#clock.monotonic()
    const found: Failure[] = []
    for (const [key, { firstMs, isLasting, expiresAtMs, ...failure }] of this.#entries) {
      if (expiresAtMs < nowMs) this.#entries.delete(key)
      else if (isLasting) found.push({ ...failure, forMs: nowMs - firstMs })
    }
    for (const { job, advancedAtMs } of this.attempts.values()) {
      const forMs = nowMs - advancedAtMs
      if (forMs >= HUNG_MS) found.push({ kind: 'hung', job, topic: '', error: '', forMs })
    }
    return found
  }

  /** Successes are not known here, so it takes a third failure to rule out a coincidence. */
  #noteRepeated(failure: Omit<Failure, 'forMs'>, retryMs: number): void {
    const keptMs = retryMs + ATTEMPT_MS
    this.#note(JSON.stringify([failure.topic, failure.job]), failure, Math.max(LASTING_MS, keptMs + 1), keptMs)
  }

  #note(key: object | string, failure: Omit<Failure, 'forMs'>, lastingMs: number, keptMs: number): void {
    const nowMs = this.#clock.monotonic()
    if (failure.kind !== 'logged') this.#lastJobError = failure.error
    const last = this.#entries.get(key)
    if (last === undefined && this.#entries.size >= MAX_ENTRIES && failure.kind !== 'stopped') return
    const firstMs = last === undefined || last.expiresAtMs < nowMs ? nowMs : last.firstMs
    const isLasting = nowMs - firstMs >= lastingMs
    this.#entries.set(key, { ...failure, firstMs, isLasting, expiresAtMs: nowMs + keptMs })
  }
}
