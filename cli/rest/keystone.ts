// Obtains and inspects tokens at the service's /v3 routes.

import type { NamedView } from '../../service/api/keystone/common.ts'
import type { TokenView } from '../../service/api/keystone/tokens.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import type { HttpResult, HttpService } from './http.ts'
import type { RestSession } from './token-file.ts'

const TOKENS = '/v3/auth/tokens'
const DOMAIN = { name: 'default' }

export type Project = NamedView

/** Without `project` the token is for the user's default project, or for the only one in which the user has a role. */
export async function logIn(http: HttpService, name: string, password: string, project?: string): Promise<RestSession> {
  const identity = { methods: ['password'], password: { user: { name, password, domain: DOMAIN } } }
  const session = await issue(http, identity, project)
  if (session.project !== null) return session
  const headers = { 'x-auth-token': session.token }
  const { body } = await http.exchange<{ projects: Project[] }>({ method: 'GET', path: '/v3/auth/projects', headers })
  const usual = usualProject(body.projects)
  return usual === undefined ? session : sessionOfToken(http, session.token, usual.id)
}

export const usualProject = (projects: readonly Project[]): Project | undefined =>
  projects.length === 1 ? projects[0] : projects.find(({ name }) => name === 'default')

/** With `project`, the session has a new token for that project. */
export async function sessionOfToken(http: HttpService, token: string, project?: string): Promise<RestSession> {
  if (project !== undefined) return issue(http, { methods: ['token'], token: { id: token } }, project)
  const headers = { 'x-auth-token': token, 'x-subject-token': token }
  return sessionOf(http, await http.exchange({ method: 'GET', path: TOKENS, headers }))
}

export async function revoke(http: HttpService, token: string): Promise<void> {
  await http.exchange({ method: 'DELETE', path: TOKENS, headers: { 'x-auth-token': token, 'x-subject-token': token } })
}

async function issue(http: HttpService, identity: object, project: string | undefined): Promise<RestSession> {
  const isId = /^[0-9a-f]{32}$/.test(project ?? '')
  const scope = project && { project: isId ? { id: project } : { name: project, domain: DOMAIN } }
  const body = JSON.stringify({ auth: { identity, scope } })
  return sessionOf(http, await http.exchange({ method: 'POST', path: TOKENS, body }))
}

function sessionOf({ url }: HttpService, { headers, body }: HttpResult<Partial<TokenView> | null>): RestSession {
  const token = headers['x-subject-token']
  if (typeof token !== 'string' || body?.token === undefined) {
    throw new CommandFailure(`${url} returned no token, so it is not Milena's REST API`, ExitCode.UNREACHABLE)
  }
  const { user, project, roles, expires_at: expiresAt } = body.token
  return {
    service: url,
    user: user.name,
    project: project === undefined ? null : { id: project.id, name: project.name },
    role: roles[0]?.name ?? null,
    token,
    expiresAtMs: Date.parse(expiresAt),
  }
}
