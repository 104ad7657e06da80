// An HTTPS request with TLS options of its own, which Node's fetch does not take. Loaded on first use.

import type { IncomingMessage } from 'node:http'
import { request as sendRequest } from 'node:https'
import type { OutgoingRequest } from '../../http.ts'
import type { TlsClientOptions } from '../../tls.ts'
import { contextOptions, nameOptions } from './context.ts'

/** Resolves when the head of the response has arrived. */
export function requestWithTls(
  { url, method, headers, body }: OutgoingRequest,
  tls: TlsClientOptions,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { hostname } = new URL(url)
  const secure = { ...contextOptions(tls), ...nameOptions(hostname, tls), rejectUnauthorized: true }
  return new Promise((resolve, reject) => {
    sendRequest(url, { ...secure, method, headers, signal, agent: false }, resolve)
      .on('error', reject)
      .end(body)
  })
}
