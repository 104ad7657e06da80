// One connection of an HTTP listener. It serves its requests one at a time, and always has a deadline:
//
//   accept ─▶ headers ─▶ (body) ─▶ handler ─▶ response is read ─▶ idle, with keep-alive ─▶ headers …

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Timer } from '../host.ts'
import { bodySize, type HttpResponse, type HttpService, parseTarget, textResponse } from '../http.ts'
import type { Address } from '../network.ts'
import { hasProbeMark, markedReason } from '../probe-mark.ts'
import { RealHttpRequest, type RequestOwner } from './http-request.ts'
import { addressOf } from './socket-facts.ts'
import { afterReading, realClock, realTimers } from './time.ts'

/** Node parses pipelined requests without a limit while the first has no response. */
const MAX_PIPELINED = 16
/**
 * A request can cross the closing of an idle connection, and its client cannot know that it was not handled. So a drain
 * keeps a connection until it has been idle for this long, and a busy client is told in its next response instead.
 */
const DRAIN_IDLE_MS = 250
/** How much longer a drain waits for the rest of a request's headers. */
const DRAIN_HEADERS_MS = 2000
const NOT_READ = 'the response was not read in time'

export interface ConnectionOwner {
  readonly service: HttpService
  readonly usesTls: boolean
  /** Whether a new connection may take the place of this one. */
  onReplaceable(connection: HttpConnection, isReplaceable: boolean): void
  /** The connection holds `size` bytes of a response until its client has read them; 0 once it has. */
  onUnsent(connection: HttpConnection, size: number): void
  onClosed(socket: Socket): void
}

export class HttpConnection implements RequestOwner {
  readonly peer: Address
  readonly usesTls: boolean
  client: string
  /** The next response is the last. */
  isDraining = false
  readonly #socket: Socket
  readonly #owner: ConnectionOwner
  /** The first is being served. */
  readonly #exchanges: (readonly [IncomingMessage, ServerResponse])[] = []
  #request: RealHttpRequest | null = null
  /** The deadline moves several times for each request, so the timer follows only when it would fire too late. */
  #deadlineMs = 0
  #deadlineReason: string | null = null
  #timer: Timer | null = null
  #timerMs = Number.POSITIVE_INFINITY
  /** When the wait for the next request began, and how many bytes had been read by then. */
  #idleSinceMs = realClock.monotonic()
  #idleReadSize = 0
  #isClosed = false

  /** `socket` is the TCP socket, also under TLS. */
  constructor(socket: Socket, owner: ConnectionOwner) {
    this.peer = addressOf(socket.remoteAddress, socket.remotePort)
    this.usesTls = owner.usesTls
    this.client = owner.service.clientAt?.(this.peer.host) ?? this.peer.host
    this.#socket = socket
    this.#owner = owner
    this.#closeAfter(owner.service.limits.requestTimeoutMs, 'no complete request arrived in time')
    socket.on('close', () => this.close(null))
    // Node has responded with 400 or 431 by itself, and passes its parser's error on.
    socket.on('error', ({ code = '', rawPacket }: NodeJS.ErrnoException & { rawPacket?: Buffer }) => {
      if (!code.startsWith('HPE_') || rawPacket === undefined) return
      this.close(markedReason(`the request is not valid HTTP (${code})`, hasProbeMark(rawPacket)))
    })
  }

  onRequest(message: IncomingMessage, response: ServerResponse): void {
    const count = this.#exchanges.push([message, response])
    if (count === 1) void this.#serve(message, response)
    else if (count > MAX_PIPELINED) this.close(`more than ${MAX_PIPELINED} requests are pipelined`)
  }

  onBodyWait(isWaiting: boolean): void {
    const { keepAlive, requestTimeoutMs, responseTimeoutMs } = this.#owner.service.limits
    if (isWaiting) this.#closeAfter(keepAlive?.transferTimeoutMs ?? requestTimeoutMs, 'the body did not arrive in time')
    else this.#closeAfter(responseTimeoutMs, NOT_READ)
    this.#setWaitsForClient(isWaiting)
  }

  /** Closes after the next response, or soon if no request comes. */
  drain(): void {
    this.isDraining = true
    this.#request?.endWait()
    if (this.#exchanges.length > 0) return
    afterReading(this.#idleSinceMs + DRAIN_IDLE_MS - realClock.monotonic(), () => this.#closeIfIdle())
  }

  #closeIfIdle(): void {
    if (this.#isClosed || this.#exchanges.length > 0) return
    if (this.#socket.bytesRead === this.#idleReadSize) this.close(null)
    else this.#closeAfter(DRAIN_HEADERS_MS, null)
  }

  /** Idempotent. A reason is reported to the service. */
  close(reason: string | null): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (reason !== null) this.#owner.service.onDropped(this.peer, reason)
    this.#timer?.cancel()
    this.#owner.onUnsent(this, 0)
    this.#owner.onReplaceable(this, false)
    this.#owner.onClosed(this.#socket)
    this.#socket.destroy()
    this.#request?.end('lost')
  }

  async #serve(message: IncomingMessage, to: ServerResponse): Promise<void> {
    const { keepAlive, responseTimeoutMs } = this.#owner.service.limits
    this.#closeAfter(responseTimeoutMs, NOT_READ)
    this.#setWaitsForClient(false)
    const response = await this.#respondTo(message, to)
    this.#request?.discardBody()
    if (this.#isClosed) return
    const size = bodySize(response)
    const isLast = keepAlive === undefined || this.isDraining
    to.writeHead(response.status, {
      ...response.headers,
      ...(response.status !== 204 && response.status !== 304 && { 'Content-Length': size }),
      ...(isLast && { Connection: 'close' }),
    })
    // The body is in memory already and the socket queues it by reference, so waiting for 'drain' would save nothing.
    for (const chunk of response.body.slice(0, -1)) to.write(chunk)
    to.end(response.body.at(-1))
    to.on('finish', () => {
      this.#request?.end('sent')
      this.#request = null
    })
    // Node closes the socket after such a response, so requests that are pipelined behind it must not be handled.
    if (isLast) return
    to.on('finish', () => this.#onSent(keepAlive.idleTimeoutMs))
    if (to.writableLength === 0) return
    this.#closeAfter(keepAlive.transferTimeoutMs, NOT_READ)
    this.#setWaitsForClient(true)
    this.#owner.onUnsent(this, size)
  }

  #respondTo(message: IncomingMessage, to: ServerResponse): HttpResponse | Promise<HttpResponse> {
    // RFC 9112, 3.2. Node rejects a missing Host header, but not a repeated one.
    if (hasSeveralHosts(message)) return textResponse(400, 'more than one Host header\n')
    const target = parseTarget(message.url ?? '')
    if (target === null) return textResponse(400, 'the request target is neither a path nor an HTTP URL\n')
    this.#request = new RealHttpRequest(message, to, target, this)
    return this.#owner.service.handle(this.#request)
  }

  #onSent(idleTimeoutMs: number): void {
    if (this.#isClosed) return
    this.#owner.onUnsent(this, 0)
    this.#exchanges.shift()
    const [next] = this.#exchanges
    this.#setWaitsForClient(true)
    if (next === undefined) this.#awaitRequest(idleTimeoutMs)
    else void this.#serve(...next)
  }

  #awaitRequest(idleTimeoutMs: number): void {
    this.#idleSinceMs = realClock.monotonic()
    this.#idleReadSize = this.#socket.bytesRead
    this.#closeAfter(idleTimeoutMs, null)
    if (this.isDraining) this.drain()
  }

  #setWaitsForClient(isWaiting: boolean): void {
    if (!this.#isClosed) this.#owner.onReplaceable(this, isWaiting && this.#request?.isProtected !== true)
  }

  #closeAfter(delayMs: number, reason: string | null): void {
    this.#deadlineMs = realClock.monotonic() + delayMs
    this.#deadlineReason = reason
    if (this.#deadlineMs < this.#timerMs) this.#startTimer(delayMs)
  }

  #startTimer(delayMs: number): void {
    this.#timer?.cancel()
    this.#timerMs = this.#deadlineMs
    this.#timer = realTimers.after(delayMs, () => {
      const leftMs = this.#deadlineMs - realClock.monotonic()
      if (leftMs > 0) this.#startTimer(leftMs)
      else this.close(this.#deadlineReason)
    })
  }
}

function hasSeveralHosts({ rawHeaders }: IncomingMessage): boolean {
  let count = 0
  for (let at = 0; at < rawHeaders.length; at += 2) {
    if (rawHeaders[at]!.length === 4 && rawHeaders[at]!.toLowerCase() === 'host') count++
  }
  return count > 1
}
