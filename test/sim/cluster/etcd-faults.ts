// Faults of etcd itself. Network faults reach its members as they reach any machine.

import { LOGIN } from '../../broker/controller/backends/etcd/auth-suite.ts'
import type { Fault } from './faults.ts'

/** The brokers have a login, which they need once `etcdAuthChange` has enabled authentication. */
export const ETCD_PROPERTIES = { 'milena.etcd.user': LOGIN.name, 'milena.etcd.password': LOGIN.password }
/** For how long the only member refuses. */
const REFUSAL_MS = 2000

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

/** One member at a time is a learner, or has too many requests. */
export const etcdRefusal: Fault = ({ cluster, random }) => {
  const etcd = cluster.etcd!
  const [kind, member] = [random.pick(['learners', 'overloaded'] as const), random.pick(etcd.members)]
  const end = () => {
    etcd.learners.clear()
    etcd.overloaded.clear()
  }
  end()
  cluster.note(`${member} is among etcd's ${kind}`)
  etcd[kind].add(member)
  if (etcd.members.length === 1) cluster.simulation.schedule(REFUSAL_MS, end)
  return end
}

/** Authentication is enabled, and all tokens are outdated. Later it is disabled, or the tokens expire. */
export const etcdAuthChange: Fault = ({ cluster, random }) => {
  const { auth } = cluster.etcd!
  const isDisabledLater = random.chance(0.5)
  cluster.note('etcd enables authentication')
  void auth.setEnabled(true)
  return () => {
    cluster.note(isDisabledLater ? 'etcd disables authentication' : "etcd's tokens expire")
    void (isDisabledLater ? auth.setEnabled(false) : auth.expireTokens())
  }
}
