// Calls a schema registry that speaks Confluent's REST API. Redirects are not followed, so credentials go to the given
// address only.
//
//   const subjects = await registry.call<string[]>('GET', '/subjects', { query: { deleted: true } })

import type { Http, HttpReply, OutgoingRequest } from '../../host/http.ts'
import { NetworkError } from '../../host/network.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import { tryJson } from '../../protocol/json.ts'

const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'
const DEFAULT_TIMEOUT_MS = 30_000
const DEFAULT_MAX_SIZE = 64 * 1024 * 1024
/** A registry's message is shown to users, and may quote a whole schema. */
const MAX_MESSAGE_LENGTH = 4000

/** Confluent Cloud needs to be told for which registry and identity pool a token is meant. */
interface TokenLogin {
  readonly token: string
  readonly logicalCluster?: string | undefined
  readonly identityPool?: string | undefined
}

export interface RegistryTarget {
  /** Without a final slash; may have a path prefix. */
  readonly url: string
  readonly login?: { readonly user: string; readonly password: string } | TokenLogin | undefined
  readonly tls?: TlsClientOptions | undefined
  /** For one call. */
  readonly timeoutMs?: number
  /** Bytes of one response. */
  readonly maxSize?: number
}

export interface RegistryCall {
  /** Undefined values are left out. */
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>
  readonly body?: object
  readonly signal?: AbortSignal | undefined
}

/** `unreachable` includes a response that is not a registry's. */
export type RegistryFault = 'unreachable' | 'denied' | 'not-found' | 'refused'

interface FailedReply {
  readonly status: number
  /** 0 unless the response names a number of seconds. */
  readonly retryAfterMs: number
}

export class RegistryError extends Error {
  override readonly name = 'RegistryError'
  readonly reason: RegistryFault
  /** The registry's `error_code`, such as 40401 for an unknown subject. */
  readonly errorCode: number | null
  /** null if there was no response. */
  readonly reply: FailedReply | null

  constructor(
    reason: RegistryFault,
    message: string,
    errorCode: number | null = null,
    reply: FailedReply | null = null,
  ) {
    super(message)
    this.reason = reason
    this.errorCode = errorCode
    this.reply = reply
  }
}

export class RegistryClient {
  readonly url: string
  readonly #http: Http
  readonly #target: RegistryTarget

  constructor(http: Http, target: RegistryTarget) {
    this.url = target.url
    this.#http = http
    this.#target = target
  }

  /** The caller encodes the parameters in `path`. Rejects with RegistryError, or with the reason of the signal. */
  async call<Body>(method: OutgoingRequest['method'], path: string, call: RegistryCall = {}): Promise<Body> {
    const { status, retryAfter, body: bytes } = await this.#send(method, path, call)
    const body = jsonOf(bytes)
    if (status >= 200 && status < 300 && body !== undefined) return body
    const errorCode = typeof body?.error_code === 'number' ? body.error_code : null
    const message = typeof body?.message === 'string' ? body.message.slice(0, MAX_MESSAGE_LENGTH) : null
    const failure = (reason: RegistryFault, text: string) =>
      new RegistryError(reason, text, errorCode, { status, retryAfterMs: 1000 * Number(retryAfter) || 0 })
    if (status === 401 || status === 403) {
      throw failure('denied', `the schema registry denies access: ${message ?? `status ${status}`}`)
    }
    if (message !== null && errorCode !== null) throw failure(status === 404 ? 'not-found' : 'refused', message)
    throw failure('unreachable', `${this.url} responded with the status ${status}, but not as a registry does`)
  }

  async #send(method: OutgoingRequest['method'], path: string, call: RegistryCall): Promise<HttpReply> {
    const { login, tls, timeoutMs = DEFAULT_TIMEOUT_MS, maxSize = DEFAULT_MAX_SIZE } = this.#target
    const { query = {}, signal } = call
    const pairs = new URLSearchParams()
    for (const [name, value] of Object.entries(query)) if (value !== undefined) pairs.set(name, String(value))
    const body = call.body && JSON.stringify(call.body)
    const headers = {
      Accept: `${MEDIA_TYPE}, application/json`,
      // Without this, a registry leaves out GUIDs.
      'Confluent-Accept-Unknown-Properties': 'true',
      ...(body !== undefined && { 'Content-Type': MEDIA_TYPE, 'Content-Length': String(Buffer.byteLength(body)) }),
      ...(login && loginHeaders(login)),
    }
    const url = this.url + path + (pairs.size === 0 ? '' : `?${pairs}`)
    try {
      return await this.#http.send({ url, method, headers, body, signal, timeoutMs, maxSize, ...(tls && { tls }) })
    } catch (error) {
      signal?.throwIfAborted()
      if (!(error instanceof NetworkError)) throw error
      const cause = error.code === 'ECONNREFUSED' ? 'nothing listens there' : error.message
      throw new RegistryError('unreachable', `the schema registry at ${this.url} cannot be reached: ${cause}`)
    }
  }
}

function loginHeaders(login: NonNullable<RegistryTarget['login']>): Record<string, string> {
  if ('user' in login) {
    return { Authorization: `Basic ${Buffer.from(`${login.user}:${login.password}`).toString('base64')}` }
  }
  return {
    Authorization: `Bearer ${login.token}`,
    ...(login.logicalCluster && { 'target-sr-cluster': login.logicalCluster }),
    ...(login.identityPool && { 'Confluent-Identity-Pool-Id': login.identityPool }),
  }
}

/** null without content, and undefined if the bytes are not JSON. */
function jsonOf(bytes: Uint8Array) {
  return bytes.length === 0 ? null : tryJson(Buffer.from(bytes).toString())
}
