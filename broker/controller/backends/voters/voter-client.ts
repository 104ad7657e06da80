// Calls one voter at its controller listener, with that listener's TLS and login.

import { PeerClient } from '../../../../client/connection/peer-client.ts'
import { PeerError } from '../../../../client/connection/peer-error.ts'
import type { PeerSecurity } from '../../../../client/connection/peer-security.ts'
import type { Host } from '../../../../host/host.ts'
import { type Address, type Connection, formatAddress, NetworkError } from '../../../../host/network.ts'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import type { Fields } from '../../../../protocol/field.ts'
import type { MilenaCallResponse } from '../../../../protocol/messages/cluster/milena-call.ts'
import { decodeOrNull, type PrivateCall, requestOf } from '../../../network/peers/private-calls.ts'
import {
  type Announcement,
  AnnounceVoter,
  DescribeVoter,
  type Description,
  listIn,
  listText,
  OpenTunnel,
  VOTER_CLIENT_ID,
} from './calls.ts'
import type { KnownQuorum } from './rule.ts'

const TIMEOUT_MS = 3000
const DENIED =
  "it denies ClusterAction to this node; put the node's principal in super.users on all voters, " +
  'because they know no ACLs until they have the metadata'

/** The code of the error for a controller that responds, but is not one of several Milena voters. */
export const NO_VOTER = 'no voter'

export interface ClientNode {
  readonly host: Host
  readonly listeners: { readonly toControllers: string | null }
  readonly peerSecurity: (listener: string) => PeerSecurity
}

/** Every method rejects with NetworkError, whose message leaves it to the caller to name the voter. */
export class VoterClient {
  readonly #client: PeerClient

  constructor({ host, listeners, peerSecurity }: ClientNode, address: Address) {
    const security = peerSecurity(listeners.toControllers!)
    this.#client = new PeerClient(host, { host: address.host, port: address.port }, VOTER_CLIENT_ID, security)
  }

  /** With `nodeId`, another voter's response is an error. The receiver learns of the caller's `quorum`. */
  async describe(nodeId?: number, quorum: KnownQuorum | null = null): Promise<Description> {
    const client = this.#client
    // Any other controller would log the unknown call as an error, at each attempt.
    await client.connect(TIMEOUT_MS).catch(this.#fail)
    if (!client.serves('MilenaCall')) throw noVoter()
    const request = requestOf(DescribeVoter, { quorumId: quorum?.bootstrap.id ?? '', list: listText(quorum?.list) })
    const sent = client.send('MilenaCall', request, { timeoutMs: TIMEOUT_MS })
    const found = bodyOf(DescribeVoter, await sent.catch(this.#fail))
    if (found.list !== '' && listIn(found.list) === null) {
      throw new NetworkError('refused', 'its list of voters is of a later release')
    }
    if ((nodeId ?? found.nodeId) === found.nodeId) return found
    throw new NetworkError('refused', `voter ${found.nodeId} responds at its address`)
  }

  /** The receiver may have to wait for silent addresses, and for a write of the list. */
  async announce(announcement: Announcement): Promise<void> {
    const options = { timeoutMs: 5 * TIMEOUT_MS, lane: 'announcements' }
    const sent = this.#client.send('MilenaCall', requestOf(AnnounceVoter, announcement), options)
    throwIfRefused(bodyOf(AnnounceVoter, await sent.catch(this.#fail)))
  }

  openTunnel(toId: number, quorumId: string, isPeer: boolean): Promise<Connection> {
    const request = requestOf(OpenTunnel, { toId, quorumId, isPeer })
    const check = (response: MilenaCallResponse) => throwIfRefused(bodyOf(OpenTunnel, response))
    return this.#client
      .upgrade('MilenaCall', request, check, { timeoutMs: TIMEOUT_MS, lane: 'tunnels' })
      .catch(this.#fail)
  }

  /** Open tunnels stay. */
  close(): void {
    this.#client.close()
  }

  readonly #fail = (error: unknown): never => {
    if (!(error instanceof PeerError)) throw error
    throw new NetworkError(error.reason, error.message.replace(`${formatAddress(this.#client.address)}: `, ''))
  }
}

function bodyOf<Request extends Fields, Response extends Fields>(
  call: PrivateCall<Request, Response>,
  { errorCode, body }: MilenaCallResponse,
) {
  if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) throw new NetworkError('denied', DENIED)
  if (errorCode === ErrorCode.UNSUPPORTED_VERSION) throw noVoter()
  if (errorCode !== ErrorCode.NONE) throw new NetworkError('refused', errorName(errorCode))
  const decoded = decodeOrNull(call.response, body, call.response.maxVersion)
  if (decoded === null) throw new NetworkError('refused', `its response to ${call.name} is malformed`)
  return decoded
}

function throwIfRefused({ refusal }: { readonly refusal: string | null }): void {
  if (refusal !== null) throw new NetworkError('refused', refusal)
}

const noVoter = () => new NetworkError(NO_VOTER, 'the listener there is not the controller listener of a Milena voter')
