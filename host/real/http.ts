// HTTP/1.1, through node:http. The first `listen` loads that module: a broker without HTTP listeners never pays for it.

import type { IncomingMessage, Server, ServerOptions, ServerResponse } from 'node:http'
import { type AddressInfo, type Socket, Server as TcpServer } from 'node:net'
import type { Http, HttpListener, HttpService } from '../http.ts'
import { Holdings } from '../memory/holdings.ts'
import { type Address, NetworkError } from '../network.ts'
import { within } from '../scheduling/sleep.ts'
import { descriptors } from './descriptors.ts'
import { HttpClientConnection, sendHttp } from './http-client.ts'
import { type ConnectionOwner, HttpConnection } from './http-connection.ts'
import { hostToBind } from './network.ts'
import { afterReading, realClock, realTimers } from './time.ts'

/** A drain closes the port once no connection has come for this long. */
const QUIET_MS = 250
/** Enough for a load balancer that checks every second to notice the stop. */
const QUIET_LIMIT_MS = 2000

export const realHttp: Http = {
  async listen(address, service, tls) {
    // Node's own timeouts are off: the deadline of each connection covers them, and reports what it closes.
    const timeouts = { requestTimeout: 0, headersTimeout: 0, keepAliveTimeout: 0 }
    const options: ServerOptions = { maxHeaderSize: service.limits.maxHeaderSize, ...timeouts }
    // Not import(), which evaluates every export of the module and thereby loads Node's WebSocket client.
    const server =
      tls === undefined
        ? process.getBuiltinModule('node:http').createServer(options)
        : (await import('./tls/https-server.ts')).createHttpsServer(options, tls, service)
    const listener = new RealHttpListener(address, service, server, tls !== undefined)
    await listener.open()
    return listener
  },
  send: sendHttp,
  clientOn: (connection) => new HttpClientConnection(connection),
}

class RealHttpListener implements HttpListener, ConnectionOwner {
  address: Address
  readonly service: HttpService
  readonly usesTls: boolean
  readonly #server: Server
  /** By TCP socket. */
  readonly #connections = new Map<Socket, HttpConnection>()
  /** The TCP socket beneath each TLS socket. */
  readonly #transports = new WeakMap<Socket, Socket>()
  readonly #replaceable = new Holdings<HttpConnection>()
  /** The sizes of the responses that wait for their clients. */
  readonly #unsent = new Holdings<HttpConnection>()
  #acceptedAtMs = Number.NEGATIVE_INFINITY

  constructor(address: Address, service: HttpService, server: Server, usesTls: boolean) {
    const { keepAlive } = service.limits
    this.address = address
    this.service = service
    this.usesTls = usesTls
    this.#server = server
    if (keepAlive === undefined) {
      server.maxRequestsPerSocket = 1
      // Without this undocumented property, Node aborts the response to a client that has closed its sending half.
      // Keep-alive listeners want that: it is how a long poll learns that its client is gone.
      Object.assign(server, { httpAllowHalfOpen: true })
    } else server.on('checkContinue', (request, response) => this.#onRequest(request, response))
    server.on('request', (request, response) => this.#onRequest(request, response))
    server.on('connection', (socket) => this.#accept(socket))
    if (usesTls) this.#pairSockets()
    // Node hands the socket of a CONNECT request over, without an error listener, or else closes it with no response.
    server.on('connect', (_request, socket) => {
      socket.on('error', () => socket.destroy())
      socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n', () => socket.destroy())
    })
  }

  async open(): Promise<void> {
    const server = this.#server
    const { host, port } = this.address
    // Kafka has no HTTP listener to match, so 0.0.0.0 keeps its usual meaning of IPv4 only.
    const bindHost = host === '0.0.0.0' ? host : await hostToBind(host)
    return new Promise((resolve, reject) => {
      server.on('error', (error: NodeJS.ErrnoException) => {
        if (server.listening) this.service.onDropped(null, error.message)
        else reject(new NetworkError(error.code ?? 'UNKNOWN', error.message))
      })
      server.listen({ host: bindHost, port }, () => {
        this.address = { host, port: (server.address() as AddressInfo).port }
        resolve()
      })
    })
  }

  async close(drainMs = 0): Promise<void> {
    if (drainMs > 0) await this.#drain(drainMs)
    return new Promise((resolve) => {
      this.#server.close(() => resolve())
      for (const connection of this.#connections.values()) connection.close(null)
    })
  }

  async #drain(limitMs: number): Promise<void> {
    // Probes, whose listener keeps no connection alive, would never cease.
    if (this.service.limits.keepAlive !== undefined) await this.#awaitQuiet()
    // The HTTP server's own `close` would destroy idle connections, and those whose response is not yet sent in full.
    const closed = new Promise<void>((resolve) => TcpServer.prototype.close.call(this.#server, () => resolve()))
    for (const connection of this.#connections.values()) connection.drain()
    if (
      await within(
        realTimers,
        limitMs,
        closed.then(() => true),
        false,
      )
    )
      return
    for (const connection of this.#connections.values()) connection.close('the call did not end in time for the stop')
  }

  /**
   * Closing the port resets the connections that the kernel has completed and this process has yet to accept, and their
   * clients may have sent a request. So the port stays open while new connections keep coming.
   */
  async #awaitQuiet(): Promise<void> {
    const endMs = realClock.monotonic() + QUIET_LIMIT_MS
    const leftMs = () => Math.min(this.#acceptedAtMs + QUIET_MS, endMs) - realClock.monotonic()
    do {
      await new Promise<void>((resolve) => afterReading(leftMs(), resolve))
    } while (leftMs() > 0)
  }

  onReplaceable(connection: HttpConnection, isReplaceable: boolean): void {
    this.#replaceable.set(connection, connection.client, isReplaceable ? 1 : 0)
  }

  onUnsent(connection: HttpConnection, size: number): void {
    this.#unsent.set(connection, connection.client, size)
    const maxSize = this.service.limits.keepAlive?.maxUnsentSize ?? Number.POSITIVE_INFINITY
    // A single response may exceed the limit.
    while (size > 0 && this.#unsent.total > Math.max(maxSize, size)) {
      this.#unsent.firstToGo()!.close(`more than ${maxSize} bytes of responses wait for their clients`)
    }
  }

  onClosed(socket: Socket): void {
    this.#connections.delete(socket)
  }

  #accept(socket: Socket): void {
    const { maxConnections, keepAlive } = this.service.limits
    const connection = new HttpConnection(socket, this)
    this.#connections.set(socket, connection)
    this.#acceptedAtMs = realClock.monotonic()
    // Connections that stay open must not take the descriptors that are reserved for files.
    const use = keepAlive === undefined ? 'probe' : 'connection'
    descriptors.opened(use)
    socket.on('close', () => descriptors.closed(use))
    const makeRoom = (reason: string) => (this.#replaceable.firstToGo() ?? connection).close(reason)
    if (use === 'connection' && descriptors.hasTooManyConnections) makeRoom('too many files are open')
    else if (this.#connections.size > maxConnections) makeRoom(`more than ${maxConnections} connections are open`)
    if (this.#connections.has(socket)) this.onReplaceable(connection, true)
  }

  /** A TLS socket has no public property for the TCP socket beneath it, but both have the same addresses. */
  #pairSockets(): void {
    const byAddresses = new Map<string, Socket>()
    this.#server.prependListener('connection', (transport: Socket) => {
      const key = addressesOf(transport)
      if (key === null) return
      byAddresses.set(key, transport)
      // After a reset, a new connection may have the addresses before the old one has closed.
      transport.once('close', () => byAddresses.get(key) === transport && byAddresses.delete(key))
    })
    this.#server.prependListener('secureConnection', (socket: Socket) => {
      const transport = byAddresses.get(addressesOf(socket) ?? '')
      if (transport !== undefined) this.#transports.set(socket, transport)
    })
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const socket = this.usesTls ? this.#transports.get(request.socket) : request.socket
    if (socket !== undefined) this.#connections.get(socket)?.onRequest(request, response)
  }
}

/** Null if the peer has already reset the connection. */
function addressesOf({ remoteAddress, remotePort, localAddress }: Socket): string | null {
  return remoteAddress === undefined ? null : `${remoteAddress} ${remotePort} ${localAddress}`
}
