// Moves the coordinators away from both ends of a broken link. One end normally hands over all its leaderships, and
// that is enough. But it keeps the partitions that have too few other replicas, and their transactions and share groups
// can go on only under coordinators on a third node.

import { nodeOf } from '../../../protocol/broker-ids.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { hasFault, isHealthy } from '../../metadata/broker-health.ts'
import { partitionsWhere } from '../../metadata/partition-search.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, isActive } from '../decision.ts'
import { changePartition, type PartitionRef } from '../partitions/partition-change.ts'

/** The nodes at both ends of each broken link that has an unhealthy broker which still leads a partition. */
export function brokenLinkEnds({ image, sessions }: ControllerState): Set<number> {
  const links = [...image.brokers.values()]
    .filter(isActive)
    .flatMap(({ id }) => sessions.lostPeersOf(id).map((lostId) => [id, lostId]))
  if (links.length === 0) return new Set()
  const leads = (id: number) => partitionsWhere(image.topics.values(), ({ leader }) => leader === id).length > 0
  const faultyLeaders = [...new Set(links.flat())].filter((id) => hasFault(image.brokers.get(id)) && leads(id))
  const keepsPartitions = (id: number) => faultyLeaders.includes(id)
  return new Set(links.filter((ends) => ends.some(keepsPartitions)).flatMap((ends) => ends.map(nodeOf)))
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
  const topics = ends.size === 0 ? [] : [...state.image.topics.values()].filter(({ name }) => isInternalTopic(name))
  for (const ref of partitionsWhere(topics, () => true)) {
    const { isr, leader } = ref.partition
    if (!avoidsBroker(ref, leader, ends)) continue
    const successor = candidatesOf(ref).find(
      (id) => isr.includes(id) && isHealthy(state.image, id) && !avoidsBroker(ref, id, ends),
    )
    if (successor !== undefined) records.push(...changePartition(state, ref, { set: { isr, leader: successor } }))
  }
  return records
}
