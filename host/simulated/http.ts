// HTTP between simulated machines, as calls rather than bytes: parsing and connection limits are the real host's job.

import type { Timers } from '../host.ts'
import { type Http, type HttpResponse, type HttpService, parseTarget } from '../http.ts'
import { type Address, type Connection, type Network, NetworkError } from '../network.ts'
import { HttpClientConnection } from '../real/http-client.ts'
import { within } from '../scheduling/sleep.ts'
import type { TlsServerOptions } from '../tls.ts'

export interface SimulatedRequest {
  readonly method: string
  readonly target: string
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** A promise stands for a slow upload. */
  readonly body?: Uint8Array | Promise<Uint8Array> | undefined
  readonly peer?: Address | undefined
  /** Stands for a client that closes its connection. */
  readonly signal?: AbortSignal | undefined
  readonly finished?: Promise<void>
}

interface Server {
  readonly service: HttpService
  readonly usesTls: boolean
  readonly draining: AbortController
  readonly closed: AbortController
  readonly calls: Set<Promise<HttpResponse>>
}

/** The HTTP servers of one simulated process. */
export class SimulatedHttp implements Http {
  readonly #network: Network
  readonly #timers: Timers
  readonly #servers = new Map<number, Server>()

  constructor(network: Network, timers: Timers) {
    this.#timers = timers
    this.#network = network
  }

  async listen(address: Address, service: HttpService, tls?: () => TlsServerOptions) {
    // Holds the port, so that it conflicts with other listeners as a real one would.
    const listener = await this.#network.listen(address, (connection) => connection.destroy())
    const { port } = listener.address
    const [draining, closed] = [new AbortController(), new AbortController()]
    const calls = new Set<Promise<HttpResponse>>()
    this.#servers.set(port, { service, usesTls: tls !== undefined, draining, closed, calls })
    return {
      address: listener.address,
      close: async (drainMs = 0) => {
        this.#servers.delete(port)
        draining.abort()
        if (drainMs > 0 && calls.size > 0) await within(this.#timers, drainMs, Promise.allSettled(calls), [])
        closed.abort()
        return listener.close()
      },
    }
  }

  send(): Promise<never> {
    return Promise.reject(new NetworkError('ENETUNREACH', 'a simulated machine reaches no outside HTTP server'))
  }

  clientOn(connection: Connection) {
    return new HttpClientConnection(connection)
  }

  /** The client's side. A client that reads slowly passes a `finished` that resolves late. */
  request(port: number, method: string, target: string, finished = Promise.resolve()): Promise<HttpResponse> {
    return this.call(port, { method, target, finished })
  }

  async call(port: number, request: SimulatedRequest): Promise<HttpResponse> {
    const { method, target, body = new Uint8Array(0), peer = { host: '127.0.0.1', port: 49152 } } = request
    const server = this.#servers.get(port)
    if (server === undefined) throw new NetworkError('ECONNREFUSED', `no HTTP server on port ${port}`)
    const parsed = parseTarget(target)
    if (parsed === null) throw new Error(`${target} is not a request target`)
    const ofClient = request.signal ? [request.signal] : []
    const handled = server.service.handle({
      method,
      ...parsed,
      headers: Object.fromEntries(
        Object.entries(request.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]),
      ),
      peer,
      local: { host: '127.0.0.1', port },
      usesTls: server.usesTls,
      signal: AbortSignal.any([server.closed.signal, ...ofClient]),
      waitSignal: AbortSignal.any([server.draining.signal, ...ofClient]),
      async readBody(maxSize, onGrow) {
        const { length } = await body
        if (length > maxSize) return 'too-large'
        onGrow(length)
        return body
      },
      attribute() {},
      protect() {},
      finished: request.finished ?? Promise.resolve(),
    })
    server.calls.add(handled)
    const response = await handled
    server.calls.delete(handled)
    return method === 'HEAD' ? { ...response, body: [] } : response
  }
}
