// One request of an HTTP listener. The memory for its body grows as the bytes arrive.

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { BodyProblem, HttpRequest } from '../http.ts'
import type { Address } from '../network.ts'
import { addressOf } from './socket-facts.ts'

/** What a request needs of its connection. */
export interface RequestOwner {
  readonly peer: Address
  readonly usesTls: boolean
  /** Whom the connection counts for. */
  client: string
  readonly isDraining: boolean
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
  isProtected = false
  readonly #message: IncomingMessage
  readonly #response: ServerResponse
  readonly #owner: RequestOwner
  #state: 'open' | 'sent' | 'lost' = 'open'
  // Most requests use none of these, so they are created on demand.
  #abort: AbortController | null = null
  #waitAbort: AbortController | null = null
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

  get waitSignal(): AbortSignal {
    this.#waitAbort ??= new AbortController()
    if (this.#state === 'lost' || this.#owner.isDraining) this.endWait()
    return this.#waitAbort.signal
  }

  endWait(): void {
    this.#waitAbort?.abort()
  }

  get finished(): Promise<void> {
    this.#finished ??= Promise.withResolvers()
    if (this.#state !== 'open') this.#finished.resolve()
    return this.#finished.promise
  }

  readBody(maxSize: number, onGrow: (size: number) => void): Promise<Uint8Array | BodyProblem> {
    const announcedSize = Number(this.headers['content-length'] ?? 0)
    if (this.#state === 'lost') return Promise.resolve('aborted')
    if (announcedSize > maxSize) return Promise.resolve('too-large')
    if (announcedSize === 0 && this.headers['transfer-encoding'] === undefined) return Promise.resolve(EMPTY)
    if (this.headers['expect'] !== undefined) this.#response.writeContinue()
    if (announcedSize > 0 && this.#message.complete) return this.#takeBody(announcedSize, onGrow)
    this.#owner.onBodyWait(true)
    return new Promise((resolve, reject) => {
      let buffer: Uint8Array = EMPTY
      let size = 0
      const stop = (): void => {
        this.#message.off('data', onData).off('end', onEnd)
        this.#endBodyWait = null
        if (this.#state === 'open') this.#owner.onBodyWait(false)
      }
      const end = (result: Uint8Array | BodyProblem): void => {
        stop()
        resolve(result)
      }
      const onData = (chunk: Buffer): void => {
        try {
          if (size + chunk.length > maxSize) end('too-large')
          else {
            buffer = grown(buffer, size + chunk.length, announcedSize || maxSize, onGrow)
            buffer.set(chunk, size)
            size += chunk.length
          }
        } catch (error) {
          stop()
          reject(error)
        }
      }
      const onEnd = (): void => end(buffer.subarray(0, size))
      this.#endBodyWait = end
      this.#message.on('data', onData).on('end', onEnd)
    })
  }

  /** For a body that has arrived whole. */
  async #takeBody(size: number, onGrow: (size: number) => void): Promise<Uint8Array> {
    onGrow(size)
    return this.#message.read(size)
  }

  /** The response is sent, or the connection is lost. */
  end(state: 'sent' | 'lost'): void {
    this.#state = state
    this.#endBodyWait?.('aborted')
    if (state === 'lost') {
      this.#abort?.abort()
      this.endWait()
    }
    this.#finished?.resolve()
  }

  attribute(client: string): void {
    this.#owner.client = client
  }

  protect(): void {
    this.isProtected = true
  }

  /** Called when the handler has returned. */
  discardBody(): void {
    this.#endBodyWait?.('aborted')
  }
}

/** Chunks are copied into one buffer: kept as objects, a body that arrives byte by byte would cost far more. */
function grown(buffer: Uint8Array, neededSize: number, maxSize: number, onGrow: (size: number) => void): Uint8Array {
  if (neededSize <= buffer.length) return buffer
  const size = Math.max(neededSize, Math.min(maxSize, 2 * buffer.length))
  onGrow(size)
  const larger = Buffer.allocUnsafe(size)
  larger.set(buffer)
  return larger
}
