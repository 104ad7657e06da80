// Listeners and their connections: accepts within the limits (max.connections, max.connections.per.ip), closes the idle
// ones (connections.max.idle.ms), and closes all of them at the end.

import type { Clock, FileDescriptors, Logger, Timer, Timers } from '../../host/host.ts'
import { RateLimitedLog } from '../../host/logging/rate-limited-log.ts'
import type { SlabPool } from '../../host/memory/slab.ts'
import type { Address, Connection, Listener, Network, NetworkError } from '../../host/network.ts'
import { ClientConnection, type ConnectionOptions } from './connection.ts'
import type { Dispatcher } from './dispatcher.ts'
import { LargeRequests } from './large-requests.ts'
import type { MemoryBudget } from './memory-budget.ts'
import { FlushQueue } from './slot.ts'

/** A peer that stops in the middle of a frame is cut off after this: what it has sent occupies memory. */
const STALLED_FRAME_MS = 30_000
/** The same while half-received frames hold all the memory for requests, so that nobody is read from. */
const STALLED_FRAME_IN_WAY_MS = 2_000
/** A peer that takes nothing of its answers is cut off after this while their memory is spent. */
const STALLED_RESPONSE_MS = 30_000
/** The same while there is none left for anybody. */
const STALLED_RESPONSE_IN_WAY_MS = 10_000
/** Then one that takes them slowly is cut off as well: its client has given up by now (request.timeout.ms). */
const SLOW_RESPONSE_IN_WAY_MS = 30_000
/** Answers hold slices of memory that the tail of all logs has used, and would have used again: as much as it has. */
const MAX_PINNED_SIZE = 64 * 1024 * 1024
/** How late a stalled frame or an idle connection may be noticed. */
const SWEEP_MS = 1_000
/** How long a stop waits for answers: for a consumer's long poll, as a rule, not for a rebalance. */
const STOP_MS = 1_000

/** Read anew at each use: most can change while the broker runs. */
export interface ServerLimits {
  readonly maxFrameSize: number
  readonly maxConnections: number
  /** The same of one listener. */
  maxConnectionsOf(listener: string): number
  readonly maxConnectionsPerIp: number
  /** Host → its own limit, instead of maxConnectionsPerIp (max.connections.per.ip.overrides). */
  readonly maxConnectionsPerIpOverrides: ReadonlyMap<string, number>
  /** -1: never. */
  readonly maxIdleMs: number
}

/** How fast connections may come. */
export interface ConnectionAdmission {
  /** Called once for a connection that no limit forbids. It waits so long; then it is closed, or read from. */
  admit(host: string, listener: string): { readonly waitMs: number; readonly isRefused: boolean }
}

export interface ServerOptions {
  readonly network: Network
  readonly clock: Clock
  readonly timers: Timers
  readonly slabs: SlabPool
  readonly logger: Logger
  readonly descriptors?: FileDescriptors | undefined
  /** Memory of requests, and of answers that their peers have not taken. */
  readonly requests: MemoryBudget
  readonly responses: MemoryBudget
  readonly limits: ServerLimits
  readonly admission: ConnectionAdmission
}

/** One that has been accepted. */
interface AcceptedSocket {
  readonly connection: Connection
  readonly listener: string
}

/** Connections kept waiting at one time, for the broker to serve or for a quota. */
const MAX_HELD = 10_000
/** Of a connection whose requests cannot go on: less would not help, unless there are many of them. */
const HELD_UP_SIZE = 1024 * 1024

/** The one reason to close a connection that is routine, and so is logged without a warning. */
const IDLE = 'no request within connections.max.idle.ms'

let lastConnectionId = 0

export class Server {
  readonly #options: ServerOptions
  /** For connections that the broker refuses or closes. */
  readonly #log: RateLimitedLog
  readonly #connections = new Set<ClientConnection>()
  readonly #countByHost = new Map<string, number>()
  readonly #countByListener = new Map<string, number>()
  readonly #listening: Listener[] = []
  #sweep: Timer | null = null
  #isClosing = false
  /** null before there is a dispatcher. */
  #connectionOptions: ConnectionOptions | null = null
  /** Accepted before there is a dispatcher. */
  readonly #early: AcceptedSocket[] = []
  /** Accepted, and kept waiting because too many have come. */
  readonly #held = new Map<AcceptedSocket, Timer>()
  #onEmpty: (() => void) | null = null

  constructor(options: ServerOptions) {
    this.#options = options
    this.#log = new RateLimitedLog(options.logger, options.timers)
  }

  /**
   * Resolves to the address, with the port that was taken for port 0. Connections are accepted from here on and read
   * from once `serve` is called, so that the broker can register under its port before it answers. May be called for
   * several listeners.
   */
  async listen(listener: string, address: Address): Promise<Address> {
    this.#countByListener.set(listener, 0)
    const accept = (connection: Connection) => this.#accept({ connection, listener })
    const listening = await this.#options.network.listen(address, accept)
    this.#listening.push(listening)
    return listening.address
  }

  serve(dispatcher: Dispatcher): void {
    const { requests, responses, slabs, limits, clock, timers } = this.#options
    this.#connectionOptions = {
      dispatcher,
      requests,
      responses,
      slabs,
      flushes: new FlushQueue(),
      largeRequests: new LargeRequests(requests, responses, timers),
      get maxFrameSize() {
        return limits.maxFrameSize
      },
      now: () => clock.monotonic(),
      after: (delayMs, run) => timers.after(delayMs, run),
      onClose: (closed, reason, error) => this.#onClose(closed, reason, error),
    }
    this.#scheduleSweep()
    for (const newcomer of this.#early.splice(0)) this.#accept(newcomer)
  }

  /** Connections by listener. */
  get connectionCounts(): ReadonlyMap<string, number> {
    return this.#countByListener
  }

  /**
   * Stops accepting and reading, answers what is under way, as far as that is done within STOP_MS, and closes every
   * connection. A producer whose batch is written but not answered would have to send it again.
   */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#sweep?.cancel()
    await Promise.all(this.#listening.map((listening) => listening.close()))
    for (const { connection } of this.#early.splice(0)) connection.destroy()
    for (const [{ connection }, timer] of this.#held) {
      timer.cancel()
      connection.destroy()
    }
    this.#held.clear()
    if (this.#connections.size > 0) await this.#drainConnections()
    this.#log.flush()
  }

  async #drainConnections(): Promise<void> {
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve
    })
    for (const connection of this.#connections) connection.drain()
    const impatience = this.#options.timers.after(STOP_MS, () => {
      for (const connection of this.#connections) connection.destroy()
    })
    await empty
    impatience.cancel()
  }

  #accept(newcomer: AcceptedSocket): void {
    const { connection, listener } = newcomer
    if (this.#refuse(newcomer)) return
    const connectionOptions = this.#connectionOptions
    if (connectionOptions === null) {
      this.#early.push(newcomer)
      // Nobody reads from them yet: those that came first may have gone long ago.
      if (this.#early.length > MAX_HELD) this.#drop(this.#early.shift()!, 'connections waiting for the start')
      return
    }
    const { waitMs, isRefused } = this.#options.admission.admit(connection.remote.host, listener)
    if (waitMs > 0) this.#hold(newcomer, waitMs, isRefused)
    else this.#take(newcomer, connectionOptions)
  }

  /** Closes it if it is one too many. Those that wait count when their turn comes, as in Kafka's ConnectionQuotas. */
  #refuse(newcomer: AcceptedSocket): boolean {
    const { host } = newcomer.connection.remote
    const limit = this.#limitReached(host, this.#countByHost.get(host) ?? 0, newcomer.listener)
    if (limit !== null) this.#drop(newcomer, limit)
    return limit !== null
  }

  #drop({ connection, listener }: AcceptedSocket, limit: string): void {
    const { host, port } = connection.remote
    const counts = { open: this.#connections.size, held: this.#held.size, fromHost: this.#countByHost.get(host) ?? 0 }
    this.#log.write('warn', 'connection refused', limit, { from: `${host}:${port}`, listener, limit, ...counts })
    connection.destroy()
  }

  #limitReached(host: string, fromHost: number, listener: string): string | null {
    const { limits, descriptors } = this.#options
    const { size: open } = this.#connections
    if (descriptors?.hasTooManyConnections) return 'open files (ulimit -n)'
    if (fromHost >= (limits.maxConnectionsPerIpOverrides.get(host) ?? limits.maxConnectionsPerIp)) {
      return 'max.connections.per.ip'
    }
    const ofListener = this.#countByListener.get(listener) ?? 0
    if (open >= limits.maxConnections || ofListener >= limits.maxConnectionsOf(listener)) return 'max.connections'
    return this.#held.size >= MAX_HELD ? 'connections kept waiting' : null
  }

  /** A refused one is closed only then, so that its client does not come back at once. */
  #hold(newcomer: AcceptedSocket, waitMs: number, isRefused: boolean): void {
    const timer = this.#options.timers.after(waitMs, () => {
      this.#held.delete(newcomer)
      if (isRefused || this.#connectionOptions === null) {
        this.#drop(newcomer, 'connection_creation_rate')
      }
      // Meanwhile others may have taken all there was room for.
      else if (!this.#refuse(newcomer)) this.#take(newcomer, this.#connectionOptions)
    })
    this.#held.set(newcomer, timer)
  }

  #take({ connection, listener }: AcceptedSocket, connectionOptions: ConnectionOptions): void {
    const { host, port } = connection.remote
    count(this.#countByHost, host, 1)
    count(this.#countByListener, listener, 1)
    const peer = { connectionId: ++lastConnectionId, host, port, listener }
    const client = new ClientConnection(connection, peer, connectionOptions)
    this.#connections.add(client)
    client.start()
  }

  #onClose(client: ClientConnection, reason: string | null, error: NetworkError | null): void {
    const { host, port, listener } = client.peer
    this.#connections.delete(client)
    count(this.#countByListener, listener, -1)
    if (count(this.#countByHost, host, -1) === 0) this.#countByHost.delete(host)
    const from = `${host}:${port}`
    if (reason === IDLE) this.#log.write('info', 'idle connection closed', reason, { from, reason })
    else if (reason !== null) this.#log.write('warn', 'connection closed', reason, { from, reason })
    else if (error !== null) this.#options.logger.debug('connection lost', { from, code: error.code })
    if (this.#connections.size === 0) this.#onEmpty?.()
  }

  #scheduleSweep(): void {
    const { timers } = this.#options
    // Once sockets have been read from: when something held up this process, their peers are not to blame.
    this.#sweep = timers.after(SWEEP_MS, () => timers.endOfTurn(() => this.#sweepConnections()))
  }

  #sweepConnections(): void {
    if (this.#isClosing) return
    const { clock, limits, requests, responses, slabs } = this.#options
    const { maxIdleMs } = limits
    const heldUpSize = Math.min(HELD_UP_SIZE, requests.limit / 2 / this.#connections.size)
    const isInWay = (connection: ClientConnection, quietMs: number): boolean =>
      requests.isStuck && quietMs >= STALLED_FRAME_IN_WAY_MS && connection.heldUpSize >= heldUpSize
    const maxStalledMs = requests.isStuck ? STALLED_FRAME_IN_WAY_MS : STALLED_FRAME_MS
    // Writes hold slices too, and a slab may be twice as large as what it is for.
    const isInNeed = responses.isOverdrawn || slabs.pinnedSize > MAX_PINNED_SIZE + 2 * requests.used
    const maxUntakenMs = isInNeed
      ? STALLED_RESPONSE_IN_WAY_MS
      : responses.isSpent
        ? STALLED_RESPONSE_MS
        : Number.POSITIVE_INFINITY
    const now = clock.monotonic()
    for (const connection of this.#connections) {
      connection.lookAtProgress()
      const quietMs = now - connection.lastActive
      if (quietMs >= maxStalledMs && connection.isStalled) connection.close('a frame was begun and not finished')
      else if (quietMs >= maxUntakenMs && connection.isHoldingResponses)
        connection.close('its answers are not taken, and their memory is needed')
      else if (isInNeed && connection.holdingMs(now) >= SLOW_RESPONSE_IN_WAY_MS)
        connection.close('its answers are taken too slowly, and their memory is needed')
      else if (isInWay(connection, quietMs)) connection.close('its requests cannot go on, and their memory is needed')
      else if (maxIdleMs >= 0 && quietMs >= maxIdleMs && connection.isIdle) connection.close(IDLE)
    }
    this.#closeExcess()
    requests.relieve()
    this.#scheduleSweep()
  }

  /** max.connections has been lowered: the idlest go, or as many would have to leave before anybody new can come. */
  #closeExcess(): void {
    const excess = this.#connections.size - this.#options.limits.maxConnections
    if (excess <= 0) return
    const idlestFirst = Array.from(this.#connections).sort((a, b) => a.lastActive - b.lastActive)
    for (const connection of idlestFirst.slice(0, excess)) connection.close('max.connections has been lowered')
  }
}

function count(counts: Map<string, number>, key: string, change: number): number {
  const now = (counts.get(key) ?? 0) + change
  counts.set(key, now)
  return now
}
