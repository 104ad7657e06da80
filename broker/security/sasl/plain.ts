// SASL/PLAIN (RFC 4616): one token, `authorization id NUL user NUL password`. The users are the `user_NAME` options of
// the listener's JAAS entry. Source: PlainSaslServer.

import { isSameSecret } from '../scram-keys.ts'
import type { JaasEntry } from './jaas.ts'
import { FOREIGN_AUTHORIZATION_ID, refusal, type ServerExchange } from './mechanism.ts'

const USER_OPTION = 'user_'
const INVALID = 'Authentication failed: Invalid username or password'

/** Passwords by user. Of two entries that name a user, the first counts. */
export function plainUsers(entries: readonly JaasEntry[]): Map<string, string> {
  const options = entries.toReversed().flatMap(({ options }) => [...options])
  const users = options.filter(([name]) => name.startsWith(USER_OPTION))
  return new Map(users.map(([name, password]) => [name.slice(USER_OPTION.length), password]))
}

export function plainServer(passwords: ReadonlyMap<string, string>): ServerExchange {
  return (token) => {
    const parts = token.split('\0', 4)
    if (parts.length !== 3) return refusal(`Invalid SASL/PLAIN response: expected 3 tokens, got ${parts.length}`)
    const [authorizationId = '', user = '', password = ''] = parts
    if (user === '') return refusal('Authentication failed: username not specified')
    if (password === '') return refusal('Authentication failed: password not specified', user)
    // An unknown user costs the same comparison, with a password that no client can have sent.
    if (!isSameSecret(password, passwords.get(user) ?? '')) return refusal(INVALID, user)
    if (authorizationId !== '' && authorizationId !== user) return refusal(FOREIGN_AUTHORIZATION_ID, user)
    return { kind: 'accepted', token: '', identity: { principal: `User:${user}` } }
  }
}
