// The voters that keep the cluster's metadata, for the list of brokers.

import type { ServicePort } from '../../../../broker/api/service-port.ts'
import { knownVoters, listedFaults, type VoterDescription, withFaults } from '../../../../client/admin/voters.ts'
import { ClientError } from '../../../../client/errors.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { within } from '../../../../host/scheduling/sleep.ts'
import type { ProblemKind } from '../../../../protocol/messages/cluster/list-problems.ts'
import type { Voter } from './schemas.ts'

/** A local request waits far longer for a controller, and the list of brokers is needed most when there is none. */
const CONTROLLER_WAIT_MS = 2000

/** The controller's view of the voters; null if it does not respond. */
export async function askController({ host }: Pick<ServicePort, 'host'>, client: KafkaClient) {
  const found = await within(host.timers, CONTROLLER_WAIT_MS, knownVoters(client), null)
  return found instanceof ClientError ? null : found
}

/**
 * Without the controller's view in `quorum`, the node's own list and the problems still tell who does not serve. Such a
 * voter is not down if etcd says that it lacks a leader, or if its broker is among `respondingIds`.
 */
export function votersOf(
  { voters, metadata }: Pick<ServicePort, 'voters' | 'metadata'>,
  quorum: readonly VoterDescription[] | null,
  kinds: readonly ProblemKind[],
  respondingIds: ReadonlySet<number>,
): Voter[] {
  const known = voters()
  const described = quorum ?? known.map(({ nodeId }) => ({ id: nodeId, state: 'follower' as const }))
  const faults = listedFaults(kinds)
  const runs = (id: number) =>
    respondingIds.has(id) || faults.some((one) => one.id === id && /no leader/.test(one.problem))
  const listed = withFaults(described, faults).map(({ id, state }): Voter => {
    const address = known.find(({ nodeId }) => nodeId === id)
    return {
      id,
      state: quorum !== null ? state : state !== 'down' ? 'unknown' : runs(id) ? 'leaderless' : 'down',
      is_broker: metadata.image.brokers.has(id),
      listener: address === undefined ? null : { host: address.host, port: address.port },
    }
  })
  return listed.length === 1 && listed[0]!.is_broker ? [] : listed.sort((a, b) => a.id - b.id)
}
