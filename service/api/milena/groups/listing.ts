// The groups of the cluster, and the brokers whose groups are missing from that list.

import type { ServicePort } from '../../../../broker/api/service-port.ts'
import { listGroups } from '../../../../client/admin/groups.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { GROUP_TOPIC } from '../../../../protocol/internal-topics.ts'

export async function knownGroups({ metadata }: ServicePort, kafka: KafkaClient) {
  const { groups, failures } = await listGroups(kafka)
  // A broker that is down is not asked, and nobody lists the groups of an offline partition.
  const offline = metadata.image.topics.byName(GROUP_TOPIC)?.partitions.filter(({ leader }) => leader < 0) ?? []
  const brokerIds = [...failures.map(({ brokerId }) => brokerId), ...offline.flatMap(({ replicas }) => replicas)]
  return { groups, unavailableBrokers: [...new Set(brokerIds)].sort((a, b) => a - b) }
}
