// The reasons why a running broker is not ready or not in sync. /readyz and /in-sync list them, one a line.
//
// Operators alert on these lines, so a released one keeps its wording.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { MetricSources } from '../sources.ts'

/** By the response of a probe that succeeds. */
export const PROBES = {
  ready: async (sources: MetricSources) => [...reasonsNotReady(sources)],
  'in sync': reasonsNotInSync,
}
export type Probe = keyof typeof PROBES

/** Empty when the broker can serve clients. Runs on every probe, so each check has to be cheap. */
export function* reasonsNotReady(sources: MetricSources): Generator<string> {
  const { host, environment, metadata, nodeId, replicas } = sources
  const broker = metadata.image.brokers.get(nodeId)
  if (broker === undefined || broker.fenced) yield 'fenced'
  if (metadata.refusal !== null) yield metadata.refusal
  const doubt = sources.controllerDoubt()
  if (doubt !== null) yield doubt
  if (replicas.directories.every(({ isOffline }) => isOffline)) yield 'no log directory is online'
  for (const directory of environment.space.fullDirectories()) yield `the disk is full: ${directory}`
  yield* sources.health.problems
  const offlineCount = environment.space.offlineLogs.size
  if (offlineCount > 0) yield `logs are offline until a restart, as an fsync found no space: ${offlineCount}`
  if (host.descriptors?.acceptsConnections === false) yield 'too many open files: new connections are refused'
  yield* sources.settingProblems()
}

/**
 * Empty when this broker is in the ISR of its partitions. A partition without a leader does not count, because there is
 * nothing to copy from. Neither does a replica that a reassignment is still adding, because no other relies on it.
 */
async function reasonsNotInSync({ host, metadata: { image }, nodeId }: MetricSources): Promise<string[]> {
  const reasons = image.brokers.get(nodeId)?.fenced === false ? [] : ['fenced']
  const budget = new TimeBudget(host, 'bulk', '/in-sync')
  let behindCount = 0
  for (const { partitions } of image.topics.values()) {
    if (budget.isOver) await budget.next()
    for (const { leader, replicas, isr, addingReplicas } of partitions) {
      if (leader >= 0 && replicas.includes(nodeId) && !isr.includes(nodeId) && !addingReplicas.includes(nodeId)) {
        behindCount++
      }
    }
  }
  if (behindCount > 0) reasons.push(`replicas that are catching up: ${behindCount}`)
  return reasons
}
