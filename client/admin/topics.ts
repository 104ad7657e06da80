// Lists, describes, creates, extends and deletes topics.
//
// A listing is one Metadata request, however many topics there are. Offsets (offsets.ts), sizes (log-dirs.ts) and
// configs (configs.ts) cost more, so callers ask for those of one page only.

import type { ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { isInternalTopic } from '../../protocol/internal-topics.ts'
import { checked, hasCode, invalidArgument, nullIfUnsupported } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { compareText, type TopicPartition } from '../partitions.ts'
import { Retries } from '../retries.ts'
import { liveBrokerIds } from './cluster.ts'
import { type ChangeOptions, describeConfigs } from './configs.ts'

export interface PartitionDescription extends TopicPartition {
  /** null: the partition is offline. */
  readonly leader: number | null
  readonly leaderEpoch: number
  /** The first is the preferred leader. */
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly offlineReplicas: readonly number[]
}

export interface TopicDescription {
  readonly name: string
  /** ZERO_UUID before Kafka 2.8, whose topics have no ids. */
  readonly id: string
  readonly isInternal: boolean
  /** The least of any partition. */
  readonly replicationFactor: number
  /** By index. */
  readonly partitions: readonly PartitionDescription[]
}

export interface NewTopic {
  readonly name: string
  /** Absent: the broker's default. */
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  /** The replicas of each partition, in place of the two numbers. */
  readonly assignments?: readonly (readonly number[])[] | undefined
  readonly configs?: Readonly<Record<string, string>> | undefined
}

/** Less than a request's own timeout, so that the controller's response arrives first. */
export const CONTROLLER_TIMEOUT_MS = 25_000
/** How long an operation waits for its change to reach the broker that the client talks to. */
const PROPAGATION_MS = 5000

export const isOffline = ({ leader }: PartitionDescription): boolean => leader === null
export const isUnderReplicated = ({ isr, replicas }: PartitionDescription): boolean => isr.length < replicas.length

/** The topics that the caller may describe, by name. */
export async function listTopics(client: KafkaClient, { includeInternal = false } = {}): Promise<TopicDescription[]> {
  const { topics } = await client.send('Metadata', { topics: null, allowAutoTopicCreation: false })
  const described = topics.filter(({ partitions }) => partitions.length > 0).map(descriptionOf)
  return described.filter((topic) => includeInternal || !topic.isInternal).sort((a, b) => compareText(a.name, b.name))
}

/** In the order of `names`. Rejects if one does not exist. */
export async function describeTopics(client: KafkaClient, names: readonly string[]): Promise<TopicDescription[]> {
  const found = await metadataOf(client, names)
  return names.map((name) => descriptionOf(checked(found.get(name), `topic ${name}`)))
}

export async function describeTopic(client: KafkaClient, name: string): Promise<TopicDescription> {
  return (await describeTopics(client, [name]))[0]!
}

/** As describeTopics, but leaves out the topics that do not exist or that the caller may not describe. */
export async function findTopics(client: KafkaClient, names: readonly string[]): Promise<TopicDescription[]> {
  const found = [...(await metadataOf(client, names)).values()]
  return found.filter(({ errorCode }) => errorCode === ErrorCode.NONE).map(descriptionOf)
}

/** Resolves to the numbers that the broker chose. */
export async function createTopic(client: KafkaClient, topic: NewTopic, { validateOnly = false }: ChangeOptions = {}) {
  const created =
    (await sendCreation(client, topic, validateOnly).catch(nullIfUnsupported)) ??
    (await sendCreation(client, await withBrokerDefaults(client, topic), validateOnly))
  if (!validateOnly) await untilVisible(client, topic.name, (partitionCount) => partitionCount > 0)
  return created
}

async function sendCreation(client: KafkaClient, topic: NewTopic, validateOnly: boolean) {
  const { name } = topic
  const creatable = {
    name,
    numPartitions: topic.partitions ?? -1,
    replicationFactor: topic.replicationFactor ?? -1,
    assignments: (topic.assignments ?? []).map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
    configs: Object.entries(topic.configs ?? {}).map(([name, value]) => ({ name, value })),
  }
  const request = { topics: [creatable], timeoutMs: CONTROLLER_TIMEOUT_MS, validateOnly }
  const partitions = topic.assignments?.length ?? creatable.numPartitions
  const replicationFactor = topic.assignments?.[0]?.length ?? creatable.replicationFactor
  const minVersion = partitions === -1 || replicationFactor === -1 ? 4 : 0
  const created = checked((await client.send('CreateTopics', request, { minVersion })).topics[0], `topic ${name}`)
  // The response lacks the numbers before Kafka 2.4, and for a caller who may not describe the topic's configs.
  if (created.numPartitions < 0) return { name, id: created.topicId, partitions, replicationFactor }
  return { name, id: created.topicId, partitions: created.numPartitions, replicationFactor: created.replicationFactor }
}

/** Kafka 2.3 does not apply its own defaults to a request. */
async function withBrokerDefaults(client: KafkaClient, topic: NewTopic): Promise<NewTopic> {
  const keys = ['num.partitions', 'default.replication.factor']
  const [brokerId] = await liveBrokerIds(client)
  const configs = await describeConfigs(client, { type: 'broker', name: `${brokerId}` }, { keys }).catch((error) => {
    if (!hasCode(error, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)) throw error
    throw invalidArgument('give the numbers of partitions and replicas: their defaults need Kafka 2.4 or later')
  })
  const [partitions, replicas] = keys.map((key) => Number(configs.find(({ name }) => name === key)?.value ?? -1))
  return {
    ...topic,
    partitions: topic.partitions ?? partitions,
    replicationFactor: topic.replicationFactor ?? replicas,
  }
}

/** `count` is the new total. `assignments` are the replicas of the added partitions. */
export async function addPartitions(
  client: KafkaClient,
  name: string,
  count: number,
  { validateOnly = false, assignments: replicas }: ChangeOptions & Pick<NewTopic, 'assignments'> = {},
): Promise<void> {
  const assignments = replicas?.map((brokerIds) => ({ brokerIds })) ?? null
  const request = { topics: [{ name, count, assignments }], timeoutMs: CONTROLLER_TIMEOUT_MS, validateOnly }
  checked((await client.send('CreatePartitions', request)).results[0], `topic ${name}`)
  if (!validateOnly) await untilVisible(client, name, (partitionCount) => partitionCount >= count)
}

export async function deleteTopic(client: KafkaClient, name: string): Promise<void> {
  const request = { topicNames: [name], timeoutMs: CONTROLLER_TIMEOUT_MS }
  checked((await client.send('DeleteTopics', request, { maxVersion: 5 })).responses[0], `topic ${name}`)
  await untilVisible(client, name, (partitionCount) => partitionCount === 0)
}

/** The partitions of a topic with the given indexes, or all. */
export function selectPartitions({ name, partitions }: TopicDescription, indexes?: readonly number[]) {
  const missing = indexes?.find((index) => partitions[index] === undefined)
  if (missing !== undefined) {
    throw invalidArgument(`topic ${name} has no partition ${missing}; it has 0 to ${partitions.length - 1}`)
  }
  return partitions.filter(({ partition }) => indexes?.includes(partition) ?? true)
}

/** The change is committed, so a broker that lags for longer than the bound is no reason to fail. */
async function untilVisible(client: KafkaClient, name: string, isDone: (partitionCount: number) => boolean) {
  const retries = new Retries(client.host, PROPAGATION_MS)
  do {
    const topic = (await metadataOf(client, [name])).get(name)
    if (topic?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED || isDone(topic?.partitions.length ?? 0)) return
  } while (await retries.wait())
}

async function metadataOf(client: KafkaClient, names: readonly string[]) {
  const request = { topics: [...new Set(names)].map((name) => ({ name })), allowAutoTopicCreation: false }
  const { topics } = await client.send('Metadata', request)
  return new Map(topics.map((topic) => [topic.name, topic]))
}

function descriptionOf(topic: ResponseOf<'Metadata'>['topics'][number]): TopicDescription {
  const name = topic.name ?? ''
  const partitions = topic.partitions.map((one) => ({
    topic: name,
    partition: one.partitionIndex,
    leader: one.leaderId < 0 ? null : one.leaderId,
    leaderEpoch: one.leaderEpoch,
    replicas: one.replicaNodes,
    isr: one.isrNodes,
    offlineReplicas: one.offlineReplicas,
  }))
  const first = partitions[0]?.replicas.length ?? 0
  return {
    name,
    id: topic.topicId,
    isInternal: topic.isInternal || isInternalTopic(name),
    replicationFactor: partitions.reduce((least, { replicas }) => Math.min(least, replicas.length), first),
    partitions: partitions.sort((a, b) => a.partition - b.partition),
  }
}
