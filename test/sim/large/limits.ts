// The most work that each event may take. The limits are linear in the number of partitions or do not depend on it, so
// work that grows faster fails at the large size. Most are about twice what is counted.

import type { Work } from './metered-cluster.ts'
import type { Setting } from './scenario.ts'

type Limits = Partial<Pick<Work, 'steps' | 'diskCalls' | 'longestTurn'>>

function limitsOf(event: string, { nodes, partitions, sparseness }: Setting): Limits {
  const replicasPerNode = (3 * partitions) / nodes
  /** The fetches and heartbeats of about ten seconds. */
  const upkeep = 2500 * nodes ** 2
  if (event === 'idling') return { steps: upkeep, diskCalls: 200 * nodes, longestTurn: 2000 }
  // The controller appends a decision in one turn, and a new fetch session lists all its partitions.
  const longestTurn = 120_000 + 30 * replicasPerNode
  if (event === 'creation')
    return { steps: upkeep + partitions * (100 + 100 * nodes), diskCalls: 200 * nodes, longestTurn }
  // Each node applies every change, and a starting node reads all the metadata.
  const steps = upkeep + replicasPerNode * (600 + 280 * nodes)
  const diskCalls = 2000 + (60 * replicasPerNode) / sparseness
  const count = event === 'rolling restart' ? nodes : 1
  return { steps: count * steps, diskCalls: count * diskCalls, longestTurn }
}

/** With backups, only the records are checked. */
export function excessOf(event: string, work: Work, setting: Setting): string[] {
  if (setting.hasBackups) return []
  return Object.entries(limitsOf(event, setting))
    .filter(([name, limit]) => work[name as keyof Limits] > limit)
    .map(([name, limit]) => `FAILED: ${name} exceeds ${Math.round(limit)}`)
}
