// The voters that keep a cluster's metadata, as the active controller sees them, and whether they vote.

import { CheckVoters } from '../../protocol/messages/cluster/check-voters.ts'
import type { ProblemKind } from '../../protocol/messages/cluster/list-problems.ts'
import { asClientError, checked } from '../errors.ts'
import type { KafkaClient, RequestOptions } from '../kafka-client.ts'
import { operatorCall } from './operator-call.ts'
import { refuseKafka } from './problems.ts'

/** A running voter fetches the metadata about twice a second. */
const MAX_SILENCE_MS = 5000n
/** Without a controller there is no response, and the callers have other things to report. */
const BRIEF_TIMEOUT_MS = 2000
/** A broker that is down may still be in the metadata, so several are asked. */
const MAX_ASKED_BROKERS = 3

export interface VoterDescription {
  readonly id: number
  readonly state: 'leader' | 'follower' | 'down'
}

/** A cluster with one controller and a dedicated instance have a single voter. */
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

/** A voter that does not vote. */
export interface VoterFault {
  readonly id: number
  readonly problem: string
}

/**
 * Has a broker test each voter now, which needs no controller. null if none of the brokers can: they are down, run
 * Kafka, or deny the call.
 */
export async function checkVoters(client: KafkaClient, brokerIds: readonly number[]) {
  const ask = async (brokerId: number) => {
    await refuseKafka(client, brokerId)
    const { voters } = await operatorCall(client, brokerId, CheckVoters, {})
    const faults = voters.flatMap(({ nodeId: id, problem }): VoterFault[] => (problem ? [{ id, problem }] : []))
    return { ids: voters.map(({ nodeId }) => nodeId), faults: faults.sort((a, b) => a.id - b.id) }
  }
  return await Promise.any(brokerIds.slice(0, MAX_ASKED_BROKERS).map(ask)).catch(({ errors }: AggregateError) => {
    for (const error of errors) asClientError(error)
    return null
  })
}

/** For brokers that cannot test the voters. The list has a fault only once it has lasted for some seconds. */
export function listedFaults(problems: readonly ProblemKind[]): VoterFault[] {
  const findings = problems.find(({ name }) => name === 'voter_down')?.findings ?? []
  return findings.map(({ subjectId, detail }) => ({ id: Number(subjectId), problem: detail }))
}

/** A node may still follow the controller, or have done so a moment ago, while it cannot vote. */
export const withFaults = (voters: readonly VoterDescription[], faults: readonly VoterFault[]): VoterDescription[] =>
  voters.map((voter) => (faults.some(({ id }) => id === voter.id) ? { ...voter, state: 'down' } : voter))
