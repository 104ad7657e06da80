// Who is logged in, in which project, and with which roles.
//
// The token of the login is stored for all tabs. Each tab exchanges it for a token of its own project, which the page's
// URL names as `?project=NAME`, so that a link to a queue opens in the right project.

import { signal } from '@preact/signals'
import type { NamedView } from '../../service/api/keystone/common.ts'
import type { ProjectView } from '../../service/api/keystone/projects.ts'
import type { TokenView } from '../../service/api/keystone/tokens.ts'
import { ApiError, queryString, request } from './http.ts'
import { readStored, storageKey, writeStored } from './storage.ts'

export const ROLES = ['read-only', 'user', 'full', 'admin'] as const
export type Role = (typeof ROLES)[number]

export type Named = NamedView

/** A user of single sign-on has an `identity_provider`. */
export type Account = TokenView['token']['user']

export interface ConsoleSession {
  readonly token: string
  readonly user: Account
  /** null: the user has a role in no project. */
  readonly project: Named | null
  /** The role in that project. */
  readonly role: Role | null
  /** The role on the domain, which cluster-wide routes need. */
  readonly domainRole: Role | null
  readonly projects: readonly Named[]
}

export const session = signal<ConsoleSession | null>(null)
/** Why the login page is shown again. */
export const loginNotice = signal<string | null>(null)

let loginToken = readStored('token')
/** A password change in progress, during which a 401 does not end the session. */
let renewal: Promise<void> | undefined

const includes = (held: Role | null | undefined, needed: Role): boolean =>
  held !== null && held !== undefined && ROLES.indexOf(held) >= ROLES.indexOf(needed)

/** Whether the user has at least this role in the current project. */
export const canInProject = (role: Role): boolean => includes(session.value?.role, role)

/** Whether the user has at least this role on the domain. */
export const canInCluster = (role: Role): boolean => includes(session.value?.domainRole, role)

/** A user of single sign-on can set no password and create no access key, whatever the role. */
export const canCreateCredentials = (): boolean => session.value?.user.identity_provider === undefined

/** For views, which are shown only after a login. */
export function currentSession(): ConsoleSession {
  if (session.value === null) throw new ApiError(401, 0, 'You are logged out.')
  return session.value
}

async function issueToken(identity: object, scope: object) {
  const response = await request('POST', '/v3/auth/tokens', { body: { auth: { identity, scope } } })
  const { token }: TokenView = await response.json()
  return { token: response.headers.get('X-Subject-Token') ?? '', user: token.user, role: token.roles[0]?.name ?? null }
}

const DOMAIN_SCOPE = { domain: { id: 'default' } }

const projectInUrl = (): string | null => new URLSearchParams(location.search).get('project')

async function open(token: string, projectName: string | null): Promise<void> {
  const identity = { methods: ['token'], token: { id: token } }
  const [inDomain, listing] = await Promise.all([
    issueToken(identity, DOMAIN_SCOPE),
    request('GET', '/v3/auth/projects', { headers: { 'X-Auth-Token': token } }),
  ])
  const listed: { projects: ProjectView[] } = await listing.json()
  const projects = listed.projects.filter(({ enabled }) => enabled !== false)
  projects.sort((a, b) => a.name.localeCompare(b.name))
  const preferred = [projectName, readStored('project'), 'default'].map((name) =>
    projects.find((project) => project.name === name),
  )
  const project = preferred.find((one) => one !== undefined) ?? projects[0] ?? null
  const scoped = project === null ? inDomain : await issueToken(identity, { project: { id: project.id } })
  if (loginToken !== token) return
  const search = queryString({ project: projects.length > 1 ? project?.name : null })
  history.replaceState(null, '', location.pathname + search + location.hash)
  session.value = { ...scoped, project, domainRole: inDomain.role, projects }
}

/** Rejects with ApiError. */
export async function logIn(name: string, password: string): Promise<void> {
  const identity = { methods: ['password'], password: { user: { name, password } } }
  await startSession((await issueToken(identity, DOMAIN_SCOPE)).token)
}

/** `token` is that of a new login. Rejects with ApiError. */
export async function startSession(token: string): Promise<void> {
  loginToken = token
  writeStored('token', token)
  await open(token, projectInUrl())
  loginNotice.value = null
}

/** Reads the roles and projects again, with the stored token if there is one. Call it after changing either. */
export async function refreshSession(projectName = projectInUrl()): Promise<void> {
  await Promise.allSettled([renewal])
  if (loginToken === null) return
  try {
    await open(loginToken, projectName)
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 401)) throw error
    endSession('Your session has ended. Log in again to continue.')
  }
}

/** The change ends all of the user's tokens, so it is followed by a login. */
export async function changePassword(oldPassword: string, password: string): Promise<void> {
  const { user, token } = currentSession()
  const body = { user: { password, original_password: oldPassword } }
  renewal = request('POST', `/v3/users/${user.id}/password`, { body, headers: { 'X-Auth-Token': token } }).then(() =>
    logIn(user.name, password),
  )
  await renewal
}

export async function switchProject(name: string): Promise<void> {
  await refreshSession(name)
  writeStored('project', name)
}

export function endSession(notice: string | null): void {
  // Another tab may have stored a newer token.
  if (readStored('token') === loginToken) writeStored('token', null)
  loginToken = null
  loginNotice.value = notice
  session.value = null
}

/** Revokes the token of the login, and with it those of all tabs. */
export async function logOut(): Promise<void> {
  const token = loginToken ?? ''
  try {
    await request('DELETE', '/v3/auth/tokens', { headers: { 'X-Auth-Token': token, 'X-Subject-Token': token } })
    endSession(null)
  } catch (error) {
    const hasEnded = error instanceof ApiError && error.status === 401
    endSession(hasEnded ? null : 'This browser is logged out, but the broker could not revoke the token.')
  }
}

// An entry of the history can belong to another project.
addEventListener('popstate', () => {
  const name = projectInUrl()
  if (session.value !== null && name !== null && name !== session.value.project?.name) location.reload()
})

addEventListener('storage', ({ key, newValue }) => {
  if (key !== storageKey('token') || newValue === loginToken) return
  if (newValue === null) return endSession('You logged out in another tab.')
  loginToken = newValue
  refreshSession().catch(reportError)
})
