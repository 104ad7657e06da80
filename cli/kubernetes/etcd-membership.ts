// Decides how an etcd member with an empty volume starts.
//
// Such a member must not take its old identity, because it has forgotten its votes and the entries that it has
// acknowledged. Nor may it create a cluster while another member may have data. So there are two ways to start:
//
//   found   Only the first member does, alone, and only if every other member says that its volume is empty too.
//   join    The running cluster removes the member's old identity and adds a new one, which takes a quorum.
//
// In any other case the member waits. A member that does not respond is never taken for empty.

import { CommandFailure } from '../failure.ts'

export interface EtcdMember {
  readonly ID?: string
  /** Absent until the member has started. */
  readonly name?: string
  readonly peerURLs: readonly string[]
}

/** Both methods reject with CommandFailure. */
export interface EtcdPeers {
  /** The members that this host knows of, which takes no quorum. */
  look(host: string): Promise<readonly EtcdMember[] | 'empty'>
  /** Calls etcd's cluster API. */
  call(host: string, verb: 'list' | 'add' | 'remove', body: object): Promise<{ members: readonly EtcdMember[] }>
}

export interface Membership {
  readonly 'initial-cluster-state': 'new' | 'existing'
  readonly 'initial-cluster': string
}

export const PEER_PORT = 2380
export const peerUrl = (host: string): string => `https://${host}:${PEER_PORT}`
/** The name of the pod. */
export const memberName = (host: string): string => host.split('.')[0]!

/** `hosts` has all members, in the same order for each. Rejects with CommandFailure if the member has to wait. */
export async function findMembership(peers: EtcdPeers, hosts: readonly string[], own: string): Promise<Membership> {
  const reasons: string[] = []
  let mayFound = own === hosts[0]
  for (const host of hosts.filter((one) => one !== own)) {
    try {
      const known = await peers.look(host)
      if (known !== 'empty') return membership('existing', await join(peers, host, own, known))
      reasons.push(`${memberName(host)} is empty too`)
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      mayFound = false
      reasons.push(error.message)
    }
  }
  if (mayFound) return membership('new', [{ peerURLs: [peerUrl(own)] }])
  throw new CommandFailure(`this volume is empty, and there is no etcd with a quorum to join: ${reasons.join('; ')}`)
}

async function join(peers: EtcdPeers, host: string, own: string, known: readonly EtcdMember[]) {
  const isOwn = ({ peerURLs }: EtcdMember) => peerURLs.includes(peerUrl(own))
  // An earlier attempt has added this member as the second, so there is no quorum until it starts.
  if (known.length === 2 && known.some((member) => isOwn(member) && !member.name)) return known
  const old = (await peers.call(host, 'list', { linearizable: true })).members.find(isOwn)
  if (old !== undefined) await peers.call(host, 'remove', { ID: old.ID })
  return (await peers.call(host, 'add', { peerURLs: [peerUrl(own)] })).members
}

function membership(state: 'new' | 'existing', members: readonly EtcdMember[]): Membership {
  const urls = members.flatMap(({ peerURLs }) => peerURLs)
  const entries = urls.map((url) => `${memberName(new URL(url).hostname)}=${url}`)
  return { 'initial-cluster-state': state, 'initial-cluster': entries.join(',') }
}
