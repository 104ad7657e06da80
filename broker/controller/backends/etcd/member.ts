// Calls to the JSON gateway of one etcd member: its idle connections and its auth token. It logs in when etcd asks for
// that, so authentication can be enabled and disabled under a running cluster. Source: etcd's "Why gRPC gateway".

import type { Host, Timer } from '../../../../host/host.ts'
import type { HttpClient } from '../../../../host/http.ts'
import { type Connection, NetworkError } from '../../../../host/network.ts'
import type { TlsClientOptions } from '../../../../host/tls.ts'
import { type EtcdEndpoint, nameOf } from '../../../config/etcd.ts'
import { EtcdError } from './etcd-error.ts'
import { type Failure, type Json, type Outcome, outcomeOf } from './response.ts'

/** The poll, the lease renewal and a write each keep one. */
const MAX_IDLE_CONNECTIONS = 3
/** The largest page of a range (store.ts), in base64. */
const MAX_BODY_SIZE = 256 * 1024 * 1024
const TOKEN = /^[\x21-\x7e]+$/
/** In one call. A series of changes to users and roles can outdate a token before its first use. */
const MAX_LOGINS = 3
/** Checking a password takes etcd 100 ms of CPU time, and far longer on a starved machine. */
const LOGIN_LIMIT_MS = 10_000
/** A password that etcd has refused is not sent again for this long. */
const REFUSED_LOGIN_MS = 2000

export type EtcdHost = Pick<Host, 'network' | 'http' | 'timers' | 'openLocalEtcd'>

export interface EtcdSecurity {
  /** For https endpoints. Read for each new connection, so that a renewed certificate is used. */
  readonly tls?: (() => TlsClientOptions) | undefined
  readonly login?: { readonly name: string; readonly password: string } | undefined
}

/** Lets the caller end a call. */
export class Attempt {
  connection: HttpClient | null = null
  /** A connection that is still being opened is closed afterwards. */
  isAbandoned = false

  abandon(): void {
    this.isAbandoned = true
    this.connection?.close()
  }
}

/** A login that is in flight or was just refused. All calls share it, and it outlasts those that are abandoned. */
interface Login {
  readonly attempt: Attempt
  readonly done: Promise<void>
  timer: Timer
}

export class Member {
  readonly endpoint: EtcdEndpoint
  readonly #host: EtcdHost
  readonly #security: EtcdSecurity
  #idle: HttpClient[] = []
  #token: string | null = null
  #login: Login | null = null

  constructor(host: EtcdHost, endpoint: EtcdEndpoint, security: EtcdSecurity) {
    this.#host = host
    this.endpoint = endpoint
    this.#security = security
  }

  /** @throws {EtcdError} */
  async call(path: string, body: string, attempt: Attempt): Promise<Json> {
    for (let logins = 0; ; logins++) {
      const token = this.#token
      const outcome = await this.#post(path, body, token, attempt)
      if ('result' in outcome) return outcome.result
      if (outcome.reason !== 'needsLogin' || logins === MAX_LOGINS) throw this.#error(outcome)
      if (this.#security.login === undefined) {
        const message = 'a login is required: set milena.etcd.user and milena.etcd.password'
        throw this.#error({ reason: 'refused', message })
      }
      if (this.#token !== token) continue
      this.#token = null
      this.#login ??= this.#startLogin()
      await this.#login.done
    }
  }

  /** etcd serves its metrics to any method, and without a login. Throws EtcdError. */
  async metrics(attempt: Attempt): Promise<string> {
    const { status, body } = await this.#exchange('/metrics', '{}', null, attempt)
    if (status !== 200) throw this.#error({ reason: 'refused', message: `HTTP status ${status} for /metrics` })
    return body
  }

  /**
   * For after a timeout. The other idle connections may be dead too, and an etcd that was restored holds every request
   * with an older token until its log has reached that token's index.
   */
  reset(): void {
    for (const connection of this.#idle.splice(0)) connection.close()
    this.#token = null
  }

  close(): void {
    this.reset()
    this.#endLogin()
  }

  #startLogin(): Login {
    const { timers } = this.#host
    const attempt = new Attempt()
    const done = this.#authenticate(attempt)
    const login = { attempt, done, timer: timers.after(LOGIN_LIMIT_MS, () => this.#endLogin()) }
    const endAfter = (error?: unknown) => {
      if (this.#login !== login) return
      if (!(error instanceof EtcdError) || error.reason !== 'refused') return this.#endLogin()
      login.timer.cancel()
      login.timer = timers.after(REFUSED_LOGIN_MS, () => this.#endLogin())
    }
    done.then(endAfter, endAfter)
    return login
  }

  #endLogin(): void {
    this.#login?.timer.cancel()
    this.#login?.attempt.abandon()
    this.#login = null
  }

  async #authenticate(attempt: Attempt): Promise<void> {
    const outcome = await this.#post('/v3/auth/authenticate', JSON.stringify(this.#security.login), null, attempt)
    if (!('result' in outcome)) {
      if (outcome.reason === 'needsNoLogin') return
      throw this.#error(outcome)
    }
    const { token } = outcome.result
    if (typeof token === 'string' && TOKEN.test(token)) this.#token = token
    else throw this.#error({ reason: 'refused', message: 'the login returned no token' })
  }

  async #post(path: string, body: string, token: string | null, attempt: Attempt): Promise<Outcome> {
    return outcomeOf(await this.#exchange(path, body, token, attempt))
  }

  async #exchange(path: string, body: string, token: string | null, attempt: Attempt) {
    const headers = {
      Host: URL.parse(this.endpoint.url)?.host || 'localhost',
      'Content-Type': 'application/json',
      // Without it, a member that has no leader holds the request instead of refusing it.
      'Grpc-Metadata-Hasleader': 'true',
      ...(token === null ? {} : { Authorization: token }),
    }
    try {
      this.#idle = this.#idle.filter(({ isOpen }) => isOpen)
      const connection = this.#idle.pop() ?? this.#host.http.clientOn(await this.#connect())
      if (attempt.isAbandoned) connection.close()
      attempt.connection = connection
      const reply = await connection.post(path, headers, body, MAX_BODY_SIZE)
      attempt.connection = null
      if (this.#idle.length < MAX_IDLE_CONNECTIONS && !attempt.isAbandoned) this.#idle.push(connection)
      else connection.close()
      return { status: reply.status, body: new TextDecoder().decode(reply.body) }
    } catch (error) {
      throw this.#networkError(error)
    }
  }

  async #connect(): Promise<Connection> {
    const { host, port, isTls, connect, socketPath } = this.endpoint
    if (connect !== undefined) return await connect()
    if (socketPath !== undefined) {
      const local = await this.#host.openLocalEtcd?.()
      if (local === undefined) throw new NetworkError('ENOTSUP', 'a broker in memory cannot use a Unix socket')
      return await local.connect(socketPath)
    }
    const tls = isTls ? this.#security.tls?.() : undefined
    if (isTls && tls === undefined) throw new Error('assertion: an https endpoint without TLS options')
    return await this.#host.network.connect({ host, port }, tls)
  }

  #networkError(error: unknown): unknown {
    return error instanceof NetworkError ? this.#error({ reason: 'unavailable', message: error.message }) : error
  }

  #error({ reason, message }: Failure): EtcdError {
    const isRetriable = reason === 'needsLogin' || reason === 'needsNoLogin'
    const isHealing = reason === 'full' && (this.endpoint.voterId ?? this.endpoint.socketPath) !== undefined
    const plain = this.endpoint.voterId === undefined ? message : message.replace(/^etcdserver: /, '')
    const text = isHealing ? 'its database is full, and is being shrunk' : plain
    return new EtcdError(isRetriable ? 'unavailable' : reason, `${nameOf(this.endpoint)}: ${text}`)
  }
}
