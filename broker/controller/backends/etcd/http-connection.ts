// One HTTP/1.1 connection over the host's network, with at most one request in flight.

import { HTTPParser } from 'http-parser-js'
import { type Connection, type ConnectionEvents, NetworkError } from '../../../../host/network.ts'

/** The largest page of a range (store.ts), in base64. */
const MAX_BODY_SIZE = 256 * 1024 * 1024

export interface HttpResult {
  readonly status: number
  readonly body: string
}

interface InFlight {
  readonly parser: InstanceType<typeof HTTPParser>
  readonly reject: (error: NetworkError) => void
}

export class HttpConnection implements ConnectionEvents {
  readonly #socket: Connection
  #inFlight: InFlight | null = null
  #isOpen = true

  constructor(socket: Connection) {
    this.#socket = socket
    socket.start(this)
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** The header values must be free of line breaks. Rejects with NetworkError. */
  post(path: string, headers: Readonly<Record<string, string>>, text: string): Promise<HttpResult> {
    if (this.#inFlight !== null) throw new Error('assertion: a second request on one HTTP connection')
    if (!this.#isOpen) return Promise.reject(new NetworkError('ECONNRESET', 'the connection was closed'))
    const body = Buffer.from(text)
    const lines = Object.entries({ ...headers, 'Content-Length': body.length }).map((entry) => entry.join(': '))
    return new Promise((resolve, reject) => {
      this.#inFlight = { parser: this.#parserFor(resolve), reject }
      this.#socket.write([Buffer.from(`POST ${path} HTTP/1.1\r\n${lines.join('\r\n')}\r\n\r\n`), body])
    })
  }

  /** Fails the request in flight. */
  close(error = new NetworkError('ECONNABORTED', 'the request was abandoned')): void {
    this.#isOpen = false
    this.#socket.destroy()
    this.#inFlight?.reject(error)
    this.#inFlight = null
  }

  onBytes(bytes: Uint8Array): void {
    // Copied, because the body's chunks are views of it.
    const result = this.#inFlight?.parser.execute(Buffer.from(bytes))
    if (result === undefined) this.close()
    // After a complete response the parser counts the whole read as headers of the next one, and may object.
    else if (typeof result !== 'number' && this.#inFlight !== null) {
      this.close(new NetworkError('EPROTO', 'the response is not HTTP'))
    }
  }

  onDrain(): void {}

  onClose(error: NetworkError | null): void {
    // Completes a response whose body ends with the connection.
    if (error === null) this.#inFlight?.parser.finish()
    this.close(error ?? new NetworkError('ECONNRESET', 'the connection was closed'))
  }

  #parserFor(resolve: (result: HttpResult) => void): InFlight['parser'] {
    const parser = new HTTPParser(HTTPParser.RESPONSE)
    const chunks: Buffer[] = []
    let size = 0
    let head = { statusCode: 0, shouldKeepAlive: false }
    parser[HTTPParser.kOnHeadersComplete] = (info) => {
      head = info
    }
    parser[HTTPParser.kOnBody] = (chunk, start, length) => {
      size += length
      if (size <= MAX_BODY_SIZE) chunks.push(chunk.subarray(start, start + length))
      else this.close(new NetworkError('EMSGSIZE', `the response has more than ${MAX_BODY_SIZE} bytes`))
    }
    parser[HTTPParser.kOnMessageComplete] = () => {
      if (this.#inFlight?.parser !== parser) return
      this.#inFlight = null
      if (!head.shouldKeepAlive) this.close()
      resolve({ status: head.statusCode, body: Buffer.concat(chunks).toString() })
    }
    return parser
  }
}
