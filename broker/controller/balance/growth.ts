// What a cluster that has grown lacks in comparison with a new one. The topics whose replicas no user has chosen get
// those that they would get today. min-isr.ts then raises their min.insync.replicas.

import { usesNodeOf } from '../../../protocol/broker-ids.ts'
import {
  AUDIT_TOPIC,
  CATALOG_TOPIC,
  GROUP_TOPIC,
  MOVES_TOPIC,
  SHARE_TOPIC,
  TRANSACTION_TOPIC,
} from '../../../protocol/internal-topics.ts'
import { tryJson } from '../../../protocol/json.ts'
import { annotationsIn, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { delayTargetOf, isQueueTopic, isResultsName } from '../../metadata/derived-topics.ts'
import { type MetadataImage, type PartitionImage, RESOURCE } from '../../metadata/image.ts'
import { MIN_ISR } from '../log/bootstrap.ts'
import type { ClusterState } from '../partitions/partition-change.ts'
import { DEFAULT_FACTOR, type PropertyPrefix, SAFE, wantedFactor } from '../topics/default-replication.ts'
import { finalReplicas } from './assignments.ts'

interface Replication {
  readonly replicas: number
  readonly minIsr: number
  /** With fewer brokers than `replicas`, the topic stays as it is. */
  readonly isAllOrNothing?: true
}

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
  if (isQueueTopic(name) || isResultsName(name)) return SAFE
  if (DEAD_LETTER_TOPIC.test(name) && config.topicConfigs(name).has('errors.deadletterqueue.group.enable')) return SAFE
  const { restoredReplicas, hasDefaultReplicas } = topicAnnotations(image.configs, name)
  if (restoredReplicas !== undefined) return { replicas: restoredReplicas, minIsr: 1 }
  if (hasDefaultReplicas && !config.isGiven(DEFAULT_FACTOR)) return { replicas: SAFE.replicas, minIsr: 1 }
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
  const isSynchronous = own.has(MIN_ISR) && annotationsIn(own).hasDefaultMinIsr !== true
  return { replicas: ordered, minIsr: isSynchronous ? SAFE.minIsr : 1, isAllOrNothing: true }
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
