// Repeats the calls of an import while a registry throttles them or is briefly unavailable. Each is idempotent.

import type { Host } from '../../../host/host.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { type RegistryClient, RegistryError } from '../registry-client.ts'

export type Callable = Pick<RegistryClient, 'call'>

const BACKOFF = { firstMs: 250, maxMs: 10_000 }
/** For one call with its repetitions. It outlasts a quota that is counted by the minute. */
const PATIENCE_MS = 120_000
const PASSING_STATUSES = [408, 429, 500, 502, 503, 504]

export function retryingClient(
  host: Pick<Host, 'clock' | 'timers'>,
  client: Callable,
  onWait: (error: RegistryError) => void,
): Callable {
  // Until then, a failed connection means a wrong address or certificate.
  let hasResponded = false
  return {
    call<Body>(...request: Parameters<Callable['call']>) {
      let extraWaitMs = 0
      const isRetried = (error: unknown, delayMs: number) => {
        if (!(error instanceof RegistryError)) return false
        const { reply } = error
        if (!(reply === null ? hasResponded : PASSING_STATUSES.includes(reply.status))) return false
        extraWaitMs = Math.min(PATIENCE_MS, reply?.retryAfterMs ?? 0) - delayMs
        onWait(error)
        return true
      }
      return retry(host, { ...BACKOFF, deadlineMs: host.clock.monotonic() + PATIENCE_MS, isRetried }, async () => {
        if (extraWaitMs > 0) await sleep(host.timers, extraWaitMs)
        const body = await client.call<Body>(...request)
        hasResponded = true
        return body
      })
    },
  }
}
