// Why the replicas of a topic keep records that retention or compaction would remove.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { DescribeHolds } from '../../protocol/messages/cluster/describe-holds.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { fromBrokers, liveBrokerIds } from './cluster.ts'
import { hasProperty } from './configs.ts'
import { operatorCall } from './operator-call.ts'

/** Only Milena has this property. Apache Kafka would log the call as an error. */
const MARK = 'milena.set.aside.retention.ms'

export interface ReplicaHold {
  readonly partition: number
  readonly brokerId: number
  readonly reason: string
  readonly fromOffset: number
}

/** Kafka lists none. Nor does a caller get any without DescribeConfigs on the cluster. */
export async function topicHolds(client: KafkaClient, topic: string, brokerIds: readonly number[]) {
  const { results, failures } = await askBrokers(client, topic, brokerIds)
  const holds = results.flatMap(({ brokerId, holds }) =>
    holds.map(({ partition, reason, fromOffset }): ReplicaHold => ({ partition, brokerId, reason, fromOffset })),
  )
  return { holds, failures }
}

/** The hold that suspends the topic's retention or compaction, or with '' the cluster's deletions. Asks one broker. */
export async function suspensionOf(client: KafkaClient, topic: string) {
  const { results, failures } = await askBrokers(client, topic, (await liveBrokerIds(client)).slice(0, 1))
  return { reason: results[0]?.suspendedBy || null, error: failures[0]?.error ?? null }
}

async function askBrokers(client: KafkaClient, topic: string, brokerIds: readonly number[]) {
  const { results, failures } = await fromBrokers(brokerIds, async (brokerId) => {
    if (!(await hasProperty(client, brokerId, MARK))) return []
    return [{ brokerId, ...(await operatorCall(client, brokerId, DescribeHolds, { topic })) }]
  })
  return {
    results,
    failures: failures.filter(
      ({ error }) => error.kind !== 'unsupported' && error.errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    ),
  }
}
