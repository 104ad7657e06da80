// A voter's calls to the other voters, and the words for what it has learnt from them.

import { type Connection, NetworkError } from '../../../../host/network.ts'
import type { VoterEntry } from '../../../config/controllers.ts'
import { voterName } from './access.ts'
import type { Description } from './calls.ts'
import type { WaitReason } from './rule.ts'
import { type ClientNode, VoterClient } from './voter-client.ts'

/** By node id: a voter's response, or why there is none. */
export type VoterStatuses = ReadonlyMap<number, Description | string>

const WAITS: Readonly<Record<WaitReason, { readonly text: string; readonly of: (found: Description) => string }>> = {
  'no response': { text: 'a new cluster needs all voters', of: () => 'it responds' },
  'not founded': { text: 'the first voter has to reach all others', of: () => 'its log says what it waits for' },
  'other list': {
    text: 'controller.quorum.voters must name the same nodes everywhere',
    of: ({ voters }) => `it names ${voters.map(({ nodeId }) => nodeId).join(', ')}`,
  },
  'other cluster': {
    text: "the voters' directories and CLUSTER_ID must be of one cluster",
    of: ({ clusterId }) => `it belongs to cluster ${clusterId}`,
  },
  'no majority': {
    text:
      'this voter has to copy the state from a majority; ' +
      'if most voters have lost their disks for good, see docs/guides/recover-the-metadata.md',
    of: ({ foundings }) => (foundings.length === 0 ? 'it has no state either' : 'it has the state, but no majority'),
  },
}

export class OtherVoters {
  readonly entries: readonly VoterEntry[]
  readonly #clients = new Map<number, VoterClient>()

  constructor(entries: readonly VoterEntry[]) {
    this.entries = entries
  }

  /** To be called at each start of the node's parts, which load the keys and the login anew. */
  connectAs(node: ClientNode): void {
    this.close()
    for (const entry of this.entries) this.#clients.set(entry.nodeId, new VoterClient(node, entry))
  }

  async pollStatus(): Promise<VoterStatuses> {
    const ask = async ({ nodeId }: VoterEntry) => [nodeId, await this.describe(nodeId)] as const
    return new Map(await Promise.all(this.entries.map(ask)))
  }

  async describe(nodeId: number): Promise<Description | string> {
    try {
      return (await this.#clients.get(nodeId)?.describe(nodeId)) ?? 'it is none of the other voters'
    } catch (error) {
      if (error instanceof NetworkError) return error.message
      throw error
    }
  }

  /** Rejects with NetworkError unless that voter finds this nonce at this voter's address. */
  verifyAt(sponsorId: number, ownId: number, nonce: string): Promise<void> {
    return this.#clients.get(sponsorId)!.verify(ownId, nonce)
  }

  openTunnel(nodeId: number, foundingId: string, isPeer: boolean): Promise<Connection> {
    return this.#clients.get(nodeId)!.openTunnel(nodeId, foundingId, isPeer)
  }

  /** Says for whom a voter waits, and why. */
  waitText(statuses: VoterStatuses, reason: WaitReason, forIds: readonly number[]): string {
    const { text, of } = WAITS[reason]
    const details = this.entries
      .filter(({ nodeId }) => forIds.includes(nodeId))
      .map((entry) => {
        const found = statuses.get(entry.nodeId)!
        return `${voterName(entry)}: ${typeof found === 'string' ? found : of(found)}`
      })
    return [...details, text].join('; ')
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }
}
