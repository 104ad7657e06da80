// HTTP between simulated machines, as calls rather than bytes: parsing and connection limits are the real host's job.

import { type Http, type HttpResponse, type HttpService, parseTarget } from '../http.ts'
import { type Address, type Network, NetworkError } from '../network.ts'

/** The HTTP servers of one simulated process. */
export class SimulatedHttp implements Http {
  readonly #network: Network
  readonly #services = new Map<number, HttpService>()

  constructor(network: Network) {
    this.#network = network
  }

  async listen(address: Address, service: HttpService) {
    // Holds the port, so that it conflicts with other listeners as a real one would.
    const listener = await this.#network.listen(address, (connection) => connection.destroy())
    const { port } = listener.address
    this.#services.set(port, service)
    return {
      address: listener.address,
      close: () => {
        this.#services.delete(port)
        return listener.close()
      },
    }
  }

  send(): Promise<never> {
    return Promise.reject(new NetworkError('ENETUNREACH', 'a simulated machine reaches no outside HTTP server'))
  }

  /** The client's side. A client that reads slowly passes a `finished` that resolves late. */
  async request(port: number, method: string, target: string, finished = Promise.resolve()): Promise<HttpResponse> {
    const service = this.#services.get(port)
    if (service === undefined) throw new NetworkError('ECONNREFUSED', `no HTTP server on port ${port}`)
    const parsed = parseTarget(target)
    if (parsed === null) throw new Error(`${target} is not a request target`)
    const response = await service.handle({ method, ...parsed, finished })
    return method === 'HEAD' ? { ...response, body: [] } : response
  }
}
