// The SASL state of one connection (KIP-43, KIP-152, KIP-368). It sees each frame before dispatch decodes it, and
// decodes only SaslHandshake and SaslAuthenticate. Source: SaslServerAuthenticator.
//
//                 ApiVersions
//                   ┌─────┐   SaslHandshake             last token
//                   └► handshake ────────► authenticate ──────────► complete ◄─┐ any request
//                          │                 │      ▲ SaslHandshake    │  └────┘
//                          │                 │      └──────────────────┤
//                          └───► failed ◄────┴─────────────────────────┘ a request after the session has expired
//
// After SaslHandshake v0 the tokens are bare frames; after v1 they travel in SaslAuthenticate. A failed login gets its
// error after connection.failed.authentication.delay.ms, and its connection is then closed.
//
// A connection whose credential is withdrawn is closed at once, unless its last request was a change of credentials.
// It may then have changed its own, and is left time for the response and for the user's other mechanism.
// That request must be recent, or a deleted administrator could use an idle connection to create itself again.

import type { Chunk } from '../../../host/file-part.ts'
import type { Host, Timer } from '../../../host/host.ts'
import type { Groups } from '../../../protocol/acl.ts'
import { apiByKey, apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MalformedRequest } from '../../../protocol/errors.ts'
import type { RequestHeader } from '../../../protocol/messages/headers.ts'
import type { Peer, ResponseSlot } from '../../network/dispatcher.ts'
import type { ListenerLogins } from '../logins.ts'
import { decodeHandshake, decodeToken, handshakeResponse, refusalResponse, tokenResponse } from './frames.ts'
import type { Identity, Refusal, ServerExchange, ServerMechanism, Step } from './mechanism.ts'
import type { OpenSession, OpenSessions } from './open-sessions.ts'

/** A client repeats ApiVersions only to fall back to an older version. */
const MAX_API_VERSIONS_REQUESTS = 4
/** As in Kafka: a client cannot keep the broker busy with logins on one connection. */
const MIN_REAUTHENTICATION_INTERVAL_MS = 1000
/** The name that a refused client gave is cut to this length in reports. */
const MAX_REPORTED_LENGTH = 256
/** How long a change of the connection's own credential may take, and how long it may then go on with others. */
const OWN_CHANGE_MS = 3000
const WITHDRAWN = 'the credential has been removed or replaced'

export interface SaslListener {
  readonly host: Host
  readonly logins: ListenerLogins
  readonly sessions: OpenSessions
  readonly mechanisms: readonly ServerMechanism[]
  readonly failureDelayMs: number
}

/** The part of a connection's session that a login sets. */
export interface Authenticated {
  principal: string
  groups: Groups
  isTokenAuthenticated: boolean
}

/** The name that a refused client gave. */
type Claim = Pick<Refusal, 'user' | 'isKnownUser'>

/** A token of the client, and the way to respond to it. */
interface ClientToken {
  readonly token: string
  /** null for a bare token. */
  readonly header: RequestHeader | null
  readonly slot: ResponseSlot
}

type State =
  | { readonly name: 'handshake' | 'complete' | 'withdrawn' | 'failed' }
  /** A mechanism or the failure delay is running. Only a misbehaving client's frame can arrive meanwhile. */
  | { readonly name: 'busy' }
  | { readonly name: 'authenticate'; readonly exchange: ServerExchange; readonly hasHeaders: boolean }

export class Authenticator implements OpenSession {
  readonly #listener: SaslListener
  readonly #peer: Peer
  readonly #session: Authenticated
  #state: State = { name: 'handshake' }
  #mechanism: ServerMechanism | null = null
  #apiVersionsCount = 0
  /** The connection has logged in once; every later login is a re-authentication. */
  #hasLoggedIn = false
  #isFailureRecorded = false
  #isClosed = false
  #isWithdrawn: Identity['isWithdrawn']
  #connection: ResponseSlot['connection']
  /** Monotonic; null if the last request was not a change of credentials. */
  #changedAtMs: number | null = null
  #closing: Timer | null = null
  /** Both monotonic. */
  #expiresAtMs = Number.POSITIVE_INFINITY
  #reauthenticatedAtMs = Number.NEGATIVE_INFINITY

  constructor(listener: SaslListener, peer: Peer, session: Authenticated) {
    this.#listener = listener
    this.#peer = peer
    this.#session = session
  }

  /** For a connection that sends no further requests: its session has neither expired nor lost its credential. */
  get isLoggedIn(): boolean {
    const isExpired = this.#listener.host.clock.monotonic() >= this.#expiresAtMs
    return this.#state.name === 'complete' && !isExpired && !this.#isWithdrawn?.()
  }

  /** How much of a wait that begins now lies within the session. */
  withinSession(waitMs: number): number {
    if (this.#expiresAtMs === Number.POSITIVE_INFINITY) return waitMs
    return Math.min(waitMs, Math.floor(this.#expiresAtMs - this.#listener.host.clock.monotonic()))
  }

  /** True if the request may be dispatched. Otherwise the authenticator has taken the frame and replies to the slot. */
  admits(frame: Uint8Array, slot: ResponseSlot): boolean {
    const state = this.#state
    const apiKey = frame.length < 2 ? -1 : (frame[0]! << 8) | frame[1]!
    this.#changedAtMs = apiKey === apis.AlterUserScramCredentials.key ? this.#listener.host.clock.monotonic() : null
    if (state.name === 'complete' && this.#expiresAtMs === Number.POSITIVE_INFINITY) return true
    try {
      if (state.name === 'complete') return this.#whenComplete(apiKey, frame, slot)
      if (state.name === 'withdrawn') return this.#whenWithdrawn(apiKey, slot)
      if (state.name === 'handshake') return this.#beforeHandshake(apiKey, frame, slot)
      if (state.name === 'authenticate') this.#onToken(state, apiKey, frame, slot)
      else slot.reply({ close: 'a request was sent before the response to a SASL token' })
    } catch (error) {
      if (!(error instanceof MalformedRequest)) throw error
      this.#fail(slot, null, `malformed SASL request: ${error.message}`)
    }
    return false
  }

  endIfWithdrawn(): void {
    // During a re-authentication no request is served, and the new credential decides.
    if (this.#state.name !== 'complete' || !this.#isWithdrawn?.()) return
    this.#state = { name: 'withdrawn' }
    const close = () => this.#connection?.close(WITHDRAWN)
    const { clock, timers } = this.#listener.host
    if (this.#changedAtMs === null || clock.monotonic() - this.#changedAtMs > OWN_CHANGE_MS) close()
    else this.#closing = timers.after(OWN_CHANGE_MS, close)
  }

  onClose(): void {
    this.#isClosed = true
    this.#closing?.cancel()
    this.#listener.sessions.delete(this)
  }

  #whenWithdrawn(apiKey: number, slot: ResponseSlot): boolean {
    if (apiKey === apis.AlterUserScramCredentials.key || apiKey === apis.DescribeUserScramCredentials.key) return true
    slot.reply({ close: WITHDRAWN })
    return false
  }

  #beforeHandshake(apiKey: number, frame: Uint8Array, slot: ResponseSlot): boolean {
    if (apiKey === apis.ApiVersions.key && ++this.#apiVersionsCount <= MAX_API_VERSIONS_REQUESTS) return true
    if (apiKey === apis.SaslHandshake.key) this.#onHandshake(frame, slot)
    else this.#fail(slot, null, `${describe(apiKey)} before the SASL handshake; check the client's security.protocol`)
    return false
  }

  #whenComplete(apiKey: number, frame: Uint8Array, slot: ResponseSlot): boolean {
    const { host, logins } = this.#listener
    const nowMs = host.clock.monotonic()
    if (apiKey === apis.SaslHandshake.key && nowMs - this.#reauthenticatedAtMs >= MIN_REAUTHENTICATION_INTERVAL_MS) {
      this.#reauthenticatedAtMs = nowMs
      this.#onHandshake(frame, slot)
      return false
    }
    if (nowMs < this.#expiresAtMs) return true
    this.#state = { name: 'failed' }
    logins.countsOf(this.#peer.listener).expiredConnections++
    slot.reply({ close: 'the SASL session has expired, and the client has not re-authenticated' })
    return false
  }

  #onHandshake(frame: Uint8Array, slot: ResponseSlot): void {
    const { header, mechanism: wanted } = decodeHandshake(frame)
    const { mechanisms } = this.#listener
    const names = mechanisms.map(({ name }) => name)
    const response = (errorCode: number) => handshakeResponse(header, errorCode, names)
    const mechanism = mechanisms.find(({ name }) => name === wanted)
    if (mechanism === undefined) {
      const reason = `Unsupported SASL mechanism ${wanted.slice(0, MAX_REPORTED_LENGTH)}`
      this.#fail(slot, response(ErrorCode.UNSUPPORTED_SASL_MECHANISM), reason)
      return
    }
    this.#mechanism ??= mechanism
    const exchange = mechanism === this.#mechanism ? mechanism.begin() : otherMechanism(wanted, this.#mechanism.name)
    this.#state = { name: 'authenticate', exchange, hasHeaders: header.requestApiVersion > 0 }
    slot.setAuthenticated(false)
    slot.reply(response(ErrorCode.NONE))
  }

  #onToken(state: State & { name: 'authenticate' }, apiKey: number, frame: Uint8Array, slot: ResponseSlot): void {
    if (state.hasHeaders && apiKey !== apis.SaslAuthenticate.key) {
      const header = apiKey === apis.SaslHandshake.key ? decodeHandshake(frame).header : null
      const response = header && handshakeResponse(header, ErrorCode.ILLEGAL_SASL_STATE, [])
      this.#fail(slot, response, `${describe(apiKey)} during SASL authentication`)
      return
    }
    const received = { ...decodeToken(frame, state.hasHeaders), slot }
    this.#state = { name: 'busy' }
    const evaluate = async () => this.#onStep(state, received, await state.exchange(received.token))
    evaluate().catch((error: unknown) => {
      const stack = error instanceof Error ? error.stack : String(error)
      this.#listener.host.logger.error('a SASL mechanism failed; its connection is closed', { error: stack })
      this.#fail(slot, null, 'internal error')
    })
  }

  #onStep(state: State & { name: 'authenticate' }, received: ClientToken, step: Step): void {
    if (step.kind === 'accepted') this.#accept(received, step.token, step.identity)
    else if (step.kind === 'challenge') this.#challenge(state, received, step.token)
    else if (step.challenge === undefined) this.#refuse(received, step)
    else {
      const { challenge, ...refusal } = step
      // Recorded at once, because many clients disconnect instead of acknowledging.
      this.#recordFailure(refusal.reason, refusal)
      this.#afterFailureDelay(() => this.#challenge({ ...state, exchange: () => refusal }, received, challenge))
    }
  }

  #challenge(next: State, received: ClientToken, token: string): void {
    this.#state = next
    received.slot.reply(tokenResponse(received.header, token, 0))
  }

  #accept(
    received: ClientToken,
    token: string,
    { principal, groups, isTokenAuthenticated, expiresAtMs, isWithdrawn }: Identity,
  ): void {
    const { host, logins, sessions } = this.#listener
    const { name: mechanism, maxSessionMs } = this.#mechanism!
    const isReauthentication = this.#hasLoggedIn
    if (isReauthentication && principal !== this.#session.principal) {
      const [before, after] = [this.#session.principal, principal].map((one) => one.replace(':', '.'))
      const message = `Cannot change principals during re-authentication from ${before}: ${after}`
      this.#refuse(received, { kind: 'refused', reason: message, message })
      return
    }
    const credentialMs = (expiresAtMs ?? Number.POSITIVE_INFINITY) - host.clock.now()
    // A lifetime of 0 would tell the client that the session never expires.
    if (credentialMs < 1) {
      this.#refuse(received, { kind: 'refused', reason: 'the credential has expired' })
      return
    }
    // The credential was looked up before the password was hashed.
    if (isWithdrawn?.()) {
      this.#refuse(received, { kind: 'refused', reason: WITHDRAWN })
      return
    }
    this.#isWithdrawn = isWithdrawn
    this.#connection = received.slot.connection
    if (isWithdrawn !== undefined && !this.#isClosed) sessions.add(this)
    const lifetimeMs = Math.min(credentialMs, maxSessionMs > 0 ? maxSessionMs : Number.POSITIVE_INFINITY)
    const response = tokenResponse(received.header, token, lifetimeMs)
    this.#expiresAtMs = host.clock.monotonic() + lifetimeMs
    this.#session.principal = principal
    this.#session.groups = groups
    this.#session.isTokenAuthenticated = isTokenAuthenticated ?? false
    this.#hasLoggedIn = true
    const peer = this.#peer
    if (!isReauthentication && (received.header?.requestApiVersion ?? 0) === 0) {
      logins.countsOf(peer.listener).successfulWithoutReauthentication++
    }
    logins.record({ isAccepted: true, peer, mechanism, principal, user: null, reason: null, isReauthentication })
    this.#state = { name: 'complete' }
    received.slot.setAuthenticated(true)
    received.slot.reply(response)
  }

  /** A bare token has no way to carry an error, so its connection is only closed. */
  #refuse({ header, slot }: ClientToken, { reason, message, ...claim }: Refusal): void {
    const during = this.#hasLoggedIn ? 're-authentication' : 'authentication'
    const errorMessage =
      message ??
      `Authentication failed during ${during} due to invalid credentials with SASL mechanism ${this.#mechanism?.name}`
    this.#fail(slot, header && refusalResponse(header, errorMessage), reason, claim)
  }

  #fail(slot: ResponseSlot, response: Chunk[] | null, reason: string, claim: Claim = {}): void {
    this.#state = { name: 'failed' }
    this.#recordFailure(reason, claim)
    this.#afterFailureDelay(() => slot.reply(response === null ? { close: null } : { close: null, response }))
  }

  #afterFailureDelay(run: () => void): void {
    const { host, failureDelayMs } = this.#listener
    host.timers.after(failureDelayMs, run)
  }

  #recordFailure(reason: string, { user, isKnownUser = false }: Claim): void {
    if (this.#isFailureRecorded) return
    this.#isFailureRecorded = true
    this.#listener.logins.record({
      isAccepted: false,
      peer: this.#peer,
      mechanism: this.#mechanism?.name ?? null,
      principal: null,
      user: user?.slice(0, MAX_REPORTED_LENGTH) ?? null,
      isKnownUser,
      reason,
      isReauthentication: this.#hasLoggedIn,
    })
  }
}

/** Kafka accepts the handshake, and refuses the first token. */
function otherMechanism(wanted: string, previous: string): ServerExchange {
  const requested = `SASL mechanism '${wanted}' requested by client`
  const message = `${requested} is not supported for re-authentication of mechanism '${previous}'`
  return () => ({ kind: 'refused', reason: message, message })
}

const describe = (apiKey: number): string => {
  const name = apiByKey(apiKey)?.name
  return name === undefined ? 'bytes that are no Kafka request' : `unexpected ${name} request`
}
