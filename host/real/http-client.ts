// Outgoing HTTP and HTTPS requests, through Node's fetch, which loads at its first call. Unless a request has TLS
// options, HTTPS trusts the certificate authorities of Node and those of NODE_EXTRA_CA_CERTS.

import type { HttpReply, OutgoingRequest } from '../http.ts'
import { NetworkError } from '../network.ts'

export async function sendHttp(request: OutgoingRequest): Promise<HttpReply> {
  const { timeoutMs, maxSize } = request
  const signal = AbortSignal.timeout(timeoutMs)
  try {
    const { status, location, body } = await responseTo(request, signal)
    const chunks: Uint8Array[] = []
    let size = 0
    for await (const chunk of body) {
      size += chunk.length
      if (size > maxSize) throw new NetworkError('EMSGSIZE', `the response has more than ${maxSize} bytes`)
      chunks.push(chunk)
    }
    return { status, location, body: Buffer.concat(chunks) }
  } catch (error) {
    if (error instanceof NetworkError || !(error instanceof Error)) throw error
    if (signal.aborted) throw new NetworkError('ETIMEDOUT', `no response within ${timeoutMs} ms`)
    const cause = error.cause instanceof Error ? error.cause : error
    const code = 'code' in cause ? String(cause.code) : 'EPROTO'
    throw new NetworkError(code, cause.message || code)
  }
}

async function responseTo(request: OutgoingRequest, signal: AbortSignal) {
  const { url, method, headers, body, tls } = request
  if (tls !== undefined) {
    const response = await (await import('./tls/https-client.ts')).requestWithTls(request, tls, signal)
    return { status: response.statusCode ?? 0, location: response.headers.location, body: response }
  }
  // A redirect could carry credentials to another server, or from HTTPS to HTTP.
  const response = await fetch(url, { method, headers, body: body ?? null, signal, redirect: 'manual' })
  return { status: response.status, location: response.headers.get('location') ?? undefined, body: response.body ?? [] }
}
