// The error of a call to the service, and the errors with which a job's function ends an attempt.

import { inspect } from 'node:util'
import { checkValue, DAY_MS, duration, postponement, wholeMs } from './options.ts'

/** The service keeps 1,000 bytes of a reason, and marks the cut if it gets more. */
const MAX_REASON_LENGTH = 1001
/** Errors can be each other's causes. */
const MAX_CAUSES = 8
const BEING_CREATED = 10240032
export const UNKNOWN_JOB = 10240460

export class ServiceError extends Error {
  override readonly name = 'ServiceError'
  /** The HTTP status; null if no node has responded. */
  readonly status: number | null
  /** The error code of the REST API, if there is one. */
  readonly code: number | null
  /** A later call may succeed. The call that has failed may or may not have taken effect. */
  readonly isTransient: boolean

  constructor(message: string, facts: { status?: number; code?: number; isTransient?: boolean; cause?: unknown }) {
    super(message, facts.cause === undefined ? undefined : { cause: facts.cause })
    const { status = null, code = null } = facts
    this.status = status
    this.code = code
    this.isTransient =
      facts.isTransient ?? (status === null || status === 429 || status >= 500 || code === BEING_CREATED)
  }
}

export const isTransient = (error: unknown): boolean => error instanceof ServiceError && error.isTransient

/** How an attempt has ended, in the fields of an acknowledgement. */
export interface Outcome {
  readonly status: 'success' | 'fail' | 'reject' | 'release'
  readonly reason?: string
  readonly delay_time?: number
}

/** A process may load both the ES module and the CommonJS build, so `instanceof` would miss the other's errors. */
const OUTCOME = Symbol.for('milena.jobs.outcome')

/** Throw it if no attempt can succeed. The job becomes a dead letter at once. */
export class RejectJob extends Error {
  override readonly name = 'RejectJob'

  constructor(reason: string, options?: ErrorOptions) {
    super(reason, options)
    Object.defineProperty(this, OUTCOME, { value: { status: 'reject', reason: reasonOf(this) } })
  }
}

/** Throw it to get the job again later, without using an attempt. */
export class PostponeJob extends Error {
  override readonly name = 'PostponeJob'

  constructor(delayMs: number) {
    checkValue('The delay of PostponeJob', delayMs, postponement)
    super(`The job is postponed by ${wholeMs(delayMs)} ms`)
    Object.defineProperty(this, OUTCOME, { value: { status: 'release', delay_time: wholeMs(delayMs) } })
  }
}

const PAUSE = Symbol.for('milena.jobs.pause')

/** Throw it if a service says to slow down. No worker of the group gets a job for this long, and no attempt is used. */
export class PauseGroup extends Error {
  override readonly name = 'PauseGroup'

  constructor(durationMs: number) {
    checkValue('The duration of PauseGroup', durationMs, duration(0, DAY_MS))
    super(`The group is paused for ${wholeMs(durationMs)} ms`)
    Object.defineProperty(this, PAUSE, { value: wholeMs(durationMs) })
  }
}

/** undefined unless the error is a PauseGroup. */
export const chosenPauseMs = (error: unknown): number | undefined => Object(error)[PAUSE]

/** undefined unless the error is a RejectJob or a PostponeJob. */
export const chosenOutcome = (error: unknown): Outcome | undefined => Object(error)[OUTCOME]

/** Anything can be thrown. A message such as "fetch failed" says little, so those of its causes follow it. */
export function reasonOf(thrown: unknown): string {
  const errors = [thrown]
  let reason = ''
  for (let at = 0; at < errors.length && at <= MAX_CAUSES; at++) {
    const error = errors[at]
    const { message = typeof error === 'string' ? error : '', cause, errors: parts } = Object(error)
    const causes = [cause, ...(Array.isArray(parts) ? parts.slice(0, MAX_CAUSES) : [])].filter((one) => one != null)
    errors.push(...causes)
    // The AggregateError of a failed connection has no message of its own.
    const hasMessage = typeof message === 'string' && message !== ''
    const text = (hasMessage ? message : causes.length > 0 ? '' : inspect(error)).slice(0, MAX_REASON_LENGTH)
    if (!reason.includes(text)) reason += reason === '' ? text : `: ${text}`
  }
  return (reason || inspect(thrown)).slice(0, MAX_REASON_LENGTH)
}
