// Reads a user's groups from a verified token. Whatever leaves a doubt gives unknown groups, and never fewer of them,
// because a member of fewer groups would escape their denials.

import { GROUP_PREFIX, type Groups, UNKNOWN_GROUPS } from '../../protocol/acl.ts'
import type { TokenClaims } from './identity-provider.ts'

/** For the UTF-8 of all principals together. They are kept with each connection, and sent with forwarded requests. */
export const MAX_GROUPS_SIZE = 16 * 1024

/** A claim's own name may contain dots, as a URL does. */
export const claimAt = (claims: TokenClaims, path: string): unknown =>
  claims[path] ?? path.split('.').reduce<unknown>((value, name) => Object(value)[name], claims)

/** `claim` is null on a node that reads no groups, although other nodes may. */
export function groupsIn(claims: TokenClaims, claim: string | null): Groups {
  // The provider has put the claim elsewhere (OpenID Connect Core, 5.6.2), as Entra ID does with too many groups.
  if (claim === null || Object.hasOwn(Object(claims['_claim_names']), claim)) return UNKNOWN_GROUPS
  const value = claimAt(claims, claim)
  // Some providers write a single group as a string. One with separators or brackets may be an encoded list.
  const names = typeof value === 'string' && !/[\s,;|[\]]/.test(value) ? [value] : value
  if (!Array.isArray(names) || !names.every((name) => typeof name === 'string' && name !== '')) return UNKNOWN_GROUPS
  const groups = [...new Set(names)].map((name) => GROUP_PREFIX + name)
  return Buffer.byteLength(groups.join('')) <= MAX_GROUPS_SIZE ? groups : UNKNOWN_GROUPS
}
