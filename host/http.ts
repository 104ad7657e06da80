// HTTP servers and outgoing requests. The host parses and frames messages; the broker sees one call per request.

import type { Address, Connection } from './network.ts'
import type { TlsClientOptions, TlsServerOptions } from './tls.ts'

export interface Http {
  /**
   * Port 0 binds a free port, which the listener's address reports. With `tls`, each new connection uses the options
   * that it returns then. Rejects with NetworkError.
   */
  listen(address: Address, service: HttpService, tls?: () => TlsServerOptions): Promise<HttpListener>
  /** Follows no redirect. Rejects with NetworkError. */
  send(request: OutgoingRequest): Promise<HttpReply>
  /** Takes over a connection that has not been started, for a caller that keeps connections alive itself. */
  clientOn(connection: Connection): HttpClient
}

/** One connection, with at most one request in flight. */
export interface HttpClient {
  readonly isOpen: boolean
  /** The headers include Host. `maxSize` limits the bytes of the response's body. Rejects with NetworkError. */
  post(path: string, headers: Readonly<Record<string, string>>, body: string, maxSize: number): Promise<HttpReply>
  /** As `post`. With a body, the headers include Content-Length. */
  get(path: string, headers: Readonly<Record<string, string>>, body: string, maxSize: number): Promise<HttpReply>
  /** Fails the request in flight. */
  close(): void
}

export interface OutgoingRequest {
  /** http or https. */
  readonly url: string
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  readonly headers: Readonly<Record<string, string>>
  /** For bytes, the headers include Content-Length. */
  readonly body?: string | readonly Uint8Array[] | undefined
  /** For https, instead of the defaults of Node.js. */
  readonly tls?: TlsClientOptions
  /** Later requests with the same `tls` object may reuse the connection. */
  readonly keepsAlive?: boolean
  readonly signal?: AbortSignal | undefined
  /** For a connection on which no byte moves. */
  readonly idleTimeoutMs?: number
  /** For the whole request, until the last byte of the response. */
  readonly timeoutMs: number
  /** Bytes of the response's body. */
  readonly maxSize: number
}

export interface HttpReply {
  readonly status: number
  /** The header Location. */
  readonly location?: string | undefined
  /** The header Date. */
  readonly date?: string | undefined
  /** The header Retry-After. */
  readonly retryAfter?: string | undefined
  readonly body: Uint8Array
}

export interface HttpListener {
  readonly address: Address
  /**
   * Stops accepting, and closes the open connections. With `drainMs`, requests in progress first have that long to get
   * their responses, and their `waitSignal` aborts.
   */
  close(drainMs?: number): Promise<void>
}

export interface HttpService {
  readonly limits: HttpLimits
  /** Must not reject. A HEAD request is handled like a GET; the host leaves the body out. */
  handle(request: HttpRequest): Promise<HttpResponse>
  /** The client that a connection counts for until a request is attributed; by default the address itself. */
  clientAt?(address: string): string
  /** The host has closed or failed to accept a connection. `from` is null when the peer is not known. */
  onDropped(from: Address | null, reason: string): void
}

/** The limits of one listener. */
export interface HttpLimits {
  /**
   * One more connection replaces one that is idle, or that waits for its client and is not protected: the oldest of the
   * client that has most of them. If there is none, the new connection is closed.
   */
  readonly maxConnections: number
  /** Bytes of the request line and the headers. */
  readonly maxHeaderSize: number
  /** From the accept to the end of the headers. */
  readonly requestTimeoutMs: number
  /** From the end of the headers to the last byte of the response. */
  readonly responseTimeoutMs: number
  /** Without these, each connection carries one request. */
  readonly keepAlive?: KeepAliveLimits
}

export interface KeepAliveLimits {
  /** From the end of a response to the end of the next request's headers. */
  readonly idleTimeoutMs: number
  /** For a request's body to arrive, and again for a response to be read. */
  readonly transferTimeoutMs: number
  /** Bytes of responses that wait for their clients. Beyond it, the client with most of them loses its oldest. */
  readonly maxUnsentSize: number
}

/** `aborted`: the connection is lost. */
export type BodyProblem = 'too-large' | 'aborted'

export interface HttpRequest {
  readonly method: string
  /** Without the query, and not percent-decoded. */
  readonly path: string
  readonly query: URLSearchParams
  /** By name in lower case. Each character of a value stands for one byte. */
  readonly headers: Readonly<Record<string, string | undefined>>
  readonly peer: Address
  /** This machine's end of the connection. */
  readonly local: Address
  readonly usesTls: boolean
  /** Aborts if the connection is lost before the response is sent. */
  readonly signal: AbortSignal
  /** Aborts as `signal` does, and also when the listener drains. A long call then responds with what it has. */
  readonly waitSignal: AbortSignal
  /**
   * At most once. A body that is not read is discarded. `onGrow` is called before the body's memory grows to `size`
   * bytes; if it throws, the result rejects with that error.
   */
  readBody(maxSize: number, onGrow: (size: number) => void): Promise<Uint8Array | BodyProblem>
  /** From now on, the connection counts for this client. */
  attribute(client: string): void
  /** No new connection replaces this one until the response is sent. */
  protect(): void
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

/** A target that parsing would leave as it is: it has no escape and no dot segment. */
const PLAIN_TARGET = /^(\/(?:[\w/-]|\b\.)*)(?:\?([\w=&.-]*))?$/

/** A request target in origin form or absolute form (RFC 9112, 3.2); null for anything else. */
export function parseTarget(target: string): Pick<HttpRequest, 'path' | 'query'> | null {
  const plain = PLAIN_TARGET.exec(target)
  if (plain !== null) return { path: plain[1]!, query: new URLSearchParams(plain[2]) }
  // Appended rather than resolved against a base URL, which would take the `x` of `//x/y` for a host.
  const url = URL.parse(target.startsWith('/') ? `http://localhost${target}` : target)
  if (url === null || !/^https?:$/.test(url.protocol)) return null
  return { path: url.pathname, query: url.searchParams }
}
