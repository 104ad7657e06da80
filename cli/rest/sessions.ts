// Finds the token for a command. The first of these counts:
//
//   the setting token  >  the setting password  >  milena login  >  the password file of a broker in this directory

import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { UsageError } from '../arguments.ts'
import { type Settings, serviceUrls } from '../connection/settings.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { DEFAULT_SERVICE } from '../option-table.ts'
import { readSmallFile } from '../text-file.ts'
import { type HttpService, RestFailure } from './http.ts'
import { logIn, sessionOfToken } from './keystone.ts'
import { isToken, type RestSession, readSessions, type StoredSession, storeSession } from './token-file.ts'

export const ADMIN = 'admin'
/** Where `milena serve` and `milena cluster` have the generated password by default. */
const PASSWORD_FILES = ['./data/milena-admin-password', './cluster-data/node1/milena-admin-password']
/** A token is not used for its last minutes, in which a command could still be running. */
const EXPIRY_MARGIN_MS = 120_000

export interface SessionSource {
  readonly http: HttpService
  readonly settings: Settings
  readonly warn: (text: string) => void
}

/** `refused` is a token that the service has just refused. Rejects with CommandFailure. */
export async function findSession(source: SessionSource, refused?: string): Promise<RestSession> {
  const { http, settings } = source
  const { token, password, user, project } = settings
  if (token !== undefined) {
    if (!isToken(token)) throw new UsageError('the setting token has spaces or other characters that no token has')
    return sessionOfToken(http, token, project)
  }
  if (password !== undefined) return byPassword(source, password, refused)
  // A token goes only to a node that was named at its login.
  const node = await http.node()
  const login = readSessions().find(
    (one) => serviceUrls(one.service).includes(node) && one.origin === 'login' && one.user === (user ?? one.user),
  )
  if (
    login !== undefined &&
    login.token !== refused &&
    login.expiresAtMs > Date.now() &&
    (await maySend(http, login))
  ) {
    const isInProject = project === undefined || project === login.project?.id || project === login.project?.name
    return isInProject ? login : sessionOfToken(http, login.token, project)
  }
  // Somebody whose login has ended must not go on as the administrator without noticing.
  const name = user ?? login?.user ?? ADMIN
  const local = await localPassword(http, name)
  const files = passwordFiles(http, name).join(' or ')
  if (local === null && files !== '') {
    const problem = `what listens at ${http.url} has not proved that it wrote ${files}`
    throw new CommandFailure(`${problem}, so that password was not sent`, ExitCode.DENIED, loginHint(http.url))
  }
  if (local === null) {
    if (login === undefined) await http.exchange({ method: 'GET', path: '/v3' })
    const problem = login === undefined ? 'you are not logged in' : `the login of ${login.user} has ended`
    throw new CommandFailure(`${problem} at ${http.url}`, ExitCode.DENIED, loginHint(http.url))
  }
  return byPassword(source, local, refused, true).catch((error: unknown) => {
    if (!(error instanceof RestFailure) || error.status !== 401 || project !== undefined) throw error
    throw new RestFailure(401, `the broker at ${http.url} refuses the password in ${files}`, loginHint(http.url))
  })
}

/** Whether the stored token may go to the service. */
export const maySend = async (http: HttpService, { token, needsProof }: StoredSession): Promise<boolean> =>
  !needsProof || (await http.requireProof({ token }))

const passwordFiles = (http: HttpService, user: string): string[] =>
  http.sharesNodeWith(DEFAULT_SERVICE) && user === ADMIN ? PASSWORD_FILES.filter((path) => existsSync(path)) : []

/** The password that a broker in this directory has generated, if that broker is the one at the default address. */
export async function localPassword(http: HttpService, user: string): Promise<string | null> {
  for (const path of passwordFiles(http, user)) {
    const password = readSmallFile(path).toString().trim()
    // Anybody can compute the proof of an empty file.
    if (password !== '' && (await http.requireProof({ password }))) return password
  }
  return null
}

function loginHint(url: string): string {
  return [
    `Log in with: milena login${url === DEFAULT_SERVICE ? '' : ` --service ${url}`} [--user NAME]`,
    `The first password of ${ADMIN} is in the file milena-admin-password of the broker's data directory.`,
    'If it is lost, as after a restore, restart one node with milena.service.admin.reset=DATE to get a new one.',
    'Scripts can set MILENA_USER and MILENA_PASSWORD instead.',
  ].join('\n')
}

async function byPassword(
  { http, settings, warn }: SessionSource,
  password: string,
  refused?: string,
  needsProof = false,
) {
  const { user = ADMIN, project } = settings
  // Sixteen bits notice a changed or mistyped password, and are too few to recover it from.
  const checksum = createHash('sha256').update(password).digest('hex').slice(0, 4)
  const origin = JSON.stringify([user, project ?? null, checksum])
  const cached = readSessions().find((one) => one.service === http.url && one.origin === origin)
  if (cached !== undefined && cached.token !== refused && cached.expiresAtMs > Date.now() + EXPIRY_MARGIN_MS) {
    return cached
  }
  const session = await logIn(http, user, password, project)
  try {
    storeSession({ ...session, origin, needsProof })
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error
    warn(`${error.message}; every command will log in again`)
  }
  return session
}
