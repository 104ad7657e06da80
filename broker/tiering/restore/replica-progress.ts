// The last part of a restore's progress: the downloaded topics that wait for their replicas, and those that cannot get
// all of them on this cluster's nodes. The rule is in controller/balance/restored-replicas.ts.

import type { RestoreProgress } from '../../../protocol/backups.ts'
import { countNodes } from '../../../protocol/broker-ids.ts'
import { eligibleBrokers, isReassigning } from '../../controller/balance/assignments.ts'
import {
  awaitedCount,
  countUsableNodes,
  downloadedTopics,
  partitionsAwaitingReplicas,
  restoredFactor,
} from '../../controller/balance/restored-replicas.ts'
import { type ClusterState, NO_LEADER } from '../../controller/partitions/partition-change.ts'
import { topicAnnotations } from '../../metadata/controller-annotations.ts'
import { holderOf } from './download-status.ts'
import { awaitsSecondNode } from './repeated-downloads.ts'

export function topicsAwaitingReplicas(state: ClusterState, only: string | null = null): RestoreProgress['topics'] {
  const waiting = downloadedTopics(state.image)
    .map((topic) => ({ topic, partitions: partitionsAwaitingReplicas(state, topic) }))
    .filter(({ partitions }) => partitions.length > 0)
  const fitCount = countNodes(eligibleBrokers(state.image))
  // Partitions take turns, so one that is not being copied is no problem while another is.
  const isCopying = waiting.some(({ partitions }) => partitions.some(isReassigning))
  const problemOf = ({ topic: { name, partitions: all }, partitions }: (typeof waiting)[number]): string | null => {
    const offline = partitions.find(({ leader }) => leader === NO_LEADER)
    if (offline !== undefined)
      return `${name}-${all.indexOf(offline)} waits for broker ${offline.isr[0] ?? holderOf(offline)}`
    const minimum = awaitedCount(state, name)
    if (fitCount < minimum) return `${name} needs replicas on ${minimum} nodes, but only ${fitCount} can take them`
    return isCopying
      ? null
      : `the copying of ${name} to other nodes has not begun; if this lasts, check their disk space`
  }
  // A topic with the annotation `refill` waits for its second node only for a limited time (repeated-downloads.ts).
  const lacksNodes = (name: string) =>
    fitCount < awaitedCount(state, name) && topicAnnotations(state.image.configs, name).refill === undefined
  return waiting
    .filter(({ topic: { name } }) => name === (only ?? name))
    .map((one) => ({
      name: one.topic.name,
      point: '',
      size: 0,
      doneSize: 0,
      problem: problemOf(one),
      partitionsAwaitingReplicas: one.partitions.length,
      ...(lacksNodes(one.topic.name) && { lacksNodes: true }),
    }))
}

/** Of all topics if `only` is null. Returns null if the cluster has enough nodes for each, or still expects them. */
export function shortageOfNodes(
  state: ClusterState,
  only: string | null,
): NonNullable<RestoreProgress['shortage']> | null {
  if (awaitsSecondNode(state.image)) return null
  const nodeCount = countUsableNodes(state.image)
  const short = downloadedTopics(state.image).filter(
    ({ name }) => name === (only ?? name) && restoredFactor(state, name) > nodeCount,
  )
  if (short.length === 0) return null
  const belowMinIsr = short.filter(({ name }) => state.config.logConfigFor(name).minInsyncReplicas > nodeCount)
  return { nodeCount, topicCount: short.length, belowMinIsrCount: belowMinIsr.length }
}
