// The controller's rules for inlets and views (metadata/derived-topics.ts). An inlet is created, grown, configured and
// deleted in the same metadata batch as its topic, so no broker sees one without the other.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { CONTROLLER_ANNOTATIONS } from '../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import {
  DELAY_ENABLE,
  DELAY_TARGET_ID,
  delayTargetOf,
  enablesDelay,
  hasInlet,
  inletName,
  VIEW_SOURCE,
  VIEW_SOURCE_ID,
  viewSourceOf,
} from '../../metadata/derived-topics.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import { isMirrorConfig, mirrorOf } from '../../metadata/mirrored-topics.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, isActive, QUOTA_EXCEEDED, recordMaker } from '../decision.ts'
import { onMinIsrChange } from '../partitions/elr-clearing.ts'
import { newPartition, partitionOwner } from '../partitions/placement.ts'
import { topicNameError } from './topic-names.ts'

type Configs = ReadonlyMap<string, string | null>

/** Kafka's own configs, so that Kafka deletes no waiting record either if it opens the data directory. */
const INLET_CONFIGS = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
  'message.timestamp.type': 'LogAppendTime',
  'segment.bytes': String(64 * 1024 * 1024),
}

/** The configs that an inlet copies from its topic. */
const INHERITED: ReadonlySet<string> = new Set([
  'flush.messages',
  'flush.ms',
  'max.message.bytes',
  'milena.encryption.enable',
  'milena.encryption.key.rotation.ms',
  'milena.encryption.key.version',
  'milena.flush.on.acks.all',
  'min.insync.replicas',
  'unclean.leader.election.enable',
])

const invalid = (message: string) => apiError(ErrorCode.INVALID_CONFIG, message)
const isViewConfig = (name: string): boolean => name.startsWith('milena.view.')

/** A config that no request changes once the topic exists. */
export function isFixedConfig(name: string): boolean {
  return name === DELAY_TARGET_ID || name === CONTROLLER_ANNOTATIONS || isViewConfig(name) || isMirrorConfig(name)
}

export interface Parent {
  readonly name: string
  readonly id: string
  readonly configs: Configs
  readonly replicas: readonly (readonly number[])[]
}

/** The records to write after those of a new topic: its inlet, or the link to its source. */
export function derivedOnCreate(state: ControllerState, topic: Parent): MetadataRecord[] | ApiError {
  const { name, configs } = topic
  const link = [DELAY_TARGET_ID, VIEW_SOURCE_ID].find((key) => configs.has(key))
  if (link !== undefined) return invalid(`${link} is set by the controller.`)
  const isDelayed = enablesDelay(configs.get(DELAY_ENABLE))
  if (![...configs.keys()].some(isViewConfig)) return isDelayed ? newInlet(state, topic) : []
  if (isDelayed) return invalid(`A view cannot have ${DELAY_ENABLE}.`)
  const { image } = state
  const sourceName = configs.get(VIEW_SOURCE)?.trim() ?? ''
  const source = image.topics.byName(sourceName)
  if (source === undefined) return invalid(`${VIEW_SOURCE} must name an existing topic.`)
  if (!isPlain(image, sourceName) || isInternalTopic(name)) {
    return invalid('A view and its source cannot be internal topics, and the source cannot be an inlet or a view.')
  }
  return [configRecord(image, name, VIEW_SOURCE_ID, source.id)]
}

/** The records to write after a topic's own config changes. `changes` holds only values that differ. */
export function derivedOnAlter(state: ControllerState, name: string, changes: Configs): MetadataRecord[] | ApiError {
  const { image } = state
  const keys = [...changes.keys()]
  const target = delayTargetOf(image.configs, name)
  if (target !== null && !keys.every((key) => key.endsWith('.replication.throttled.replicas'))) {
    return invalid(`${name} is an inlet, and takes its configs from ${target}.`)
  }
  const fixed = keys.find(isFixedConfig)
  if (fixed !== undefined) return invalid(`${fixed} cannot be changed after the topic is created.`)
  if (hasInlet(image.configs, name)) {
    const inlet = inletName(name)
    const copies = keys.filter((key) => INHERITED.has(key))
    const records = copies.map((key) => configRecord(image, inlet, key, changes.get(key) ?? null))
    return changes.has('min.insync.replicas') ? [...records, ...onMinIsrChange(state, inlet)] : records
  }
  if (!enablesDelay(changes.get(DELAY_ENABLE))) return []
  const { id, partitions } = image.topics.byName(name)!
  const configs = new Map([...image.configs.of(RESOURCE.topic, name), ...changes])
  const replicas = partitions.map((one) => one.replicas.filter((broker) => !one.removingReplicas.includes(broker)))
  return newInlet(state, { name, id, configs, replicas })
}

/** Why a client may not delete or grow this topic directly; null if it may. */
export function derivedTopicError(image: MetadataImage, name: string, action: 'delete' | 'grow'): ApiError | null {
  if (action === 'grow' && viewSourceOf(image.configs, name) !== null) {
    return apiError(ErrorCode.INVALID_REQUEST, `${name} is a view, and keeps its number of partitions.`)
  }
  const target = delayTargetOf(image.configs, name)
  if (target === null) return null
  if (action === 'grow') return apiError(ErrorCode.INVALID_REQUEST, `${name} is an inlet, and grows with ${target}.`)
  if (!enablesDelay(image.configs.of(RESOURCE.topic, target).get(DELAY_ENABLE))) return null
  return apiError(ErrorCode.INVALID_REQUEST, `${name} is an inlet: set ${DELAY_ENABLE}=false on ${target} first.`)
}

/** The id of a topic's inlet, if it has one. */
export function inletIdOf(image: MetadataImage, topic: string): string | undefined {
  return hasInlet(image.configs, topic) ? image.topics.byName(inletName(topic))?.id : undefined
}

function isPlain({ configs }: MetadataImage, name: string): boolean {
  return !isInternalTopic(name) && delayTargetOf(configs, name) === null && viewSourceOf(configs, name) === null
}

/** The inlet lies on the same brokers as its topic, so that a release is usually a local append. */
function newInlet(state: ControllerState, topic: Parent): MetadataRecord[] | ApiError {
  const { image } = state
  const name = inletName(topic.name)
  const refusal = (reason: string) => invalid(`Delay cannot be enabled on ${topic.name}: ${reason}.`)
  if (!isPlain(image, topic.name)) return refusal('it is an internal topic, an inlet or a view')
  if (mirrorOf(image.configs, topic.name) !== null) return refusal('it is mirrored')
  if (topicNameError(name) !== null) return refusal('its name is too long for the name of an inlet')
  const taken = image.topics.byName(name)?.name ?? image.topics.collidingName(name)
  if (taken !== undefined) return refusal(`the topic ${taken} exists and is not its inlet`)
  const offline = topic.replicas.findIndex((ids) => !ids.some((id) => isActive(image.brokers.get(id))))
  if (offline >= 0) return refusal(`all brokers of partition ${offline} are fenced`)
  if (!state.mutations.admit(topic.replicas.length)) return QUOTA_EXCEEDED
  const topicId = state.newUuid()
  const inherited = [...topic.configs].filter(([key, value]) => INHERITED.has(key) && value !== null)
  const configs = [...inherited, ...Object.entries({ ...INLET_CONFIGS, [DELAY_TARGET_ID]: topic.id })]
  const inlet = partitionOwner(state, name, topicId, new Map(configs))
  return [
    recordMaker(image)('TopicRecord', { name, topicId }),
    ...configs.map(([key, value]) => configRecord(image, name, key, value)),
    ...topic.replicas.map((ids, index) => newPartition(state, inlet, index, ids)),
  ]
}

function configRecord(image: MetadataImage, topic: string, name: string, value: string | null): MetadataRecord {
  return recordMaker(image)('ConfigRecord', { resourceType: RESOURCE.topic, resourceName: topic, name, value })
}
