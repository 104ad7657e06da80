// What the identity routes share: schemas, look-ups that fail with Keystone's statuses, and the caller's base URL.

import * as Type from 'typebox'
import { type Change, check, type Entry } from '../../../broker/coordinator/catalog/entries.ts'
import type { HttpRequest } from '../../../host/http.ts'
import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import type { ActiveCaller, Caller, Role } from '../../caller.ts'
import { ApiFailure, badRequest, DMS_ERROR } from '../../http/failure.ts'
import { matching } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import type { PasswordChecks } from '../../identity/password-checks.ts'
import { DOMAIN, type Project, USERS, type User } from '../../identity/user-store.ts'
import type { Authenticator } from './authenticator.ts'

export interface IdentityContext {
  readonly identity: Identity
  readonly authenticator: Authenticator
  readonly passwordChecks: PasswordChecks
}

export const Text = Type.String({ maxLength: 256 })
/** A user's name becomes part of a Kafka principal, so it has no `*`, `:` or space. */
export const Name = Type.String({
  ...matching('^\\w[\\w.@-]*$', 'must have only letters, digits and _, and after the first also dots, @ and -'),
  maxLength: 64,
})
export const NewPassword = Type.String({ minLength: 8, maxLength: 256 })
export const ById = Type.Object({ id: Text })
export const NameFilter = Type.Object({ name: Type.Optional(Text) })
export const NamedView = Type.Object({ id: Type.String(), name: Type.String() })
export type NamedView = Type.Static<typeof NamedView>
/** The members that users and projects have in common. */
export const RoleView = Type.Unsafe<{ id: Role; name: Role }>(NamedView)
export const ProviderName = Type.Optional(Type.String({ description: 'The issuer, for a user of single sign-on' }))
export const describable = {
  description: Type.Optional(Text),
  enabled: Type.Optional(Type.Boolean()),
  domain_id: Type.Optional(Type.Enum([DOMAIN.id])),
}

/** Keystone's clients follow `next` until it is null. */
export const ONE_PAGE = { links: { previous: null, next: null } }

export const notFound = (what: string) => new ApiFailure(404, DMS_ERROR.unknownUrl, `The ${what} does not exist.`)
export const conflict = (message: string) => new ApiFailure(409, DMS_ERROR.invalidField, message)

export function checkLimit(count: number, limit: number, what: string): void {
  if (count >= limit) throw badRequest(DMS_ERROR.quotaExceeded, `The limit of ${limit} ${what} is reached.`)
}

export function checkSelfOrAdmin(caller: ActiveCaller, userId: string): void {
  const condition = ({ user, role }: Caller): void => {
    if (user.id === userId || role === 'admin') return
    throw new ApiFailure(403, DMS_ERROR.role, 'This call needs the role admin, unless it concerns the caller.')
  }
  condition(caller)
  caller.addCondition(condition)
}

/**
 * As `identity.change`, if the caller still has the right. The write depends on the caller's own entry, so of two
 * administrators who disable each other at the same moment only one succeeds.
 */
export function changeAs(identity: Identity, caller: ActiveCaller, plan: () => readonly Change[]): Promise<void> {
  return identity.change(() => {
    caller.confirm()
    const changes = plan()
    // The plan may have added a condition.
    caller.confirm()
    // The node itself, which applies a resource file, is no user.
    if (caller.principal === BROKER_PRINCIPAL) return changes
    return [check(USERS, caller.user.id, existingUser(identity, caller.user.id).revision), ...changes]
  })
}

export function existingUser({ userStore }: Identity, id: string): Entry<User> {
  const user = userStore.user(id)
  if (user === undefined) throw notFound('user')
  return user
}

/** `what` completes the sentence. Such a user's credentials and roles are the identity provider's business. */
export function checkIsLocal({ name, provider }: User, what: string): void {
  if (provider !== undefined) throw conflict(`${name} logs in through the identity provider, and ${what}.`)
}

export function existingProject({ userStore }: Identity, id: string): Entry<Project> {
  const project = userStore.project(id)
  if (project === undefined) throw notFound('project')
  return project
}

/** For audit records, which must stay readable after a deletion. */
export const userName = ({ userStore }: Identity, id: string) => userStore.user(id)?.value.name ?? null
export const projectName = ({ userStore }: Identity, id: string) => userStore.project(id)?.value.name ?? null

/** In the order of their names. */
export function withName<View extends { name: string }>(views: readonly View[], name: string | undefined): View[] {
  return views.filter((view) => name === undefined || view.name === name).sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** The URL at which this caller reaches the service, without a final slash. */
export function baseUrl({ services }: Pick<Identity, 'services'>, { headers, usesTls }: HttpRequest): string {
  const configured = services.config.get('milena.service.url')
  if (configured !== null) return configured.replace(/\/$/, '')
  const host = headers['host'] ?? ''
  if (/^([\w.-]{1,253}|\[[0-9a-fA-F:.]+\])(:\d{1,5})?$/.test(host)) return `${usesTls ? 'https' : 'http'}://${host}`
  throw badRequest(DMS_ERROR.requestFormat, 'The Host header is not HOST or HOST:PORT.')
}
