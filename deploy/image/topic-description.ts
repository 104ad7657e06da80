// The lines that Kafka's `kafka-topics --describe` prints. Kafka has topics and configs in the order of a hash table,
// and this has them by name.

import { describeTopicConfigs } from '../../client/admin/configs.ts'
import { listReassignments, type Reassignment } from '../../client/admin/reassignments.ts'
import { checked, hasCode, responseError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { partitionKey } from '../../client/partitions.ts'
import type { ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'

export const PARTITION_FILTERS = [
  'unavailable-partitions',
  'under-replicated-partitions',
  'under-min-isr-partitions',
] as const

type Filter = (typeof PARTITION_FILTERS)[number]
type Page = ResponseOf<'DescribeTopicPartitions'>
type Partition = Page['topics'][number]['partitions'][number]

/** With filters, only the partitions that meet one of them are printed, and no line for their topic. */
export async function describeAsKafka(
  client: KafkaClient,
  names: readonly string[],
  filters: readonly Filter[],
): Promise<string[]> {
  const configsByTopic = await describeTopicConfigs(client, names)
  const moves = await movesOf(client)
  const lines: string[] = []
  for (const [topic, { topicId, partitions }] of await partitionsOf(client, names)) {
    const configs = configsByTopic.get(topic)
    if (configs === undefined)
      throw responseError({ errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }, `topic ${topic}`)
    const moveOf = ({ partitionIndex }: Partition) => moves.get(partitionKey({ topic, partition: partitionIndex }))
    const replicationFactorOf = (one: Partition) => one.replicaNodes.length - (moveOf(one)?.adding.length ?? 0)
    const minIsr = Number(configs.find(({ name }) => name === 'min.insync.replicas')?.value)
    const meets: Record<Filter, (one: Partition) => boolean> = {
      'unavailable-partitions': ({ leaderId }) => leaderId < 0,
      'under-replicated-partitions': (one) => one.isrNodes.length < replicationFactorOf(one),
      'under-min-isr-partitions': ({ leaderId, isrNodes }) => leaderId < 0 || isrNodes.length < minIsr,
    }
    if (filters.length === 0) {
      const changed = configs.filter(({ source }) => source !== 'default').map(({ name, value }) => `${name}=${value}`)
      const counts = { PartitionCount: partitions.length, ReplicationFactor: replicationFactorOf(partitions[0]!) }
      lines.push(fieldsLine({ Topic: topic, TopicId: topicId, ...counts, Configs: changed }))
    }
    const shown = partitions.filter((one) => filters.length === 0 || filters.some((filter) => meets[filter](one)))
    for (const one of shown) lines.push(partitionLine(topic, one, moveOf(one)))
  }
  return lines
}

function partitionLine(topic: string, partition: Partition, move: Reassignment | undefined): string {
  return `\t${fieldsLine({
    Topic: topic,
    Partition: partition.partitionIndex,
    Leader: partition.leaderId < 0 ? 'none' : partition.leaderId,
    Replicas: partition.replicaNodes,
    Isr: partition.isrNodes,
    ...(move && { 'Adding Replicas': move.adding, 'Removing Replicas': move.removing }),
    Elr: partition.eligibleLeaderReplicas ?? [],
    LastKnownElr: partition.lastKnownElr ?? [],
  })}`
}

/** A list is printed with commas. */
const fieldsLine = (fields: Record<string, unknown>): string =>
  Object.entries(fields)
    .map(([name, value]) => `${name}: ${value}`)
    .join('\t')

/** Only this API has the eligible leader replicas. A topic may span several of its pages. */
async function partitionsOf(client: KafkaClient, names: readonly string[]) {
  const found = new Map<string, { readonly topicId: string; readonly partitions: Partition[] }>()
  let cursor: Page['nextCursor'] = null
  do {
    const page: Page = await client.send('DescribeTopicPartitions', { topics: names.map((name) => ({ name })), cursor })
    for (const topic of page.topics) {
      const { name, topicId, partitions } = checked(topic, `topic ${topic.name}`)
      found.set(name!, { topicId, partitions: [...(found.get(name!)?.partitions ?? []), ...partitions] })
    }
    cursor = page.nextCursor
  } while (cursor !== null)
  return found
}

/** A caller who may not describe the cluster sees no reassignments, as in Kafka. */
async function movesOf(client: KafkaClient): Promise<Map<string, Reassignment>> {
  const moves = await listReassignments(client).catch((error: unknown) => {
    if (hasCode(error, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)) return []
    throw error
  })
  return new Map(moves.map((move) => [partitionKey(move), move]))
}
