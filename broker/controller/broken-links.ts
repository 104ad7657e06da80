// Moves the coordinators away from both ends of a broken link. One end normally hands over all its leaderships, and
// that is enough. But it keeps the partitions that have too few other replicas, and their transactions and share groups
// can go on only under coordinators on a third node.

import { nodeOf } from '../../protocol/broker-ids.ts'
import { isInternalTopic } from '../../protocol/internal-topics.ts'
import { isHealthy } from '../metadata/broker-health.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { type ControllerState, isActive } from './decision.ts'
import { changePartition, type PartitionRef, partitionsOf } from './partition-change.ts'

/** The nodes at both ends of the links that were reported by a broker which still leads a partition. */
export function brokenLinkEnds({ image, sessions }: ControllerState): Set<number> {
  const ends = new Set<number>()
  for (const broker of image.brokers.values()) {
    const lostIds = sessions.lostPeersOf(broker.id)
    if (lostIds.length === 0 || !isActive(broker)) continue
    const leads = [...image.topics.values()].some(({ partitions }) =>
      partitions.some((one) => one.leader === broker.id),
    )
    if (leads) for (const id of [broker.id, ...lostIds]) ends.add(nodeOf(id))
  }
  return ends
}

export function avoidsBroker({ topic }: PartitionRef, brokerId: number, ends: ReadonlySet<number>): boolean {
  return ends.has(nodeOf(brokerId)) && isInternalTopic(topic.name)
}

/** `candidatesOf` gives the replicas that are able to lead. */
export function moveCoordinators(
  state: ControllerState,
  candidatesOf: (ref: PartitionRef) => readonly number[],
): MetadataRecord[] {
  const ends = brokenLinkEnds(state)
  const records: MetadataRecord[] = []
  for (const ref of ends.size === 0 ? [] : partitionsOf(state.image)) {
    const { isr, leader } = ref.partition
    if (!avoidsBroker(ref, leader, ends)) continue
    const successor = candidatesOf(ref).find(
      (id) => isr.includes(id) && isHealthy(state.image, id) && !avoidsBroker(ref, id, ends),
    )
    if (successor !== undefined) records.push(...changePartition(state, ref, { set: { isr, leader: successor } }))
  }
  return records
}
