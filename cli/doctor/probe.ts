// Finds out what listens at an address. A probe sends no password or token, which is why it may go on past a
// certificate that it does not trust.

import type { X509Certificate } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import type { Address } from '../../host/network.ts'
import { PROBE_MARK } from '../../host/probe-mark.ts'
import { contextOptions, nameOptions } from '../../host/real/tls/context.ts'
import type { TlsClientOptions } from '../../host/tls.ts'

export interface TlsFacts {
  /** Absent if the handshake failed before it was sent. */
  readonly certificate: X509Certificate | undefined
  /** OpenSSL's or Node's code for why the certificate is not accepted; null if it is. */
  readonly verifyError: string | null
  /** The alert with which the server ended the connection, in OpenSSL's words. */
  readonly alert: string | null
}

export interface Probe {
  /** The system's error code if no TCP connection could be made. */
  readonly connectError: string | null
  /** null: the listener does not use TLS. */
  readonly tls: TlsFacts | null
  /**
   * `closed`: the listener closes connections without a response. `silent`: it keeps them open without one. `stalled`:
   * it rejects a small request in plain text, as a TLS listener does, but the TLS handshake does not end.
   */
  readonly protocol: 'kafka' | 'http' | 'other' | 'closed' | 'silent' | 'stalled'
}

/** ApiVersions v0 with correlation id 0x6d696c65, which every Kafka listener serves before a login. */
const KAFKA_REQUEST = Buffer.concat([
  Uint8Array.of(0, 0, 0, 10 + PROBE_MARK.length),
  Buffer.from('001200006d696c65', 'hex'),
  Uint8Array.of(0, PROBE_MARK.length),
  Buffer.from(PROBE_MARK),
])
const CORRELATION_ID = KAFKA_REQUEST.subarray(8, 12)
const HTTP_REQUEST = Buffer.from(`HEAD / HTTP/1.0\r\nUser-Agent: ${PROBE_MARK}\r\n\r\n`)
const RESPONSE_HEAD_SIZE = 8
const TLS_ALERT = 21

interface Exchange extends Omit<Probe, 'protocol'> {
  readonly response: Buffer
  readonly hasTimedOut: boolean
}

export async function probe(address: Address, own: TlsClientOptions | undefined, timeoutMs: number): Promise<Probe> {
  const overTls = (request: Buffer) => exchange(openTls(address, own), request, timeoutMs)
  const inPlain = (request: Buffer) => exchange(connect(address), request, timeoutMs)
  const secure = await overTls(KAFKA_REQUEST)
  const { connectError, tls } = secure
  if (connectError !== null) return { connectError, tls, protocol: 'closed' }
  const first = tls === null ? await inPlain(KAFKA_REQUEST) : secure
  if (first.response.subarray(4, 8).equals(CORRELATION_ID)) return { connectError, tls, protocol: 'kafka' }
  const { response } = await (tls === null ? inPlain : overTls)(HTTP_REQUEST)
  if (response.toString('latin1').startsWith('HTTP/')) return { connectError, tls, protocol: 'http' }
  const isRejected = !first.hasTimedOut && (first.response.length === 0 || first.response[0] === TLS_ALERT)
  if (secure.hasTimedOut && isRejected) return { connectError, tls, protocol: 'stalled' }
  if (first.response.length + response.length > 0) return { connectError, tls, protocol: 'other' }
  return { connectError, tls, protocol: first.hasTimedOut ? 'silent' : 'closed' }
}

function openTls({ host, port }: Address, own: TlsClientOptions | undefined): TLSSocket {
  return connectTls({
    host,
    port,
    ...nameOptions(host, own ?? { verifiesHostName: true, trusted: null }),
    ...(own && contextOptions(own)),
    rejectUnauthorized: false,
    // An HTTPS server refuses a hello that offers none of its protocols.
    ALPNProtocols: ['http/1.1', PROBE_MARK],
  })
}

/** Sends the request, and resolves with the start of the response, or when the connection or the time ends. */
function exchange(socket: Socket | TLSSocket, request: Buffer, timeoutMs: number): Promise<Exchange> {
  let connectError: string | null = 'ETIMEDOUT'
  let tls: TlsFacts | null = null
  let response = Buffer.alloc(0)
  return new Promise((resolve) => {
    const finish = (hasTimedOut: boolean): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve({ connectError, tls, response, hasTimedOut })
    }
    const timer = setTimeout(finish, timeoutMs, true)
    socket.once('connect', () => {
      connectError = null
    })
    socket.once('secureConnect', () => {
      if (!('authorized' in socket)) return
      const verifyError = socket.authorized ? null : String(socket.authorizationError)
      tls = { certificate: socket.getPeerX509Certificate(), verifyError, alert: null }
    })
    socket.on('data', (chunk: Buffer) => {
      response = Buffer.concat([response, chunk])
      if (response.length >= RESPONSE_HEAD_SIZE) finish(false)
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (connectError !== null) connectError = error.code ?? error.message
      const alert = /alert ([a-z ]+)/.exec(error.message)?.[1]
      if (alert !== undefined) tls = { certificate: undefined, verifyError: null, ...tls, alert }
    })
    socket.once('close', () => finish(false))
    socket.write(request)
  })
}
