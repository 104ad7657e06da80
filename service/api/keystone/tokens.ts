// Logging in, and validating and revoking tokens, as in Keystone v3.

import * as Type from 'typebox'
import { put } from '../../../broker/coordinator/catalog/entries.ts'
import type { HttpRequest, HttpResponse } from '../../../host/http.ts'
import type { ActiveCaller } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import { ApiFailure, DMS_ERROR, shareFailure } from '../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import { newDeviceProof } from '../../identity/device-proofs.ts'
import { StillWaiting, TICKET_LIFETIME_MS } from '../../identity/login-lines.ts'
import { auditFailedLogin } from '../../identity/password-checks.ts'
import type { Claims } from '../../identity/tokens.ts'
import { DOMAIN, newId, roleOf, USERS } from '../../identity/user-store.ts'
import type { ScopedUser } from './authenticator.ts'
import {
  baseUrl,
  changeAs,
  checkSelfOrAdmin,
  type IdentityContext,
  NamedView,
  notFound,
  RoleView,
  Text,
} from './common.ts'
import { ServiceCatalog, serviceCatalog } from './discovery.ts'

/** A user who revokes more unexpired tokens than this loses all of them. */
const MAX_REVOKED_TOKENS = 500
/** Anybody can send a login, so its body gets little memory. */
export const MAX_LOGIN_SIZE = 8 * 1024

const reference = { id: Type.Optional(Text), name: Type.Optional(Text) }
const DomainReference = Type.Object(reference)
const inDomain = { ...reference, domain: Type.Optional(DomainReference) }
const Auth = Type.Object({
  identity: Type.Object({
    methods: Type.Array(Type.Enum(['password', 'token']), { minItems: 1, maxItems: 1 }),
    password: Type.Optional(Type.Object({ user: Type.Object({ ...inDomain, password: Text }) })),
    token: Type.Optional(Type.Object({ id: Type.String() })),
  }),
  scope: Type.Optional(
    Type.Union([
      Type.Object({ project: Type.Optional(Type.Object(inDomain)), domain: Type.Optional(DomainReference) }),
      Type.Literal('unscoped'),
    ]),
  ),
})
type Auth = Type.Static<typeof Auth>

export const TokenView = Type.Object({
  token: Type.Object({
    expires_at: Type.String(),
    // Generated clients have one type for the user and the project, so the schema leaves out the further member.
    user: Type.Unsafe<NamedView & { identity_provider?: string }>(NamedView),
    project: Type.Optional(NamedView),
    roles: Type.Array(RoleView),
    catalog: ServiceCatalog,
  }),
})
export type TokenView = Type.Static<typeof TokenView>

export const tokenRoutes = (context: IdentityContext): Route[] => [
  route({
    method: 'POST',
    paths: ['/v3/auth/tokens'],
    summary: 'Logs in with a password or a token; the new token is in the header X-Subject-Token',
    access: 'public',
    body: Type.Object({ auth: Auth }),
    maxBodySize: MAX_LOGIN_SIZE,
    responses: { 201: TokenView },
    audit: null,
    handle: ({ body, request }) => logIn(context, body.auth, request),
  }),
  route({
    method: 'GET',
    paths: ['/v3/auth/tokens'],
    summary: 'Validates the token in the header X-Subject-Token',
    access: 'authenticated',
    responses: { 200: TokenView },
    audit: null,
    handle: async ({ caller, request }) => {
      await context.identity.sync()
      const { claims, session } = subjectToken(context, caller, request)
      return tokenResponse(context, 200, claims, session, request)
    },
  }),
  route({
    method: 'DELETE',
    paths: ['/v3/auth/tokens'],
    summary: 'Revokes the token in the header X-Subject-Token',
    access: 'authenticated',
    responses: { 204: null },
    audit: {
      name: 'revokeToken',
      resources: ({ request }) => {
        const claims = context.authenticator.tokens.verify(request.headers['x-subject-token'] ?? '')
        return [{ type: 'token', id: claims?.id ?? null, user: claims?.userId ?? null }]
      },
    },
    handle: async ({ caller, request }) => {
      await changeAs(context.identity, caller, () => [revocation(context, subjectToken(context, caller, request))])
      return NO_CONTENT
    },
  }),
]

const isOurDomain = (domain: Type.Static<typeof DomainReference> | undefined): boolean =>
  (domain?.id || domain?.name || DOMAIN.id).toLowerCase() === DOMAIN.id

async function logIn(context: IdentityContext, auth: Auth, request: HttpRequest): Promise<HttpResponse> {
  const { identity, authenticator } = context
  await identity.ready()
  await identity.sync()
  const isByPassword = auth.identity.methods[0] === 'password'
  const { proven, headers } = isByPassword
    ? await byPassword(context, auth, request)
    : { proven: byToken(context, auth, request), headers: {} }
  for (const scope of scopesFor(context, auth, proven.userId)) {
    const claims = { ...proven, scope, issuedAtMs: identity.services.host.clock.now() }
    const session = authenticator.sessionOf(claims)
    if (session === null) continue
    const response = tokenResponse(context, 201, claims, session, request)
    return { ...response, headers: { ...response.headers, ...headers } }
  }
  const message = 'The project or domain does not exist, or the user has no role there.'
  const failure = new ApiFailure(401, DMS_ERROR.otherProject, message)
  const userName = identity.userStore.user(proven.userId)?.value.name ?? null
  auditFailedLogin(identity.services, request, proven.method, userName, failure)
  throw failure
}

type Proven = Omit<Claims, 'scope' | 'issuedAtMs'>

async function byPassword({ identity, passwordChecks }: IdentityContext, auth: Auth, request: HttpRequest) {
  const given = auth.identity.password?.user
  if (given === undefined) throw invalid('The method password needs auth.identity.password.')
  const { userStore, services } = identity
  const user = given.id ? userStore.user(given.id) : userStore.userNamed(given.name ?? '')
  const hash = user?.value.isEnabled && isOurDomain(given.domain) ? user.value.passwordHash : null
  const userName = user?.value.name ?? (given.id || given.name || '')
  const cookies = { deviceProof: cookieOf(request, DEVICE_COOKIE), ticket: cookieOf(request, TICKET_COOKIE) }
  await passwordChecks.check(request, { userName, password: given.password, hash, ...cookies }).catch((error) => {
    if (!(error instanceof StillWaiting)) throw error
    const { status, code, message, headers } = shareFailure(error)
    throw new ApiFailure(status, code, message, { ...headers, ...setCookie(request, TICKET_COOKIE, error.ticket) })
  })
  // The epoch is the one that went with the hash, so a password change during the check ends this token too.
  const { key: userId, value } = user!
  const expiresAtMs = services.host.clock.now() + services.config.get('milena.service.token.lifetime.ms')
  const id = newId(services.host.random)
  const proven: Proven = { id, userId, epoch: value.tokenEpoch, method: 'password', expiresAtMs }
  const isAdmin = roleOf(value, null) === 'admin'
  return { proven, headers: isAdmin ? setCookie(request, DEVICE_COOKIE, newDeviceProof(identity, hash!)) : {} }
}

const DEVICE_COOKIE = { name: 'milena_device', seconds: 365 * 24 * 3600 }
const TICKET_COOKIE = { name: 'milena_ticket', seconds: TICKET_LIFETIME_MS / 1000 }
type Cookie = typeof DEVICE_COOKIE

const cookieOf = ({ headers }: HttpRequest, { name }: Cookie): string | undefined =>
  new RegExp(`(?:^|; *)${name}=([^;]*)`).exec(headers['cookie'] ?? '')?.[1]

/** Without a path, the cookie goes to the folder of the login route only, also where a proxy adds a prefix. */
const setCookie = ({ usesTls }: HttpRequest, { name, seconds }: Cookie, value: string): HttpResponse['headers'] => ({
  'Set-Cookie': `${name}=${value}; Max-Age=${seconds}; HttpOnly; SameSite=Strict${usesTls ? '; Secure' : ''}`,
})

/** The new token ends when the old one does. */
function byToken({ identity, authenticator }: IdentityContext, auth: Auth, request: HttpRequest): Proven {
  const valid = authenticator.inspect(auth.identity.token?.id ?? '')
  if (valid !== null) return { ...valid.claims, method: 'token' }
  const failure = new ApiFailure(401, DMS_ERROR.invalidToken, 'The token is invalid.')
  auditFailedLogin(identity.services, request, 'token', null, failure)
  throw failure
}

/** The scopes to try, in order. Any user can have the domain as scope, because the Go SDK always asks for it. */
function scopesFor({ identity: { userStore } }: IdentityContext, { scope }: Auth, userId: string): (string | null)[] {
  if (scope === 'unscoped') return [null]
  if (scope?.project !== undefined) {
    const { id, name = '', domain } = scope.project
    const project = id ? userStore.project(id) : userStore.projectNamed(name)
    return project !== undefined && isOurDomain(domain) ? [project.key] : []
  }
  if (scope?.domain !== undefined) return isOurDomain(scope.domain) ? [DOMAIN.id] : []
  return [userStore.user(userId)?.value.defaultProjectId ?? null, null]
}

function subjectToken({ authenticator }: IdentityContext, caller: ActiveCaller, request: HttpRequest) {
  const valid = authenticator.inspect(request.headers['x-subject-token'] ?? '')
  if (valid === null) throw notFound('token in X-Subject-Token')
  checkSelfOrAdmin(caller, valid.claims.userId)
  return valid
}

function revocation(
  { identity }: IdentityContext,
  { claims, session: { user } }: { claims: Claims; session: ScopedUser },
) {
  const nowMs = identity.services.host.clock.now()
  const unexpired = Object.entries(user.value.revokedTokens).filter(([, expiresAtMs]) => expiresAtMs > nowMs)
  const change =
    unexpired.length < MAX_REVOKED_TOKENS
      ? { revokedTokens: { ...Object.fromEntries(unexpired), [claims.id]: claims.expiresAtMs } }
      : { revokedTokens: {}, tokenEpoch: user.value.tokenEpoch + 1 }
  return put(USERS, user.key, { ...user.value, ...change }, user.revision)
}

/** With microseconds, as Keystone writes it; some clients parse exactly that. */
export const keystoneTime = (ms: number): string => new Date(ms).toISOString().replace('Z', '000Z')

export function tokenResponse(
  context: IdentityContext,
  status: number,
  claims: Claims,
  session: ScopedUser,
  request: HttpRequest,
) {
  const { identity, authenticator } = context
  const { user, project, role } = session
  const token = {
    methods: [claims.method],
    audit_ids: [claims.id],
    issued_at: keystoneTime(claims.issuedAtMs),
    expires_at: keystoneTime(claims.expiresAtMs),
    user: { id: user.key, name: user.value.name, domain: DOMAIN, identity_provider: user.value.provider?.issuer },
    project: project === null ? undefined : { ...project, domain: DOMAIN },
    domain: claims.scope === DOMAIN.id ? DOMAIN : undefined,
    roles: role === null ? [] : [{ id: role, name: role }],
    catalog: serviceCatalog(identity, baseUrl(identity, request), project?.id),
  }
  return jsonResponse(status, { token }, { 'X-Subject-Token': authenticator.tokens.issue(claims) })
}
