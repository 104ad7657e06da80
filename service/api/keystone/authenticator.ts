// Decides who has sent a request, by its token, its access key or its signature. Roles are looked up for each request,
// so a change takes effect at once.

import type { Entry } from '../../../broker/coordinator/catalog/entries.ts'
import { isSameSecret } from '../../../client/connection/sasl/scram-keys.ts'
import type { HttpRequest } from '../../../host/http.ts'
import type { Groups } from '../../../protocol/acl.ts'
import type { Caller, Named, Role } from '../../caller.ts'
import { LISTENER_NAME } from '../../caller.ts'
import { unavailable } from '../../errors.ts'
import type { Authentication } from '../../http/dispatcher.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import { isProjectId, namesProject } from '../../http/project-names.ts'
import type { ReadBody } from '../../http/route.ts'
import { secretOf } from '../../identity/access-keys.ts'
import type { Identity } from '../../identity/identity.ts'
import { auditFailedLogin } from '../../identity/password-checks.ts'
import { principalOf } from '../../identity/principals.ts'
import { type Claims, Tokens } from '../../identity/tokens.ts'
import { ACCESS_KEYS, DOMAIN, groupsOf, roleOf, type User } from '../../identity/user-store.ts'
import { isSignedBy, parseAuthorization, type Signature, signingTimeMs } from './signatures.ts'

export const MAX_CLOCK_SKEW_MS = 15 * 60_000

/** A user within a scope. */
export interface ScopedUser {
  readonly user: Entry<User>
  readonly project: Named | null
  readonly role: Role | null
}

/** What a request presents. A refusal with the status 401 is audited as a failed login. */
export interface Credentials {
  /** Both for the audit log. */
  readonly mechanism: string
  /** Not a getter, which V8 would keep in the old generation, and with it all objects of the request. */
  accessKey(): string | null
  /** Rejects with ApiFailure. The result returns the user as it is then, or null if the credentials have ended. */
  verify(): Promise<() => ScopedUser | null>
  ended(): ApiFailure
  /** Whether the call belongs to the traces of the caller's project. */
  isAuditedIn(project: Named): boolean
}

/** A request that claims to be signed with an access key. */
export interface SignedRequest {
  readonly accessKey: string
  unknownKey(): ApiFailure
  /** Throws ApiFailure unless the signature matches. */
  check(secret: string, body: Uint8Array): void
  /** The id of a project or of the domain; null for no scope. */
  scopeOf(user: User): string | null
}

const invalid = (message: string) => new ApiFailure(401, DMS_ERROR.invalidToken, message)
const wrongSignature = () => invalid('The access key is unknown or disabled, or the signature does not match.')

const wrongKey = () => invalid('The access key is unknown or disabled, or its secret does not match.')
const NO_BODY = new Uint8Array(0)
const GROUPS_CHANGED = "Try again: a later login has changed the user's groups."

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
    const scope = () => (projectId === undefined ? request.headers['x-project-id'] || DOMAIN.id : this.#idOf(projectId))
    const isAuditedIn = (project: Named) => projectId !== undefined && namesProject(projectId, project)
    const plain = token ? null : parsePlainKey(authorization!)
    if (plain !== null) {
      const check = (secret: string): void => {
        if (!isSameSecret(secret, plain.secret)) throw wrongKey()
      }
      const claim = { accessKey: plain.id, unknownKey: wrongKey, check, scopeOf: scope }
      const { catalog } = this.#identity.services
      return this.accept(request, isSufficient, {
        mechanism: 'access key',
        // Any other text may be a secret in the wrong place, which must not reach the audit log.
        accessKey: () => (catalog.get(ACCESS_KEYS, plain.id) === undefined ? null : plain.id),
        // The secret does not cover the body, which is therefore read only once the caller is known.
        verify: () => this.byAccessKey(claim, async () => NO_BODY),
        ended: wrongKey,
        isAuditedIn,
      })
    }
    const signature = token ? null : parseAuthorization(authorization ?? '')
    return this.accept(request, isSufficient, {
      mechanism: token ? 'token' : 'signature',
      accessKey: () => signature?.accessKey ?? null,
      verify: () => (token ? this.#byToken(token) : this.#bySignature(signature, request, scope, readBody)),
      ended: () => (token ? invalid('The token is no longer valid.') : wrongSignature()),
      isAuditedIn,
    })
  }

  refresh(): Promise<void> {
    return this.#identity.ready()
  }

  /** The steps of `authenticate` that all kinds of credentials share. */
  async accept(
    request: HttpRequest,
    isSufficient: (caller: Caller) => boolean,
    credentials: Credentials,
  ): Promise<() => Caller> {
    await this.#identity.ready()
    const audited = (error: unknown): unknown => {
      if (error instanceof ApiFailure && error.status === 401) {
        auditFailedLogin(this.#identity.services, request, credentials.mechanism, credentials.accessKey(), error)
      }
      return error
    }
    try {
      const lookUp = await credentials.verify()
      const known = callerOf(this.#identity, lookUp(), request, credentials)
      // The user or the role may have been created at another node a moment ago.
      if (known === null || !isSufficient(known)) await this.#identity.sync()
      let first: Caller | undefined
      return () => {
        try {
          const caller = callerOf(this.#identity, lookUp(), request, credentials)
          if (caller === null) throw credentials.ended()
          first ??= caller
          // A handler goes on with the caller that it was given, so its decisions would use the former groups.
          if (!isSameGroups(first.groups, caller.groups)) throw unavailable(GROUPS_CHANGED)
          return caller
        } catch (error) {
          throw audited(error)
        }
      }
    } catch (error) {
      throw audited(error)
    }
  }

  /** As `Credentials.verify`. The body is read only for a key that is active. */
  async byAccessKey(signed: SignedRequest, readBody: ReadBody): Promise<() => ScopedUser | null> {
    const { services, userStore } = this.#identity
    const activeKey = () => {
      const key = services.catalog.get(ACCESS_KEYS, signed.accessKey)?.value
      return key?.isActive ? key : null
    }
    if (activeKey() === null) await this.#identity.sync()
    const key = activeKey()
    if (key === null) throw signed.unknownKey()
    const secret = await secretOf(services, { key: signed.accessKey, value: key })
    const user = () => userStore.user(key.userId)?.value
    const claimed = user()
    const isAdmin = claimed !== undefined && roleOf(claimed, null) === 'admin'
    signed.check(secret, await readBody({ id: key.userId, isAdmin }))
    // A call stays in the first scope that it has had.
    let scope: string | null = null
    return () => {
      const current = scope === null ? user() : undefined
      if (current !== undefined) scope = signed.scopeOf(current)
      // An administrator may give the id of a deleted key to a new one.
      const isSameKey = activeKey()?.createdAtMs === key.createdAtMs
      return isSameKey ? this.#session(key.userId, scope) : null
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

  #idOf(project: string): string | null {
    return isProjectId(project) ? project : (this.#identity.userStore.projectNamed(project)?.key ?? null)
  }

  #hasExpired({ expiresAtMs }: Claims): boolean {
    return this.#identity.services.host.clock.now() >= expiresAtMs
  }

  async #byToken(token: string): Promise<() => ScopedUser | null> {
    const verify = this.tokens.verifier(token)
    // The key may have been rotated at another node a moment ago.
    if (verify() === null) await this.#identity.sync()
    return () => {
      const claims = verify()
      if (claims === null) throw invalid('The token is invalid.')
      if (this.#hasExpired(claims)) throw new ApiFailure(401, DMS_ERROR.expiredToken, 'The token has expired.')
      return this.sessionOf(claims)
    }
  }

  async #bySignature(
    signature: Signature | null,
    request: HttpRequest,
    scope: () => string | null,
    readBody: ReadBody,
  ): Promise<() => ScopedUser | null> {
    const { services } = this.#identity
    if (signature === null)
      throw invalid('The Authorization header is not an SDK-HMAC-SHA256 signature, nor an access key as ID:SECRET.')
    const skewMs = Math.abs(services.host.clock.now() - signingTimeMs(request))
    if (Number.isNaN(skewMs)) throw invalid('A signed request needs X-Sdk-Date, as yyyyMMddTHHmmssZ.')
    if (skewMs > MAX_CLOCK_SKEW_MS) {
      throw new ApiFailure(401, DMS_ERROR.expiredToken, "X-Sdk-Date is more than 15 minutes from the server's time.")
    }
    const check = (secret: string, body: Uint8Array): void => {
      if (!isSignedBy(secret, signature, request, body)) throw wrongSignature()
    }
    const { accessKey } = signature
    return this.byAccessKey({ accessKey, unknownKey: wrongSignature, check, scopeOf: scope }, readBody)
  }
}

/** `Basic`, as `curl -u ID:SECRET` sends it, or `Bearer ID:SECRET`. No 401 asks for it, so no browser stores it. */
function parsePlainKey(authorization: string): { id: string; secret: string } | null {
  const [, scheme = '', value = ''] = /^(basic|bearer) +(\S+)$/i.exec(authorization) ?? []
  const text = scheme.toLowerCase() === 'basic' ? Buffer.from(value, 'base64').toString() : value
  const colon = text.indexOf(':')
  return colon < 0 ? null : { id: text.slice(0, colon), secret: text.slice(colon + 1) }
}

function isSameGroups(one: Groups, other: Groups): boolean {
  if (one === other || one === null || other === null) return one === other
  return one.length === other.length && new Set([...one, ...other]).size === one.length
}

function callerOf(
  { services }: Identity,
  session: ScopedUser | null,
  { peer }: HttpRequest,
  credentials: Credentials,
): Caller | null {
  if (session === null) return null
  const { user, project, role } = session
  return {
    principal: principalOf(services, user.value),
    groups: groupsOf(user.value),
    clientHost: peer.host,
    clientPort: peer.port,
    listener: LISTENER_NAME,
    clientId: null,
    auditProjectId: project !== null && credentials.isAuditedIn(project) ? project.id : undefined,
    user: { id: user.key, name: user.value.name },
    project,
    role,
    domainRole: role === null ? null : roleOf(user.value, null),
    isFromProvider: user.value.provider !== undefined,
  }
}
