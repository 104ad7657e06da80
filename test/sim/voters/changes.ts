// What an operator does to the voters, and how the quorum has to end up.

import { listIn } from '../../../broker/controller/backends/voters/calls.ts'
import { nodeIdOfPeerUrl } from '../../../broker/controller/backends/voters/member/member-process.ts'
import { parseProperties } from '../../../storage/java-properties.ts'
import { sendOnce } from '../../harness/send-once.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'

/** As the member that has applied the most has them. */
export function listedVoters({ voters, firstVoterIds }: FaultyCluster): readonly { nodeId: number; state: string }[] {
  const stored = listIn(voters!.store?.get('/milena-voters') ?? '')
  return stored?.voters ?? firstVoterIds.map((nodeId) => ({ nodeId, state: 'voting' }))
}

export const voterIdsOf = (cluster: FaultyCluster): number[] => listedVoters(cluster).map(({ nodeId }) => nodeId)

/** Sends the request to the node `viaId`. Resolves to its error code, or to null without a response. */
export async function requestChange(cluster: FaultyCluster, change: 'add' | 'remove', id: number, viaId: number) {
  const [path] = String(cluster.propertiesOf(id)['log.dirs']).split(',')
  const identity = Buffer.from(cluster.node(id).disk.bytes(`${path}/meta.properties`)).toString()
  const voterDirectoryId = parseProperties(identity)['directory.id']!
  const voter = { clusterId: null, voterId: id, voterDirectoryId }
  const listeners = [{ name: 'CONTROLLER', host: cluster.machine(id), port: 9093 }]
  cluster.note(`${change} voter ${id}`)
  const response = await (change === 'add'
    ? sendOnce(cluster, viaId, 'AddRaftVoter', 0, { ...voter, timeoutMs: 10_000, listeners })
    : sendOnce(cluster, viaId, 'RemoveRaftVoter', 0, voter))
  cluster.note(`the response to the change of voter ${id}`, { ...response })
  return response?.errorCode ?? null
}

/** undefined once no change is pending, and exactly the listed voters run members, which all count each other. */
export function whyNotSettled(cluster: FaultyCluster): string | undefined {
  const listed = listedVoters(cluster)
  if (listed.some(({ state }) => state !== 'voting')) return `a change is pending: ${JSON.stringify(listed)}`
  const wanted = voterIdsOf(cluster).join()
  const { members, leaderId } = cluster.voters!
  const runningIds = [...members.keys()].sort().join()
  if (runningIds !== wanted) return `the voters are ${wanted}, but ${runningIds} run members`
  for (const [id, { machine }] of members) {
    const counted = Array.from(machine.members.values(), ({ url, isLearner }) =>
      isLearner ? url : nodeIdOfPeerUrl(url),
    )
    if (counted.sort().join() !== wanted) return `the voters are ${wanted}, but the member of ${id} counts ${counted}`
  }
  return leaderId === null ? 'no member leads' : undefined
}
