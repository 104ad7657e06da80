// What the routes say about topics. Offsets, sizes and lag cost requests, so a list has them for one page only.

import { Access, type ServicePort, schemaRuleOf } from '../../../../broker/api/service-port.ts'
import { DELAY_ENABLE, delayTargetOf, enablesDelay, viewSourceOf } from '../../../../broker/metadata/derived-topics.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { groupLags, lagByTopic, type TotalLag } from '../../../../client/admin/lag.ts'
import { type ReplicaSizes, replicaSizes } from '../../../../client/admin/log-dirs.ts'
import { type OffsetRange, offsetRanges } from '../../../../client/admin/offsets.ts'
import { partitionTiers, type Tier, totalTier } from '../../../../client/admin/tiers.ts'
import {
  describeTopic,
  findTopics,
  isOffline,
  isUnderReplicated,
  type TopicDescription,
} from '../../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { partitionKey, type TopicPartition } from '../../../../client/partitions.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { usesSubject } from '../../../../protocol/records/schema-rule.ts'
import type { Caller } from '../../../caller.ts'
import { type Paging, sortedPageOf } from '../../../http/paging.ts'
import type { AdminContext } from '../context.ts'
import { knownGroups } from '../groups/listing.ts'
import { type FoldingQuery, foldQueues } from '../queue-folding.ts'
import { Visibility } from '../visibility.ts'
import { Ownership } from './ownership.ts'

export const SORT_KEYS = ['name', 'partition_count', 'replication_factor', 'size'] as const

export interface TopicQuery extends Paging<(typeof SORT_KEYS)[number]>, FoldingQuery {
  readonly search?: string
  readonly subject?: string
  readonly internal?: boolean
  readonly counts?: boolean
}

/** Finding the groups of a topic takes one request for each group of the cluster. */
const MAX_GROUPS_FOR_LAG = 1000
const NO_SIZES: ReplicaSizes = { of: () => null, onBroker: () => null }

export async function topicPage(context: AdminContext, caller: Caller, query: TopicQuery) {
  const { services, localClient } = context
  const { search, subject, internal = false, counts = true } = query
  const kafka = localClient.as(caller)
  const ownership = new Ownership(services)
  const visibility = new Visibility(services, caller, ownership)
  const hasSubject = (name: string) => {
    const rule = subject === undefined ? null : ruleOf(services, name)
    return subject === undefined || (rule !== null && usesSubject(rule, subject))
  }
  // The page is chosen in the image, because encoding and decoding a Metadata response of all topics stalls the broker.
  const matches = [...services.metadata.image.topics.values()].filter(
    ({ name }) =>
      ownership.matches(name, search) &&
      (internal || !isInternalTopic(name)) &&
      hasSubject(name) &&
      visibility.shows('topic', name),
  )
  const { listed, folded } = foldQueues(matches, query, ({ name }) => ownership.shownQueue('topic', name))
  const allSizes = query.sort === 'size' ? await sizesOf(context, caller) : null
  const sortable = listed.map(({ name, partitions }) => ({
    name,
    partition_count: partitions.length,
    replication_factor: partitions.reduce((least, { replicas }) => Math.min(least, replicas.length), Infinity),
    size: allSizes && sizeOf(name, partitions.length, allSizes),
  }))
  const { total, items } = sortedPageOf(sortable, query, 'name')
  const names = items.map(({ name }) => name)
  const found = new Map((await findTopics(kafka, names)).map((topic) => [topic.name, topic]))
  const topics = names.flatMap((name) => found.get(name) ?? [])
  const counted = counts ? topics : []
  const partitions = counted.flatMap((topic) => topic.partitions)
  const [sizes, tiers, ranges, lags] = await Promise.all([
    allSizes ?? sizesOf(context, caller, partitions),
    tiersOf(context, caller, topics, counts),
    rangesOf(kafka, counted),
    lagsOf(services, kafka, visibility, counted),
  ])
  const rows = topics.map((topic) => {
    const ofGroups = lags === null ? null : (lags.get(topic.name) ?? [])
    const most = (ofGroups ?? []).reduce((found, { lag }) => (lag !== null && lag > found ? lag : found), -1n)
    const isComplete = ofGroups?.every(({ lagComplete }) => lagComplete) ?? false
    const isKnown =
      most > 0n || (most === 0n && !ofGroups?.some(({ lag, lagComplete }) => lag === null && !lagComplete))
    const groups = {
      group_count: ofGroups?.length ?? null,
      lag: isKnown ? String(most) : null,
      lag_complete: isComplete,
    }
    return { ...summaryOf(services, caller, ownership, topic, sizes, ranges), ...tiers.ofTopic(topic), ...groups }
  })
  return { total, topics: rows, ...folded, ...ownership.labelsOf(names) }
}

export async function topicDetails(context: AdminContext, caller: Caller, name: string) {
  const { services, localClient } = context
  const kafka = localClient.as(caller)
  const topic = await describeTopic(kafka, name)
  const { mirror } = services.config.logConfigFor(name)
  const [sizes, tiers, ranges] = await Promise.all([
    sizesOf(context, caller, topic.partitions),
    tiersOf(context, caller, [topic], true),
    rangesOf(kafka, [topic]),
  ])
  const ownership = new Ownership(services)
  return {
    ...summaryOf(services, caller, ownership, topic, sizes, ranges),
    ...ownership.labelsOf([name]),
    ...tiers.ofTopic(topic),
    delay_enabled: isDelayEnabled(services, name),
    ...(mirror && mirror.state !== 'promoted' && { mirror: mirror.name }),
    partitions: topic.partitions.map((one) => ({
      partition: one.partition,
      leader: one.leader,
      replicas: one.replicas,
      in_sync_replicas: one.isr,
      start_offset: ranges.get(partitionKey(one))?.start?.toString() ?? null,
      end_offset: ranges.get(partitionKey(one))?.end?.toString() ?? null,
      size: sizes.of(one),
      ...tiers.ofPartition(one),
    })),
  }
}

export const isDelayEnabled = ({ metadata }: ServicePort, topic: string): boolean =>
  enablesDelay(metadata.image.configs.of(RESOURCE.topic, topic).get(DELAY_ENABLE))

const ruleOf = ({ config }: ServicePort, topic: string) =>
  schemaRuleOf(topic, config.topicConfigs(topic), config.get('milena.registry.topic'))

function summaryOf(
  services: ServicePort,
  caller: Caller,
  ownership: Ownership,
  topic: TopicDescription,
  sizes: ReplicaSizes,
  ranges: ReadonlyMap<string, OffsetRange>,
) {
  const { image } = services.metadata
  const { name, partitions } = topic
  let messages: bigint | null = 0n
  for (const partition of partitions) {
    const { start = null, end = null } = ranges.get(partitionKey(partition)) ?? {}
    messages = messages === null || start === null || end === null ? null : messages + end - start
  }
  return {
    name,
    id: topic.id,
    kind: ownership.kindOf(name),
    queue: ownership.shownQueue('topic', name),
    is_validated: ruleOf(services, name) !== null,
    is_protected: new Access(services, caller, 'REST').harmsRegistry('delete', name),
    related_topic: delayTargetOf(image.configs, name) ?? viewSourceOf(image.configs, name),
    partition_count: partitions.length,
    replication_factor: topic.replicationFactor,
    offline_partitions: partitions.filter(isOffline).length,
    under_replicated_partitions: partitions.filter(isUnderReplicated).length,
    size: sizeOf(name, partitions.length, sizes),
    messages: messages?.toString() ?? null,
  }
}

function sizeOf(topic: string, partitionCount: number, sizes: ReplicaSizes): number | null {
  let sum = 0
  for (let partition = 0; partition < partitionCount; partition++) {
    const size = sizes.of({ topic, partition })
    if (size === null) return null
    sum += size
  }
  return sum
}

/** A caller who may not ask is not asked for, because each refresh of a list would add a denial to the audit log. */
const mayAsk = ({ services }: AdminContext, caller: Caller): boolean =>
  new Access(services, caller, 'REST').allowsCluster('describe')

async function sizesOf(context: AdminContext, caller: Caller, partitions?: readonly TopicPartition[]) {
  return mayAsk(context, caller) ? await replicaSizes(context.localClient.as(caller), partitions) : NO_SIZES
}

/** Gives the field `tier` of the tiered topics and their partitions. Unless `isMeasured`, its figures are unknown. */
async function tiersOf(
  context: AdminContext,
  caller: Caller,
  topics: readonly TopicDescription[],
  isMeasured: boolean,
) {
  const isTiered = (name: string) => context.services.config.logConfigFor(name).isTiered
  const asked = isMeasured && mayAsk(context, caller) ? topics.filter(({ name }) => isTiered(name)) : []
  const tierOf = await partitionTiers(context.localClient.as(caller), asked)
  const field = ({ bucketBytes, pendingBytes, uploadLagMs, error }: Tier) => ({
    tier: { bucket_size: bucketBytes, pending_size: pendingBytes, upload_lag_ms: uploadLagMs, error },
  })
  return {
    ofTopic: ({ name, partitions }: TopicDescription) =>
      isTiered(name) ? field(totalTier(partitions.map(tierOf))) : {},
    ofPartition: (partition: TopicPartition) => (isTiered(partition.topic) ? field(tierOf(partition)) : {}),
  }
}

/** By `partitionKey`. It does not wait for partitions that are offline. */
async function rangesOf(kafka: KafkaClient, topics: readonly TopicDescription[]) {
  const online = topics.flatMap(({ partitions }) => partitions.filter((partition) => !isOffline(partition)))
  const ranges = await offsetRanges(kafka, online, { retryForMs: 200 })
  return new Map(ranges.map((range) => [partitionKey(range), range]))
}

/** By topic, the lag of each group that has offsets in it. null if not all groups are known. */
async function lagsOf(
  services: ServicePort,
  kafka: KafkaClient,
  visibility: Visibility,
  topics: readonly TopicDescription[],
) {
  if (topics.length === 0) return null
  const { groups, unavailableBrokers } = await knownGroups(services, kafka)
  if (groups.length > MAX_GROUPS_FOR_LAG || unavailableBrokers.length > 0) return null
  const shown = groups.filter(({ id }) => !visibility.isDeniedByPolicy('group', id))
  const lags = new Map<string, TotalLag[]>()
  for (const group of await groupLags(kafka, shown, { topics: new Set(topics.map(({ name }) => name)) })) {
    if (group.error !== null && group.error.errorCode !== ErrorCode.GROUP_AUTHORIZATION_FAILED) return null
    for (const total of lagByTopic(group)) lags.set(total.topic, [...(lags.get(total.topic) ?? []), total])
  }
  return lags
}
