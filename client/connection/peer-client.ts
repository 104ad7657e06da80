// The request client for one other node: connects on demand, negotiates API versions, bounds each request in time and
// backs off after a failed connection attempt. It never retries; only the caller knows whether a request is idempotent.
//
// Each request in flight has a connection to itself, and the limit on them is per API. Requests of one API therefore
// never wait behind another's, which could deadlock: AddPartitionsToTxn waits for markers that WriteTxnMarkers brings.

import type { Host } from '../../host/host.ts'
import type { SlabPool } from '../../host/memory/slab.ts'
import { type Address, type Connection, NetworkError } from '../../host/network.ts'
import { type Api, type ApiName, apis, type RequestInputOf, type ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { type ClientId, PeerConnection, type Received, type ResponseAllowance } from './connection.ts'
import { PeerError } from './peer-error.ts'
import type { PeerSecurity } from './peer-security.ts'
import { logIn, type SaslClient, SaslClientError } from './sasl-login.ts'

/** Kafka's default request.timeout.ms. */
export const DEFAULT_TIMEOUT_MS = 30_000
const MAX_IN_FLIGHT_PER_API = 16
const MAX_QUEUED_PER_API = 100_000
const FIRST_BACKOFF_MS = 10
/** Short, because a restarted node is back within a fraction of a second. */
const MAX_BACKOFF_MS = 200
/** After this part of a SASL session's lifetime, a new connection takes the place of its own. */
const SESSION_USE = 0.8
/** Every Kafka since 2.4 serves this version of ApiVersions. An older one is asked again in version 0. */
const API_VERSIONS_VERSION = 3
export const SOFTWARE = { clientSoftwareName: 'milena', clientSoftwareVersion: '1' }

export type PeerHost = Pick<Host, 'network' | 'clock' | 'timers' | 'slabs'>

export interface SendOptions {
  /** For the whole request: queueing, connecting and the response. */
  readonly timeoutMs?: number
  /** The highest version that both nodes have is used, within these bounds. */
  readonly minVersion?: number
  readonly maxVersion?: number
  /** Requests of one lane share the limit on requests in flight. The default is the API's name. */
  readonly lane?: string
  readonly allowance?: ResponseAllowance
}

/** The requests of one API. */
interface Lane {
  inFlight: number
  /** In the order of arrival. */
  readonly queued: Set<Attempt>
}

/** One request, from `send` until it is settled. */
interface Attempt {
  /** Set once it has timed out or the client was closed. */
  error: PeerError | null
  connection: PeerConnection | null
  readonly run: () => void
  readonly fail: (error: PeerError) => void
}

export class PeerClient {
  readonly address: Address
  readonly #host: PeerHost
  readonly #clientId: ClientId
  readonly #security: PeerSecurity
  readonly #lanes = new Map<string, Lane>()
  readonly #attempts = new Set<Attempt>()
  #idle: PeerConnection[] = []
  /** After a failed connection attempt, requests that need a new connection fail at once until then. */
  #backoff: { readonly untilMs: number; readonly delayMs: number; readonly error: PeerError } | null = null
  /** As of the latest connection. */
  #versions: PeerConnection['versions'] | null = null
  #isClosed = false

  constructor(host: PeerHost, address: Address, clientId: ClientId, security: PeerSecurity = {}) {
    this.#host = host
    this.#security = security
    this.address = address
    this.#clientId = clientId
  }

  /** False until a connection has been made. */
  serves(name: ApiName): boolean {
    return this.#versions?.has(apis[name].key) === true
  }

  /** Undefined unless the peer `serves` the API. */
  maxVersionOf({ key }: Api): number | undefined {
    return this.#versions?.get(key)?.maxVersion
  }

  /** Rejects with PeerError. */
  async send<Name extends ApiName>(
    name: Name,
    request: RequestInputOf<Name>,
    options: SendOptions = {},
  ): Promise<ResponseOf<Name>> {
    return (await this.#send(name, options, (attempt) => this.#exchange(attempt, name, request, options, null)))
      .response
  }

  /** As `send`, for responses that carry record batches: the caller releases the frame (host/memory/slab.ts). */
  sendPooled<Name extends ApiName>(
    name: Name,
    request: RequestInputOf<Name>,
    options: SendOptions = {},
  ): Promise<Received<Name>> {
    return this.#send(name, options, (attempt) => this.#exchange(attempt, name, request, options, this.#host.slabs))
  }

  /**
   * For a request after whose response the connection carries another protocol, unless `check` throws. The caller owns
   * the connection, and has to start it at once.
   */
  upgrade<Name extends ApiName>(
    name: Name,
    request: RequestInputOf<Name>,
    check: (response: ResponseOf<Name>) => void,
    options: SendOptions = {},
  ): Promise<Connection> {
    return this.#send(name, options, async (attempt) => {
      const connection = this.#takeIdle() ?? (await this.#connect(attempt))
      attempt.connection = connection
      try {
        check((await connection.request(name, this.#version(connection, apis[name], options), request)).response)
        return connection.release()
      } finally {
        this.#putBack(attempt, connection)
      }
    })
  }

  /** Connects unless a connection is idle, so that `serves` is up to date. Rejects with PeerError. */
  connect(timeoutMs: number): Promise<void> {
    return this.#send('ApiVersions', { timeoutMs }, async (attempt) =>
      this.#putBack(attempt, this.#takeIdle() ?? (await this.#connect(attempt))),
    )
  }

  /** Fails every request that is queued or in flight; later ones connect again. */
  abort(message: string, reason: 'closed' | 'timeout' = 'closed'): void {
    for (const attempt of [...this.#attempts].reverse()) attempt.fail(this.#error(reason, message))
  }

  close(): void {
    this.#isClosed = true
    this.abort('the client was closed')
    for (const connection of [...this.#idle]) connection.close(this.#error('closed', 'the client was closed'))
  }

  #send<Result>(name: ApiName, options: SendOptions, exchange: (attempt: Attempt) => Promise<Result>): Promise<Result> {
    if (this.#isClosed) return Promise.reject(this.#error('unreachable', 'the client was closed'))
    const lane = this.#lanes.get(options.lane ?? name) ?? { inFlight: 0, queued: new Set() }
    this.#lanes.set(options.lane ?? name, lane)
    if (lane.queued.size >= MAX_QUEUED_PER_API) {
      return Promise.reject(this.#error('overloaded', `${MAX_QUEUED_PER_API} ${name} requests are queued`))
    }
    return new Promise((resolve, reject) => {
      const { timeoutMs = DEFAULT_TIMEOUT_MS } = options
      const settle = (): void => {
        if (!this.#attempts.delete(attempt)) return
        timer.cancel()
        if (lane.queued.delete(attempt)) return
        lane.inFlight--
        const [next] = lane.queued
        if (next !== undefined) start(lane, next)
      }
      const attempt: Attempt = {
        error: null,
        connection: null,
        run: () => void exchange(attempt).finally(settle).then(resolve, reject),
        fail: (error) => {
          attempt.error = error
          attempt.connection?.close(error)
          settle()
          reject(error)
        },
      }
      const timer = this.#host.timers.after(timeoutMs, () => {
        attempt.fail(this.#error('timeout', `no response to ${name} within ${Math.round(timeoutMs)} ms`))
      })
      this.#attempts.add(attempt)
      if (lane.inFlight < MAX_IN_FLIGHT_PER_API) start(lane, attempt)
      else lane.queued.add(attempt)
    })
  }

  async #exchange<Name extends ApiName>(
    attempt: Attempt,
    name: Name,
    request: RequestInputOf<Name>,
    options: SendOptions,
    slabs: SlabPool | null,
  ): Promise<Received<Name>> {
    const connection = this.#takeIdle() ?? (await this.#connect(attempt))
    attempt.connection = connection
    try {
      const version = this.#version(connection, apis[name], options)
      return await connection.request(name, version, request, slabs, options.allowance)
    } finally {
      this.#putBack(attempt, connection)
    }
  }

  #putBack(attempt: Attempt, connection: PeerConnection): void {
    attempt.connection = null
    if (connection.isOpen) this.#idle.push(connection)
  }

  #takeIdle(): PeerConnection | undefined {
    for (;;) {
      const connection = this.#idle.pop()
      if (connection === undefined || this.#host.clock.monotonic() < connection.retiresAtMs) return connection
      connection.close(this.#error('closed', 'the SASL session is about to expire'))
    }
  }

  async #connect(attempt: Attempt): Promise<PeerConnection> {
    const connection = new PeerConnection(await this.#openSocket(), this.#clientId, (closed) => {
      this.#idle = this.#idle.filter((other) => other !== closed)
    })
    if (attempt.error !== null) throw connection.close(attempt.error)
    attempt.connection = connection
    const ask = async (version: number) => (await connection.request('ApiVersions', version, SOFTWARE)).response
    let response = await ask(API_VERSIONS_VERSION)
    if (response.errorCode === ErrorCode.UNSUPPORTED_VERSION) response = await ask(0)
    if (response.errorCode !== ErrorCode.NONE) {
      throw connection.close(this.#error('unsupported', `ApiVersions failed with ${errorName(response.errorCode)}`))
    }
    for (const range of response.apiKeys) connection.versions.set(range.apiKey, range)
    this.#versions = connection.versions
    if (this.#security.sasl !== undefined) await this.#logIn(connection, this.#security.sasl)
    return connection
  }

  async #logIn(connection: PeerConnection, sasl: SaslClient): Promise<void> {
    const { clock } = this.#host
    const startMs = clock.monotonic()
    try {
      connection.retiresAtMs = startMs + SESSION_USE * (await logIn(connection, sasl))
    } catch (error) {
      if (!(error instanceof SaslClientError)) throw error
      const failure = this.#error('unreachable', `the SASL login failed: ${error.message}`, { cause: error })
      this.#backoff = { untilMs: clock.monotonic() + MAX_BACKOFF_MS, delayMs: MAX_BACKOFF_MS, error: failure }
      connection.close(failure)
      throw failure
    }
  }

  async #openSocket(): Promise<Connection> {
    const { clock, network } = this.#host
    const backoff = this.#backoff
    if (backoff !== null && clock.monotonic() < backoff.untilMs) {
      throw new PeerError('unreachable', backoff.error.message, { cause: backoff.error.cause })
    }
    try {
      const socket = await network.connect(this.address, this.#security.tls?.())
      this.#backoff = null
      return socket
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      const delayMs = backoff === null ? FIRST_BACKOFF_MS : Math.min(MAX_BACKOFF_MS, backoff.delayMs * 2)
      const reason = error.code === 'ECONNREFUSED' ? 'refused' : 'unreachable'
      const failure = this.#error(reason, error.message, { cause: error })
      this.#backoff = { untilMs: clock.monotonic() + delayMs, delayMs, error: failure }
      throw failure
    }
  }

  #version({ versions }: PeerConnection, api: Api, { minVersion = 0, maxVersion = api.maxVersion }: SendOptions) {
    // No broker lists this API. A Kafka closes the connection when it gets it.
    if (api.key === apis.MilenaCall.key) return api.maxVersion
    const theirs = versions.get(api.key)
    const ours = api.latestVersionUnstable ? api.maxVersion - 1 : api.maxVersion
    const version = Math.min(ours, maxVersion, theirs?.maxVersion ?? -1)
    if (theirs !== undefined && version >= Math.max(api.minVersion, minVersion, theirs.minVersion)) return version
    const served = theirs === undefined ? 'none' : `${theirs.minVersion} to ${theirs.maxVersion}`
    throw this.#error('unsupported', `no common version of ${api.name} (the peer serves ${served})`)
  }

  #error(reason: PeerError['reason'], message: string, options?: ErrorOptions): PeerError {
    return new PeerError(reason, `${this.address.host}:${this.address.port}: ${message}`, options)
  }
}

function start(lane: Lane, attempt: Attempt): void {
  lane.queued.delete(attempt)
  lane.inFlight++
  attempt.run()
}
