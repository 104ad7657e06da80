// Notices that this broker is cut off from the cluster but perhaps not from its clients: it reaches no controller, and
// none of its in-sync followers fetches. Its partitions then probably have other leaders, which it cannot learn of.
//
// A client asks a broker that it is connected to for metadata and coordinators, so it may get this broker's outdated
// view for as long as the cut lasts. Closing its connection makes it ask another broker. If there is no other, it
// connects again and is served as before.

import type { Host, Timer } from '../../../host/host.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { every } from '../../../host/scheduling/every.ts'
import type { Partition } from '../partition.ts'

const CHECK_INTERVAL_MS = 1000
/** Beyond the time for which an idle follower's fetch waits. Longer than a failover takes. */
const SILENCE_MS = 4000
/** The pause between two disconnections doubles, because the last broker alive looks the same. */
const PAUSE = { firstMs: 4000, maxMs: 30_000 }

export interface IsolationOptions {
  readonly host: Host
  readonly reachesController: () => boolean
  readonly partitions: () => Iterable<Partition>
  /** replica.fetch.wait.max.ms. */
  readonly fetchWaitMs: number
  readonly disconnectClients: () => void
}

export function watchIsolation(options: IsolationOptions): Timer {
  const { host, reachesController, partitions, fetchWaitMs, disconnectClients } = options
  const backoff = new Backoff(PAUSE)
  let notBeforeMs = 0
  return every(host.timers, CHECK_INTERVAL_MS, () => {
    const nowMs = host.clock.monotonic()
    if (reachesController() || !areFollowersSilent(partitions(), nowMs - fetchWaitMs - SILENCE_MS)) {
      backoff.reset()
      return
    }
    if (nowMs < notBeforeMs) return
    host.logger.warn(
      'this broker reaches no controller and no follower; disconnecting clients, so that they ask others',
    )
    disconnectClients()
    notBeforeMs = nowMs + backoff.next()
  })
}

/** False if no partition that this broker leads has an in-sync follower. */
function areFollowersSilent(partitions: Iterable<Partition>, sinceMs: number): boolean {
  let hasFollowers = false
  for (const { leader } of partitions) {
    for (const { brokerId, lastFetchMs, caughtUpMs } of leader?.isr.followers ?? []) {
      if (Math.max(lastFetchMs, caughtUpMs) >= sinceMs) return false
      hasFollowers ||= leader!.isr.members.includes(brokerId)
    }
  }
  return hasFollowers
}
