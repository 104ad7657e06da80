// A node is away for longer than delete.retention.ms, while clients write and the other replicas compact. It may lose
// its partitions meanwhile and get them back with its old folders, or be frozen again while it catches up.

import { type Fault, pause, reassign, shuffled, type Target } from './faults.ts'

/** Long enough for the node to leave the ISR, and for two compactions beyond its end. */
const ROUNDS = 6
const ROUND_MS = 450
const EVENTS_PER_ROUND = 300

export const absence: Fault = async (target) => {
  const { cluster, random, partitions, isWithinModel } = target
  // Without etcd, nothing leaves the ISR while node 1 is away.
  const id = random.pick(cluster.replaceableNodeIds)
  const others = shuffled(cluster.nodeIds, random).filter((other) => other !== id)
  const factor = isWithinModel ? 3 : 2
  const course = random.pick(['plain', others.length >= factor ? 'reassigned' : 'plain', 'interrupted'])
  cluster.note(`node ${id} is away for long (${course})`)
  cluster.takeDown(id, random.pick(['crash', 'kill', 'stop']))
  if (course === 'reassigned') reassign(cluster, partitions, () => others.slice(0, factor))
  await work(target)
  if (course === 'reassigned') {
    reassign(cluster, partitions, () => [id, ...others.slice(0, 2)])
    await cluster.simulation.run(ROUND_MS)
  }
  if (course !== 'interrupted') return undefined
  cluster.beginStart(id)
  const endMs = cluster.simulation.nowMs + ROUND_MS
  cluster.simulation.schedule(ROUND_MS, () => {})
  await cluster.runUntil(() => cluster.stateOf(id) !== 'starting' || cluster.simulation.nowMs >= endMs)
  const resume = pause(target, id)
  await work(target)
  return resume
}

async function work({ cluster, pace }: Target): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    await pace.burst(EVENTS_PER_ROUND)
    await cluster.simulation.run(ROUND_MS)
  }
}
