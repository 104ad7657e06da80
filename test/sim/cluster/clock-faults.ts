// One machine's clock is wrong by seconds or by days, in either direction. No checker makes an exception for it.

import type { FaultyCluster } from '../faulty-cluster.ts'
import type { Fault } from './faults.ts'

const DAY_MS = 86_400_000
/** All are above the brokers' tolerance, and the largest is above every retention time. */
const ERRORS_MS = [3000, 60_000, 3_600_000, 4 * DAY_MS, 40 * DAY_MS, 40 * DAY_MS]
/** Enough for the node to be elected, and to check what has expired. */
const ALONE_MS = 4000
const EVENTS_ALONE = 200

/** Frequent checks of everything that expires. The default periods of days stay, so a right clock deletes nothing. */
export const EXPIRY_PROPERTIES: Readonly<Record<string, string>> = {
  'log.initial.task.delay.ms': '100',
  'log.retention.check.interval.ms': '500',
  'offsets.retention.check.interval.ms': '500',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '500',
}

/** The one node of a run whose clock goes wrong, and its present error. */
const wrongClocks = new WeakMap<FaultyCluster, { readonly id: number; errorMs: number }>()

export const hasHadWrongClock = (cluster: FaultyCluster): boolean => wrongClocks.has(cluster)

export function correctClock(cluster: FaultyCluster): void {
  if (hasHadWrongClock(cluster)) setError(cluster, 0)
}

function setError(cluster: FaultyCluster, errorMs: number): void {
  const wrong = wrongClocks.get(cluster)!
  cluster.note(`the clock of node ${wrong.id} is off by ${errorMs} ms`)
  cluster.node(wrong.id).clockSkewMs += errorMs - wrong.errorMs
  wrong.errorMs = errorMs
}

/**
 * The clock jumps under the running process, or while its node is down, or while all are down and its node is the first
 * to return. Half of the time nobody corrects it.
 */
export const clockJump: Fault = async ({ cluster, random, pace }) => {
  const wrong = wrongClocks.get(cluster) ?? { id: random.pick(cluster.nodeIds), errorMs: 0 }
  wrongClocks.set(cluster, wrong)
  const course = random.pick(['running', 'running', 'restarted', 'first'])
  if (course === 'restarted') cluster.takeDown(wrong.id, random.pick(['crash', 'kill', 'stop'] as const))
  if (course === 'first') for (const id of cluster.nodeIds) cluster.takeDown(id, 'crash')
  setError(cluster, random.pick([-1, 1]) * random.pick(ERRORS_MS))
  if (course === 'first') {
    cluster.beginStart(wrong.id)
    await cluster.simulation.run(ALONE_MS)
    await pace.burst(EVENTS_ALONE)
  }
  return random.chance(0.5) ? () => correctClock(cluster) : undefined
}
