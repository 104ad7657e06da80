// Adds voters and removes them, with Kafka's requests (KIP-853).

import type { Address } from '../../host/network.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { checked } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'

/** The controller gives up a little earlier, and then says what the change waits for. */
const CHANGE_TIMEOUT_MS = 30_000
/** Stands for the directory of a voter that has died before it could store its id. Milena then takes any. */
const ANY_DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAQ'

export interface Controller {
  readonly id: number
  /** null if the quorum has not recorded it, as a static one of Kafka's never does. */
  readonly directoryId: string | null
  /** null for an observer. */
  readonly endpoint: (Address & { readonly name: string }) | null
}

export interface Controllers {
  readonly voters: readonly Controller[]
  /** The nodes that could be added, and one that is joining. Kafka lists its brokers here too. */
  readonly observers: readonly Controller[]
}

export async function describeControllers(client: KafkaClient): Promise<Controllers> {
  const request = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }
  const { topics, nodes } = checked(await client.send('DescribeQuorum', request), 'the controllers')
  const { currentVoters, observers } = checked(topics[0]?.partitions[0], 'the controllers')
  const controllerOf = ({ replicaId: id, replicaDirectoryId }: (typeof observers)[number]): Controller => ({
    id,
    directoryId: replicaDirectoryId === ZERO_UUID ? null : replicaDirectoryId,
    endpoint: nodes.find(({ nodeId }) => nodeId === id)?.listeners[0] ?? null,
  })
  return {
    voters: currentVoters.map(controllerOf),
    observers: observers.map(controllerOf).filter(({ directoryId }) => directoryId !== null),
  }
}

/** Milena uses the addresses that the node itself has announced, and takes only the listener's name from `endpoint`. */
export async function addVoter(
  client: KafkaClient,
  { id, directoryId, endpoint }: { id: number; directoryId: string; endpoint: NonNullable<Controller['endpoint']> },
): Promise<void> {
  const voter = { clusterId: null, voterId: id, voterDirectoryId: directoryId }
  const request = { ...voter, timeoutMs: CHANGE_TIMEOUT_MS, listeners: [endpoint] }
  checked(await client.send('AddRaftVoter', request, { timeoutMs: CHANGE_TIMEOUT_MS }), `voter ${id}`)
}

export async function removeVoter(client: KafkaClient, id: number, directoryId: string | null): Promise<void> {
  const request = { clusterId: null, voterId: id, voterDirectoryId: directoryId ?? ANY_DIRECTORY }
  checked(await client.send('RemoveRaftVoter', request, { timeoutMs: CHANGE_TIMEOUT_MS }), `voter ${id}`)
}
