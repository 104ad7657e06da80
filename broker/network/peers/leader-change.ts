// Repeats a call that has met a change of leader. Kafka's clients do that themselves, but an HTTP client would get an
// error whenever a node stops and hands its partitions over.

import type { Host } from '../../../host/host.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'

/** Enough for a planned change. The caller learns of a longer outage. */
const LIMIT_MS = 2000
const RETRY = { firstMs: 10, maxMs: 100 }
const OF_CHANGE: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
])

/** `ask` looks the leader up each time. `mayRepeat` is false, for example, while the partition has no leader at all. */
export async function acrossLeaderChange<Result extends { readonly errorCode: number }>(
  { clock, timers }: Pick<Host, 'clock' | 'timers'>,
  mayRepeat: () => boolean,
  ask: () => Promise<Result>,
  limitMs = LIMIT_MS,
): Promise<Result> {
  const endMs = clock.monotonic() + limitMs
  for (const backoff = new Backoff(RETRY); ; await sleep(timers, backoff.next())) {
    const result = await ask()
    if (!OF_CHANGE.has(result.errorCode) || clock.monotonic() >= endMs || !mayRepeat()) return result
  }
}
