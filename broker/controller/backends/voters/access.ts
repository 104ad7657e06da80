// How the etcd backend reaches the members that voters run. Voters come, go and move, so everything here is read anew.

import { type Connection, formatAddress } from '../../../../host/network.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { ControllerEntry, VoterEntry } from '../../../config/controllers.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import type { ListenerAddress } from '../../../network/listeners.ts'
import type { QuorumVoters, VoterChanges } from '../../log/quorum.ts'
import type { KnownVoters } from './known-voters.ts'
import { idsIn, type VoterList, voterIn } from './list/list.ts'
import type { BootstrapRecord } from './rule.ts'

/** What only a node with the role controller has. */
export interface OwnPart {
  readonly nodeId: number
  readonly directoryId: () => string | null
  /** Where the others reach this node, unless they know better. */
  readonly address: () => ListenerAddress
  /** To this node's member. Rejects with NetworkError. */
  readonly connect: () => Promise<Connection>
  readonly changes: () => VoterChanges
  /** Has this node's member compared with the others now, because some member has given a doubtful response. */
  readonly compareCopies: () => void
}

export const voterName = (voter: ControllerEntry): string =>
  `${voter.nodeId === undefined ? 'the controller' : `voter ${voter.nodeId}`} at ${formatAddress(voter)}`

export function endpointOf(voter: VoterEntry, connect: () => Promise<Connection>): EtcdEndpoint {
  const { nodeId: voterId, host, port } = voter
  return { url: `${voterId}@${formatAddress(voter)}`, voterId, host, port, isTls: false, connect }
}

/** To be used only while `known` follows a quorum. */
export class VoterAccess {
  readonly known: KnownVoters
  readonly own: OwnPart | null
  #endpoints: readonly EtcdEndpoint[] = []

  constructor(known: KnownVoters, own: OwnPart | null) {
    this.known = known
    this.own = own
  }

  get bootstrap(): BootstrapRecord {
    return this.known.quorum!.bootstrap
  }

  get list(): VoterList {
    return this.known.quorum!.list
  }

  /** At the addresses by which this node knows them, with those that are joining or leaving. */
  get voters(): VoterEntry[] {
    return idsIn(this.list).map((nodeId) => this.known.entryOf(nodeId))
  }

  /**
   * Whether this node may be the controller. A voter that leaves may, so that it can respond to its removal. A machine
   * that has been replaced may not, because the other nodes would look for the controller at its successor.
   */
  get mayLead(): boolean {
    const listed = this.own && voterIn(this.list, this.own.nodeId)
    if (!listed || listed.state === 'joining') return false
    return listed.directoryId === null || listed.directoryId === this.own!.directoryId()
  }

  /** One for each voter, and this node's first. */
  readonly endpoints = (): readonly EtcdEndpoint[] => {
    const isOwn = ({ nodeId }: VoterEntry) => nodeId === this.own?.nodeId
    const voters = this.voters.sort((left, right) => Number(isOwn(right)) - Number(isOwn(left)))
    const next = voters.map((voter) => {
      const made = endpointOf(
        voter,
        isOwn(voter) ? this.own!.connect : () => this.known.openTunnel(voter.nodeId, false),
      )
      return this.#endpoints.find(({ url }) => url === made.url) ?? made
    })
    const isSame = next.length === this.#endpoints.length && next.every((one, at) => one === this.#endpoints[at])
    if (!isSame) this.#endpoints = next
    return this.#endpoints
  }

  /** As Kafka's tools show them. A joining node is an observer. */
  get quorumVoters(): QuorumVoters {
    const shown = this.list.voters.filter(({ state }) => state !== 'joining')
    return {
      kraftVersion: 1,
      voters: shown.map(({ nodeId, directoryId, endpoints }) => {
        const { host, port } = this.known.entryOf(nodeId)
        const name = this.known.listenerName
        return {
          voterId: nodeId,
          voterDirectoryId: directoryId ?? ZERO_UUID,
          endpoints: [{ name, host, port }, ...endpoints.filter((endpoint) => endpoint.name !== name)],
          kraftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 1 },
        }
      }),
    }
  }
}
