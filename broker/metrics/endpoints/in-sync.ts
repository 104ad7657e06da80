// The reasons why a running node is not in sync. /in-sync lists them, one a line.
//
// Operators alert on these lines, so a released one keeps its wording.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { MetricSources } from '../sources.ts'

/**
 * Empty when this broker is in the ISR of its partitions, and votes if it is a voter. A partition without a leader does
 * not count, because there is nothing to copy from. Neither does a replica that a reassignment is still adding, because
 * no other relies on it.
 */
export async function reasonsNotInSync(sources: MetricSources): Promise<string[]> {
  const ofVoter = await reasonsNotVoting(sources)
  const { host, metadata, nodeId } = sources
  const { image } = metadata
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
  return [...reasons, ...ofVoter]
}

/** A node serves through the other voters while its own vote is missing, so nothing else would hold back a restart. */
export async function reasonsNotVoting(sources: Pick<MetricSources, 'nodeId' | 'checkVoters'>): Promise<string[]> {
  const checks = await sources.checkVoters(sources.nodeId)
  return checks.flatMap(({ problem }) => (problem === null ? [] : `not voting: ${problem}`))
}
