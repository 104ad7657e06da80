// Reads a user's groups from a verified token. Whatever leaves a doubt gives unknown groups, and never fewer of them,
// because a member of fewer groups would escape their denials.

import { GROUP_PREFIX, type Groups, NO_GROUPS, UNKNOWN_GROUPS } from '../../protocol/acl.ts'
import type { TokenClaims } from './identity-provider.ts'

/** For the UTF-8 of all principals together. They are kept with each connection, and sent with forwarded requests. */
export const MAX_GROUPS_SIZE = 16 * 1024

/**
 * A dot separates nested claims, or is part of a name such as a URL or a host name; the token shows which. Keycloak's
 * escape for the second kind is accepted but not needed, because a properties file drops its backslash.
 */
export const claimAt = (claims: TokenClaims, path: string): unknown => memberAt(claims, path.replaceAll('\\.', '.'))

function memberAt(parent: unknown, path: string): unknown {
  if (typeof parent !== 'object' || parent === null) return undefined
  const own = (name: string): unknown => (Object.hasOwn(parent, name) ? Reflect.get(parent, name) : undefined)
  let found = own(path)
  for (let dot = path.indexOf('.'); found === undefined && dot >= 0; dot = path.indexOf('.', dot + 1)) {
    found = memberAt(own(path.slice(0, dot)), path.slice(dot + 1))
  }
  return found
}

/** The provider has put the claim elsewhere (OpenID Connect Core, 5.6.2), as Entra ID does with too many groups. */
function isMoved(claims: TokenClaims, path: string): boolean {
  const isInPath = (name: string) => `${path.replaceAll('\\.', '.')}.`.startsWith(`${name}.`)
  return Object.keys(Object(claims['_claim_names'])).some(isInPath) || (path === 'groups' && 'hasgroups' in claims)
}

/** `claim` is null on a node that reads no groups. `isOptional`: the provider leaves an empty claim out. */
export function groupsIn(claims: TokenClaims, claim: string | null, isOptional = false): Groups {
  if (claim === null || isMoved(claims, claim)) return UNKNOWN_GROUPS
  const value = claimAt(claims, claim)
  if (value === undefined && isOptional) return NO_GROUPS
  // Some providers write a single group as a string. One with separators or brackets may be an encoded list.
  const names = typeof value === 'string' && !/[\s,;|[\]]/.test(value) ? [value] : value
  if (!Array.isArray(names) || !names.every((name) => typeof name === 'string' && name !== '')) return UNKNOWN_GROUPS
  const groups = [...new Set(names)].map((name) => GROUP_PREFIX + name)
  return Buffer.byteLength(groups.join('')) <= MAX_GROUPS_SIZE ? groups : UNKNOWN_GROUPS
}
