// A restore creates each partition with one replica, and growth.ts adds the others. Until the restore is confirmed,
// min.insync.replicas is capped by the replicas that a partition is going to get, and not by those that it has. So
// leaders refuse acks=all meanwhile, and the restore counts as unfinished.
//
// The rule reads only the metadata, and therefore holds from the moment at which another node registers. It ends with
// the confirmation, so that a node which is added much later stops no writes.
//
// While a topic has the annotation `refill`, the minimum is at least two, even without another node, and its partitions
// get their second replica in a move of its own. So a partition with one replica has committed nothing since the
// restore point, and can be restored again if that replica is lost. The internal topics cannot be restored one by one,
// so no partition commits until all of them have a second replica (`stateOnOneNode`).

import { countNodes } from '../../../protocol/broker-ids.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { brokerAnnotations, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage, PartitionImage, TopicImage } from '../../metadata/image.ts'
import {
  isBeingRestored,
  isUnconfirmed,
  restoreProgress,
  settledReplicas,
  stateOnOneNode,
} from '../../metadata/restore-progress.ts'
import { type ClusterState, NO_LEADER } from '../partitions/partition-change.ts'
import { takesReplicas } from '../partitions/placement.ts'
import { wantedReplication } from './growth.ts'

/** Nodes that are down count, as they do for a new topic. */
export function countUsableNodes({ brokers, configs }: MetadataImage): number {
  const usable = [...brokers.values()].filter(
    (broker) => isMilena(broker) && takesReplicas(broker) && !brokerAnnotations(configs, broker.id).isDrained,
  )
  return countNodes(usable.map(({ id }) => id))
}

/** The replication factor that the topic regains on enough nodes; 0 unless it is being restored. */
export function restoredFactor(state: ClusterState, topic: string): number {
  const { configs } = state.image
  if (!isBeingRestored(configs, topic)) return 0
  const { hasChosenReplicas, restoredReplicas = Number.POSITIVE_INFINITY } = topicAnnotations(configs, topic)
  return hasChosenReplicas ? 0 : Math.min(restoredReplicas, wantedReplication(state, topic)?.replicas ?? 0)
}

/** For how many replicas of each partition the restore waits; 0 unless the topic is being restored. */
export function awaitedCount(state: ClusterState, topic: string): number {
  return minIsrDuringRestore(state, topic, topicAnnotations(state.image.configs, topic).refill ? 2 : 0)
}

/** The topic's min.insync.replicas, capped by the nodes, raised to `least`, and capped by its final replicas. */
function minIsrDuringRestore(state: ClusterState, topic: string, least: number): number {
  const factor = restoredFactor(state, topic)
  if (factor === 0 || restoreProgress(state.image) !== null) return 0
  const minimum = Math.min(state.config.logConfigFor(topic).minInsyncReplicas, countUsableNodes(state.image))
  return Math.min(factor, Math.max(minimum, least))
}

/**
 * On how many nodes a write with acks=all must be. The first node needs the catalog to keep the bucket and to lead
 * tiered partitions, so the catalog commits on one node, and itself refuses all other entries meanwhile. Its annotation
 * `refill` never raises its minimum, because only a leader of the catalog that can commit removes such annotations.
 */
export function restoredMinimum(state: ClusterState, topic: string): number {
  if (topic !== CATALOG_TOPIC) return awaitedCount(state, topic)
  return stateOnOneNode(state.image) === null ? minIsrDuringRestore(state, topic, 0) : 0
}

/** Whether a restore keeps a partition with these replicas from committing. */
export function awaitsReplicas(state: ClusterState, topic: string, replicas: readonly number[]): boolean {
  if (topic !== CATALOG_TOPIC && stateOnOneNode(state.image) !== null) return true
  const minimum = restoredMinimum(state, topic)
  return minimum > 1 && countNodes(replicas) < minimum
}

/** Whether the annotation `refill` keeps the topic from committing on one disk. */
export function canRepeatDownload(state: ClusterState, topic: string): boolean {
  const { brokers, configs } = state.image
  if (topicAnnotations(configs, topic).refill === undefined || restoredFactor(state, topic) < 2) return false
  return [...brokers.values()].every(isMilena)
}

/** An operator's reassignment that adds several replicas may have let the partition commit before it has ended. */
export function hasLostOnlyCopy(partition: PartitionImage): boolean {
  const { leader, addingReplicas } = partition
  return leader === NO_LEADER && settledReplicas(partition).length === 1 && addingReplicas.length <= 1
}

/**
 * The partitions that have yet to get enough replicas. One whose replicas have only fallen behind does not count. A
 * replica that is being added is not enough, because its leader would commit without it after the confirmation.
 */
export function partitionsAwaitingReplicas(state: ClusterState, { name, partitions }: TopicImage): PartitionImage[] {
  const minimum = awaitedCount(state, name)
  if (minimum <= 1) return []
  return partitions.filter((partition) => countNodes(settledReplicas(partition)) < minimum)
}

/** The topics being restored whose records are downloaded. */
export function downloadedTopics({ configs, topics }: MetadataImage): TopicImage[] {
  if (!isUnconfirmed(configs)) return []
  return [...topics.values()].filter(
    ({ name }) => isBeingRestored(configs, name) && !topicAnnotations(configs, name).fill,
  )
}
