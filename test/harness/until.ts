// Waits for a condition in real time. On virtual time, use `simulation.runUntil`.

import { setTimeout as sleep } from 'node:timers/promises'

/** Long enough for a JVM on a busy two-core machine. */
export const WAIT_LIMIT_MS = 300_000
const POLL_MS = 50
/** A probe that may fail usually opens a connection or runs a command, so it is repeated less often. */
const RETRYING = { limitMs: 180_000, pollMs: 250, retriesErrors: true }

export interface WaitOptions {
  /** Checked between probes, so a probe that can hang needs a limit of its own. */
  readonly limitMs?: number
  readonly pollMs?: number
  /** An error of the probe means "not yet", and the last one is reported. By default it ends the wait. */
  readonly retriesErrors?: boolean
}

type Falsy = false | 0 | '' | null | undefined
type Probe<Result> = () => Result | Falsy | Promise<Result | Falsy>

/** Resolves to the first truthy result of `probe`. */
export async function until<Result>(what: string, probe: Probe<Result>, options: WaitOptions = {}): Promise<Result> {
  const { limitMs = WAIT_LIMIT_MS, pollMs = POLL_MS, retriesErrors = false } = options
  let cause: unknown
  for (const endMs = performance.now() + limitMs; ; await sleep(pollMs)) {
    try {
      const result = await probe()
      if (result) return result
    } catch (error) {
      if (!retriesErrors) throw error
      cause = error
    }
    if (performance.now() <= endMs) continue
    const reason = cause === undefined ? '' : `; last error: ${cause}`
    throw new Error(`${what}: not within ${limitMs / 1000} s${reason}`, { cause })
  }
}

/** `until` for a probe whose errors mean "not yet". */
export function eventually<Result>(what: string, probe: Probe<Result>, options?: WaitOptions): Promise<Result> {
  return until(what, probe, { ...RETRYING, ...options })
}

/** Resolves to the result of the first attempt that does not fail, even if that result is falsy. */
export async function retried<Result>(attempt: () => Promise<Result>, options?: WaitOptions): Promise<Result> {
  return (await eventually('an attempt succeeds', async () => ({ result: await attempt() }), options)).result
}
