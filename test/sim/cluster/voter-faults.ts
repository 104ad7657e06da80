// Faults of the voters' members. Those of machines, disks and the network reach the members through their nodes.

import { listedVoters, requestChange } from '../voters/changes.ts'
import type { Fault } from './faults.ts'

const KILLED = /etcd process has stopped.*SIGKILL/

/** One member or all. Their nodes start them again. */
export const memberKill: Fault = ({ cluster, random }) => {
  const ids = random.chance(0.3) ? cluster.nodeIds : [cluster.voters!.leaderId ?? random.pick(cluster.nodeIds)]
  cluster.note(`kill the members of nodes ${ids}`)
  for (const id of ids) {
    cluster.expectErrors(id, KILLED)
    cluster.voters!.kill(id)
  }
  return undefined
}

/** Another voter takes over while the controller still runs. */
export const expiredLeases: Fault = ({ cluster }) => {
  const { members, leaderId } = cluster.voters!
  cluster.note("the voters' leader revokes all leases")
  members.get(leaderId!)?.revokeLeases(Number.POSITIVE_INFINITY)
  return undefined
}

/** Adds the observer, or removes one of four voters. A run removes only one node, so three stay however late it is. */
export const voterChange: Fault = (target) => {
  const { cluster, random } = target
  const { nodeIds, simulation } = cluster
  const observerId = nodeIds.find((id) => !listedVoters(cluster).some(({ nodeId }) => nodeId === id))
  const id = observerId ?? nodeIds[simulation.seed % nodeIds.length]!
  const isReady = listedVoters(cluster).every(({ state }) => state === 'voting') && cluster.stateOf(id) === 'running'
  if (nodeIds.length < 4 || !isReady) return memberKill(target)
  cluster.watch(requestChange(cluster, observerId === undefined ? 'remove' : 'add', id, random.pick(nodeIds)))
  return undefined
}
