// Finds the ACLs of groups that apply to a caller. Keycloak writes a group as its path, such as /staff/interns, or as
// the last name alone, and lists no parent groups. A right needs certainty, whereas a doubt is enough for a denial:
//
//   the token has      the rights of                    the denials of
//   /interns           interns, /interns                interns, /interns
//   /staff/interns     staff/interns, /staff/interns    those two, staff, /staff and interns
//   interns            interns                          interns, and every path that ends with /interns

import { type Acl, EVERY_GROUP, GROUP_PREFIX, type Groups, PERMISSION, UNKNOWN_GROUPS } from '../../../protocol/acl.ts'
import type { PatternAcls } from '../../metadata/acls-image.ts'

const PATH_PREFIX = `${GROUP_PREFIX}/`
const NO_ACLS: readonly Acl[] = []

/** A pattern never changes, and most have no such ACL. */
const summaries = new WeakMap<PatternAcls, { readonly hasAny: boolean; readonly denials: readonly Acl[] }>()

function summarize(pattern: PatternAcls) {
  const all = [...pattern].flatMap(([principal, acls]) => (principal.startsWith(GROUP_PREFIX) ? acls : NO_ACLS))
  return { hasAny: all.length > 0, denials: all.filter(({ permissionType }) => permissionType === PERMISSION.deny) }
}

export const groupDenialsIn = (pattern: PatternAcls): readonly Acl[] =>
  summaries.getOrInsertComputed(pattern, summarize).denials

/** For a member of at least one group, or for a caller whose groups are unknown. */
export function aclsOfGroups(pattern: PatternAcls, groups: Groups): readonly Acl[] {
  const { hasAny, denials } = summaries.getOrInsertComputed(pattern, summarize)
  if (!hasAny || groups === UNKNOWN_GROUPS) return denials
  const found = denials.filter(({ principal }) => groups.some((group) => mayBeWithin(group, principal)))
  const add = (principal: string): void => {
    for (const acl of pattern.get(principal) ?? NO_ACLS) found.push(acl)
  }
  add(EVERY_GROUP)
  for (const group of groups) {
    add(group)
    if (group.startsWith(PATH_PREFIX)) add(GROUP_PREFIX + group.slice(PATH_PREFIX.length))
  }
  return found
}

function mayBeWithin(group: string, denied: string): boolean {
  const [own, name] = [group.slice(GROUP_PREFIX.length), denied.slice(GROUP_PREFIX.length)]
  if (!own.startsWith('/')) return name.startsWith('/') && name.endsWith(`/${own}`)
  return name.startsWith('/') ? `${own}/`.startsWith(`${name}/`) : `${own}/`.includes(`/${name}/`)
}
