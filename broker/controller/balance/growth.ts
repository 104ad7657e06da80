// What a cluster that has grown lacks in comparison with a new one. The topics that the service creates for itself get
// the replicas and the min.insync.replicas that they would get today, unless a user has chosen otherwise.

import { countNodesOf, usesNodeOf } from '../../../protocol/broker-ids.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import {
  AUDIT_TOPIC,
  CATALOG_TOPIC,
  GROUP_TOPIC,
  MOVES_TOPIC,
  SHARE_TOPIC,
  TRANSACTION_TOPIC,
} from '../../../protocol/internal-topics.ts'
import { tryJson } from '../../../protocol/json.ts'
import { brokerAnnotations, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { delayTargetOf, hasInlet, inletName, isQueueTopic } from '../../metadata/derived-topics.ts'
import { type MetadataImage, type PartitionImage, RESOURCE, type TopicImage } from '../../metadata/image.ts'
import { ALTER, incrementalAlterConfigs } from '../configs.ts'
import type { ControllerState, Decision } from '../decision.ts'
import { MIN_ISR } from '../log/bootstrap.ts'
import { type ClusterState, NO_LEADER } from '../partitions/partition-change.ts'
import { type PropertyPrefix, SAFE, wantedFactor } from '../topics/internal-replication.ts'
import { finalReplicas, isReassigning } from './assignments.ts'

interface Replication {
  readonly replicas: number
  readonly minIsr: number
  /** With fewer brokers than `replicas`, the topic stays as it is. */
  readonly isAllOrNothing?: true
}

/** In one decision, whose records must fit into one batch. */
const MAX_RAISED = 500

const UUID = '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
/** The name that service/queues/definition.ts gives. */
const DEAD_LETTER_TOPIC = new RegExp(`g-${UUID}$`)

/** Null for a topic whose replication only its user decides. */
export function wantedReplication({ image, config }: ClusterState, topic: string): Replication | null {
  const name = delayTargetOf(image.configs, topic) ?? topic
  // The brokers of an instance keep running when it is extended, so their properties describe its former size.
  const factorOf = (prefix: PropertyPrefix) =>
    config.role.isInstanceBroker ? SAFE.replicas : wantedFactor(config, prefix)
  switch (name) {
    case CATALOG_TOPIC:
    case MOVES_TOPIC:
      return { ...SAFE, replicas: Math.max(SAFE.replicas, factorOf('offsets.topic')) }
    case AUDIT_TOPIC:
      return { replicas: factorOf('offsets.topic'), minIsr: 1 }
    case GROUP_TOPIC:
      return { replicas: factorOf('offsets.topic'), minIsr: config.role.isOnEtcd ? 2 : 1 }
    case TRANSACTION_TOPIC:
    case SHARE_TOPIC: {
      const prefix = name === SHARE_TOPIC ? 'share.coordinator.state.topic' : 'transaction.state.log'
      const isGiven = config.isGiven(`${prefix}.min.isr`) && !config.role.isInstanceBroker
      return { replicas: factorOf(prefix), minIsr: isGiven ? config.get(`${prefix}.min.isr`) : SAFE.minIsr }
    }
  }
  if (isQueueTopic(name)) return SAFE
  if (DEAD_LETTER_TOPIC.test(name) && config.topicConfigs(name).has('errors.deadletterqueue.group.enable')) return SAFE
  const { restoredReplicas } = topicAnnotations(image.configs, name)
  if (restoredReplicas !== undefined) return { replicas: restoredReplicas, minIsr: 1 }
  return config.role.isInstanceBroker ? orderedReplication(image, name) : null
}

/**
 * Of an instance's topic that got fewer replicas than were ordered through the API. Its sync_replication was capped at
 * min.insync.replicas=1. With any other number of replicas the API would stop reporting the ordered one.
 */
function orderedReplication({ topics, configs }: MetadataImage, name: string): Replication | null {
  const own = configs.of(RESOURCE.topic, name)
  const { ordered, effective } = tryJson(own.get('milena.annotations') ?? '')?.replication ?? {}
  if (![2, 3].includes(ordered) || ![1, 2].includes(effective)) return null
  // Any other factor is the tenant's later choice.
  const isUntouched = (one: PartitionImage) => [ordered, effective].includes(finalReplicas(one).length)
  if (topics.byName(name)?.partitions.every(isUntouched) !== true) return null
  return { replicas: ordered, minIsr: own.has(MIN_ISR) ? SAFE.minIsr : 1, isAllOrNothing: true }
}

/** By topic name, the replication factor of each topic that can get more replicas on the `targets`. */
export function shortTopics(state: ClusterState, targets: readonly number[]): Map<string, number> {
  const { configs, topics } = state.image
  const short = new Map<string, number>()
  for (const { name, partitions } of topics.values()) {
    const wanted = wantedReplication(state, name)
    if (wanted === null || (wanted.isAllOrNothing && targets.length < wanted.replicas)) continue
    const { hasChosenReplicas, fill: download } = topicAnnotations(configs, name)
    if (hasChosenReplicas || (download !== undefined && download.indexes === undefined)) continue
    const canGrow = (ids: readonly number[]) =>
      ids.length < wanted.replicas && targets.some((id) => !usesNodeOf(ids, id))
    if (partitions.some((partition) => canGrow(finalReplicas(partition)))) short.set(name, wanted.replicas)
  }
  return short
}

export interface Raised {
  /** Empty for the cluster's default. */
  readonly topic: string
  readonly minIsr: number
}

/** Raises each min.insync.replicas that is still the 1 of a smaller cluster, as soon as no write would be refused. */
export function raiseMinIsr(state: ControllerState): Decision<readonly Raised[]> {
  const ofTopics = Array.from(state.image.topics.values(), (topic) => dueOfTopic(state, topic))
  const due = [dueOfCluster(state), ...ofTopics].filter((one) => one !== null).slice(0, MAX_RAISED)
  const resources = due.map(({ topic, minIsr }) => ({
    resourceType: topic === '' ? RESOURCE.broker : RESOURCE.topic,
    resourceName: topic,
    configs: [{ name: MIN_ISR, configOperation: ALTER.set, value: String(minIsr) }],
  }))
  const { records, response } = incrementalAlterConfigs(state, { resources, validateOnly: false })
  return { records, response: due.filter((_, index) => response.responses[index]?.errorCode === ErrorCode.NONE) }
}

function dueOfTopic(state: ClusterState, { name, partitions }: TopicImage): Raised | null {
  const { image, config } = state
  const { minIsr = 1, replicas = 0, isAllOrNothing = false } = wantedReplication(state, name) ?? {}
  if (minIsr <= 1 || config.logConfigFor(name).minInsyncReplicas > 1) return null
  // An inlet takes the value from its topic.
  if (delayTargetOf(image.configs, name) !== null || topicAnnotations(image.configs, name).hasChosenMinIsr) return null
  const inlet = hasInlet(image.configs, name) ? image.topics.byName(inletName(name)) : undefined
  const leastReplicas = isAllOrNothing ? replicas : Math.max(SAFE.replicas, minIsr)
  const isReady = (one: PartitionImage) => one.replicas.length >= leastReplicas && keepsWriting(one, minIsr)
  return partitions.every(isReady) && (inlet?.partitions.every(isReady) ?? true) ? { topic: name, minIsr } : null
}

/** A cluster stores the property at its first start, and the stored value hides what the property says later. */
function dueOfCluster({ image, config }: ClusterState): Raised | null {
  const minIsr = Number(config.staticValues.get(MIN_ISR) ?? 1)
  if (minIsr <= 1 || config.dynamicDefaults().get(MIN_ISR) !== '1') return null
  if (countNodesOf(image.brokers) <= minIsr) return null
  if (brokerAnnotations(image.configs, '').hasChosenMinIsr === true) return null
  return inheritorsKeepWriting(image, minIsr) ? { topic: '', minIsr } : null
}

function inheritorsKeepWriting({ topics, configs }: MetadataImage, minIsr: number): boolean {
  return [...topics.values()].every(
    ({ name, partitions }) =>
      configs.of(RESOURCE.topic, name).has(MIN_ISR) || partitions.every((one) => keepsWriting(one, minIsr)),
  )
}

/** One in-sync replica is spare where the partition has enough, because it may have failed and not be fenced yet. */
function keepsWriting(partition: PartitionImage, minIsr: number): boolean {
  const { leader, isr, replicas } = partition
  return leader !== NO_LEADER && !isReassigning(partition) && isr.length >= Math.min(minIsr + 1, replicas.length)
}
