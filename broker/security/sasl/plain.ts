// SASL/PLAIN (RFC 4616): one token, `authorization id NUL user NUL password`. The users are the `user_NAME` options of
// the listener's JAAS entry and, with milena.sasl.plain.scram.users, the SCRAM users. Source: PlainSaslServer.

import {
  isSameSecret,
  keysOf,
  MIN_ITERATIONS,
  SALT_SIZE,
  SCRAM_HASHES,
  saltPassword,
} from '../../../client/connection/sasl/scram-keys.ts'
import type { Host } from '../../../host/host.ts'
import { NO_GROUPS } from '../../../protocol/acl.ts'
import type { JaasEntry } from './jaas.ts'
import { FOREIGN_AUTHORIZATION_ID, type Identity, refusal, type ServerExchange, type Step } from './mechanism.ts'
import type { FindAccount } from './scram-server.ts'

const USER_OPTION = 'user_'
const INVALID = 'Authentication failed: Invalid username or password'

/** Passwords by user. Of two entries that name a user, the first counts. */
export function plainUsers(entries: readonly JaasEntry[]): Map<string, string> {
  const options = entries.toReversed().flatMap(({ options }) => [...options])
  const users = options.filter(([name]) => name.startsWith(USER_OPTION))
  return new Map(users.map(([name, password]) => [name.slice(USER_OPTION.length), password]))
}

/** Resolves to null if the password is not the user's. */
export type PasswordCheck = (user: string, password: string) => Promise<Identity | null>

/** Checks a password against the user's credential for one SCRAM mechanism. An unknown user costs the same hashing. */
export function scramPasswordCheck(
  host: Pick<Host, 'offload'>,
  findAccount: FindAccount,
  mechanism = 'SCRAM-SHA-512',
): PasswordCheck {
  const hash = SCRAM_HASHES.find(({ name }) => name === mechanism)!
  const decoy = { salt: new Uint8Array(SALT_SIZE), iterations: MIN_ITERATIONS }
  return async (user, password) => {
    const account = await findAccount(hash, user, false)
    const { storedKey } = keysOf(hash, await saltPassword(host, hash, password, account?.credential ?? decoy))
    return account !== null && isSameSecret(storedKey, account.credential.storedKey) ? account.identity : null
  }
}

/** `checkOther` decides on the users that `passwords` does not have. */
export function plainServer(passwords: ReadonlyMap<string, string>, checkOther?: PasswordCheck): ServerExchange {
  return (token) => {
    const parts = token.split('\0', 4)
    if (parts.length !== 3) return refusal(`Invalid SASL/PLAIN response: expected 3 tokens, got ${parts.length}`)
    const [authorizationId = '', user = '', password = ''] = parts
    if (user === '') return refusal('Authentication failed: username not specified')
    if (password === '') return refusal('Authentication failed: password not specified', user)
    const conclude = (identity: Identity | null): Step => {
      if (identity === null) return { ...refusal(INVALID, user), isKnownUser: passwords.has(user) }
      if (authorizationId !== '' && authorizationId !== user) return refusal(FOREIGN_AUTHORIZATION_ID, user)
      return { kind: 'accepted', token: '', identity }
    }
    if (checkOther !== undefined && !passwords.has(user)) return checkOther(user, password).then(conclude)
    // An unknown user costs the same comparison, with a password that no client can have sent.
    const isValid = isSameSecret(password, passwords.get(user) ?? '')
    return conclude(isValid ? { principal: `User:${user}`, groups: NO_GROUPS } : null)
  }
}
