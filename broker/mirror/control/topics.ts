// Keeps a mirror's topics in line with the source: creates the new ones, adds partitions, and changes configs. It never
// deletes a topic, and never mirrors into one that it has not created.

import { alterConfigs, type ConfigChanges, topicResource } from '../../../client/admin/configs.ts'
import { addPartitions, CONTROLLER_TIMEOUT_MS } from '../../../client/admin/topics.ts'
import { asClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { isFurtherCore } from '../../../protocol/broker-ids.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import type { MirrorFinding } from '../../../protocol/mirrors.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { ENCRYPTION } from '../../config/describe.ts'
import { defaultFactor } from '../../controller/topics/default-replication.ts'
import { LINK_FORMAT, linkConfigs, type MirrorLink, mirrorLinks, mirrorOf } from '../../metadata/mirrored-topics.ts'
import type { MirrorContext } from '../context.ts'
import { type Definition, PROMOTIONS, promotionKey } from '../entries.ts'
import { currentImage, isUnpromoted, type LinkedTopic, linkedTopics } from '../links.ts'
import { isSelected } from '../settings.ts'
import { isRecreated, type Source, type SourceTopic } from '../source.ts'
import { readReports } from './positions.ts'
import { configCopier, followsSource, readConfigs } from './topic-configs.ts'

/** Clients ignore a leader whose epoch is below one that they have seen, and the source's epochs keep growing. */
const EPOCH_GAP = 1_000_000
const MAX_FIRST_EPOCH = 2 ** 31 - 100 * EPOCH_GAP
/** The controller takes 10,000 records at a time, and each partition and each config is one. */
const PARTITIONS_PER_REQUEST = 5000
const TOPICS_PER_REQUEST = 100
const OWN_SCHEMAS =
  "the name is taken by this cluster's registry, where the ids in copied records would mean other schemas: " +
  "exclude it, and import the schemas or keep the source's registry"
const TAKEN =
  'the name is taken by a topic of this cluster: exclude it, or free the name if that topic has never had a record'

export type Mirror = Pick<Definition, 'name' | 'sourceClusterId' | 'settings'>

export interface PlannedTopic {
  readonly source: SourceTopic
  /** It is undefined for a topic that has to be created. */
  readonly local: LinkedTopic | undefined
  readonly configs: Readonly<Record<string, string>>
  readonly areConfigsKnown: boolean
}

const errorOf = (topic: string, message: string): MirrorFinding => ({
  level: 'error',
  subject: `topic ${topic}`,
  message,
})

/** The source's topics that the mirror copies or should copy, and why others are left out. Changes nothing. */
export async function planTopics(
  { config, catalog, metadata }: MirrorContext,
  client: KafkaClient,
  mirror: Mirror,
  atSource: ReadonlyMap<string, SourceTopic>,
): Promise<{ topics: PlannedTopic[]; findings: MirrorFinding[] }> {
  const { image } = metadata
  const linked = new Map(linkedTopics(image, mirror).map((topic) => [topic.name, topic]))
  const findings: MirrorFinding[] = []
  const wanted = [...atSource.values()].filter((source) => {
    const { name, partitions } = source
    const local = linked.get(name)
    if (local !== undefined) return isUnpromoted(local) && !isRecreated(local.link, source)
    if (partitions.length === 0 || !isSelected(mirror.settings, source, config.get('milena.registry.topic')))
      return false
    if (catalog.get(PROMOTIONS, promotionKey(mirror.name, name)) !== undefined) return false
    const taken = image.topics.byName(name)?.name ?? image.topics.collidingName(name)
    if (taken === undefined) return true
    const other = mirrorLinks(image.configs).get(taken)
    const isCopied = other?.sourceClusterId === mirror.sourceClusterId && other.state !== 'promoted'
    if (isCopied) findings.push({ ...errorOf(name, `the mirror ${other.mirror} copies it already`), level: 'note' })
    else if (name === config.get('milena.registry.topic')) findings.push(errorOf(name, OWN_SCHEMAS))
    else findings.push(errorOf(name, taken === name ? TAKEN : `${TAKEN} ('.' and '_' count as the same)`))
    return false
  })
  const read = await readConfigs(
    client,
    wanted.map(({ name }) => name),
  )
  const copyConfigs = configCopier(config, mirror.settings, read)
  const topics = wanted.map((source) => {
    const { name } = source
    const { configs, findings: own } = copyConfigs(name)
    findings.push(...own)
    return { source, local: linked.get(name), configs, areConfigsKnown: read.entries.has(name) }
  })
  return { topics, findings }
}

/** `failures` are the changes that this cluster has refused or not yet made. A promotion waits for those. */
export async function followTopics(context: MirrorContext, source: Source) {
  const atSource = await source.topics(null)
  const { topics, findings } = await planTopics(context, await source.client(), source.definition, atSource)
  const { definition } = source
  const isWanted = () => source.isDefined && !source.definition.isPromoted && source.definition.promotion !== 'forced'
  const created = topics.filter(({ local }) => local === undefined)
  const failures = [
    ...(await createTopics(context, definition, created, { isWanted })),
    ...(await updateTopics(context, definition, topics)),
  ]
  return { findings, failures }
}

export function replicationFactorOf(
  { config, metadata }: MirrorContext,
  { settings }: Mirror,
  { partitions }: SourceTopic,
) {
  const nodeCount = [...metadata.image.brokers.values()].filter(({ id }) => !isFurtherCore(id)).length
  const fitting = partitions.reduce((least, { replicaNodes }) => Math.min(least, replicaNodes.length), nodeCount)
  return settings.replicationFactor ?? Math.max(defaultFactor(config, metadata.image), fitting)
}

/** Resolves to the refusals of the controller. */
export async function createTopics(
  context: MirrorContext,
  mirror: Mirror,
  planned: readonly PlannedTopic[],
  { validateOnly = false, isWanted = (): boolean => true } = {},
): Promise<MirrorFinding[]> {
  const failures: MirrorFinding[] = []
  for (const topics of inRequests(planned.map((topic) => creatable(context, mirror, topic)))) {
    if (!isWanted()) break
    const response = await context.local.send('CreateTopics', {
      topics,
      validateOnly,
      timeoutMs: CONTROLLER_TIMEOUT_MS,
    })
    for (const { name, errorCode, errorMessage } of response.topics) {
      // The next plan shows whose topic it is.
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
      failures.push(errorOf(name, `it cannot be created: ${errorMessage ?? errorName(errorCode)}`))
    }
    await currentImage(context)
  }
  return failures
}

function creatable(context: MirrorContext, mirror: Mirror, { source, configs }: PlannedTopic) {
  const sourceEpoch = source.partitions.reduce((most, { leaderEpoch }) => Math.max(most, leaderEpoch), 0)
  const link: MirrorLink = {
    format: LINK_FORMAT,
    mirror: mirror.name,
    sourceClusterId: mirror.sourceClusterId,
    sourceTopicId: source.topicId === ZERO_UUID ? null : source.topicId,
    createdAtMs: context.host.clock.now(),
    firstEpoch: Math.min(sourceEpoch + EPOCH_GAP, MAX_FIRST_EPOCH),
    state: 'mirroring',
    isForced: false,
    version: 0,
  }
  return {
    name: source.name,
    // The next round adds the other partitions.
    numPartitions: Math.min(source.partitions.length, PARTITIONS_PER_REQUEST),
    replicationFactor: replicationFactorOf(context, mirror, source),
    assignments: [],
    configs: Object.entries({ ...configs, ...linkConfigs(link) }).map(([name, value]) => ({ name, value })),
  }
}

function* inRequests<Topic extends { readonly numPartitions: number }>(topics: readonly Topic[]): Generator<Topic[]> {
  const request: Topic[] = []
  for (const topic of topics) {
    const partitionCount = request.reduce((sum, { numPartitions }) => sum + numPartitions, topic.numPartitions)
    if (request.length === TOPICS_PER_REQUEST || partitionCount > PARTITIONS_PER_REQUEST) yield request.splice(0)
    request.push(topic)
  }
  if (request.length > 0) yield request
}

async function updateTopics(context: MirrorContext, mirror: Mirror, planned: readonly PlannedTopic[]) {
  const changed = planned.flatMap((topic) => {
    const { local, source } = topic
    if (local === undefined) return []
    const configs = configChanges(context, topic)
    const count = Math.min(source.partitions.length, local.partitions.length + PARTITIONS_PER_REQUEST)
    return Object.keys(configs).length > 0 || count > local.partitions.length ? { local, configs, count } : []
  })
  if (changed.length === 0) return []
  const reportOf = await readReports(context, mirror.name)
  const failures: MirrorFinding[] = []
  for (const { local, configs, count } of changed) {
    const { name, partitions, link } = local
    const reports = partitions.map((_, index) => reportOf(local, index))
    // Without an id, the topic may be a later one of the same name, whose cleanup policy could delete the copy.
    const isSame = reports.some((one) => one?.isVerified) && !reports.some((one) => one?.isFailed)
    if (link.sourceTopicId === null && !isSame) {
      failures.push({
        ...errorOf(name, 'its changes wait until its records are compared with the source'),
        level: 'note',
      })
    } else if (mirrorOf(context.metadata.image.configs, name) === mirror.name) {
      const error = await updateTopic(context, local, configs, count).catch(asClientError)
      if (error) failures.push(errorOf(name, `it cannot follow the source: ${error.message}`))
    }
  }
  await currentImage(context)
  return failures
}

async function updateTopic(
  { local }: MirrorContext,
  { name, partitions }: LinkedTopic,
  configs: ConfigChanges,
  count: number,
) {
  if (count > partitions.length) await addPartitions(local, name, count)
  if (Object.keys(configs).length > 0) await alterConfigs(local, topicResource(name), configs)
}

function configChanges({ config }: MirrorContext, { source, configs, areConfigsKnown }: PlannedTopic): ConfigChanges {
  const own = config.topicConfigs(source.name)
  const names = areConfigsKnown ? [...own.keys(), ...Object.keys(configs)].filter(followsSource) : []
  // The source may turn encryption on at any time. It is never turned off, and a choice that was made here stays.
  if (configs[ENCRYPTION] === 'true' && !own.has(ENCRYPTION)) names.push(ENCRYPTION)
  const differing = names.filter((name) => own.get(name) !== configs[name])
  return Object.fromEntries(differing.map((name) => [name, configs[name] ?? null]))
}
