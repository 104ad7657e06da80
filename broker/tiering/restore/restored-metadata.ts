// The metadata records that bring a snapshot's topics, configs, ACLs, users and quotas back, on one broker.

import { type Annotations, annotationsText, CONTROLLER_ANNOTATIONS } from '../../../protocol/controller-annotations.ts'
import { AUDIT_TOPIC, isInternalTopic } from '../../../protocol/internal-topics.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { recordMaker } from '../../controller/decision.ts'
import { newPartition } from '../../controller/partitions/placement.ts'
import { restoreLevel } from '../../controller/topics/downloaded-topics.ts'
import { annotationsIn } from '../../metadata/controller-annotations.ts'
import { RESTORE_FEATURE } from '../../metadata/features.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import { isMirrorConfig } from '../../metadata/mirrored-topics.ts'
import { decodeRecord, type MetadataRecord } from '../../metadata/records.ts'
import { EPOCH_GAP, isUnfinished, PRODUCER_ID_GAP } from '../../metadata/restore-progress.ts'
import type { SavedTopic, Snapshot } from '../points/snapshot.ts'
import { differingDefaults } from '../points/topic-defaults.ts'
import type { DownloadAnnotations } from './selection.ts'

/** Leaves out what the image has, so an interrupted restore can go on, and the new node's own users stay. */
export function* restoredRecords(
  snapshot: Snapshot,
  image: MetadataImage,
  nodeId: number,
  downloads: ReadonlyMap<string, DownloadAnnotations>,
): Generator<MetadataRecord> {
  const make = recordMaker(image)
  const level = [...downloads.values()].some(isUnfinished) ? 1 : 0
  if (level !== image.features.get(RESTORE_FEATURE.name)) yield restoreLevel(image, level)
  const nextProducerId = BigInt(snapshot.nextProducerId) + PRODUCER_ID_GAP
  if (image.nextProducerId < nextProducerId) {
    yield make('ProducerIdsRecord', { brokerId: nodeId, brokerEpoch: image.brokers.get(nodeId)!.epoch, nextProducerId })
  }
  // The cluster creates this topic when it needs it, and gives it the configs of that time.
  const isLeftOut = ({ name, id }: SavedTopic) => name === AUDIT_TOPIC && !(partitionKey(id, 0) in snapshot.partitions)
  const topics = snapshot.topics.filter((topic) => !isLeftOut(topic))
  const names = new Set(topics.map(({ name }) => name))
  for (const { name, id } of topics) {
    if (image.topics.byId(id) === undefined) yield make('TopicRecord', { name, topicId: id })
  }
  const savedAnnotations = new Map<string, Annotations>()
  for (const { type: resourceType, name: resourceName, values } of snapshot.configs) {
    if (resourceType === RESOURCE.topic && !names.has(resourceName)) continue
    if (resourceType === RESOURCE.topic) savedAnnotations.set(resourceName, annotationsIn(new Map(values)))
    // The saved schemas get other offsets than at a mirror's source, so their topic becomes an ordinary one.
    const isUnlinked = resourceType === RESOURCE.topic && resourceName === snapshot.schemas?.topic
    for (const [name, value] of values) {
      if (!(isUnlinked && isMirrorConfig(name))) yield make('ConfigRecord', { resourceType, resourceName, name, value })
    }
  }
  for (const topic of topics) {
    yield* partitionRecords(topic, image, nodeId, { ...savedAnnotations.get(topic.name), ...downloads.get(topic.id) })
  }
  for (const [key, bytes] of snapshot.records) {
    if (image.keyedRecords.get(key) === undefined) yield decodeRecord(Buffer.from(bytes, 'base64'))
  }
}

/** Gives each topic the inherited settings that it would lose here. `config` has the restored cluster's configs. */
export function* inheritedSettings({ defaults }: Snapshot, image: MetadataImage, config: BrokerConfig) {
  for (const { values, topicIds } of defaults) {
    const topics = topicIds.flatMap((id) => image.topics.byId(id)?.name ?? []).filter((name) => !isInternalTopic(name))
    for (const [name, value] of differingDefaults(values, config)) {
      for (const resourceName of topics.filter((topic) => !image.configs.of(RESOURCE.topic, topic).has(name))) {
        yield recordMaker(image)('ConfigRecord', { resourceType: RESOURCE.topic, resourceName, name, value })
      }
    }
  }
}

/** Tiering was turned off, and no copy had replaced the tier yet. Deleting it would lose the local records too. */
export function* keptTiers({ partitions }: Snapshot, image: MetadataImage, config: BrokerConfig) {
  const name = 'remote.log.delete.on.disable'
  for (const { id, name: resourceName, partitions: all } of image.topics.values()) {
    const hasTier = all.some((_, index) => partitions[partitionKey(id, index)]?.tier)
    if (!hasTier || config.logConfigFor(resourceName).isTiered) continue
    yield recordMaker(image)('ConfigRecord', { resourceType: RESOURCE.topic, resourceName, name, value: 'false' })
  }
}

function* partitionRecords(topic: SavedTopic, image: MetadataImage, nodeId: number, annotations: Annotations) {
  const { name, id, replicationFactor, partitionCount, leaderEpoch } = topic
  const restoredReplicas = replicationFactor > 1 ? replicationFactor : undefined
  const value = annotationsText({ isRestored: true, restoredReplicas, ...annotations })
  yield recordMaker(image)('ConfigRecord', {
    resourceType: RESOURCE.topic,
    resourceName: name,
    name: CONTROLLER_ANNOTATIONS,
    value,
  })
  for (let index = image.topics.byId(id)?.partitions.length ?? 0; index < partitionCount; index++) {
    yield newPartition({ image }, { topicId: id, flushOnAcksAll: true }, index, [nodeId], leaderEpoch + EPOCH_GAP)
  }
}
