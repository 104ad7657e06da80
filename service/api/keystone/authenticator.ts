// Decides who has sent a request, by its token or its signature. Roles are looked up for each request, so a change
// takes effect at once.

import type { Entry } from '../../../broker/coordinator/catalog/entries.ts'
import type { HttpRequest } from '../../../host/http.ts'
import type { Caller, Named, Role } from '../../caller.ts'
import type { Authentication } from '../../http/dispatcher.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import type { ReadBody } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import { auditFailedLogin } from '../../identity/password-checks.ts'
import { readSecret } from '../../identity/stored-secrets.ts'
import { type Claims, Tokens } from '../../identity/tokens.ts'
import { ACCESS_KEYS, DOMAIN, principalOf, roleOf, type User } from '../../identity/user-store.ts'
import { LISTENER_NAME } from '../../listeners.ts'
import { isSignedBy, parseAuthorization, type Signature, signingTimeMs } from './signatures.ts'

const MAX_CLOCK_SKEW_MS = 15 * 60_000

/** A user within a scope. */
export interface ScopedUser {
  readonly user: Entry<User>
  readonly project: Named | null
  readonly role: Role | null
}

const invalid = (message: string) => new ApiFailure(401, DMS_ERROR.invalidToken, message)
const wrongSignature = () => invalid('The access key is unknown or disabled, or the signature does not match.')

export const accessKeyContext = (accessKey: string): string => `${ACCESS_KEYS.name}/${accessKey}`

export class Authenticator implements Authentication {
  readonly tokens: Tokens
  readonly #identity: Identity

  constructor(identity: Identity) {
    this.#identity = identity
    this.tokens = new Tokens(identity.keys)
  }

  async authenticate(
    request: HttpRequest,
    projectId: string | undefined,
    readBody: ReadBody,
    isSufficient: (caller: Caller) => boolean,
  ): Promise<() => Caller> {
    const { 'x-auth-token': token, authorization } = request.headers
    if (!token && !authorization) {
      const message = 'The request has no X-Auth-Token and no signature; POST /v3/auth/tokens gives a token.'
      throw new ApiFailure(401, DMS_ERROR.missingToken, message)
    }
    await this.#identity.ready()
    const signature = token ? null : parseAuthorization(authorization ?? '')
    const audited = (error: unknown): unknown => {
      if (error instanceof ApiFailure && error.status === 401) {
        const mechanism = token ? 'token' : 'signature'
        auditFailedLogin(this.#identity.services, request, mechanism, signature?.accessKey ?? null, error)
      }
      return error
    }
    try {
      const scope = projectId ?? (request.headers['x-project-id'] || DOMAIN.id)
      // The key may have been rotated at another node a moment ago.
      if (token && this.tokens.verify(token) === null) await this.#identity.sync()
      const lookUp = token ? this.#byToken(token) : await this.#bySignature(signature, request, scope, readBody)
      const known = callerOf(lookUp(), request, projectId)
      // The user or the role may have been created at another node a moment ago.
      if (known === null || !isSufficient(known)) await this.#identity.sync()
      return () => {
        try {
          const caller = callerOf(lookUp(), request, projectId)
          if (caller === null) throw token ? invalid('The token is no longer valid.') : wrongSignature()
          return caller
        } catch (error) {
          throw audited(error)
        }
      }
    } catch (error) {
      throw audited(error)
    }
  }

  /** The claims and the session of a token that is valid at present; otherwise null. */
  inspect(token: string): { claims: Claims; session: ScopedUser } | null {
    const claims = this.tokens.verify(token)
    const session = claims !== null && !this.#hasExpired(claims) ? this.sessionOf(claims) : null
    return claims && session && { claims, session }
  }

  /** null if the token was revoked, or its user has lost access to its project. */
  sessionOf({ id, userId, epoch, scope }: Claims): ScopedUser | null {
    const session = this.#session(userId, scope)
    if (session === null || (session.project === null && scope !== null && scope !== DOMAIN.id)) return null
    const { tokenEpoch, revokedTokens } = session.user.value
    return tokenEpoch === epoch && revokedTokens[id] === undefined ? session : null
  }

  /** For a project that the user has no access to, the session has neither a project nor a role. */
  #session(userId: string, scope: string | null): ScopedUser | null {
    const { userStore } = this.#identity
    const user = userStore.user(userId)
    if (user?.value.isEnabled !== true) return null
    if (scope === DOMAIN.id) return { user, project: null, role: roleOf(user.value, null) }
    const project = scope === null ? undefined : userStore.project(scope)
    const role = project?.value.isEnabled ? roleOf(user.value, scope) : null
    return { user, project: project && role ? { id: project.key, name: project.value.name } : null, role }
  }

  #hasExpired({ expiresAtMs }: Claims): boolean {
    return this.#identity.services.host.clock.now() >= expiresAtMs
  }

  #byToken(token: string): () => ScopedUser | null {
    return () => {
      const claims = this.tokens.verify(token)
      if (claims === null) throw invalid('The token is invalid.')
      if (this.#hasExpired(claims)) throw new ApiFailure(401, DMS_ERROR.expiredToken, 'The token has expired.')
      return this.sessionOf(claims)
    }
  }

  async #bySignature(
    signature: Signature | null,
    request: HttpRequest,
    scope: string,
    readBody: ReadBody,
  ): Promise<() => ScopedUser | null> {
    const { services } = this.#identity
    if (signature === null) throw invalid('The Authorization header is not an SDK-HMAC-SHA256 signature.')
    const skewMs = Math.abs(services.host.clock.now() - signingTimeMs(request))
    if (Number.isNaN(skewMs)) throw invalid('A signed request needs X-Sdk-Date, as yyyyMMddTHHmmssZ.')
    if (skewMs > MAX_CLOCK_SKEW_MS) {
      throw new ApiFailure(401, DMS_ERROR.expiredToken, "X-Sdk-Date is more than 15 minutes from the server's time.")
    }
    const activeKey = () => {
      const key = services.catalog.get(ACCESS_KEYS, signature.accessKey)?.value
      return key?.isActive ? key : null
    }
    if (activeKey() === null) await this.#identity.sync()
    const key = activeKey()
    if (key === null) throw wrongSignature()
    const secret = await readSecret(services, key.secret, accessKeyContext(signature.accessKey))
    const user = this.#identity.userStore.user(key.userId)?.value
    const body = await readBody({ id: key.userId, isAdmin: user !== undefined && roleOf(user, null) === 'admin' })
    if (!isSignedBy(secret, signature, request, body)) throw wrongSignature()
    return () => activeKey() && this.#session(key.userId, scope)
  }
}

function callerOf(session: ScopedUser | null, { peer }: HttpRequest, pathProjectId: string | undefined): Caller | null {
  if (session === null) return null
  const { user, project, role } = session
  return {
    principal: principalOf(user.value),
    clientHost: peer.host,
    clientPort: peer.port,
    listener: LISTENER_NAME,
    clientId: null,
    auditProjectId: pathProjectId === project?.id ? pathProjectId : undefined,
    user: { id: user.key, name: user.value.name },
    project,
    role,
    domainRole: role === null ? null : roleOf(user.value, null),
  }
}
