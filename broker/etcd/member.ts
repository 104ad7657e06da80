// Calls to the JSON gateway of one etcd member: its idle connections, its auth token, and the meaning of its errors.
// Source: etcd's "Why gRPC gateway", and api/v3rpc/rpctypes/error.go for the codes.

import { type Network, NetworkError } from '../../host/network.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import type { EtcdEndpoint } from '../config/etcd.ts'
import { EtcdError } from './etcd-error.ts'
import { HttpConnection, type HttpResult } from './http-connection.ts'

/** The poll, the lease renewal and a write each keep one. */
const MAX_IDLE_CONNECTIONS = 3
const MAX_MESSAGE_LENGTH = 300
const TOKEN = /^[\x21-\x7e]+$/

/** gRPC status codes. */
const INVALID_ARGUMENT = 3
const NOT_FOUND = 5
const PERMISSION_DENIED = 7
const FAILED_PRECONDITION = 9
const UNAUTHENTICATED = 16

export type Json = Readonly<Record<string, unknown>>

export interface EtcdSecurity {
  /** For https endpoints. Read for each new connection, so that a renewed certificate is used. */
  readonly tls?: (() => TlsClientOptions) | undefined
  readonly login?: { readonly name: string; readonly password: string } | undefined
}

/** Lets the caller end a call: it closes `connection`, and sets `isAbandoned` for one that is still being opened. */
export interface Attempt {
  connection: HttpConnection | null
  isAbandoned: boolean
}

export class Member {
  readonly endpoint: EtcdEndpoint
  readonly #network: Network
  readonly #security: EtcdSecurity
  #idle: HttpConnection[] = []
  #token: string | null = null

  constructor(network: Network, endpoint: EtcdEndpoint, security: EtcdSecurity) {
    this.#network = network
    this.endpoint = endpoint
    this.#security = security
  }

  /** @throws {EtcdError} */
  async call(path: string, body: string, attempt: Attempt): Promise<Json> {
    const { login } = this.#security
    if (login === undefined) return this.#resultOf(await this.#post(path, body, null, attempt))
    if (this.#token !== null) {
      const result = await this.#post(path, body, this.#token, attempt)
      // Tokens expire, and every change of users or roles outdates them.
      if (!/invalid auth token|revision (of|in) auth store is old|user name is empty/.test(failureText(result))) {
        return this.#resultOf(result)
      }
    }
    const { token } = this.#resultOf(await this.#post('/v3/auth/authenticate', JSON.stringify(login), null, attempt))
    if (typeof token !== 'string' || !TOKEN.test(token)) throw this.#error('refused', 'the login returned no token')
    this.#token = token
    return this.#resultOf(await this.#post(path, body, token, attempt))
  }

  closeIdle(): void {
    for (const connection of this.#idle.splice(0)) connection.close()
  }

  async #post(path: string, body: string, token: string | null, attempt: Attempt): Promise<HttpResult> {
    const headers = {
      Host: new URL(this.endpoint.url).host,
      'Content-Type': 'application/json',
      // Without it, a member that has no leader holds the request instead of refusing it.
      'Grpc-Metadata-Hasleader': 'true',
      ...(token === null ? {} : { Authorization: token }),
    }
    try {
      this.#idle = this.#idle.filter(({ isOpen }) => isOpen)
      const connection = this.#idle.pop() ?? (await this.#connect())
      if (attempt.isAbandoned) connection.close()
      attempt.connection = connection
      const result = await connection.post(path, headers, body)
      attempt.connection = null
      if (this.#idle.length < MAX_IDLE_CONNECTIONS && !attempt.isAbandoned) this.#idle.push(connection)
      else connection.close()
      return result
    } catch (error) {
      throw error instanceof NetworkError ? this.#error('unavailable', error.message) : error
    }
  }

  async #connect(): Promise<HttpConnection> {
    const { host, port, isTls } = this.endpoint
    const tls = isTls ? this.#security.tls?.() : undefined
    if (isTls && tls === undefined) throw new Error('assertion: an https endpoint without TLS options')
    return new HttpConnection(await this.#network.connect({ host, port }, tls))
  }

  #resultOf({ status, body }: HttpResult): Json {
    const json = parseObject(body)
    if (json === null) {
      const advice = status === 404 ? ": name etcd's client URL, and start etcd with --enable-grpc-gateway" : ''
      throw this.#error('unavailable', `HTTP status ${status}, ${JSON.stringify(body.trim().slice(0, 100))}${advice}`)
    }
    if (status === 200 && json.error === undefined) return json
    // A streaming call has status 200, and its error in an object.
    const failure = isObject(json.error) ? json.error : json
    const code = failure.code ?? failure.grpc_code
    const message = String(failure.message ?? failure.error).slice(0, MAX_MESSAGE_LENGTH)
    if (message.includes('database space exceeded')) {
      throw this.#error('full', 'the database is full: run etcdctl compact, defrag and alarm disarm')
    }
    if (code === NOT_FOUND && message.includes('lease')) throw this.#error('missing', message)
    if (message.includes('user name is empty')) {
      throw this.#error('refused', 'a login is required: set milena.etcd.user and milena.etcd.password')
    }
    const isRefusal = [INVALID_ARGUMENT, PERMISSION_DENIED, FAILED_PRECONDITION, UNAUTHENTICATED].includes(Number(code))
    throw this.#error(isRefusal ? 'refused' : 'unavailable', message)
  }

  #error(reason: EtcdError['reason'], message: string): EtcdError {
    return new EtcdError(reason, `etcd at ${this.endpoint.url}: ${message}`)
  }
}

const failureText = ({ status, body }: HttpResult): string => (status !== 200 || /^{"error"/.test(body) ? body : '')

export const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** null if the text is not a JSON object. */
export function parseObject(text: string): Json | null {
  try {
    const value: unknown = JSON.parse(text)
    return isObject(value) ? value : null
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}
