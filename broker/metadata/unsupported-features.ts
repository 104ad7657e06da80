// Metadata that this broker would serve wrongly. The check runs after the metadata is loaded and before the broker
// registers, so a refused start has opened no partition.

import { FEATURES, RESTORE_FEATURE } from './features.ts'
import type { MetadataImage } from './image.ts'
import { ZOOKEEPER_MIGRATION_KEY } from './keyed-records.ts'

const TIERED = 'remote.storage.enable'
/** Kafka lists its remote segments in this topic. Their layout is that of its plug-in. */
const KAFKAS_TIER_TOPIC = '__remote_log_metadata'
/** NONE and POST_MIGRATION. In the other states ZooKeeper may become the metadata's home again (KIP-866). */
const STATES_WITHOUT_ZOOKEEPER = [0, 3]

/** The reason, with advice; null if everything can be served. */
export function unsupportedFeature(image: MetadataImage, hasTiering: boolean): string | null {
  const { features, configs, topics } = image
  const migration = unfinishedMigration(image)
  if (migration !== null) return migration
  for (const [name, level] of features) {
    const feature = [...FEATURES, RESTORE_FEATURE].find((one) => one.name === name)
    const range = feature === undefined ? 'does not know it' : `has ${feature.min} to ${feature.max}`
    if (level === 0 || (feature !== undefined && level >= feature.min && level <= feature.max)) continue
    return `is of another version of Kafka: ${name} is at level ${level}, and Milena ${range}; serve it with that Kafka`
  }
  const name = firstTieredTopic(configs)
  if (name === null) return null
  const found = `has records of topic ${name} in tiered storage`
  const ifKafkas = `copy the topic with Kafka, and only then set ${TIERED}=false, which deletes its remote records`
  if (topics.byName(KAFKAS_TIER_TOPIC) !== undefined) return `${found}, which only Kafka can read: ${ifKafkas}`
  return hasTiering ? null : `${found}: set remote.log.storage.system.enable=true, or if Kafka wrote them, ${ifKafkas}`
}

/** The reason, with advice; null if the cluster has left ZooKeeper for good, or never used it. */
export function unfinishedMigration({ keyedRecords }: MetadataImage): string | null {
  const record = keyedRecords.get(ZOOKEEPER_MIGRATION_KEY)
  if (record?.type !== 'ZkMigrationStateRecord') return null
  if (STATES_WITHOUT_ZOOKEEPER.includes(record.value.zkMigrationState)) return null
  const advice = 'run every broker in KRaft mode, then restart the controllers without'
  return `has not finished its migration from ZooKeeper: with Kafka 3.9, ${advice} zookeeper.metadata.migration.enable`
}

/** null if no topic is tiered. */
export function firstTieredTopic(configs: MetadataImage['configs']): string | null {
  for (const [{ name }, values] of configs) if (values.get(TIERED)?.trim().toLowerCase() === 'true') return name
  return null
}
