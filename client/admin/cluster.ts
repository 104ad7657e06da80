// The cluster's id, its controller and its brokers.

import { ClientError, checked, nullIfUnsupported } from '../errors.ts'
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
  const { clusterId, controllerId, brokers } = await askCluster(client, false)
  const described = brokers.map(({ brokerId: id, host, port, rack, isFenced }) => ({ id, host, port, rack, isFenced }))
  return { clusterId, controllerId, brokers: described.sort((a, b) => a.id - b.id) }
}

/** What the caller may do with the cluster: one bit for the code of each operation. */
export async function clusterOperations(client: KafkaClient): Promise<number> {
  return (await askCluster(client, true)).clusterAuthorizedOperations
}

/** Before Kafka 2.8, only Metadata describes the cluster. */
async function askCluster(client: KafkaClient, includeClusterAuthorizedOperations: boolean) {
  const request = { includeClusterAuthorizedOperations, includeFencedBrokers: true }
  const response = await client.send('DescribeCluster', request).catch(nullIfUnsupported)
  if (response !== null) return checked(response, 'the cluster')
  const metadata = await client.send('Metadata', { topics: [], includeClusterAuthorizedOperations })
  const brokers = metadata.brokers.map((broker) => ({ ...broker, brokerId: broker.nodeId, isFenced: false }))
  return { ...metadata, clusterId: metadata.clusterId ?? '', brokers }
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
