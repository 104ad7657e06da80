// Faults of etcd itself. Network faults reach its members as they reach any machine.

import type { Fault } from './faults.ts'

/** Of one member or of all. */
export const etcdOutage: Fault = ({ cluster, random }) => {
  const etcd = cluster.etcd!
  const members = random.chance(0.5) ? etcd.members : [random.pick(etcd.members)]
  cluster.note(`kill ${members}`)
  etcd.kill(members)
  return () => {
    cluster.note(`start ${members}`)
    etcd.start(members)
  }
}

/** Requests are slow, and some fail although they take effect, then or later. */
export const etcdTimeouts: Fault = ({ cluster, random }) => {
  const etcd = cluster.etcd!
  etcd.delayMs = [0, random.pick([1, 100, 800])]
  etcd.unknownOutcomeChance = random.pick([0.1, 0.5])
  cluster.note(`etcd takes up to ${etcd.delayMs[1]} ms, and times out with chance ${etcd.unknownOutcomeChance}`)
  return () => {
    cluster.note('etcd is fast')
    etcd.delayMs = [0, 1]
    etcd.unknownOutcomeChance = 0
  }
}

/** Another node takes over while the controller still runs. */
export const leaseLoss: Fault = ({ cluster }) => {
  cluster.note('etcd revokes all leases')
  cluster.etcd!.revokeLeases()
  return undefined
}

export const etcdFull: Fault = ({ cluster }) => {
  const { store } = cluster.etcd!
  cluster.note('etcd is full')
  store.isFull = true
  return () => {
    cluster.note('etcd has space')
    store.isFull = false
  }
}
