// A node halts if the metadata lacks what it has seen committed. But a voter whose copy is damaged goes on serving it
// until its next comparison (member/comparison.ts), so with voters the word of one member is not enough for that.

import type { Host } from '../../../../host/host.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import { EtcdClient } from '../etcd/client.ts'
import { EtcdError } from '../etcd/etcd-error.ts'
import { type ClusterState, LogStore } from '../etcd/store.ts'
import type { VoterAccess } from './access.ts'

/**
 * Reads the state at each member. Resolves to the first that `isWhole`, or to null if a majority agree that it is not.
 * Rejects with EtcdError if too few respond.
 */
export async function findWholeState(
  host: Host,
  voters: VoterAccess,
  clusterName: string,
  isWhole: (state: ClusterState) => boolean,
): Promise<ClusterState | null> {
  voters.own?.compareCopies()
  const endpoints = voters.endpoints()
  const lacking: EtcdEndpoint[] = []
  const readAt = async (endpoint: EtcdEndpoint): Promise<ClusterState> => {
    const client = new EtcdClient(host, [endpoint])
    const state = await new LogStore(client, clusterName).readState().finally(() => client.close())
    if (isWhole(state)) return state
    lacking.push(endpoint)
    throw new EtcdError('damaged', 'it lacks metadata')
  }
  return Promise.any(endpoints.map(readAt)).catch(({ errors }: AggregateError) => {
    for (const error of errors) if (!(error instanceof EtcdError)) throw error
    const votingCount = voters.quorumVoters.voters.length
    if (2 * lacking.length > votingCount) return null
    throw new EtcdError('unavailable', "a voter's copy lacks metadata, and too few of the others respond")
  })
}
