// The network between simulated machines. Streams have latency, arrive in chunks of arbitrary size and have a bounded
// number of bytes in flight. Connections can be lost, machines partitioned and processes ended.
//
// A machine's address is its name; `localhost`, `127.0.0.1`, `::1` and `0.0.0.0` are the machine itself. Bytes that a
// network partition delays are delivered if it heals within `resetAfterMs`, as TCP retransmits. Otherwise both ends see
// a timeout.

import { type Address, type Connection, type Listener, type Network, NetworkError } from '../network.ts'
import { HANDSHAKE_FAILED, type TlsClientOptions, type TlsServerOptions } from '../tls.ts'
import type { Latency } from './disk-options.ts'
import { Endpoint, type Process, type Wire } from './endpoint.ts'
import type { SeededRandom } from './random.ts'
import { handshake } from './tls.ts'
import type { VirtualTime } from './virtual-time.ts'

const firstEphemeralPort = 32768
/** As on Linux, an unanswered SYN is sent again after this time, which doubles with each attempt. */
const firstSynRetryMs = 1000
const ownNames = new Set(['localhost', '127.0.0.1', '::1', '0.0.0.0', '::', ''])

interface BoundListener {
  readonly host: Process
  readonly onConnection: (connection: Connection) => void
  readonly tls: (() => TlsServerOptions) | undefined
}

export class SimulatedFabric implements Wire {
  latencyMs: Latency = [0.05, 1]
  resetChance = 0
  /** How long a connection outlives a partition, and an attempt to connect waits. */
  resetAfterMs = 10_000
  /** The longest time until peers notice that a machine has lost power. */
  silentMs = 5_000
  /** A test may replace this to read or hold back what arrives. It must keep the order of each sender. */
  intercept: Wire['intercept'] = (_sender, _sent, arrive) => arrive()
  readonly time: VirtualTime
  readonly random: SeededRandom
  readonly #listeners = new Map<string, BoundListener>()
  readonly #endpoints = new Set<Endpoint>()
  /** When each direction was cut, by `cutKey`. */
  readonly #cuts = new Map<string, number>()
  readonly #blocks = new Set<{ readonly from: string; readonly to: Address }>()
  readonly #awaitingHealing = new Set<Endpoint>()
  readonly #nextPorts = new Map<string, number>()

  constructor(time: VirtualTime, random: SeededRandom) {
    this.time = time
    this.random = random
  }

  /** One process's view of the network. */
  session(host: Process, nodeName: string): Network {
    return {
      listen: (address, onConnection, tls) => this.#listen(nodeName, address, { host, onConnection, tls }),
      connect: (address, tls) => this.#connect(host, nodeName, address, tls),
      checkTls: () => Promise.resolve(null),
      rehearseTls: async (client, server) => handshake('', { ...client, verifiesHostName: false }, server).failure,
      addressesOf: (host) => Promise.resolve([host]),
      ownAddresses: () => [nodeName],
      ownName: () => Promise.resolve(nodeName),
    }
  }

  /** Nothing passes between the two, either way, until `heal`. */
  partition(a: string, b: string): void {
    this.cut(a, b)
    this.cut(b, a)
  }

  /** A one-way partition. Open connections still carry bytes the other way; neither side can connect. */
  cut(from: string, to: string): void {
    if (this.isCut(from, to)) return
    const sinceMs = this.time.nowMs
    this.#cuts.set(cutKey(from, to), sinceMs)
    this.time.schedule(this.resetAfterMs, () => {
      if (this.#cuts.get(cutKey(from, to)) !== sinceMs) return
      for (const endpoint of this.#between(from, to)) endpoint.fail('ETIMEDOUT', 'no answer from the peer')
    })
  }

  /** Opens both directions. */
  heal(a: string, b: string): void {
    this.#cuts.delete(cutKey(a, b))
    this.#cuts.delete(cutKey(b, a))
    for (const endpoint of this.#awaitingHealing) {
      if (this.isCut(endpoint.local.host, endpoint.remote.host)) continue
      this.#awaitingHealing.delete(endpoint)
      endpoint.onHealed()
    }
  }

  /** A firewall: `from` loses its connections to this address, and its attempts time out. Returns what ends that. */
  block(from: string, to: Address): () => void {
    const rule = { from, to }
    this.#blocks.add(rule)
    for (const endpoint of this.#between(from, to.host)) {
      const isServer = endpoint.local.host === to.host
      if ((isServer ? endpoint.local : endpoint.remote).port === to.port) endpoint.fail('ECONNRESET', 'blocked')
    }
    return () => void this.#blocks.delete(rule)
  }

  /** To this port, or to every port if none is given. */
  canConnect(from: string, to: string, port?: number): boolean {
    for (const rule of this.#blocks) {
      if (rule.from === from && rule.to.host === to && rule.to.port === (port ?? rule.to.port)) return false
    }
    return !this.isCut(from, to) && !this.isCut(to, from)
  }

  /** Holds up one direction of open connections, each with this chance. Requests on other connections overtake them. */
  delay(from: string, to: string, delayMs: number, chance = 1): void {
    for (const endpoint of this.#between(from, to)) {
      if (endpoint.local.host === from && this.random.chance(chance)) endpoint.delay(delayMs)
    }
  }

  /** Resets all connections between the two. */
  reset(a: string, b: string): void {
    for (const endpoint of this.#between(a, b)) endpoint.fail('ECONNRESET', 'connection reset by the network')
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(cutKey(from, to))
  }

  awaitHealing(endpoint: Endpoint): void {
    this.#awaitingHealing.add(endpoint)
  }

  drawLatency(): number {
    const [low, high] = this.latencyMs
    return low + (high - low) * this.random.fraction()
  }

  forget(endpoint: Endpoint): void {
    this.#endpoints.delete(endpoint)
  }

  /** Removes the process's listeners. Its peers get a reset: at once after a kill, and late after a crash. */
  endProcess(host: Process, how: 'crash' | 'kill'): void {
    for (const [key, listener] of this.#listeners) if (listener.host === host) this.#listeners.delete(key)
    for (const endpoint of this.#endpoints) {
      if (endpoint.host !== host) continue
      this.#endpoints.delete(endpoint)
      endpoint.resetPeer(how === 'kill' ? this.drawLatency() : this.random.below(this.silentMs + 1))
    }
  }

  async #listen(nodeName: string, address: Address, listener: BoundListener): Promise<Listener> {
    const port = address.port === 0 ? this.#freePort(nodeName) : address.port
    const key = `${nodeName}:${port}`
    if (this.#listeners.has(key)) throw new NetworkError('EADDRINUSE', `address in use: ${address.host}:${port}`)
    // A process that has ended within a call still runs the rest of its turn, which must leave no port bound.
    if (listener.host.isAlive) this.#listeners.set(key, listener)
    return {
      address: { host: address.host, port },
      close: async () => {
        if (this.#listeners.get(key) === listener) this.#listeners.delete(key)
      },
    }
  }

  #connect(host: Process, nodeName: string, address: Address, tls?: TlsClientOptions): Promise<Connection> {
    const target = ownNames.has(address.host) ? nodeName : address.host
    return new Promise((resolve, reject) => {
      const fail = (code: string, message: string) => {
        host.dispatch(() => reject(new NetworkError(code, `${message} ${address.host}:${address.port}`)))
      }
      const arrive = () => {
        const listener = this.#listeners.get(`${target}:${address.port}`)
        if (listener === undefined) return fail('ECONNREFUSED', 'connection refused by')
        if (!host.isAlive) return
        const local = { host: nodeName, port: this.#freePort(nodeName) }
        const remote = { host: target, port: address.port }
        const client = new Endpoint(this, host, local, remote)
        const server = new Endpoint(this, listener.host, remote, local)
        client.join(server)
        this.#endpoints.add(client)
        this.#endpoints.add(server)
        const failure = secure(client, server, address.host, tls, listener.tls?.())
        listener.host.dispatch(() => listener.onConnection(server))
        if (failure !== null) {
          server.fail(HANDSHAKE_FAILED, failure)
          client.destroy()
          return fail(HANDSHAKE_FAILED, `TLS handshake failed: ${failure}, at`)
        }
        this.time.schedule(this.drawLatency(), () => host.dispatch(() => resolve(client)))
      }
      const attempt = (retryMs: number, leftMs: number) => {
        if (this.canConnect(nodeName, target, address.port)) {
          this.time.schedule(host.aheadMs + this.drawLatency(), arrive)
        } else if (retryMs < leftMs) this.time.schedule(retryMs, () => attempt(2 * retryMs, leftMs - retryMs))
        else this.time.schedule(leftMs, () => fail('ETIMEDOUT', 'no answer from'))
      }
      attempt(firstSynRetryMs, this.resetAfterMs)
    })
  }

  #freePort(nodeName: string): number {
    let port = this.#nextPorts.get(nodeName) ?? firstEphemeralPort
    while (this.#listeners.has(`${nodeName}:${port}`)) port++
    this.#nextPorts.set(nodeName, port + 1 > 65535 ? firstEphemeralPort : port + 1)
    return port
  }

  #between(a: string, b: string): Endpoint[] {
    return [...this.#endpoints].filter((endpoint) => {
      const { local, remote } = endpoint
      return (local.host === a && remote.host === b) || (local.host === b && remote.host === a)
    })
  }
}

/** Gives each end its peer's certificate. Returns why the handshake fails, or null. */
function secure(
  client: Endpoint,
  server: Endpoint,
  host: string,
  clientTls: TlsClientOptions | undefined,
  serverTls: TlsServerOptions | undefined,
): string | null {
  if (clientTls === undefined) {
    server.awaitsHandshake = serverTls !== undefined
    return null
  }
  const result = handshake(host, clientTls, serverTls)
  if (result.failure !== null) return result.failure
  client.peerCertificate = result.serverCertificate
  server.peerCertificate = result.clientCertificate
  return null
}

function cutKey(from: string, to: string): string {
  return `${from} ${to}`
}
