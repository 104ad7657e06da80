// The cluster's id, its controller and its brokers.

import { ClientError, checked } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'

export interface BrokerDescription {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Registered, but down or not yet serving. Kafka before 4.0 does not list such brokers. */
  readonly isFenced: boolean
}

export interface ClusterDescription {
  readonly clusterId: string
  /** The broker to which clients are told to send admin requests. It need not run the controller. */
  readonly controllerId: number
  /** By id. */
  readonly brokers: readonly BrokerDescription[]
}

export async function describeCluster(client: KafkaClient): Promise<ClusterDescription> {
  const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: true }
  const { clusterId, controllerId, brokers } = checked(await client.send('DescribeCluster', request), 'the cluster')
  const described = brokers.map(({ brokerId: id, host, port, rack, isFenced }) => ({ id, host, port, rack, isFenced }))
  return { clusterId, controllerId, brokers: described.sort((a, b) => a.id - b.id) }
}

export async function liveBrokerIds(client: KafkaClient): Promise<number[]> {
  const { brokers } = await client.send('Metadata', { topics: [], allowAutoTopicCreation: false })
  return brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
}

export interface BrokerFailure {
  readonly brokerId: number
  readonly error: ClientError
}

/** Asks several brokers at once, and keeps the results of those that respond. */
export async function fromBrokers<T>(brokerIds: readonly number[], ask: (brokerId: number) => Promise<T[]>) {
  const failures: BrokerFailure[] = []
  const asked = brokerIds.map((brokerId) =>
    ask(brokerId).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error
      failures.push({ brokerId, error })
      return []
    }),
  )
  return { results: (await Promise.all(asked)).flat(), failures }
}

export async function unregisterBroker(client: KafkaClient, brokerId: number): Promise<void> {
  checked(await client.send('UnregisterBroker', { brokerId }), `broker ${brokerId}`)
}
