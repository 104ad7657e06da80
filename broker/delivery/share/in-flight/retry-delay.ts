// A queue group's back-off: how long a record waits after a failure that names no delay of its own.

import type { Random } from '../../../../host/host.ts'

export interface RetryPolicy {
  readonly initialDelayMs: number
  readonly factor: number
  readonly maxDelayMs: number
  /** The share of the delay, from 0 to 1, that may be taken off at random. */
  readonly jitter: number
}

export function retryDelayMs(policy: RetryPolicy | null, deliveryCount: number, random: Random): number {
  if (policy === null) return 0
  const { initialDelayMs, factor, maxDelayMs, jitter } = policy
  const delayMs = Math.round(Math.min(maxDelayMs, initialDelayMs * factor ** (deliveryCount - 1)))
  return delayMs - random.below(Math.floor(delayMs * jitter) + 1)
}
