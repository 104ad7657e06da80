// The records of a snapshot, which rebuild an image from nothing. They are in Kafka's order, with unknown types last.
// They are generated lazily, because encoding 100,000 partitions takes half a second.

import { CORDONED_METADATA_VERSION, KRAFT_VERSION } from './features.ts'
import type { BrokerImage, MetadataImage, TopicImage } from './image.ts'
import { type EncodedRecord, encodedRecord, type MetadataRecord, newRecord } from './records.ts'

export function* recordsOf(image: MetadataImage): IterableIterator<EncodedRecord> {
  const version = image.metadataVersion
  // metadata.version decides in which versions the rest is written, so it comes first; the version of the quorum stands
  // in a control record.
  const features = [...image.features].filter(([name]) => name !== KRAFT_VERSION)
  features.sort(([left], [right]) => rank(left) - rank(right) || (left < right ? -1 : 1))
  for (const [name, featureLevel] of features) {
    yield encodedRecord('FeatureLevelRecord', version, { name, featureLevel })
  }
  for (const broker of image.brokers.values()) yield brokerRecord(version, broker)
  yield* keyedRecords(image, 'controller/')
  for (const topic of image.topics.values()) yield* topicRecords(version, topic)
  for (const [{ type, name: resourceName }, values] of image.configs) {
    for (const [name, value] of values) {
      yield encodedRecord('ConfigRecord', version, { resourceType: type, resourceName, name, value })
    }
  }
  yield* keyedRecords(image, 'quota/')
  if (image.producerIds !== null) yield image.producerIds
  for (const prefix of ['acl/', 'scram/', 'token/']) yield* keyedRecords(image, prefix)
  yield* image.unknown
}

function rank(feature: string): number {
  return feature === 'metadata.version' ? 0 : 1
}

function* keyedRecords(image: MetadataImage, prefix: string): IterableIterator<MetadataRecord> {
  for (const [key, record] of image.keyedRecords) if (key.startsWith(prefix)) yield record
}

export function brokerRecord(metadataVersion: number, broker: BrokerImage): MetadataRecord {
  const { id, epoch, incarnationId, endPoints, features, rack, fenced, inControlledShutdown, logDirs } = broker
  return newRecord('RegisterBrokerRecord', metadataVersion, {
    brokerId: id,
    brokerEpoch: epoch,
    incarnationId,
    endPoints,
    features,
    rack,
    fenced,
    inControlledShutdown,
    logDirs,
    ...(metadataVersion >= CORDONED_METADATA_VERSION ? { cordonedLogDirs: broker.cordonedLogDirs } : {}),
  })
}

export function* topicRecords(metadataVersion: number, topic: TopicImage): IterableIterator<EncodedRecord> {
  yield encodedRecord('TopicRecord', metadataVersion, { name: topic.name, topicId: topic.id })
  for (const [partitionId, partition] of topic.partitions.entries()) {
    const { eligibleLeaderReplicas: elr, lastKnownElr, ...rest } = partition
    yield encodedRecord('PartitionRecord', metadataVersion, {
      ...rest,
      partitionId,
      topicId: topic.id,
      ...(elr.length > 0 ? { eligibleLeaderReplicas: elr } : {}),
      ...(lastKnownElr.length > 0 ? { lastKnownElr } : {}),
    })
  }
}
