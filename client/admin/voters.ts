// The voters that keep a cluster's metadata, as the active controller sees them.

import type { ProblemKind } from '../../protocol/messages/cluster/list-problems.ts'
import { asClientError, checked } from '../errors.ts'
import type { KafkaClient, RequestOptions } from '../kafka-client.ts'

/** A running voter fetches the metadata about twice a second. */
const MAX_SILENCE_MS = 5000n
/** Without a controller there is no response, and the callers have other things to report. */
const BRIEF_TIMEOUT_MS = 2000

export interface VoterDescription {
  readonly id: number
  readonly state: 'leader' | 'follower' | 'down'
}

/** A cluster with one controller or with a separate etcd has a single voter. */
export async function describeVoters(client: KafkaClient, options?: RequestOptions): Promise<VoterDescription[]> {
  const request = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }
  const { topics } = checked(await client.send('DescribeQuorum', request, options), 'the controllers')
  const { leaderId, currentVoters } = checked(topics[0]?.partitions[0], 'the controllers')
  const nowMs = currentVoters.find(({ replicaId }) => replicaId === leaderId)?.lastFetchTimestamp ?? -1n
  return currentVoters.map(({ replicaId: id, lastFetchTimestamp }) => ({
    id,
    state: id === leaderId ? 'leader' : nowMs - lastFetchTimestamp > MAX_SILENCE_MS ? 'down' : 'follower',
  }))
}

/** Resolves to the error if there is no controller or no permission, or if the cluster is on ZooKeeper. */
export const knownVoters = (client: KafkaClient) =>
  describeVoters(client, { timeoutMs: BRIEF_TIMEOUT_MS }).catch(asClientError)

/** A node may still follow the controller while it cannot vote, which only the list of problems shows. */
export function withListedFaults(voters: readonly VoterDescription[], problems: readonly ProblemKind[]) {
  const downIds = problems.find(({ name }) => name === 'voter_down')?.findings.map(({ subjectId }) => Number(subjectId))
  return voters.map((voter): VoterDescription => (downIds?.includes(voter.id) ? { ...voter, state: 'down' } : voter))
}
