// The queues to which topics and groups belong. Only Milena tells that, and Apache Kafka closes the connection at this
// call, so it is made only for names that look like those of a queue.

import { ErrorCode } from '../../protocol/error-codes.ts'
import {
  NAME_QUEUES,
  NameQueuesRequest,
  NameQueuesResponse,
  QUEUE_RESOURCE,
  type QueueResource,
} from '../../protocol/messages/cluster/name-queues.ts'
import { ClientError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { liveBrokerIds } from './cluster.ts'

/** A cluster can have brokers of Apache Kafka, which do not know the call. */
const MAX_ASKED_BROKERS = 3
const TIMEOUT_MS = 3000

/** By the name of the topic or group. It is empty if no broker tells, and the caller then shows the plain names. */
export async function queueResources(
  client: KafkaClient,
  names: readonly string[],
): Promise<Map<string, QueueResource>> {
  const asked = [...new Set(names)].filter((name) => QUEUE_RESOURCE.test(name))
  if (asked.length === 0) return new Map()
  const body = NameQueuesRequest.encodeBytes({ topics: asked, groups: asked }, 0)
  const request = { brokerProof: null, callName: NAME_QUEUES, callVersion: 0, body }
  for (const brokerId of (await liveBrokerIds(client)).slice(0, MAX_ASKED_BROKERS)) {
    try {
      const response = await client.toBroker(brokerId, 'MilenaCall', request, { timeoutMs: TIMEOUT_MS })
      if (response.errorCode !== ErrorCode.NONE) continue
      return new Map(NameQueuesResponse.decode(response.body, 0).resources.map((one) => [one.name, one]))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
  }
  return new Map()
}
