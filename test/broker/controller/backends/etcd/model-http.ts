// HTTP as etcd's JSON gateway speaks it, for the models of etcd.

import type { Refusal } from './model-store.ts'

export interface ModelRequest {
  readonly path: string
  readonly token: string | undefined
  readonly body: string
}

/** null until the request is complete. The client sends one at a time, always with a Content-Length. */
export function requestIn(received: string): ModelRequest | null {
  const bodyStart = received.indexOf('\r\n\r\n') + 4
  const header = (name: string) => new RegExp(`^${name}: (.*)`, 'm').exec(received.slice(0, bodyStart))?.[1]
  if (bodyStart < 4 || received.length - bodyStart < Number(header('Content-Length'))) return null
  const body = Buffer.from(received.slice(bodyStart), 'latin1').toString()
  return { path: received.split(' ', 2)[1]!, token: header('Authorization'), body }
}

export function sized(body: string): string {
  return `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`
}

export function chunked(status: number, json: object): string {
  const body = JSON.stringify(json)
  const chunks = `${body.length.toString(16)}\r\n${body}\r\n0\r\nGrpc-Trailer-Content-Type: application/grpc\r\n\r\n`
  return `HTTP/1.1 ${status} -\r\nTransfer-Encoding: chunked\r\n\r\n${chunks}`
}

/** A streaming call has its error in an object. */
export function errorResponse({ status, code, message }: Refusal, path = ''): string {
  return chunked(
    status,
    path === '/v3/lease/keepalive' ? { error: { code, message } } : { error: message, message, code },
  )
}
