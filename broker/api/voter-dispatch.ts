// The controller listener of a voter. The voters have to reach each other before there is any metadata, so their
// connections are served here, with the listener's logins and nothing else of the broker. All other connections go to
// the ordinary dispatch, and are closed while there is none.
//
// Until the metadata is loaded there are no ACLs, and an authorizer admits only super users, as Kafka's does.

import type { FilePart } from '../../host/file-part.ts'
import type { Host } from '../../host/host.ts'
import { LogRateLimiter } from '../../host/logging/log-rate-limiter.ts'
import { NetworkError } from '../../host/network.ts'
import type { Work } from '../../host/scheduling/scheduler.ts'
import { NO_GROUPS } from '../../protocol/acl.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { MalformedRequest } from '../../protocol/errors.ts'
import type { MilenaCallRequest } from '../../protocol/messages/cluster/milena-call.ts'
import { RequestHeader } from '../../protocol/messages/headers.ts'
import { Reader } from '../../protocol/reader.ts'
import { Writer } from '../../protocol/writer.ts'
import { AnnounceVoter, DescribeVoter, OpenTunnel, VOTER_CLIENT_ID } from '../controller/backends/voters/calls.ts'
import type { Voter } from '../controller/backends/voters/voter.ts'
import { ANONYMOUS } from '../network/clients/client.ts'
import type { Peer, RequestDispatcher, ResponseSlot } from '../network/dispatcher.ts'
import { decodeOrNull, type Reply, refusal, replyOf, ServedCalls } from '../network/peers/private-calls.ts'
import { Access, type AccessServices } from '../security/acl/access.ts'
import type { Authenticated, Authenticator } from '../security/sasl/authenticator.ts'
import type { Sasl } from '../security/sasl/sasl.ts'
import { encodeResponse } from './served-call.ts'
import type { ServedApi } from './services.ts'

const WORK: Work = { priority: 'cluster', name: 'call to a voter' }
/** The fields of this version begin every request header. */
const COMMON_HEADER_VERSION = 1

export interface VoterDispatchOptions {
  readonly host: Host
  readonly voter: Voter
  readonly sasl: Sasl | null
  readonly servedApis: readonly ServedApi[]
  /** The authorizer in force, which also decides whether a tunnel may stay open. */
  readonly access: () => AccessServices
  /** For a login from before the metadata is loaded, which holds only until then. */
  readonly early: () => { readonly isRevoked: boolean }
}

interface Session extends Authenticated {
  authenticator: Authenticator | null
  readonly early: { readonly isRevoked: boolean } | null
}

export class VoterDispatch implements RequestDispatcher {
  /** The dispatch for the requests to a controller, while the node has its metadata. */
  ordinary: RequestDispatcher | null = null
  readonly #options: VoterDispatchOptions
  readonly #calls = new ServedCalls()
  /** Both by connection id. */
  readonly #sessions = new Map<number, Session>()
  readonly #delegated = new Map<number, RequestDispatcher>()
  readonly #warnings: LogRateLimiter

  constructor(options: VoterDispatchOptions) {
    const { host, voter } = options
    this.#options = options
    this.#warnings = new LogRateLimiter(host.clock)
    this.#calls.serve(DescribeVoter, (told) => voter.describe(told))
    this.#calls.serve(AnnounceVoter, async (announced) => ({ refusal: await voter.onAnnounced(announced) }))
  }

  mayOverlap(): boolean {
    return false
  }

  workOf(frame: Uint8Array, peer: Peer): Work {
    return this.#delegated.get(peer.connectionId)?.workOf(frame, peer) ?? WORK
  }

  respondEarly(peer: Peer): boolean {
    return this.#delegated.get(peer.connectionId)?.respondEarly?.(peer) ?? true
  }

  forget(peer: Peer): void {
    this.#delegated.get(peer.connectionId)?.forget(peer)
    this.#delegated.delete(peer.connectionId)
    this.#sessions.get(peer.connectionId)?.authenticator?.onClose()
    this.#sessions.delete(peer.connectionId)
  }

  dispatch(frame: Uint8Array, peer: Peer, slot: ResponseSlot): void {
    const { connectionId } = peer
    try {
      if (!this.#sessions.has(connectionId) && !this.#delegated.has(connectionId)) this.#assign(frame, peer)
      const [session, delegate] = [this.#sessions.get(connectionId), this.#delegated.get(connectionId)]
      if (delegate !== undefined) delegate.dispatch(frame, peer, slot)
      else if (session?.authenticator?.admits(frame, slot) !== false) this.#serve(frame, peer, slot, session)
    } catch (error) {
      if (!(error instanceof MalformedRequest)) throw error
      slot.reply({ close: `malformed request: ${error.message}`, kind: 'malformed' })
    }
  }

  #assign(frame: Uint8Array, peer: Peer): void {
    if (RequestHeader.decode(new Reader(frame), COMMON_HEADER_VERSION).clientId === VOTER_CLIENT_ID) {
      const principal = peer.certificatePrincipal ?? ANONYMOUS
      const early = this.ordinary === null ? this.#options.early() : null
      const session: Session = { principal, groups: NO_GROUPS, isTokenAuthenticated: false, authenticator: null, early }
      session.authenticator = this.#options.sasl?.authenticator(peer, session) ?? null
      this.#sessions.set(peer.connectionId, session)
    } else if (this.ordinary !== null) this.#delegated.set(peer.connectionId, this.ordinary)
  }

  /** A connection without a session gets only the list of APIs, from which a broker learns that it has found voters. */
  #serve(frame: Uint8Array, peer: Peer, slot: ResponseSlot, session: Session | undefined): void {
    const header = RequestHeader.decode(new Reader(frame), COMMON_HEADER_VERSION)
    const { requestApiKey, requestApiVersion: version, correlationId } = header
    const is = (api: Api) => requestApiKey === api.key && api.request.supports(version)
    const encode = (api: Api, body: object) =>
      encodeResponse(new Writer<FilePart>(), api, version, correlationId, { throttleTimeMs: 0, ...body })
    if (is(apis.ApiVersions)) {
      const response = encode(apis.ApiVersions, { errorCode: ErrorCode.NONE, apiKeys: this.#options.servedApis })
      slot.reply(session === undefined ? { close: null, response } : response)
    } else if (is(apis.MilenaCall) && session !== undefined) {
      const reader = new Reader(frame)
      RequestHeader.decode(reader, apis.MilenaCall.requestHeaderVersion(version))
      const request = apis.MilenaCall.request.decode(reader, version)
      this.#call(request, peer, session, slot, (reply) => encode(apis.MilenaCall, reply)).catch((error: unknown) =>
        slot.reply({ close: `${request.callName} has failed: ${String(error)}` }),
      )
    } else slot.reply({ close: null })
  }

  async #call(
    request: MilenaCallRequest,
    peer: Peer,
    { principal, groups, authenticator, early }: Session,
    slot: ResponseSlot,
    encode: (reply: Reply) => ReturnType<typeof encodeResponse>,
  ): Promise<void> {
    const { voter, access } = this.#options
    const { host: clientHost, port: clientPort, listener } = peer
    const caller = { principal, groups, clientHost, clientPort, listener, clientId: VOTER_CLIENT_ID }
    const isAllowed = () =>
      !early?.isRevoked &&
      authenticator?.isLoggedIn !== false &&
      new Access(access(), caller, 'MilenaCall').checkCluster('clusterAction')
    if (!isAllowed()) {
      this.#warn('a call to this voter is denied, because its caller lacks ClusterAction', caller)
      return slot.reply(encode(refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)))
    }
    const isTunnel = request.callName === OpenTunnel.name && OpenTunnel.request.supports(request.callVersion)
    if (!isTunnel) return slot.reply(encode(await this.#calls.receiveTrusted(request)))
    const wanted = decodeOrNull(OpenTunnel.request, request.body, request.callVersion)
    if (wanted === null) return slot.reply(encode(refusal(ErrorCode.INVALID_REQUEST)))
    if (wanted.isPeer && access().authorizer.restricts(principal)) {
      this.#warn('add this voter to super.users, or the voters cannot start again after they were all down', caller)
    }
    const respond = (text: string | null) => encode(replyOf(OpenTunnel, { refusal: text }, request.callVersion))
    try {
      const local = await voter.connect(wanted.toId, wanted.quorumId, wanted.isPeer)
      const remote = slot.connection!.release()
      if (remote === null) return local.destroy()
      remote.write(respond(null))
      voter.tunnels.join(local, remote, isAllowed)
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      slot.reply(respond(error.message))
    }
  }

  #warn(message: string, { principal, clientHost }: { principal: string; clientHost: string }): void {
    if (this.#warnings.take()) this.#options.host.logger.warn(message, { principal, from: clientHost })
  }
}
