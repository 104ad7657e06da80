// The status that the API shows, from an instance's state and from what the nodes report.

import { type Instance, type InstanceState, leavingOf } from './definition.ts'
import type { BrokerView } from './store.ts'

const OF_STATE: Readonly<Partial<Record<InstanceState, string>>> = {
  creating: 'CREATING',
  restarting: 'RESTARTING',
  extending: 'EXTENDING',
  failed: 'CREATEFAILED',
  deleting: 'DELETING',
  deleted: 'DELETING',
}

export function statusOf(
  instance: Instance,
  brokers: readonly BrokerView[],
): { status: string; reason: string | null } {
  // A failed creation is shown once nothing is left of it.
  const isRemoved = brokers.every(({ state }) => state === 'removed' || state === 'unreachable')
  if (instance.state === 'failed' && !isRemoved) return { status: 'CREATING', reason: null }
  const status = OF_STATE[instance.state]
  if (status !== undefined) return { status, reason: instance.state === 'failed' ? instance.failure : null }
  if (instance.state === 'restoring') {
    const problem = instance.failure ?? problemOf(brokers)
    return { status: problem === null ? 'STARTING' : 'ERROR', reason: problem ?? 'it is being restored' }
  }
  const missed = leavingOf(instance).find(({ problem }) => problem !== null)
  const reason =
    problemOf(brokers) ?? (missed ? `broker ${missed.id} on node ${missed.nodeId}: ${missed.problem}` : null)
  if (reason !== null) return { status: 'ERROR', reason }
  return { status: brokers.every(({ state }) => state === 'running') ? 'RUNNING' : 'STARTING', reason }
}

/** Why the first broker that neither runs nor starts does not. */
export function problemOf(brokers: readonly BrokerView[]): string | null {
  const broker = brokers.find(({ state }) => state === 'down' || state === 'unreachable')
  if (broker === undefined) return null
  const { id, nodeId, state, report } = broker
  return `broker ${id} on node ${nodeId}: ${state === 'down' ? report?.problem : 'the node is down'}`
}

/** The broker runs in the instance's generation, or waiting for that is pointless. */
export function hasSettled({ generation }: Instance, { state, report }: BrokerView): boolean {
  return state === 'unreachable' || (state !== 'starting' && report !== undefined && report.generation >= generation)
}
