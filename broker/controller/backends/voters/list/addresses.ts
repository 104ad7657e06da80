// A voter's decision on the address that another voter has announced (AnnounceVoter). The caller has ClusterAction.
//
// A voter's place goes to a process at a new address only while nothing responds as that voter at the known one, and
// only through a write to the list, which needs a majority of the others. So a second machine with a voter's node.id
// displaces no voter that runs.

import type { Host } from '../../../../../host/host.ts'
import { formatAddress, NetworkError } from '../../../../../host/network.ts'
import type { Announcement } from '../calls.ts'
import type { KnownVoters } from '../known-voters.ts'
import { areSameEndpoints, withEndpoints } from './edits.ts'
import { type ListedVoter, voterIn } from './list.ts'
import type { ListStore } from './list-store.ts'

export interface AddressOptions {
  readonly host: Host
  readonly nodeId: number
  readonly known: KnownVoters
  readonly store: ListStore
}

/** Resolves to null once this voter reaches the announced process as that voter. Rejects with EtcdError. */
export async function refusalOfAddress(
  { host, nodeId: ownId, known, store }: AddressOptions,
  listed: ListedVoter,
  { nodeId, processId, directoryId, endpoints }: Announcement,
): Promise<string | null> {
  const self = `voter ${ownId}`
  const atKnown = await known.describe(nodeId)
  const isReached = typeof atKnown !== 'string'
  if (isReached && atKnown.processId !== processId) {
    return `${self} finds another process at the address of voter ${nodeId}`
  }
  const isStored = listed.endpoints.length > 0
  const address = known.addressIn(endpoints)
  const isAsInSettings = isReached || formatAddress(known.entryOf(nodeId)) === formatAddress(address)
  if (isStored ? areSameEndpoints(listed.endpoints, endpoints) : isAsInSettings) {
    return isReached ? null : `${self} does not reach this node at the address of voter ${nodeId}: ${atKnown}`
  }
  if (directoryId !== null && directoryId === listed.formerDirectoryId) {
    return `another machine has replaced this one as voter ${nodeId}; to take its place, empty the directories here`
  }
  const atNew = await known.describeAt({ ...address, nodeId })
  if (atNew instanceof NetworkError || atNew.processId !== processId) {
    // A node may advertise an address that the others cannot use. The one that works then stays.
    if (isReached) return null
    const reason = atNew instanceof NetworkError ? atNew.message : 'another process responds there'
    return `${self} does not reach this node at ${formatAddress(address)}, which is its own address: ${reason}`
  }
  // Another process may have announced itself to another voter meanwhile.
  const isUnchanged = (now: ListedVoter | undefined) => now && areSameEndpoints(now.endpoints, listed.endpoints)
  await store.change((list) => (isUnchanged(voterIn(list, nodeId)) ? withEndpoints(list, nodeId, endpoints) : list))
  if (!areSameEndpoints(voterIn(known.quorum!.list, nodeId)?.endpoints ?? [], endpoints)) {
    return `the entry of voter ${nodeId} has changed meanwhile`
  }
  host.logger.info('a voter has a new address', { voterId: nodeId, address: formatAddress(address) })
  return null
}
