// Reads the bodies of callers that are not authenticated yet: logins and signed requests. They share a part of the
// listener's memory, so each address has a limit, or its slow uploads could block the logins of all others.

import type { BodyProblem, HttpRequest } from '../../../host/http.ts'
import { networkOf } from './client-network.ts'
import { ApiFailure, DMS_ERROR } from './failure.ts'

/** A quarter of that memory. */
const MAX_SIZE_PER_ADDRESS = 8 * 1024 * 1024

export class UntrustedBodies {
  /** By network, the announced sizes of the bodies that are still arriving. */
  readonly #pendingSizes = new Map<string, number>()

  /** Rejects with ApiFailure. */
  async read(request: HttpRequest, maxSize: number): Promise<Uint8Array | BodyProblem> {
    const { headers, peer } = request
    const isChunked = headers['transfer-encoding'] !== undefined
    const size = isChunked ? maxSize : Math.min(maxSize, Number(headers['content-length'] ?? 0))
    const network = networkOf(peer.host)
    if ((this.#pendingSizes.get(network) ?? 0) + size > MAX_SIZE_PER_ADDRESS) {
      const message = 'Too many request bodies are arriving from this address; try again.'
      throw new ApiFailure(429, DMS_ERROR.flowControl, message, { 'Retry-After': '1' })
    }
    this.#charge(network, size)
    try {
      return await request.readBody(maxSize, false)
    } finally {
      this.#charge(network, -size)
    }
  }

  #charge(network: string, size: number): void {
    const total = (this.#pendingSizes.get(network) ?? 0) + size
    if (total === 0) this.#pendingSizes.delete(network)
    else this.#pendingSizes.set(network, total)
  }
}
