// Outgoing HTTP and HTTPS requests, through Node's fetch, which loads at its first call. HTTPS trusts the certificate
// authorities of Node and those of NODE_EXTRA_CA_CERTS.

import type { HttpReply, OutgoingRequest } from '../http.ts'
import { NetworkError } from '../network.ts'

export async function sendHttp(request: OutgoingRequest): Promise<HttpReply> {
  const { url, method, headers, body, timeoutMs, maxSize } = request
  try {
    // A redirect could carry credentials to another server, or from HTTPS to HTTP.
    const signal = AbortSignal.timeout(timeoutMs)
    const response = await fetch(url, { method, headers, body: body ?? null, signal, redirect: 'manual' })
    const chunks: Uint8Array[] = []
    let size = 0
    for await (const chunk of response.body ?? []) {
      size += chunk.length
      if (size > maxSize) throw new NetworkError('EMSGSIZE', `the response has more than ${maxSize} bytes`)
      chunks.push(chunk)
    }
    return {
      status: response.status,
      location: response.headers.get('location') ?? undefined,
      body: Buffer.concat(chunks),
    }
  } catch (error) {
    if (error instanceof NetworkError || !(error instanceof Error)) throw error
    if (error.name === 'TimeoutError') throw new NetworkError('ETIMEDOUT', `no response within ${timeoutMs} ms`)
    const cause = error.cause instanceof Error ? error.cause : error
    const code = 'code' in cause ? String(cause.code) : 'EPROTO'
    throw new NetworkError(code, cause.message || code)
  }
}
