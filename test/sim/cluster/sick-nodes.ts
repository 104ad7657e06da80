// Faults that leave a node running and heartbeating, but unable to commit.

import type { Fault } from './faults.ts'

/** On one node or on all, fsyncs or more calls do not return until the fault ends. */
export const hungDisk: Fault = ({ cluster, random }) => {
  const ids = random.chance(0.15) ? cluster.nodeIds : [random.pick(cluster.nodeIds)]
  const hangs = random.pick(['sync', 'sync', 'pool', 'all'] as const)
  cluster.note(`the disks of nodes ${ids} hang: ${hangs}`)
  for (const id of ids) cluster.node(id).disk.options.hangs = hangs
  return () => {
    cluster.note(`the disks of nodes ${ids} respond`)
    for (const id of ids) delete cluster.node(id).disk.options.hangs
  }
}

/** A firewall drops the other nodes' connections to one node's data port, or that node's connections to theirs. */
export const firewall: Fault = ({ cluster, random }) => {
  const { network } = cluster.simulation
  const one = `node${random.pick(cluster.nodeIds)}`
  const others = cluster.nodeIds.map((id) => `node${id}`).filter((name) => name !== one)
  const isInward = random.chance(0.7)
  const links = others.filter(() => random.chance(0.85)).map((other) => (isInward ? [other, one] : [one, other]))
  const names = links.map((link) => link.join('>')).join(' ')
  cluster.note(`block ${names}`)
  const unblocks = links.map(([from, to]) => network.block(from!, { host: to!, port: cluster.peerPort }))
  return () => {
    cluster.note(`unblock ${names}`)
    for (const unblock of unblocks) unblock()
  }
}
