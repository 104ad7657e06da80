// The clients of one broker: those that are connected or just were, and those that have used old versions or were
// refused. Ordinary requests are not reported here: a connection counts them in its own Traffic.
// Requests made inside a broker have no connection that was opened, and are ignored.

import type { Clock } from '../../../host/host.ts'
import { REFUSAL_KINDS } from '../../../protocol/refusal-kinds.ts'
import type { Peer } from '../dispatcher.ts'
import { SECURITY_PROTOCOLS } from '../security-protocol.ts'
import { ANONYMOUS, Client, type ClientIdentity, type ClientRefusal, claimsToBeBroker } from './client.ts'
import { ClientHistory } from './client-history.ts'
import { Creators } from './creators.ts'
import { type Refusal, RefusalStreaks } from './refusal-streaks.ts'
import type { Traffic } from './traffic.ts'

/** In every version of the request header, the client id begins here, behind its two-byte length. */
const CLIENT_ID_POSITION = 10
/** Clients choose the name of their software. Beyond so many series, the metric counts it as `other`. */
export const MAX_SOFTWARE_SERIES = 200
/** Beyond so many, the client that left first is forgotten with its traffic. */
export const MAX_DEPARTED_CLIENTS = 1000
const LABEL = /^[\w.-]{1,64}$/

interface LoginOutcome {
  readonly peer: Peer
  readonly principal: string | null
  readonly user: string | null
  readonly isKnownUser?: boolean
  readonly reason: string | null
}

export class ClientList {
  readonly connected = new Set<Client>()
  /** By key, with the traffic of all their closed connections: a client may open one for each request. */
  readonly departed = new Map<string, Client>()
  /** Two histories, so that those who have not logged in cannot displace those who have. */
  readonly ofUsers = new ClientHistory('user')
  readonly ofStrangers = new ClientHistory('address')
  readonly streaks: RefusalStreaks
  /** Those that ask this broker for new producer ids. */
  readonly producerCreators: Creators
  readonly refusalCounts = new Map(REFUSAL_KINDS.map((kind) => [kind, 0]))
  /** A key is the API, its version, the software and its version, separated by spaces. */
  readonly oldVersionCounts = new Map<string, number>()
  readonly #clock: Clock
  /** An entry outlives its connection, because a login or a request can fail after the client has gone. */
  readonly #byPeer = new WeakMap<Peer, Client>()

  constructor(clock: Clock) {
    this.#clock = clock
    this.streaks = new RefusalStreaks(clock)
    this.producerCreators = new Creators(clock)
  }

  onOpen(peer: Peer): void {
    const client = new Client(peer.host, peer.listener)
    this.#byPeer.set(peer, client)
    this.connected.add(client)
  }

  onClose(peer: Peer): void {
    const client = this.#byPeer.get(peer)!
    const { departed } = this
    const nowMs = this.#clock.monotonic()
    this.connected.delete(client)
    if (client.traffic.isIdle(nowMs)) return
    const earlier = departed.get(client.key)
    if (earlier !== undefined) client.traffic.add(earlier.traffic, nowMs)
    departed.delete(client.key)
    departed.set(client.key, client)
    for (const [key, { traffic }] of departed) {
      if (departed.size <= MAX_DEPARTED_CLIENTS && !traffic.isIdle(nowMs)) break
      departed.delete(key)
    }
  }

  identityOf(peer: Peer): ClientIdentity | undefined {
    return this.#byPeer.get(peer)?.identity
  }

  trafficOf(peer: Peer): Traffic | null {
    return this.#byPeer.get(peer)?.traffic ?? null
  }

  /**
   * The frame need not decode. The client ids of later requests must not be listed: after its ApiVersions request, a
   * core sends its node's secret key as the client id (peers/remote-channel.ts).
   */
  onFirstRequest(peer: Peer, frame: Uint8Array): void {
    const client = this.#byPeer.get(peer)
    if (client === undefined) return
    client.hasSentRequest = true
    client.set('clientId', clientIdOf(frame))
    if (!SECURITY_PROTOCOLS[peer.securityProtocol].usesSasl) client.set('user', peer.certificatePrincipal ?? ANONYMOUS)
  }

  onSoftware(peer: Peer, software: { clientSoftwareName: string; clientSoftwareVersion: string }): void {
    const client = this.#byPeer.get(peer)
    client?.set('softwareName', software.clientSoftwareName)
    client?.set('softwareVersion', software.clientSoftwareVersion)
  }

  /** The name in a failed login is unverified, so it is part of the reason and never the client's user. */
  onLogin({ peer, principal, user, isKnownUser, reason }: LoginOutcome): void {
    const client = this.#byPeer.get(peer)
    if (client === undefined) return
    if (principal !== null) {
      client.set('user', principal)
      return
    }
    this.#addToHistory(client, { kind: 'login', reason: `${reason}${user === null ? '' : ` (as ${user})`}` })
    // A name that no account has may be a password in the wrong field.
    const subject = isKnownUser ? ({ type: 'other', name: `as ${user}` } as const) : undefined
    this.#addToStreak(client, { of: 'connection', reason: `a login has failed: ${reason}`, subject })
  }

  onOldVersion(peer: Peer, api: string, version: number): void {
    const client = this.#byPeer.get(peer)
    if (client === undefined) return
    this.#historyOf(client).addOldVersion(client, api, version, this.#clock.now())
    const counts = this.oldVersionCounts
    const own = `${api} ${version} ${labelOf(client.identity.softwareName)} ${labelOf(client.identity.softwareVersion)}`
    const series = counts.size < MAX_SOFTWARE_SERIES || counts.has(own) ? own : `${api} ${version} other other`
    counts.set(series, (counts.get(series) ?? 0) + 1)
  }

  onRefusal(peer: Peer, refusal: ClientRefusal): void {
    const client = this.#byPeer.get(peer)
    if (client !== undefined) this.#addRefusal(client, refusal)
  }

  /** `listed` is the error for the client's history, if the response has one of those. */
  onErrors(peer: Peer, listed: ClientRefusal | null, refusalsOf: (isFromNode: boolean) => Iterable<Refusal>): void {
    const client = this.#byPeer.get(peer)
    if (client === undefined) return
    if (listed !== null) this.#addToHistory(client, listed)
    for (const refusal of refusalsOf(claimsToBeBroker(client.identity))) this.#addToStreak(client, refusal)
  }

  onRefusedConnection(address: string, listener: string, limit: string): void {
    const reason = `a connection was refused at the limit: ${limit}`
    this.#addRefusal(new Client(address, listener), { kind: 'limit', reason })
  }

  #addRefusal(client: Client, refusal: ClientRefusal): void {
    const { kind, reason, resource } = refusal
    const subject =
      resource?.type === 'topic' || resource?.type === 'group' ? { ...resource, type: resource.type } : undefined
    this.#addToHistory(client, refusal)
    this.#addToStreak(client, { of: kind === 'denied' ? 'request' : 'connection', reason, subject })
  }

  #addToStreak({ identity }: Client, refusal: Refusal): void {
    this.streaks.add(identity, claimsToBeBroker(identity) ? { ...refusal, of: 'node' } : refusal)
  }

  #addToHistory(client: Client, refusal: ClientRefusal): void {
    this.refusalCounts.set(refusal.kind, this.refusalCounts.get(refusal.kind)! + 1)
    this.#historyOf(client).addRefusal(client, refusal, this.#clock.now())
  }

  #historyOf(client: Client): ClientHistory {
    return client.isLoggedIn ? this.ofUsers : this.ofStrangers
  }
}

const labelOf = (text: string | null): string => (text === null ? 'unknown' : LABEL.test(text) ? text : 'other')

export function clientIdOf(frame: Uint8Array): string | null {
  if (frame.length < CLIENT_ID_POSITION) return null
  const bytes = Buffer.from(frame.buffer, frame.byteOffset, frame.length)
  const end = CLIENT_ID_POSITION + bytes.readInt16BE(CLIENT_ID_POSITION - 2)
  return end < CLIENT_ID_POSITION || end > frame.length ? null : bytes.toString('utf8', CLIENT_ID_POSITION, end)
}
