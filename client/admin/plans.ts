// Plans the reassignments that a user asks for. A plan moves a replica only where its goal needs it.

import { countNodes, isNamedBy } from '../../protocol/broker-ids.ts'
import { invalidArgument } from '../errors.ts'
import { Draft, type Slot } from '../planner/draft.ts'
import type { Layout, Move } from '../planner/layout.ts'
import { runToEnd } from '../planner/steps.ts'

/** Spreads partitions over racks, then evens out replicas and preferred leaders, of each topic and in all. */
export function planRebalance(layout: Layout): Move[] {
  const draft = new Draft(layout)
  runToEnd(draft.spreadReplicas())
  runToEnd(draft.levelLeaders())
  return draft.moves()
}

/**
 * Moves every replica off one broker, which may be down, or off all cores of a node. Throws ClientError if a partition
 * has nowhere to go.
 */
export function planDrain({ brokers, partitions }: Layout, brokerId: number): Move[] {
  const others = brokers.map((broker) => (isNamedBy(broker.id, brokerId) ? { ...broker, isTarget: false } : broker))
  const draft = new Draft({ brokers: others, partitions })
  for (const slot of draft.slots) {
    for (const leaving of slot.from.filter((id) => isNamedBy(id, brokerId))) {
      const target = draft.bestTarget(slot, leaving)
      if (target === undefined) {
        const problem = `topic ${slot.topic} has ${slot.to.length} replicas, so no broker can replace ${brokerId}`
        throw invalidArgument(`${problem}: add or replace a broker, or lower the replication factor`)
      }
      draft.replace(slot, leaving, target)
    }
  }
  runToEnd(draft.levelReplicas(addsNoCopy))
  return draft.moves()
}

/** Adds or drops replicas until each partition has `factor`. Throws ClientError if there are too few brokers. */
export function planReplicationFactor(layout: Layout, factor: number): Move[] {
  if (!Number.isInteger(factor) || factor < 1) throw invalidArgument('a replication factor is at least 1')
  const draft = new Draft(layout)
  for (const slot of draft.slots) {
    while (slot.to.length > factor) draft.drop(slot)
    while (slot.to.length < factor) {
      const target = draft.bestTarget(slot, null)
      if (target === undefined) {
        const count = countNodes(layout.brokers.flatMap(({ id, isTarget }) => (isTarget ? id : [])))
        throw invalidArgument(`a replication factor of ${factor} needs ${factor} brokers; available: ${count}`)
      }
      draft.append(slot, target)
    }
  }
  runToEnd(draft.levelReplicas(addsNoCopy))
  return draft.moves()
}

/** Whether a plan can revise its choice for free: of the broker for a new replica, or of the follower to drop. */
function addsNoCopy(slot: Slot, from: number, to: number): boolean {
  return !slot.from.includes(from) || (slot.isr.includes(to) && from !== slot.to[0])
}
