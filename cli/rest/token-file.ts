// The tokens that logins have obtained, kept beside the profiles so that a command need not wait for a password hash.
// Only the file's owner may read it.

import { chmodSync, existsSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { profilesPath, writePrivateFile } from '../connection/profile-file.ts'
import { CommandFailure } from '../failure.ts'

const MAX_SESSIONS = 100

export interface RestSession {
  readonly service: string
  readonly user: string
  /** null: the token is for no project. */
  readonly project: { readonly id: string; readonly name: string } | null
  readonly role: string | null
  readonly token: string
  readonly expiresAtMs: number
}

export interface StoredSession extends RestSession {
  /** `login` for `milena login`; otherwise it identifies the settings that obtained the token. */
  readonly origin: string
  /** The service is a port of this machine and can prove that it has issued the token, so it has to at each use. */
  readonly needsProof?: boolean
}

export const tokensPath = (): string => join(dirname(profilesPath()), 'tokens.json')

/** Newest first. */
export const readSessions = (): StoredSession[] =>
  readPrivateList<StoredSession>(
    tokensPath(),
    (one) => [one?.service, one?.user, one?.origin].every((text) => typeof text === 'string') && isToken(one?.token),
  )

/** The file is only a cache, so one that is missing or damaged has no entries. */
export function readPrivateList<Entry>(path: string, isValid: (one: Partial<Entry> | null) => boolean): Entry[] {
  if (!existsSync(path)) return []
  let parsed: unknown
  try {
    // A copy or a restore may have opened the file to other users.
    const { mode, uid } = statSync(path)
    if (uid === process.geteuid?.() && mode & 0o044) chmodSync(path, 0o600)
    parsed = JSON.parse(readFileSync(path, 'utf8'))
  } catch (error) {
    if (error instanceof SyntaxError) return []
    throw new CommandFailure(`${path} cannot be read: ${(error as Error).message}`)
  }
  return Array.isArray(parsed) ? parsed.filter(isValid) : []
}

/** Whether the value can be sent in a header. */
export const isToken = (value: unknown): value is string => typeof value === 'string' && /^[!-~]+$/.test(value)

/** Replaces the session of the same service and origin. Throws CommandFailure. */
export function storeSession(session: StoredSession): void {
  const isKept = ({ service, origin, expiresAtMs }: StoredSession) =>
    (service !== session.service || origin !== session.origin) && (origin === 'login' || expiresAtMs > Date.now())
  writeSessions([session, ...readSessions().filter(isKept)].slice(0, MAX_SESSIONS))
}

/** Throws CommandFailure. */
export const writeSessions = (sessions: readonly StoredSession[]): void => writePrivateList(tokensPath(), sessions)

/** Throws CommandFailure. */
export function writePrivateList(path: string, entries: readonly object[]): void {
  writePrivateFile(path, `${JSON.stringify(entries, null, 2)}\n`)
}
