// A kept-alive HTTP connection that sends ready-made requests, one at a time. It costs a fraction of what `fetch` does.

import { Connection } from '../load/connection.ts'

export function httpRequest(method: string, path: string, token: string, body?: unknown): Buffer {
  const text = body === undefined ? '' : JSON.stringify(body)
  const content = `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(text)}`
  return Buffer.from(
    `${method} ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Auth-Token: ${token}\r\n${content}\r\n\r\n${text}`,
  )
}

export class HttpConnection {
  #connection!: Connection
  /** As Latin-1, so that a character is a byte. */
  #received = ''
  #onResponse: (status: string, body: string) => void = () => {}

  static async open(address: string): Promise<HttpConnection> {
    const http = new HttpConnection()
    http.#connection = await Connection.open(address, (bytes) => http.#receive(bytes))
    return http
  }

  /** Resolves to the body. Rejects unless the status is 2xx. */
  send(request: Buffer): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#onResponse = (status, body) => (status[0] === '2' ? resolve(body) : reject(new Error(`${status} ${body}`)))
      this.#connection.write(request)
    })
  }

  close(): void {
    this.#connection.close()
  }

  #receive(bytes: Buffer): void {
    this.#received += bytes.toString('latin1')
    const text = this.#received
    const bodyStart = text.indexOf('\r\n\r\n') + 4
    if (bodyStart < 4) return
    const size = Number(/^content-length: (\d+)/im.exec(text.slice(0, bodyStart))?.[1] ?? 0)
    if (text.length < bodyStart + size) return
    this.#received = ''
    this.#onResponse(text.slice(9, 12), text.slice(bodyStart))
  }
}
