// The controller's rules for topics that are downloaded from a restore point (tiering/restore/download-coordinator.ts).
// For any caller but a broker, CHANGE_DOWNLOAD is an unknown config.

import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import { apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import {
  CONTROLLER_ANNOTATIONS,
  type DownloadSpec,
  parseAnnotations,
} from '../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { topicAnnotations } from '../../metadata/controller-annotations.ts'
import { inletName } from '../../metadata/derived-topics.ts'
import { hasBucket, RESTORE_FEATURE } from '../../metadata/features.ts'
import { type MetadataImage, RESOURCE, type TopicImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import {
  backupCoordinatorEpochOf,
  CHANGE_DOWNLOAD,
  type DownloadChange,
  downloadOf,
  epochSumOf,
  isAfterRollback,
  isUnfinished,
  type NewDownload,
  RESTORING,
  restoreProgress,
  stateOnOneNode,
  UNCONFIRMED,
  unfinishedTopics,
} from '../../metadata/restore-progress.ts'
import { AnnotationsEdit } from '../balance/annotations-edit.ts'
import { canRepeatDownload, countUsableNodes, hasLostOnlyCopy } from '../balance/restored-replicas.ts'
import {
  type ControllerState,
  type Decision,
  isActive,
  isInOnlineDirectory,
  NO_ERROR,
  recordMaker,
} from '../decision.ts'
import { type PartitionRef, partitionsOf, RECOVERED, recordsFor } from '../partitions/partition-change.ts'
import { directoryFor } from '../partitions/placement.ts'
import { createTopics, refusal } from './topics.ts'

/** Creates the topic and its annotation in one batch. Returns null for any other request. */
export function createDownloadedTopic(
  state: ControllerState,
  request: RequestOf<'CreateTopics'>,
): Decision<ResponseInputOf<'CreateTopics'>> | null {
  const { image, principal } = state
  const topic = principal === BROKER_PRINCIPAL && request.topics.length === 1 ? request.topics[0] : undefined
  const order = topic?.configs.find(({ name }) => name === CHANGE_DOWNLOAD)
  if (topic === undefined || !order?.value) return null
  const refuse = (reason: string) => ({
    records: [],
    response: { throttleTimeMs: 0, topics: [refusal(topic.name, apiError(ErrorCode.POLICY_VIOLATION, reason))] },
  })
  // Such a broker would lead an empty partition, or let the restore point expire.
  const unable = [...image.brokers.values()].find((broker) => !hasBucket(broker))
  if (unable !== undefined) return refuse(`Broker ${unable.id} has no bucket.`)
  const requested: NewDownload = JSON.parse(order.value)
  const { fill: download, inletSourceId, replicationFactor, leaderEpoch, keeper: backupCoordinator } = requested
  if (backupCoordinator && backupCoordinatorEpochOf(image, backupCoordinator.nodeId) !== backupCoordinator.epoch) {
    return refuse('Another node keeps the bucket now, and may have dropped the restore point. Try again.')
  }
  const configs = topic.configs.filter((config) => config !== order)
  const decision = createTopics(state, { ...request, topics: [{ ...topic, configs }] }, { isRestored: true })
  if (decision.records.length === 0) return decision
  const records = decision.records.map((record) =>
    record.type === 'PartitionRecord' ? recordMaker(image)(record.type, { ...record.value, leaderEpoch }) : record,
  )
  const annotations = new AnnotationsEdit(image)
  const restoredReplicas = replicationFactor > 1 ? replicationFactor : undefined
  const isRepeatable = replicationFactor > 1 && countUsableNodes(image) > 1
  const annotate = (name: string, fill: DownloadSpec) => {
    const refill = isRepeatable ? fill : undefined
    annotations.set(RESOURCE.topic, name, { fill, refill, isUnconfirmed: true, restoredReplicas })
  }
  annotate(topic.name, download)
  if (inletSourceId !== undefined) annotate(inletName(topic.name), { ...download, sourceId: inletSourceId })
  return { ...decision, records: [restoreLevel(image, 1), ...records, ...annotations.records()] }
}

export const restoreLevel = (image: MetadataImage, featureLevel: 0 | 1): MetadataRecord =>
  recordMaker(image)('FeatureLevelRecord', { name: RESTORE_FEATURE.name, featureLevel })

/** Adds the end of RESTORE_FEATURE to a decision that ends the last topic restore or rollback that needs it. */
export function endingRestores<Response>(image: MetadataImage, decision: Decision<Response>): Decision<Response> {
  if (image.features.get(RESTORE_FEATURE.name) === 0) return decision
  const left = new Set(unfinishedTopics(image.configs).map(([name]) => name))
  let isHeld = isAfterRollback(image.configs)
  // A cluster's restore finalizes the feature before it creates its topics.
  if (left.size === 0 && !isHeld) return decision
  for (const record of decision.records) {
    if (record.type === 'RemoveTopicRecord') left.delete(image.topics.byId(record.value.topicId)!.name)
    if (record.type !== 'ConfigRecord') continue
    const { resourceType, resourceName, name, value } = record.value
    if (resourceType === RESOURCE.broker && resourceName === '' && name === UNCONFIRMED) isHeld = value !== null
    if (resourceType === RESOURCE.topic && name === CONTROLLER_ANNOTATIONS && !isUnfinished(parseAnnotations(value)))
      left.delete(resourceName)
  }
  return left.size > 0 || isHeld ? decision : { ...decision, records: [...decision.records, restoreLevel(image, 0)] }
}

/** A request that is outdated changes nothing, which its sender sees in the metadata. Returns null for any other. */
export function changeDownload(
  state: ControllerState,
  { resources, validateOnly }: RequestOf<'IncrementalAlterConfigs'>,
): Decision<ResponseInputOf<'IncrementalAlterConfigs'>> | null {
  const { image, principal } = state
  if (principal !== BROKER_PRINCIPAL || validateOnly) return null
  const [config, ...others] = resources.flatMap(({ configs }) => configs)
  if (config?.name !== CHANGE_DOWNLOAD || !config.value || others.length > 0) return null
  const responses = resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...NO_ERROR }))
  const records = recordsOf(state, JSON.parse(config.value))
  return endingRestores(image, { records, response: { throttleTimeMs: 0, responses } })
}

function recordsOf(state: ControllerState, change: DownloadChange): MetadataRecord[] {
  const { image } = state
  const {
    topicId,
    holders = [],
    isPlaced,
    filledAt: downloadedAt,
    lost,
    endsRefills: endsRepeats,
    isConfirmed,
  } = change
  const topic = image.topics.byId(topicId)
  if (topic === undefined) return []
  const { fill: download } = topicAnnotations(image.configs, topic.name)
  const annotations = new AnnotationsEdit(image)
  if (isConfirmed) annotations.set(RESOURCE.topic, topic.name, { isUnconfirmed: undefined })
  if (endsRepeats) annotations.set(RESOURCE.topic, topic.name, { refill: undefined })
  if (lost !== undefined) annotations.set(RESOURCE.topic, topic.name, { fill: downloadWithLost(state, topic, lost) })
  if (download === undefined || !holders.every(([, id]) => isActive(image.brokers.get(id))))
    return annotations.records()
  if (isPlaced) annotations.set(RESOURCE.topic, topic.name, { fill: { ...download, isPlaced } })
  if (downloadedAt === epochSumOf(topic)) annotations.set(RESOURCE.topic, topic.name, { fill: undefined })
  const moves = holders
    .filter(([index, id]) => topic.partitions[index]!.leader !== id && downloadOf(image.configs, topic.name, index))
    .flatMap(([index, id]) => handOver(image, annotations, { topic, index, partition: topic.partitions[index]! }, id))
  return [...moves, ...annotations.records()]
}

/**
 * Gives the broker all partitions of a restore that is on one node, and sets the restore back to its first step. The
 * response is false if the broker has them already, or if the state has got its second copy.
 */
export function takeOverRestore({ image }: ControllerState, brokerId: number): Decision<boolean> {
  const point = restoreProgress(image)?.key ?? stateOnOneNode(image)?.point
  const broker = image.brokers.get(brokerId)
  if (point === undefined || broker === undefined) return { records: [], response: false }
  const due = [...partitionsOf(image)].filter(({ topic, partition }) => {
    if (partition.replicas.length > 1) return topicAnnotations(image.configs, topic.name).isRestored
    return partition.replicas[0] !== brokerId || !isInOnlineDirectory(broker, partition)
  })
  if (due.length === 0) return { records: [], response: false }
  const annotations = new AnnotationsEdit(image)
  const step = { resourceType: RESOURCE.broker, resourceName: '', name: RESTORING, value: `state:${point}` }
  // A controller that has served ends at the new step, so it writes one batch. The catalog says who moves the rest.
  const now = restoreProgress(image) === null ? due.filter(({ topic }) => topic.name === CATALOG_TOPIC) : due
  const moves = now.flatMap((ref) => handOver(image, annotations, ref, brokerId))
  return {
    records: [recordMaker(image)('ConfigRecord', step), ...moves, ...annotations.records()],
    response: true,
    divisible: true,
  }
}

function downloadWithLost(
  state: ControllerState,
  topic: TopicImage,
  lost: readonly number[],
): DownloadSpec | undefined {
  const { configs } = state.image
  const { fill: download, refill: repeated } = topicAnnotations(configs, topic.name)
  const added = lost.filter(
    (index) => hasLostOnlyCopy(topic.partitions[index]!) && !downloadOf(configs, topic.name, index),
  )
  if (added.length === 0 || !canRepeatDownload(state, topic.name)) return download
  return { ...repeated!, isPlaced: true, indexes: [...(download?.indexes ?? []), ...added] }
}

/** Nothing has to be copied, because the partition has committed nothing that the restore point lacks. */
function handOver(
  image: MetadataImage,
  annotations: AnnotationsEdit,
  ref: PartitionRef,
  brokerId: number,
): MetadataRecord[] {
  const { topic, index, partition } = ref
  const broker = image.brokers.get(brokerId)!
  const kept = isInOnlineDirectory(broker, partition)
    ? partition.directories[partition.replicas.indexOf(brokerId)]
    : undefined
  // The balancer would take the end of its move for a user's cancellation, and pause.
  annotations.setMove(topic.name, index, null)
  const next = {
    ...partition,
    replicas: [brokerId],
    isr: [brokerId],
    addingReplicas: [],
    removingReplicas: [],
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
    directories: [kept ?? directoryFor(broker)],
    leader: brokerId,
    leaderEpoch: partition.leaderEpoch + 1,
    leaderRecoveryState: RECOVERED,
  }
  return recordsFor(image, ref, next)
}
