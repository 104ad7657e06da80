// The errors of the service's logic. They name a reason, and each API has a table that maps reasons to its own codes.

/** A refused request, as opposed to a bug. The client sees the message, so it must hold no secret. */
export abstract class ServiceError extends Error {}

/** Each resource has a subclass with its own reasons. */
export abstract class ResourceError<Reason extends string> extends ServiceError {
  readonly reason: Reason
  /** When the same request may succeed; null if waiting does not help. */
  readonly retryAfterMs: number | null

  constructor(reason: Reason, message: string, retryAfterMs: number | null = null) {
    super(message)
    this.name = new.target.name
    this.reason = reason
    this.retryAfterMs = retryAfterMs
  }
}

/** The reasons that all resources share. */
export class CommonError extends ResourceError<
  'invalid' | 'too-large' | 'quota-exceeded' | 'unauthenticated' | 'denied' | 'throttled' | 'unavailable'
> {}

const RETRY_AFTER_MS = 1000

export const invalid = (message: string): CommonError => new CommonError('invalid', message)

export const throttled = (message: string, retryAfterMs = RETRY_AFTER_MS): CommonError =>
  new CommonError('throttled', message, retryAfterMs)

/** For a transient condition, such as a leader election. */
export const unavailable = (message: string): CommonError => new CommonError('unavailable', message, RETRY_AFTER_MS)

export const projectDeleted = (): CommonError => new CommonError('denied', 'The project has been deleted.')
