// Whether a broker, or a node with all its cores, can stop without making a partition refuse acks=all.

import { countNodes, isNamedBy } from '../../protocol/broker-ids.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { compareText } from '../partitions.ts'
import { describeTopicConfigs } from './configs.ts'
import { isUnderReplicated, listTopics, type PartitionDescription } from './topics.ts'

const MIN_ISR = 'min.insync.replicas'

/**
 * The partitions that need this broker only because another of their replicas is out of sync. A partition that needs
 * all of its replicas is left out, because waiting would not help it.
 */
export async function partitionsNeeding(client: KafkaClient, brokerId: number): Promise<PartitionDescription[]> {
  const isStopping = (id: number) => isNamedBy(id, brokerId)
  const weakened = (await allPartitions(client)).filter((one) => isUnderReplicated(one) && one.isr.some(isStopping))
  const minimumOf = await minimumsOf(client, weakened)
  return weakened.filter(({ topic, isr, replicas }) => {
    // If the caller may not see the config, the safe assumption is that no further replica can be spared.
    const minimum = minimumOf(topic) ?? isr.length
    return countNodes(isr.filter((id) => !isStopping(id))) < minimum && minimum < countNodes(replicas)
  })
}

/** The sorted topics with a partition that needs all of its replicas, of which this broker has one. */
export async function topicsInterruptedBy(client: KafkaClient, brokerId: number): Promise<string[]> {
  const own = (await allPartitions(client)).filter(({ replicas }) => replicas.some((id) => isNamedBy(id, brokerId)))
  const minimumOf = await minimumsOf(client, own)
  const interrupted = own.filter(({ topic, replicas }) => countNodes(replicas) <= (minimumOf(topic) ?? 1))
  return topicsOf(interrupted).sort(compareText)
}

const allPartitions = async (client: KafkaClient) =>
  (await listTopics(client, { includeInternal: true })).flatMap(({ partitions }) => partitions)

const topicsOf = (partitions: readonly PartitionDescription[]) => [...new Set(partitions.map(({ topic }) => topic))]

/** A topic's minimum is undefined if the caller may not see its configs. */
async function minimumsOf(client: KafkaClient, partitions: readonly PartitionDescription[]) {
  const configs = await describeTopicConfigs(client, topicsOf(partitions), { keys: [MIN_ISR] })
  return (topic: string): number | undefined => {
    const value = configs.get(topic)?.find(({ name }) => name === MIN_ISR)?.value
    return value == null ? undefined : Number(value)
  }
}
