// One request of an HTTP listener. Its body is charged to the listener's memory as the bytes arrive.

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { BodyProblem, HttpRequest } from '../http.ts'
import type { Address } from '../network.ts'
import { addressOf } from './socket-facts.ts'

export interface BodyMemory {
  freeSize: number
  /** For trusted senders only. */
  readonly reservedSize: number
}

/** What a request needs of its connection and its listener. */
export interface RequestOwner {
  readonly peer: Address
  readonly usesTls: boolean
  /** Shared by all requests of the listener. */
  readonly bodyMemory: BodyMemory
  /** Called with true when the wait for a body begins, and with false when that wait ends. */
  onBodyWait(isWaiting: boolean): void
}

const EMPTY = new Uint8Array(0)

export class RealHttpRequest implements HttpRequest {
  readonly method: string
  readonly path: string
  readonly query: URLSearchParams
  readonly headers: HttpRequest['headers']
  readonly peer: Address
  readonly usesTls: boolean
  readonly #message: IncomingMessage
  readonly #response: ServerResponse
  readonly #owner: RequestOwner
  #state: 'open' | 'sent' | 'lost' = 'open'
  #chargedSize = 0
  // Most requests use neither, so both are created on demand.
  #abort: AbortController | null = null
  #finished: PromiseWithResolvers<void> | null = null
  #endBodyWait: ((problem: BodyProblem) => void) | null = null

  constructor(
    message: IncomingMessage,
    response: ServerResponse,
    target: Pick<HttpRequest, 'path' | 'query'>,
    owner: RequestOwner,
  ) {
    this.method = message.method ?? ''
    this.path = target.path
    this.query = target.query
    // Node makes an array of Set-Cookie only, which has no meaning in a request.
    delete message.headers['set-cookie']
    this.headers = message.headers as HttpRequest['headers']
    this.peer = owner.peer
    this.usesTls = owner.usesTls
    this.#message = message
    this.#response = response
    this.#owner = owner
  }

  get local(): Address {
    return addressOf(this.#message.socket.localAddress, this.#message.socket.localPort)
  }

  get signal(): AbortSignal {
    this.#abort ??= new AbortController()
    if (this.#state === 'lost') this.#abort.abort()
    return this.#abort.signal
  }

  get finished(): Promise<void> {
    this.#finished ??= Promise.withResolvers()
    if (this.#state !== 'open') this.#finished.resolve()
    return this.#finished.promise
  }

  readBody(maxSize: number, isTrusted: boolean): Promise<Uint8Array | BodyProblem> {
    const announcedSize = Number(this.headers['content-length'] ?? 0)
    if (this.#state === 'lost') return Promise.resolve('aborted')
    if (announcedSize > maxSize) return Promise.resolve('too-large')
    if (announcedSize === 0 && this.headers['transfer-encoding'] === undefined) return Promise.resolve(EMPTY)
    if (this.headers['expect'] !== undefined) this.#response.writeContinue()
    this.#owner.onBodyWait(true)
    return new Promise((resolve) => {
      let buffer: Uint8Array = EMPTY
      let size = 0
      const end = (result: Uint8Array | BodyProblem): void => {
        this.#message.off('data', onData).off('end', onEnd)
        this.#endBodyWait = null
        if (this.#state === 'open') this.#owner.onBodyWait(false)
        resolve(result)
      }
      const onData = (chunk: Buffer): void => {
        const needed = size + chunk.length
        const larger = needed > maxSize ? 'too-large' : this.#grown(buffer, needed, announcedSize || maxSize, isTrusted)
        if (typeof larger === 'string') end(larger)
        else {
          larger.set(chunk, size)
          buffer = larger
          size = needed
        }
      }
      const onEnd = (): void => end(buffer.subarray(0, size))
      this.#endBodyWait = end
      this.#message.on('data', onData).on('end', onEnd)
    })
  }

  /** The response is sent, or the connection is lost. */
  end(state: 'sent' | 'lost'): void {
    this.#state = state
    this.#endBodyWait?.('aborted')
    if (state === 'lost') this.#abort?.abort()
    this.#finished?.resolve()
  }

  /** Called when the handler has returned, since it holds the body until then even if the connection is lost. */
  releaseBody(): void {
    this.#endBodyWait?.('aborted')
    this.#owner.bodyMemory.freeSize += this.#chargedSize
    this.#chargedSize = 0
  }

  /** Chunks are copied into one buffer: kept as objects, a body that arrives byte by byte would cost far more. */
  #grown(buffer: Uint8Array, neededSize: number, maxSize: number, isTrusted: boolean): Uint8Array | 'busy' {
    if (neededSize <= buffer.length) return buffer
    const size = Math.max(neededSize, Math.min(maxSize, 2 * buffer.length))
    const memory = this.#owner.bodyMemory
    if (size - buffer.length > memory.freeSize - (isTrusted ? 0 : memory.reservedSize)) return 'busy'
    memory.freeSize -= size - buffer.length
    this.#chargedSize = size
    const larger = Buffer.allocUnsafe(size)
    larger.set(buffer)
    return larger
  }
}
