// HTTP between simulated machines, as calls rather than bytes: parsing and connection limits are the real host's job.

import { type Http, type HttpResponse, type HttpService, parseTarget } from '../http.ts'
import { type Address, type Connection, type Network, NetworkError } from '../network.ts'
import { HttpClientConnection } from '../real/http-client.ts'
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

/** The HTTP servers of one simulated process. */
export class SimulatedHttp implements Http {
  readonly #network: Network
  readonly #servers = new Map<number, { service: HttpService; usesTls: boolean; closed: AbortSignal }>()

  constructor(network: Network) {
    this.#network = network
  }

  async listen(address: Address, service: HttpService, tls?: () => TlsServerOptions) {
    // Holds the port, so that it conflicts with other listeners as a real one would.
    const listener = await this.#network.listen(address, (connection) => connection.destroy())
    const { port } = listener.address
    const closing = new AbortController()
    this.#servers.set(port, { service, usesTls: tls !== undefined, closed: closing.signal })
    return {
      address: listener.address,
      close: () => {
        this.#servers.delete(port)
        closing.abort()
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
    const response = await server.service.handle({
      method,
      ...parsed,
      headers: Object.fromEntries(
        Object.entries(request.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]),
      ),
      peer,
      local: { host: '127.0.0.1', port },
      usesTls: server.usesTls,
      signal: AbortSignal.any([server.closed, ...(request.signal ? [request.signal] : [])]),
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
    return method === 'HEAD' ? { ...response, body: [] } : response
  }
}
