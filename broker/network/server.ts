// Listeners and their connections: accepts within the limits (max.connections, max.connections.per.ip), closes the idle
// ones (connections.max.idle.ms), and closes all of them at the end.

import type { Clock, FileDescriptors, Logger, Timer, Timers } from '../../host/host.ts'
import { RateLimitedLog } from '../../host/logging/rate-limited-log.ts'
import type { SlabPool } from '../../host/memory/slab.ts'
import type { Address, Connection, Listener, Network, NetworkError } from '../../host/network.ts'
import { within } from '../../host/scheduling/sleep.ts'
import { HANDSHAKE_FAILED, type TlsServerOptions } from '../../host/tls.ts'
import type { ClientList } from './clients/client-list.ts'
import { ClientConnection, type ConnectionOptions } from './connection.ts'
import type { Peer, RequestDispatcher } from './dispatcher.ts'
import { LargeRequests } from './large-requests.ts'
import type { MemoryBudget } from './memory-budget.ts'
import { PendingLogins } from './pending-logins.ts'
import { SECURITY_PROTOCOLS, type SecurityProtocol } from './security-protocol.ts'
import { FlushQueue } from './slot.ts'
import { SpareConnections } from './spare-connections.ts'

/** A peer that stops in the middle of a frame is disconnected after this time, because the frame occupies memory. */
const STALLED_FRAME_MS = 30_000
/** Replaces STALLED_FRAME_MS while partial frames hold all request memory, so that no producer is read from. */
const STALLED_FRAME_UNDER_PRESSURE_MS = 2_000
/** A peer that receives none of its responses is disconnected after this time while response memory is exhausted. */
const STALLED_RESPONSE_MS = 30_000
/** Replaces STALLED_RESPONSE_MS while the overdraft is used up too, or too many slabs are pinned. */
const STALLED_RESPONSE_UNDER_PRESSURE_MS = 10_000
/** Under that pressure a slow receiver is disconnected too. By then its client has timed out (request.timeout.ms). */
const SLOW_RESPONSE_UNDER_PRESSURE_MS = 30_000
/** Unsent responses pin slabs that the tail cache has evicted. They may pin as much as that cache holds. */
const MAX_PINNED_SIZE = 64 * 1024 * 1024
/** How late a stalled frame or an idle connection may be noticed. */
const SWEEP_MS = 1_000
/** How long a shutdown waits for responses. Long polls respond at once, and a rebalance would never end. */
const STOP_MS = 1_000
/** Replaces STOP_MS for a producer, which would resend a batch that is written but not acknowledged. */
const PRODUCER_STOP_MS = 5_000

/** Read at each use, because most of these can change while the broker runs. */
export interface ServerLimits {
  readonly maxFrameSize: number
  readonly maxConnections: number
  /** The connection limit of one listener. */
  maxConnectionsOf(listener: string): number
  /**
   * The inter-broker listener, if clients have another. As in Kafka, the broker-wide limits on the number and the rate
   * of connections do not refuse it, so that clients cannot cut the broker off from its cluster.
   */
  readonly protectedListener: string | null
  readonly maxConnectionsPerIp: number
  /** Host → its own limit, instead of maxConnectionsPerIp (max.connections.per.ip.overrides). */
  readonly maxConnectionsPerIpOverrides: ReadonlyMap<string, number>
  /** -1: never. */
  readonly maxIdleMs: number
}

/** Limits the rate of new connections. */
export interface ConnectionAdmission {
  /** Called once per connection that is within the limits. After `waitMs` the connection is closed or served. */
  admit(host: string, listener: string, isProtected: boolean): { readonly waitMs: number; readonly isRefused: boolean }
}

export interface ServerOptions {
  readonly network: Network
  readonly clock: Clock
  readonly timers: Timers
  readonly slabs: SlabPool
  readonly logger: Logger
  readonly descriptors?: FileDescriptors | undefined
  /** The controller's listener may use the descriptors that clients have to leave. */
  readonly isController?: boolean
  /** The memory budgets of requests and of unsent responses. */
  readonly requests: MemoryBudget
  readonly responses: MemoryBudget
  readonly limits: ServerLimits
  readonly admission: ConnectionAdmission
  readonly clientList: ClientList
}

export interface TlsSecurity {
  /** Read for each handshake. A connection counts against all limits from before its handshake. */
  readonly options: () => TlsServerOptions
  /** Sets the peer's principal. False: the connection is closed. */
  onHandshake(peer: Peer, certificate: Uint8Array | null): boolean
  onHandshakeFailure(peer: Peer, reason: string): void
}

export interface ListenerSecurity {
  readonly protocol: SecurityProtocol
  readonly tls?: TlsSecurity | undefined
  /** On a SASL listener: the largest frame before the login, in bytes. */
  readonly maxLoginFrameSize?: number | undefined
}

const PLAINTEXT: ListenerSecurity = { protocol: 'PLAINTEXT' }

interface AcceptedSocket {
  readonly connection: Connection
  readonly listener: string
  readonly security: ListenerSecurity
}

/** The most connections that may wait, either for the broker to start or for a quota. */
const MAX_DELAYED = 10_000
/** Closing a connection with fewer bytes of blocked requests frees too little, unless there are many connections. */
const MIN_BLOCKED_SIZE = 1024 * 1024

/** The one reason to close a connection that is routine, and so is logged without a warning. */
const IDLE = 'no request within connections.max.idle.ms'

const OPEN_FILES = 'open files (ulimit -n)'
const ALL_CONNECTIONS = 'max.connections'
const PER_ADDRESS = 'max.connections.per.ip'

let lastConnectionId = 0

export class Server {
  /** When a connection was last refused at max.connections, on the monotonic clock. */
  fullAtMs = Number.NEGATIVE_INFINITY
  readonly #options: ServerOptions
  /** For connections that the broker refuses or closes. */
  readonly #log: RateLimitedLog
  readonly #connections = new Set<ClientConnection>()
  readonly #pendingLogins: PendingLogins
  readonly #countByHost = new Map<string, number>()
  readonly #countByListener = new Map<string, number>()
  /** By listener. */
  readonly #tls = new Map<string, TlsSecurity | undefined>()
  readonly #listening: Listener[] = []
  #sweep: Timer | null = null
  #isClosing = false
  /** null before there is a dispatcher. */
  #connectionOptions: ConnectionOptions | null = null
  #spareOptions: ConnectionOptions | null = null
  readonly #spares: SpareConnections
  /** Connections accepted before there is a dispatcher. */
  readonly #early: AcceptedSocket[] = []
  /** Connections delayed by the connection rate quota. */
  readonly #delayed = new Map<AcceptedSocket, Timer>()
  #onEmpty: (() => void) | null = null

  constructor(options: ServerOptions) {
    this.#options = options
    this.#log = new RateLimitedLog(options.logger, options.timers)
    this.#spares = new SpareConnections(options.timers)
    this.#pendingLogins = new PendingLogins(() => options.clock.monotonic())
  }

  /**
   * Resolves to the bound address, with the actual port if 0 was given. Connections are accepted at once but read only
   * after `serve`, so that the broker can register its port before it responds. Call once per listener.
   */
  async listen(listener: string, address: Address, security = PLAINTEXT): Promise<Address> {
    this.#countByListener.set(listener, 0)
    this.#tls.set(listener, security.tls)
    if (SECURITY_PROTOCOLS[security.protocol].usesTls && security.tls === undefined) {
      throw new Error(`assertion: the ${security.protocol} listener ${listener} has no TLS options`)
    }
    const accept = (connection: Connection) => this.#accept({ connection, listener, security })
    const listening = await this.#options.network.listen(address, accept, security.tls?.options)
    this.#listening.push(listening)
    return listening.address
  }

  serve(dispatcher: RequestDispatcher): void {
    const { requests, responses, slabs, limits, clock, timers } = this.#options
    this.#connectionOptions = {
      dispatcher,
      requests,
      responses,
      slabs,
      scheduler: timers.scheduler,
      flushes: new FlushQueue(),
      largeRequests: new LargeRequests(requests, responses, timers),
      get maxFrameSize() {
        return limits.maxFrameSize
      },
      now: () => clock.monotonic(),
      after: (delayMs, run) => timers.after(delayMs, run),
      onClose: (closed, reason, error) => this.#onClose(closed, reason, error),
    }
    this.#spareOptions = {
      ...this.#connectionOptions,
      dispatcher: this.#spares.guard(dispatcher),
      onClose: (closed) => this.#spares.onClose(closed),
    }
    this.#scheduleSweep()
    for (const accepted of this.#early.splice(0)) this.#accept(accepted)
  }

  /** Connections by listener. */
  get connectionCounts(): ReadonlyMap<string, number> {
    return this.#countByListener
  }

  get connections(): Iterable<Pick<ClientConnection, 'peer' | 'requestsSize' | 'responsesSize'>> {
    return this.#connections
  }

  /** Closes every connection, without waiting for responses. The listeners stay open. */
  disconnectAll(): void {
    for (const connection of this.#connections) connection.close(null)
    this.#spares.closeAll()
  }

  /** Stops accepting and reading, waits a limited time for the responses in flight, and closes every connection. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#sweep?.cancel()
    await Promise.all(this.#listening.map((listening) => listening.close()))
    for (const { connection } of this.#early.splice(0)) connection.destroy()
    for (const [{ connection }, timer] of this.#delayed) {
      timer.cancel()
      connection.destroy()
    }
    this.#delayed.clear()
    this.#spares.closeAll()
    if (this.#connections.size > 0) await this.#drainConnections()
    this.#log.flush()
  }

  async #drainConnections(): Promise<void> {
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve
    })
    for (const connection of this.#connections) connection.drain()
    const { timers } = this.#options
    await within(timers, STOP_MS, empty, undefined)
    for (const connection of this.#connections) if (!connection.isProducer) connection.destroy()
    await within(timers, PRODUCER_STOP_MS - STOP_MS, empty, undefined)
    for (const connection of this.#connections) connection.destroy()
    await empty
  }

  #accept(accepted: AcceptedSocket): void {
    const { connection, listener } = accepted
    if (this.#refuse(accepted)) return
    const connectionOptions = this.#connectionOptions
    if (connectionOptions === null) {
      this.#early.push(accepted)
      // These sockets are not read yet, so the oldest one is the most likely to have been abandoned.
      if (this.#early.length > MAX_DELAYED) this.#drop(this.#early.shift()!, 'connections waiting for the start')
      return
    }
    const { admission, limits } = this.#options
    const isProtected = listener === limits.protectedListener
    const { waitMs, isRefused } = admission.admit(connection.remote.host, listener, isProtected)
    if (waitMs > 0) this.#delay(accepted, waitMs, isRefused)
    else this.#admit(accepted, connectionOptions)
  }

  /** Takes the socket if a limit is reached. Delayed sockets count once admitted, as in Kafka's ConnectionQuotas. */
  #refuse(accepted: AcceptedSocket): boolean {
    const { host } = accepted.connection.remote
    const limit = this.#limitReached(host, this.#countByHost.get(host) ?? 0, accepted.listener)
    if (limit === null) return false
    const options = this.#spareOptions
    if (options === null || !this.#mayBeSpare(host, limit)) this.#drop(accepted, limit)
    else {
      const { connection, listener } = accepted
      const remote = { ...connection.remote }
      const client = this.#newConnection(accepted, options)
      this.#spares.add(client, () => this.#noteRefusal(remote, listener, limit))
      client.start()
    }
    return true
  }

  /** An address that may have no connection at all is shut out on purpose. */
  #mayBeSpare(host: string, limit: string): boolean {
    const isOfCount = limit === OPEN_FILES || limit === ALL_CONNECTIONS || limit === PER_ADDRESS
    return isOfCount && this.#maxConnectionsFrom(host) > 0 && !this.#options.descriptors?.hasTooManyConnections
  }

  #maxConnectionsFrom(host: string): number {
    const { limits } = this.#options
    return limits.maxConnectionsPerIpOverrides.get(host) ?? limits.maxConnectionsPerIp
  }

  #drop({ connection, listener }: AcceptedSocket, limit: string): void {
    this.#noteRefusal(connection.remote, listener, limit)
    connection.destroy()
  }

  #noteRefusal({ host, port }: Address, listener: string, limit: string): void {
    if (limit === ALL_CONNECTIONS) this.fullAtMs = this.#options.clock.monotonic()
    const counts = {
      open: this.#connections.size,
      held: this.#delayed.size,
      fromHost: this.#countByHost.get(host) ?? 0,
    }
    this.#log.write('warn', 'connection refused', limit, { from: `${host}:${port}`, listener, limit, ...counts })
    this.#options.clientList.onRefusedConnection(host, listener, limit)
  }

  #limitReached(host: string, fromHost: number, listener: string): string | null {
    const { limits, descriptors, isController } = this.#options
    const { size: open } = this.#connections
    const isForNodes = isController || listener === limits.protectedListener
    if (isForNodes ? descriptors?.hasTooManyConnections : descriptors?.hasTooManyClients) return OPEN_FILES
    if (fromHost >= this.#maxConnectionsFrom(host)) return PER_ADDRESS
    const ofListener = this.#countByListener.get(listener) ?? 0
    const isBrokerFull = open >= limits.maxConnections && listener !== limits.protectedListener
    if (isBrokerFull || ofListener >= limits.maxConnectionsOf(listener)) return ALL_CONNECTIONS
    return this.#delayed.size >= MAX_DELAYED ? 'connections kept waiting' : null
  }

  /** A refused socket is closed only after the delay, so that its client does not reconnect at once. */
  #delay(accepted: AcceptedSocket, waitMs: number, isRefused: boolean): void {
    const timer = this.#options.timers.after(waitMs, () => {
      this.#delayed.delete(accepted)
      if (isRefused || this.#connectionOptions === null) {
        this.#drop(accepted, 'connection_creation_rate')
      }
      // Other connections may have reached a limit during the delay.
      else if (!this.#refuse(accepted)) this.#admit(accepted, this.#connectionOptions)
    })
    this.#delayed.set(accepted, timer)
  }

  #admit(accepted: AcceptedSocket, connectionOptions: ConnectionOptions): void {
    const client = this.#newConnection(accepted, connectionOptions)
    count(this.#countByHost, client.peer.host, 1)
    count(this.#countByListener, accepted.listener, 1)
    this.#connections.add(client)
    this.#options.clientList.onOpen(client.peer)
    client.start()
  }

  #newConnection({ connection, listener, security }: AcceptedSocket, connectionOptions: ConnectionOptions) {
    const { host, port } = connection.remote
    const peer: Peer = {
      connectionId: ++lastConnectionId,
      host,
      port,
      listener,
      securityProtocol: security.protocol,
      certificatePrincipal: null,
    }
    const { maxLoginFrameSize: maxFrameSize } = security
    const work = { priority: 'bulk', name: `login on ${listener}` } as const
    const login = maxFrameSize === undefined ? null : { pending: this.#pendingLogins, work, maxFrameSize }
    const client = new ClientConnection(connection, peer, connectionOptions, login)
    const { tls } = security
    if (tls !== undefined) {
      connection.onHandshake = () => {
        if (!tls.onHandshake(peer, connection.peerCertificate ?? null)) client.close(null)
      }
    }
    return client
  }

  #onClose(client: ClientConnection, reason: string | null, error: NetworkError | null): void {
    const { host, port, listener } = client.peer
    const { clientList } = this.#options
    this.#connections.delete(client)
    clientList.onClose(client.peer)
    if (reason !== null && reason !== IDLE) clientList.onRefusal(client.peer, { kind: client.closeKind, reason })
    count(this.#countByListener, listener, -1)
    if (count(this.#countByHost, host, -1) === 0) this.#countByHost.delete(host)
    const from = `${host}:${port}`
    if (reason === IDLE) this.#log.write('info', 'idle connection closed', reason, { from, reason })
    else if (reason !== null) this.#log.write('warn', 'connection closed', reason, { from, reason })
    else if (error?.code === HANDSHAKE_FAILED) this.#tls.get(listener)?.onHandshakeFailure(client.peer, error.message)
    else if (error !== null) this.#options.logger.debug('connection lost', { from, code: error.code })
    if (this.#connections.size === 0) this.#onEmpty?.()
  }

  #scheduleSweep(): void {
    const { timers } = this.#options
    // The sweep runs after sockets have been read, so that peers are not blamed for a pause of this process.
    this.#sweep = timers.after(SWEEP_MS, () => timers.endOfTurn(() => this.#sweepConnections()))
  }

  #sweepConnections(): void {
    if (this.#isClosing) return
    const { clock, limits, requests, responses, slabs } = this.#options
    const { maxIdleMs } = limits
    const blockedSize = Math.min(MIN_BLOCKED_SIZE, requests.limit / 2 / this.#connections.size)
    const blocksOthers = (connection: ClientConnection, quietMs: number): boolean =>
      requests.isStuck && quietMs >= STALLED_FRAME_UNDER_PRESSURE_MS && connection.blockedSize >= blockedSize
    const maxStalledMs = requests.isStuck ? STALLED_FRAME_UNDER_PRESSURE_MS : STALLED_FRAME_MS
    // Pending writes pin slabs too, and a slab may be twice as large as its contents.
    const isUnderPressure = responses.isOverdrawn || slabs.pinnedSize > MAX_PINNED_SIZE + 2 * requests.used
    const maxUnsentMs = isUnderPressure
      ? STALLED_RESPONSE_UNDER_PRESSURE_MS
      : responses.isExhausted
        ? STALLED_RESPONSE_MS
        : Number.POSITIVE_INFINITY
    const now = clock.monotonic()
    for (const connection of this.#connections) {
      connection.checkProgress()
      const quietMs = now - connection.lastActive
      if (quietMs >= maxStalledMs && connection.isStalled)
        connection.close('a request was not received completely in time')
      else if (quietMs >= maxUnsentMs && connection.hasUnsentResponses)
        connection.close('the client does not read its responses, and their memory is needed')
      else if (isUnderPressure && connection.unsentAgeMs(now) >= SLOW_RESPONSE_UNDER_PRESSURE_MS)
        connection.close('the client reads its responses too slowly, and their memory is needed')
      else if (blocksOthers(connection, quietMs))
        connection.close('its requests are blocked, and their memory is needed')
      else if (maxIdleMs >= 0 && quietMs >= maxIdleMs && connection.isIdle) connection.close(IDLE)
    }
    this.#pendingLogins.closeOverdue()
    this.#closeExcess()
    requests.breakDeadlock()
    this.#scheduleSweep()
  }

  /** Closes the longest idle connections after max.connections was lowered, or exceeded by the protected listener. */
  #closeExcess(): void {
    const { maxConnections, protectedListener } = this.#options.limits
    const excess = this.#connections.size - maxConnections
    if (excess <= 0) return
    const idlestFirst = Array.from(this.#connections)
      .filter(({ peer }) => peer.listener !== protectedListener)
      .sort((a, b) => a.lastActive - b.lastActive)
    for (const connection of idlestFirst.slice(0, excess)) connection.close('max.connections is exceeded', 'limit')
  }
}

function count(counts: Map<string, number>, key: string, change: number): number {
  const now = (counts.get(key) ?? 0) + change
  counts.set(key, now)
  return now
}
