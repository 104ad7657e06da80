// Whether a broker, or a node with all its cores, can stop without making a partition refuse acks=all.

import { countNodes, isNamedBy } from '../../protocol/broker-ids.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { describeTopicConfigs } from './configs.ts'
import { isUnderReplicated, listTopics, type PartitionDescription } from './topics.ts'

const MIN_ISR = 'min.insync.replicas'

/**
 * The partitions that need this broker only because another of their replicas is out of sync. A partition that needs
 * all of its replicas is left out, because waiting would not help it.
 */
export async function partitionsNeeding(client: KafkaClient, brokerId: number): Promise<PartitionDescription[]> {
  const isStopping = (id: number) => isNamedBy(id, brokerId)
  const weakened = (await listTopics(client, { includeInternal: true }))
    .flatMap(({ partitions }) => partitions)
    .filter((partition) => isUnderReplicated(partition) && partition.isr.some(isStopping))
  const configs = await describeTopicConfigs(client, [...new Set(weakened.map(({ topic }) => topic))], {
    keys: [MIN_ISR],
  })
  return weakened.filter(({ topic, isr, replicas }) => {
    // If the caller may not see the config, the safe assumption is that no further replica can be spared.
    const minimum = Number(configs.get(topic)?.find(({ name }) => name === MIN_ISR)?.value ?? isr.length)
    return countNodes(isr.filter((id) => !isStopping(id))) < minimum && minimum < countNodes(replicas)
  })
}
