// HTTP servers and outgoing requests. The host parses and frames messages; the broker sees one call per request.

import type { Address } from './network.ts'

export interface Http {
  /** Port 0 binds a free port, which the listener's address reports. Rejects with NetworkError. */
  listen(address: Address, service: HttpService): Promise<HttpListener>
  /** Follows no redirect. Rejects with NetworkError. */
  send(request: OutgoingRequest): Promise<HttpReply>
}

export interface OutgoingRequest {
  /** http or https. */
  readonly url: string
  readonly method: 'GET' | 'POST'
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string | undefined
  /** For the whole request, until the last byte of the response. */
  readonly timeoutMs: number
  /** Bytes of the response's body. */
  readonly maxSize: number
}

export interface HttpReply {
  readonly status: number
  readonly body: Uint8Array
}

export interface HttpListener {
  readonly address: Address
  /** Stops accepting, and closes the open connections. */
  close(): Promise<void>
}

export interface HttpService {
  readonly limits: HttpLimits
  /** Must not reject. A HEAD request is handled like a GET; the host leaves the body out. */
  handle(request: HttpRequest): Promise<HttpResponse>
  /** The host has closed or failed to accept a connection. `from` is null when the peer is not known. */
  onDropped(from: Address | null, reason: string): void
}

/** The limits of one listener. Each connection carries one request. */
export interface HttpLimits {
  /** One more connection replaces the oldest that has sent no request yet, or else is closed. */
  readonly maxConnections: number
  /** Bytes of the request line and the headers. */
  readonly maxHeaderSize: number
  /** From the accept to the end of the headers. */
  readonly requestTimeoutMs: number
  /** From the end of the headers to the last byte of the response. */
  readonly responseTimeoutMs: number
}

export interface HttpRequest {
  readonly method: string
  /** Without the query, and not percent-decoded. */
  readonly path: string
  readonly query: URLSearchParams
  /** Resolves when the response is sent or the connection is lost: the response's memory is then released. */
  readonly finished: Promise<void>
}

export interface HttpResponse {
  readonly status: number
  /** The host adds Content-Length, so that a client can always tell a complete response from a truncated one. */
  readonly headers: Readonly<Record<string, string>>
  /** Never modified, so several responses may share it. */
  readonly body: readonly Uint8Array[]
}

export function textResponse(status: number, text: string, headers: HttpResponse['headers'] = {}): HttpResponse {
  return {
    status,
    headers: { 'Content-Type': 'text/plain; charset=utf-8', 'Cache-Control': 'no-store', ...headers },
    body: [Buffer.from(text)],
  }
}

export function bodySize({ body }: HttpResponse): number {
  return body.reduce((size, chunk) => size + chunk.length, 0)
}

/** A request target in origin form or absolute form (RFC 9112, 3.2); null for anything else. */
export function parseTarget(target: string): Pick<HttpRequest, 'path' | 'query'> | null {
  // Appended rather than resolved against a base URL, which would take the `x` of `//x/y` for a host.
  const url = URL.parse(target.startsWith('/') ? `http://localhost${target}` : target)
  if (url === null || !/^https?:$/.test(url.protocol)) return null
  return { path: url.pathname, query: url.searchParams }
}
