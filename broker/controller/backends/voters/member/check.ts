// The test of whether a voter votes: its member accepts a new connection, and serves a read through the quorum. An open
// connection would outlast a deleted socket, and a member's status names a leader long after it has lost the others.

import type { EtcdEndpoint } from '../../../../config/etcd.ts'
import { EtcdAdmin } from '../../etcd/admin.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import type { EtcdHost } from '../../etcd/member.ts'

/** This leaves time for an election. */
const CHECK_TIMEOUT_MS = 3000
const ANY_KEY = '/'

export interface VoterCheck {
  readonly nodeId: number
  /** Why it does not vote; null if it does. */
  readonly problem: string | null
}

/** Gives `use` new connections to one member. Resolves to the error if the member fails. */
export async function atMember<Result>(
  host: EtcdHost,
  endpoint: EtcdEndpoint,
  use: (admin: EtcdAdmin) => Promise<Result>,
): Promise<Result | EtcdError> {
  const admin = new EtcdAdmin(host, endpoint)
  try {
    return await use(admin)
  } catch (error) {
    if (error instanceof EtcdError) return error
    throw error
  } finally {
    admin.close()
  }
}

export async function checkVoter(host: EtcdHost, endpoint: EtcdEndpoint): Promise<VoterCheck> {
  const found = await atMember(host, endpoint, (admin) => admin.revisionOf(ANY_KEY, CHECK_TIMEOUT_MS))
  return { nodeId: endpoint.voterId!, problem: found instanceof EtcdError ? found.message : null }
}

/** Checks the voters among the endpoints, or only the one with `nodeId`. */
export function checkVoters(
  host: EtcdHost,
  endpoints: readonly EtcdEndpoint[],
  nodeId?: number,
): Promise<VoterCheck[]> {
  const wanted = endpoints.filter(({ voterId }) => voterId !== undefined && voterId === (nodeId ?? voterId))
  return Promise.all(wanted.map((endpoint) => checkVoter(host, endpoint)))
}
