// HTTP/1.1, through node:http. The first `listen` loads that module: a broker without HTTP listeners never pays for it.

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Timer } from '../host.ts'
import {
  bodySize,
  type Http,
  type HttpListener,
  type HttpResponse,
  type HttpService,
  parseTarget,
  textResponse,
} from '../http.ts'
import { type Address, NetworkError } from '../network.ts'
import { descriptors } from './descriptors.ts'
import { sendHttp } from './http-client.ts'
import { hostToBind } from './network.ts'
import { realTimers } from './time.ts'

export const realHttp: Http = {
  async listen(address, service) {
    const listener = new RealHttpListener(address, service)
    await listener.open()
    return listener
  },
  send: sendHttp,
}

interface OpenConnection {
  readonly from: Address
  hasRequest: boolean
  deadline: Timer
}

class RealHttpListener implements HttpListener {
  address: Address
  readonly #service: HttpService
  readonly #server: Server
  /** Oldest first. */
  readonly #connections = new Map<Socket, OpenConnection>()

  constructor(address: Address, service: HttpService) {
    this.address = address
    this.#service = service
    // Not import(), which evaluates every export of the module and thereby loads Node's WebSocket client.
    const { createServer } = process.getBuiltinModule('node:http')
    // Node's own timeouts are off: the deadline of each connection covers them, and reports what it closes.
    const options = { maxHeaderSize: service.limits.maxHeaderSize, requestTimeout: 0, headersTimeout: 0 }
    this.#server = createServer(options, (request, response) => void this.#serve(request, response))
    this.#server.maxRequestsPerSocket = 1
    // Without this undocumented property, Node aborts the response to a client that has closed its sending half.
    Object.assign(this.#server, { httpAllowHalfOpen: true })
    this.#server.on('connection', (socket) => this.#accept(socket))
    // Node hands the socket of a CONNECT request over, without an error listener, or else closes it with no response.
    this.#server.on('connect', (_request, socket) => {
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
        if (server.listening) this.#service.onDropped(null, error.message)
        else reject(new NetworkError(error.code ?? 'UNKNOWN', error.message))
      })
      server.listen({ host: bindHost, port }, () => {
        this.address = { host, port: (server.address() as AddressInfo).port }
        resolve()
      })
    })
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve())
      for (const socket of this.#connections.keys()) socket.destroy()
    })
  }

  #accept(socket: Socket): void {
    const { maxConnections, requestTimeoutMs } = this.#service.limits
    this.#connections.set(socket, {
      from: { host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 },
      hasRequest: false,
      deadline: this.#dropAfter(requestTimeoutMs, socket, 'no complete request arrived in time'),
    })
    descriptors.opened('probe')
    socket.on('close', () => descriptors.closed('probe'))
    socket.on('close', () => this.#forget(socket))
    if (this.#connections.size <= maxConnections) return
    // Finds the new connection itself when all others have a request.
    for (const [candidate, { hasRequest }] of this.#connections) {
      if (hasRequest) continue
      this.#drop(candidate, `more than ${maxConnections} connections are open`)
      return
    }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket } = request
    const connection = this.#connections.get(socket)
    if (connection === undefined) return
    connection.hasRequest = true
    connection.deadline.cancel()
    const { responseTimeoutMs } = this.#service.limits
    connection.deadline = this.#dropAfter(responseTimeoutMs, socket, 'the response was not read in time')
    send(await this.#respondTo(request), response)
  }

  async #respondTo({ method = '', url = '', headersDistinct, socket }: IncomingMessage): Promise<HttpResponse> {
    // RFC 9112, 3.2. Node rejects a missing Host header, but not a repeated one.
    if ((headersDistinct['host']?.length ?? 0) > 1) return textResponse(400, 'more than one Host header\n')
    const target = parseTarget(url)
    if (target === null) return textResponse(400, 'the request target is neither a path nor an HTTP URL\n')
    const finished = new Promise<void>((resolve) => socket.once('close', () => resolve()))
    return this.#service.handle({ method, ...target, finished })
  }

  #dropAfter(delayMs: number, socket: Socket, reason: string): Timer {
    return realTimers.after(delayMs, () => this.#drop(socket, reason))
  }

  #drop(socket: Socket, reason: string): void {
    this.#service.onDropped(this.#connections.get(socket)?.from ?? null, reason)
    this.#forget(socket)
    socket.destroy()
  }

  #forget(socket: Socket): void {
    this.#connections.get(socket)?.deadline.cancel()
    this.#connections.delete(socket)
  }
}

function send(response: HttpResponse, to: ServerResponse): void {
  to.writeHead(response.status, { ...response.headers, 'Content-Length': bodySize(response), Connection: 'close' })
  // The body is in memory already and the socket queues it by reference, so waiting for 'drain' would save nothing.
  for (const chunk of response.body) to.write(chunk)
  to.end()
}
