// TLS handshakes on accepted and on outgoing sockets. This module, and node:tls with it, is loaded on first use.

import { connect as connectTcp, type Socket } from 'node:net'
import { connect, createSecureContext, createServer, type SecureContext, type Server, type TLSSocket } from 'node:tls'
import type { Timer } from '../../host.ts'
import { type Connection, NetworkError } from '../../network.ts'
import { markedReason } from '../../probe-mark.ts'
import {
  HANDSHAKE_FAILED,
  HANDSHAKE_TIMEOUT_MS,
  type TlsClientOptions,
  type TlsOptions,
  type TlsServerOptions,
} from '../../tls.ts'
import { descriptors } from '../descriptors.ts'
import type { FairScheduler } from '../fair-scheduler.ts'
import { type Destination, networkError } from '../socket-facts.ts'
import { StreamConnection } from '../stream-connection.ts'
import { realTimers } from '../time.ts'
import { contextOptions, nameOptions } from './context.ts'
import { destroySockets } from './destroy.ts'
import { HelloQueue, MAX_WAITING_HELLOS, probes, readHello } from './hello-queue.ts'
import { readIntoSharedBuffer, transportOf, trustClientsDirectly } from './internals.ts'

/** Per listener. One more closes the oldest, so that peers which never finish cannot keep others out. */
export const MAX_HANDSHAKES = 2048

/** OpenSSL's errors for first bytes that are no TLS record. */
const NOT_TLS = /^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|HTTPS?_(PROXY_)?REQUEST|RECORD_TOO_SMALL)$/

const STRONG_ENOUGH = 'issue the certificates again, with SHA-256 and with EC keys or RSA keys of at least 2048 bits'

export function reasonOf(error: Error): string {
  const { code, message } = networkError(error)
  if (NOT_TLS.test(code)) return 'the peer does not use TLS; check its security protocol'
  return 'reason' in error ? String(error.reason) : message
}

const failure = (reason: string) => new NetworkError(HANDSHAKE_FAILED, reason)

/** Why OpenSSL does not accept the options, for example a key that is too short; null if it does. */
export function checkOptions(options: TlsOptions): string | null {
  try {
    createSecureContext(contextOptions(options))
    return null
  } catch (error) {
    if (!(error instanceof Error)) throw error
    const reason = reasonOf(error)
    return /too small|too weak/.test(reason) ? `${reason}; ${STRONG_ENOUGH}` : reason
  }
}

/** The server side of one listener. */
export class TlsAcceptor {
  readonly #currentOptions: () => TlsServerOptions
  readonly #sends: FairScheduler
  readonly #connections = new WeakMap<Socket, StreamConnection>()
  #hellos: HelloQueue | null = null
  /** Those that wait for their peers, the oldest first. The time in the queue is not the peer's fault. */
  readonly #handshakes = new Map<Socket, Timer>()
  /** It never listens: it is given sockets, and verifies their clients' certificates. */
  #server: { readonly options: TlsServerOptions; readonly server: Server } | null = null

  constructor(currentOptions: () => TlsServerOptions, sends: FairScheduler) {
    this.#currentOptions = currentOptions
    this.#sends = sends
  }

  /** The handshake begins when the connection is started, so a connection that is refused costs none. */
  accept(transport: Socket): Connection {
    const connection: StreamConnection = new StreamConnection(transport, this.#sends, () =>
      this.#begin(transport, connection),
    )
    this.#connections.set(transport, connection)
    descriptors.opened('connection')
    transport.once('close', () => {
      descriptors.closed('connection')
      this.#finish(transport)
    })
    return connection
  }

  #begin(transport: Socket, { local, remote }: Connection): void {
    this.#awaitPeer(transport)
    readHello(transport, (putBack) => {
      this.#finish(transport)
      this.#hellos ??= new HelloQueue(realTimers.scheduler, local.port)
      const isQueued = this.#hellos.add(remote.host, () => {
        if (!transport.readable) return
        this.#awaitPeer(transport)
        putBack()
        this.#serverFor().emit('connection', transport)
      })
      if (!isQueued) this.#abort(transport, failure(`${MAX_WAITING_HELLOS} other handshakes are waiting`))
    })
  }

  #awaitPeer(transport: Socket): void {
    const [oldest] = this.#handshakes.keys()
    if (oldest !== undefined && this.#handshakes.size >= MAX_HANDSHAKES) {
      this.#abort(oldest, failure(`it is the oldest of ${MAX_HANDSHAKES} unfinished handshakes`))
    }
    const timeOut = () => {
      // A peer that sent nothing only checks whether the port is open.
      const code = transport.bytesRead === 0 ? 'ETIMEDOUT' : HANDSHAKE_FAILED
      this.#abort(transport, new NetworkError(code, `not finished within ${HANDSHAKE_TIMEOUT_MS} ms`))
    }
    this.#handshakes.set(transport, realTimers.after(HANDSHAKE_TIMEOUT_MS, timeOut))
  }

  #finish(transport: Socket): void {
    this.#handshakes.get(transport)?.cancel()
    this.#handshakes.delete(transport)
  }

  #abort(transport: Socket, error: NetworkError): void {
    this.#finish(transport)
    this.#connections
      .get(transport)
      ?.fail(new NetworkError(error.code, markedReason(error.message, probes.has(transport))))
  }

  #serverFor(): Server {
    const options = this.#currentOptions()
    if (this.#server?.options !== options) this.#server = { options, server: this.#createServer(options) }
    return this.#server.server
  }

  #createServer(options: TlsServerOptions): Server {
    const server = createServer({
      ...contextOptions(options),
      requestCert: options.clientAuth !== 'none',
      rejectUnauthorized: options.clientAuth === 'required',
    })
    trustClientsDirectly(server, options)
    server.on('secureConnection', (socket) => this.#onSecure(socket, transportOf(socket)))
    server.on('tlsClientError', (error, socket) => this.#onError(error, socket, transportOf(socket)))
    return server
  }

  #onSecure(socket: TLSSocket, transport: Socket): void {
    const connection = this.#connections.get(transport)
    if (connection === undefined) socket.destroy()
    else if (!socket.authorized && socket.getPeerX509Certificate() !== undefined) {
      socket.on('error', () => destroySockets(socket, transport))
      this.#abort(transport, certificateFailure(socket))
    } else {
      this.#finish(transport)
      connection.open(socket, certificateOf(socket), readIntoSharedBuffer)
    }
  }

  #onError(error: Error, socket: TLSSocket, transport: Socket): void {
    if (socket.authorizationError) this.#abort(transport, certificateFailure(socket))
    else this.#abort(transport, 'reason' in error ? failure(reasonOf(error)) : networkError(error))
    destroySockets(socket, transport)
  }
}

const certificateFailure = ({ authorizationError }: TLSSocket) =>
  failure(`the client's certificate is not valid: ${authorizationError}`)

const certificateOf = (socket: TLSSocket) => socket.getPeerX509Certificate()?.raw ?? null

const clientContexts = new WeakMap<TlsClientOptions, SecureContext>()

/** Resolves once the server's certificate is verified. Rejects with NetworkError. */
export function connectTls({ host, port, lookup }: Destination, options: TlsClientOptions, sends: FairScheduler) {
  return new Promise<Connection>((resolve, reject) => {
    const secureContext = clientContexts.get(options) ?? createSecureContext(contextOptions(options))
    clientContexts.set(options, secureContext)
    // The TCP socket is made here and not by node:tls, because only a plain socket can be reset.
    const transport = connectTcp({ host, port, lookup, noDelay: true })
    let socket: TLSSocket | null = null
    const fail = (error: NetworkError): void => {
      timer.cancel()
      destroySockets(socket, transport)
      reject(error)
    }
    const timer = realTimers.after(HANDSHAKE_TIMEOUT_MS, () =>
      fail(new NetworkError('ETIMEDOUT', `no TLS connection within ${HANDSHAKE_TIMEOUT_MS} ms`)),
    )
    const onError = (error: Error): void => {
      const isReset = networkError(error).code === 'ECONNRESET'
      const reason = isReset ? 'the peer closed the connection; does its listener use TLS?' : reasonOf(error)
      fail(socket === null ? networkError(error) : failure(`TLS handshake failed: ${reason}`))
    }
    transport.on('error', onError)
    transport.once('connect', () => {
      // rejectUnauthorized is explicit, so that NODE_TLS_REJECT_UNAUTHORIZED has no effect.
      const checks = { host, ...nameOptions(host, options), rejectUnauthorized: true }
      const secured = connect({ socket: transport, secureContext, ...checks })
      socket = secured
      secured.on('error', onError)
      secured.once('secureConnect', () => {
        timer.cancel()
        for (const one of [secured, transport]) one.off('error', onError)
        const connection = new StreamConnection(transport, sends, null)
        connection.open(secured, certificateOf(secured), readIntoSharedBuffer)
        resolve(connection)
      })
    })
  })
}
