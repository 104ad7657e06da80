// The voters that keep the cluster's metadata, for the list of brokers.

import type { ServicePort } from '../../../../broker/api/service-port.ts'
import { type VoterDescription, withListedFaults } from '../../../../client/admin/voters.ts'
import { ClientError } from '../../../../client/errors.ts'
import type { ProblemKind } from '../../../../protocol/messages/cluster/list-problems.ts'
import type { Voter } from './schemas.ts'

/** `quorum` is the controller's view. Without it, the node's own list and the problems still tell who is down. */
export function votersOf(
  { voters, metadata }: Pick<ServicePort, 'voters' | 'metadata'>,
  quorum: readonly VoterDescription[] | ClientError,
  kinds: readonly ProblemKind[],
): Voter[] {
  const known = voters()
  const isUnheard = quorum instanceof ClientError
  const described = isUnheard ? known.map(({ nodeId }) => ({ id: nodeId, state: 'follower' as const })) : quorum
  const listed = withListedFaults(described, kinds).map(({ id, state }): Voter => {
    const address = known.find(({ nodeId }) => nodeId === id)
    return {
      id,
      state: isUnheard && state !== 'down' ? 'unknown' : state,
      is_broker: metadata.image.brokers.has(id),
      listener: address === undefined ? null : { host: address.host, port: address.port },
    }
  })
  return listed.length === 1 && listed[0]!.is_broker ? [] : listed.sort((a, b) => a.id - b.id)
}
