// Waiting and retrying, for both implementations of KafkaClient and for the operations on top of them.

import { Backoff } from '../host/scheduling/backoff.ts'
import { sleep } from '../host/scheduling/sleep.ts'
import type { ApiName } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/error-codes.ts'
import { ClientError } from './errors.ts'
import type { ClientHost } from './kafka-client.ts'

/** Long enough for a failover, and short enough for a person who waits because an advertised address is wrong. */
export const RETRY_FOR_MS = 10_000
/** Longer, because a coordinator that is loading its log will become ready. */
export const COORDINATOR_LOAD_MS = 30_000
const RETRY = { firstMs: 20, maxMs: 500 }

/** Keeps the process alive while it sleeps, because a command may have nothing else to wait for. */
export function holdAndSleep(host: ClientHost, delayMs: number, signal?: AbortSignal): Promise<void> {
  const hold = host.hold?.()
  return sleep(host.timers, delayMs, signal).finally(() => hold?.cancel())
}

/** The attempts of one operation, which back off and end at a deadline. */
export class Retries {
  readonly #host: ClientHost
  readonly #untilMs: number
  readonly #backoff = new Backoff(RETRY)

  constructor(host: ClientHost, retryForMs = RETRY_FOR_MS) {
    this.#host = host
    this.#untilMs = host.clock.monotonic() + retryForMs
  }

  /** Resolves to false, at once, if no time is left for another attempt. */
  async wait(signal?: AbortSignal): Promise<boolean> {
    if (this.#host.clock.monotonic() + this.#backoff.delayMs > this.#untilMs) return false
    await holdAndSleep(this.#host, this.#backoff.next(), signal)
    return true
  }

  /** Rejects with the error of the last attempt. */
  async run<Result>(isRetried: (error: unknown) => boolean, attempt: () => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        if (!isRetried(error) || !(await this.wait())) throw error
      }
    }
  }
}

const READ_ONLY = /^(Describe|List)|Describe$|^(ApiVersions|Metadata|FindCoordinator|OffsetFetch|Fetch)$/

export const isReadOnly = (name: ApiName): boolean => READ_ONLY.test(name)

/** Whether a request that failed with `error` can be sent again without the risk of taking effect twice. */
export function canResend(name: ApiName, error: unknown): error is ClientError {
  return error instanceof ClientError && error.isConnectionLoss && (!error.mayHaveTakenEffect || isReadOnly(name))
}

/** Whether a response has one of the error codes, at its top or in any entry. */
export function containsCode(value: unknown, codes: readonly number[]): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return false
  if ('errorCode' in value && codes.some((code) => code === value.errorCode)) return true
  return Object.values(value).some((member) => containsCode(member, codes))
}

export const COORDINATOR_ERRORS: readonly number[] = [
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
]

/** Repeats `attempt` while the coordinator is not ready. The last response is returned with its error codes. */
export async function retryAtCoordinator<Response>(
  host: ClientHost,
  name: ApiName,
  signal: AbortSignal | undefined,
  attempt: (isRetry: boolean) => Promise<Response>,
): Promise<Response> {
  const [reconnecting, loading] = [new Retries(host), new Retries(host, COORDINATOR_LOAD_MS)]
  for (let isRetry = false; ; isRetry = true) {
    try {
      const response = await attempt(isRetry)
      if (!containsCode(response, COORDINATOR_ERRORS) || !(await loading.wait(signal))) return response
    } catch (error) {
      // An error without a broker id concerns the bootstrap addresses, and waiting does not correct those.
      const isMoving = canResend(name, error) ? error.brokerId !== undefined : containsCode(error, COORDINATOR_ERRORS)
      if (!isMoving || !(await (canResend(name, error) ? reconnecting : loading).wait(signal))) throw error
    }
  }
}
