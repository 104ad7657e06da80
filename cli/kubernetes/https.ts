// Single HTTPS requests with small bodies, to the API of Kubernetes.

import { type RequestOptions, request } from 'node:https'
import { tryJson } from '../../protocol/json.ts'
import { CommandFailure, ExitCode } from '../failure.ts'

const TIMEOUT_MS = 10_000
/** Kubernetes stores no object above 1.5 MiB. */
const MAX_BODY_SIZE = 4 * 1024 * 1024

export interface Reply {
  readonly status: number
  readonly text: string
}

/** By default a GET, or a POST if there is a body. Rejects with CommandFailure if no complete response arrives. */
export function send(url: string, options: RequestOptions, body?: unknown): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const fail = ({ message, code }: NodeJS.ErrnoException) => {
      const reason = signal.aborted ? `no response within ${TIMEOUT_MS} ms` : message || code
      reject(new CommandFailure(`${url}: ${reason}`, ExitCode.UNREACHABLE))
    }
    const method = body === undefined ? 'GET' : 'POST'
    const outgoing = request(url, { method, agent: false, ...options, signal }, (response) => {
      let text = ''
      response.setEncoding('utf8').on('error', fail)
      response.on('data', (part: string) => {
        text += part
        if (text.length > MAX_BODY_SIZE) outgoing.destroy(new Error(`the response exceeds ${MAX_BODY_SIZE} bytes`))
      })
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }))
    })
    outgoing.on('error', fail).end(body === undefined ? undefined : JSON.stringify(body))
  })
}

/** Throws CommandFailure unless the reply is a 200 with JSON. */
export function jsonOf<Body>(url: string, { status, text }: Reply): Body {
  if (status !== 200) throw new CommandFailure(`${url}: status ${status}: ${text.trim().slice(0, 500)}`)
  const body = tryJson(text)
  if (body === undefined) throw new CommandFailure(`${url}: the response is not JSON`)
  return body
}
