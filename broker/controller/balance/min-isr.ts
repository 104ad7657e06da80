// Keeps each min.insync.replicas that no user has chosen at what a new cluster would have. A value changes only when no
// write would be refused for it.
//
// The cluster's default goes from 1 to 2 once there are three nodes. A partition with one replica is held to that one
// anyway, and a topic with two replicas gets a 1 of its own, so that it survives the loss of either.

import { countNodesOf } from '../../../protocol/broker-ids.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { brokerAnnotations, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { delayTargetOf, hasInlet, inletName } from '../../metadata/derived-topics.ts'
import { awaitsUpgrade } from '../../metadata/features.ts'
import { type MetadataImage, type PartitionImage, RESOURCE, type TopicImage } from '../../metadata/image.ts'
import { ALTER, incrementalAlterConfigs } from '../configs.ts'
import type { ControllerState, Decision } from '../decision.ts'
import { MIN_ISR } from '../log/bootstrap.ts'
import { type ClusterState, NO_LEADER } from '../partitions/partition-change.ts'
import { isMinIsrUnset, ownDefaultMinIsr, SAFE } from '../topics/default-replication.ts'
import { AnnotationsEdit } from './annotations-edit.ts'
import { isReassigning } from './assignments.ts'
import { wantedReplication } from './growth.ts'

/** In one decision, whose records must fit into one batch. */
const MAX_CHANGES = 500

export interface MinIsrChange {
  /** Empty for the cluster's default. */
  readonly topic: string
  /** null lets the topic inherit the cluster's. */
  readonly minIsr: number | null
  /** The value stands in for one that nobody has set. */
  readonly isDefault?: true
}

export function adjustMinIsr(state: ControllerState): Decision<readonly MinIsrChange[]> {
  const { image } = state
  const ofTopics = Array.from(image.topics.values(), (topic) =>
    // An inlet takes the value from its topic.
    delayTargetOf(image.configs, topic.name) !== null || topicAnnotations(image.configs, topic.name).hasChosenMinIsr
      ? null
      : (dueOfServiceTopic(state, topic) ?? dueOfTopic(state, topic)),
  ).filter((one) => one !== null)
  // The topics with two replicas get their own value first, so that none of them ever has a minimum of 2.
  const ofCluster = ofTopics.some(({ minIsr }) => minIsr === 1) ? null : dueOfCluster(state)
  const due = [...(ofCluster === null ? [] : [ofCluster]), ...ofTopics].slice(0, MAX_CHANGES)
  const resources = due.map(({ topic, minIsr }) => ({
    resourceType: topic === '' ? RESOURCE.broker : RESOURCE.topic,
    resourceName: topic,
    configs: [
      { name: MIN_ISR, configOperation: minIsr === null ? ALTER.delete : ALTER.set, value: minIsr?.toString() ?? null },
    ],
  }))
  const { records, response } = incrementalAlterConfigs(state, { resources, validateOnly: false })
  const changed = due.filter((_, index) => response.responses[index]?.errorCode === ErrorCode.NONE)
  const annotations = new AnnotationsEdit(image)
  for (const { topic, isDefault } of changed) {
    annotations.set(topic === '' ? RESOURCE.broker : RESOURCE.topic, topic, { hasDefaultMinIsr: isDefault })
  }
  return { records: [...records, ...annotations.records()], response: changed }
}

/** The service's own topics have a minimum of their own, whatever that of the cluster is. */
function dueOfServiceTopic(state: ClusterState, topic: TopicImage): MinIsrChange | null {
  const { name } = topic
  const { minIsr = 1, replicas = 0, isAllOrNothing = false } = wantedReplication(state, name) ?? {}
  if (minIsr <= 1 || state.config.logConfigFor(name).minInsyncReplicas > 1) return null
  const leastReplicas = isAllOrNothing ? replicas : Math.max(SAFE.replicas, minIsr)
  const isReady = (one: PartitionImage) => one.replicas.length >= leastReplicas && keepsWriting(one, minIsr)
  return withInlet(state.image, topic).every(isReady) ? { topic: name, minIsr } : null
}

function dueOfTopic(state: ClusterState, topic: TopicImage): MinIsrChange | null {
  const { image, config } = state
  const { name } = topic
  const own = config.topicConfigs(name).get(MIN_ISR)
  if (own !== undefined && topicAnnotations(image.configs, name).hasDefaultMinIsr !== true) return null
  const partitions = withInlet(image, topic)
  const factor = partitions.reduce((least, { replicas }) => Math.min(least, replicas.length), SAFE.replicas)
  // The cluster's default will reach such a topic, so that it needs no value of its own.
  if (own === undefined && factor === SAFE.replicas) return null
  const minIsr = ownDefaultMinIsr(state, factor)
  if (minIsr?.toString() === own) return null
  if (!partitions.every((one) => keepsWriting(one, minIsr ?? config.get(MIN_ISR)))) return null
  return { topic: name, minIsr, ...(minIsr !== null && { isDefault: true }) }
}

/** A cluster stores the property at its first start, and the stored value hides what the property says later. */
function dueOfCluster(state: ClusterState): MinIsrChange | null {
  const { image, config } = state
  const { hasChosenMinIsr, hasDefaultMinIsr } = brokerAnnotations(image.configs, '')
  const isDefault = isMinIsrUnset(state)
  // A controller of release 0.8 would let a new topic with two replicas inherit the 2, and then need both for a write.
  if (isDefault && awaitsUpgrade(image.brokers, 'defaultMinIsr')) return null
  const minIsr = isDefault ? SAFE.minIsr : Number(config.staticValues.get(MIN_ISR) ?? 1)
  const stored = config.dynamicDefaults().get(MIN_ISR) ?? (isDefault ? '1' : undefined)
  const isDue = hasDefaultMinIsr ? !isDefault : stored === '1' && minIsr > 1 && hasChosenMinIsr !== true
  if (!isDue || countNodesOf(image.brokers) <= minIsr || !inheritorsKeepWriting(image, minIsr, isDefault)) return null
  return { topic: '', minIsr, ...(isDefault && { isDefault }) }
}

function inheritorsKeepWriting({ topics, configs }: MetadataImage, minIsr: number, isDefault: boolean): boolean {
  const isReady = (one: PartitionImage) => (isDefault && one.replicas.length === 1) || keepsWriting(one, minIsr)
  return [...topics.values()].every(
    ({ name, partitions }) => configs.of(RESOURCE.topic, name).has(MIN_ISR) || partitions.every(isReady),
  )
}

function withInlet({ configs, topics }: MetadataImage, { name, partitions }: TopicImage): readonly PartitionImage[] {
  const inlet = hasInlet(configs, name) ? topics.byName(inletName(name)) : undefined
  return inlet === undefined ? partitions : [...partitions, ...inlet.partitions]
}

/** One in-sync replica is spare where the partition has enough, because it may have failed and not be fenced yet. */
function keepsWriting(partition: PartitionImage, minIsr: number): boolean {
  const { leader, isr, replicas } = partition
  return leader !== NO_LEADER && !isReassigning(partition) && isr.length >= Math.min(minIsr + 1, replicas.length)
}
