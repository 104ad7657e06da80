// Decides who has sent a request to a listener of the registry. Basic and Bearer take what a Kafka client would present
// by SASL, and on a node with the REST service also the passwords and tokens of its users.

import { hash } from 'node:crypto'
import type { HttpLogins, SaslIdentity, ServicePort } from '../../../broker/api/service-port.ts'
import type { HttpRequest } from '../../../host/http.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { type Groups, NO_GROUPS } from '../../../protocol/acl.ts'
import { type Caller, REGISTRY_LISTENER_NAME } from '../../caller.ts'
import { CommonError } from '../../errors.ts'
import type { Authentication } from '../../http/dispatcher.ts'
import { ApiFailure } from '../../http/failure.ts'
import { LoginFailures } from '../../identity/login-failures.ts'
import { networkOf } from '../../shares/client-network.ts'
import type { Shares } from '../../shares/shares.ts'
import type { Login, ServiceUsers } from './service-users.ts'

/** Each request carries the credentials, and checking them takes milliseconds. */
const REMEMBERED_MS = 30_000
const MAX_REMEMBERED = 10_000
const ANONYMOUS = 'User:ANONYMOUS'

export interface LoginOptions {
  readonly services: ServicePort
  readonly shares: Shares
  /** No Kafka listener asks who a client is, and there is no authorizer. Credentials are then ignored. */
  readonly isOpen: () => boolean
  readonly sasl: HttpLogins | null
  readonly users: ServiceUsers | null
}

interface Remembered {
  readonly login: Login
  readonly untilMs: number
  /** The SCRAM credentials at the time of the check. */
  readonly credentials: unknown
}

const unauthorized = (message: string) =>
  new ApiFailure(401, 401, message, { 'WWW-Authenticate': 'Basic realm="Schema registry", charset="UTF-8"' })

/** A Kafka principal has no roles; only ACLs restrict it. Anonymous callers have a share for each address. */
export function kafkaCaller(principal: string, { peer }: HttpRequest, groups: Groups = NO_GROUPS): Caller {
  return {
    principal,
    groups,
    clientHost: peer.host,
    clientPort: peer.port,
    listener: REGISTRY_LISTENER_NAME,
    clientId: null,
    user: { id: principal === ANONYMOUS ? networkOf(peer.host) : principal, name: principal },
    project: null,
    role: 'full',
    domainRole: 'full',
  }
}

export class RegistryLogins implements Authentication {
  readonly #options: LoginOptions
  readonly #failures: LoginFailures
  /** By client and by a hash of the Authorization header, the oldest first. */
  readonly #remembered = new Map<string, Remembered>()
  /** A network's passwords are checked one at a time, so that each failure counts before the next attempt. */
  readonly #lines = new Map<string, Semaphore>()

  constructor(options: LoginOptions) {
    this.#options = options
    this.#failures = new LoginFailures(options.services.host.clock)
  }

  /** The caller, if it needs no check. */
  anonymous(request: HttpRequest): Caller | null {
    const { isOpen, services } = this.#options
    const isAnonymous =
      isOpen() || (!request.headers['authorization'] && services.config.get('milena.registry.anonymous.enable'))
    return isAnonymous ? kafkaCaller(ANONYMOUS, request) : null
  }

  async authenticate(request: HttpRequest): Promise<() => Caller> {
    const anonymous = this.anonymous(request)
    if (anonymous !== null) return () => anonymous
    const [, scheme, secret] = /^(basic|bearer) +(\S+)$/i.exec(request.headers['authorization'] ?? '') ?? []
    if (scheme === undefined || secret === undefined) throw unauthorized('The registry needs a Basic or Bearer login.')
    const isBasic = scheme.toLowerCase() === 'basic'
    const digest = `${isBasic} ${hash('sha256', secret)}`
    // A connection that has logged in stays so while others at its address are refused for guessing.
    const connection = `${request.peer.host} ${request.peer.port} ${digest}`
    let known = this.#recall(connection)
    if (known === null) {
      known = isBasic ? await this.#byPassword(request, secret, digest) : await this.#byToken(request, secret)
      this.#remember(connection, known)
    }
    const { login } = known
    return () => {
      const caller = login(request)
      if (caller === null) throw unauthorized('The credentials are no longer valid.')
      return caller
    }
  }

  async #byPassword(request: HttpRequest, encoded: string, digest: string): Promise<Remembered> {
    const [, userName = '', password = ''] =
      /^([^:]{0,256}):(.*)$/s.exec(Buffer.from(encoded, 'base64').toString()) ?? []
    const network = networkOf(request.peer.host)
    const holder = { user: network, project: network, isAdmin: false }
    const release = this.#options.shares.pool('password_checks').take(holder)
    const line = this.#lines.get(network) ?? new Semaphore(1)
    this.#lines.set(network, line)
    try {
      return await line.run(async () => {
        this.#failures.admit(network, userName)
        const known = this.#recall(`${network} ${digest}`) ?? (await this.#checkPassword(request, userName, password))
        if (known === null) {
          this.#failures.fail(network, userName)
          throw unauthorized('The user name or the password is wrong.')
        }
        this.#failures.succeed(network, userName)
        this.#remember(`${network} ${digest}`, known)
        return known
      })
    } finally {
      release()
      if (line.pendingCount === 0) this.#lines.delete(network)
    }
  }

  async #checkPassword(request: HttpRequest, userName: string, password: string): Promise<Remembered | null> {
    const { sasl, users } = this.#options
    const terms = this.#terms()
    const identity = await sasl?.byPassword(userName, password)
    if (identity) return { ...terms, login: this.#loginOf(identity) }
    if (users === null) {
      this.#auditFailure(request, 'password', userName, 'unknown user or wrong password')
      return null
    }
    try {
      return { ...terms, login: await users.byPassword(request, userName, password) }
    } catch (error) {
      if (error instanceof CommonError && error.reason === 'unauthenticated') return null
      throw error
    }
  }

  async #byToken(request: HttpRequest, token: string): Promise<Remembered> {
    const { sasl, users } = this.#options
    const terms = this.#terms()
    const identity = await sasl?.byToken(token)
    const login = identity ? this.#loginOf(identity) : await users?.byToken(token)
    if (login) return { ...terms, login }
    this.#auditFailure(request, 'token', null, 'the token is not valid')
    throw unauthorized('The token is not valid.')
  }

  #loginOf({ principal, groups, expiresAtMs = Number.POSITIVE_INFINITY, isWithdrawn }: SaslIdentity): Login {
    const { clock } = this.#options.services.host
    return (request) => (clock.now() < expiresAtMs && !isWithdrawn?.() ? kafkaCaller(principal, request, groups) : null)
  }

  /** For how long a check that begins now holds. */
  #terms(): Omit<Remembered, 'login'> {
    const { host, metadata } = this.#options.services
    return { untilMs: host.clock.monotonic() + REMEMBERED_MS, credentials: metadata.image.keyedRecords }
  }

  #recall(key: string): Remembered | null {
    const { host, metadata } = this.#options.services
    const known = this.#remembered.get(key)
    return known?.credentials === metadata.image.keyedRecords && host.clock.monotonic() < known.untilMs ? known : null
  }

  #remember(key: string, known: Remembered): void {
    this.#remembered.delete(key)
    this.#remembered.set(key, known)
    if (this.#remembered.size > MAX_REMEMBERED) this.#remembered.delete(this.#remembered.keys().next().value!)
  }

  #auditFailure({ peer }: HttpRequest, mechanism: string, user: string | null, reason: string): void {
    const from = { clientHost: peer.host, clientPort: peer.port, listener: REGISTRY_LISTENER_NAME }
    this.#options.services.audit.loginFailed({ user, ...from, mechanism, reason })
  }
}
