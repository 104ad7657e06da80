// Plans the ACLs of a resource file. An entry that would match no request is a mistake, as for `milena acls create`.

import { aclMistake, appliesTo } from '../../../client/admin/acl-mistakes.ts'
import { type AclEntry, createAcls, knowsGroups, listAcls } from '../../../client/admin/acls.ts'
import { CLUSTER_NAME, GROUP_PREFIX, WILDCARD } from '../../../protocol/acl.ts'
import type { Plan, Target } from './plan.ts'
import type { DeclaredAcl } from './schema.ts'

export async function planAcls(plan: Plan, target: Target, acls: readonly DeclaredAcl[]): Promise<void> {
  if (acls.length === 0) return
  const client = await target.kafka()
  const known = new Set((await listAcls(client)).map(nameOf))
  const hasGroups = acls.some(({ principal }) => principal.startsWith(GROUP_PREFIX)) && (await knowsGroups(client))
  const declared = acls.flatMap((acl, index) => entriesOf(acl).map((entry) => ({ entry, path: ['acls', index] })))
  const denies = ({ entry }: (typeof declared)[number]) => Number(entry.permission === 'deny')
  // An entry that allows must not be in force before its exceptions are.
  for (const { entry, path } of declared.sort((a, b) => denies(b) - denies(a))) {
    const name = nameOf(entry)
    const mistake = mistakeOf(entry, hasGroups)
    if (mistake !== null) plan.mistakes.add(path, mistake)
    if (known.has(name)) continue
    known.add(name)
    const make = () => createAcls(client, [entry])
    plan.changes.push({ path, action: 'create', type: 'acl', name, differences: [], make })
  }
}

const entriesOf = (acl: DeclaredAcl): AclEntry[] =>
  acl.operations.map((operation) => ({
    principal: acl.principal.includes(':') ? acl.principal : `User:${acl.principal}`,
    permission: acl.permission ?? 'allow',
    operation,
    resourceType: acl.resource_type,
    resourceName: acl.resource_name ?? (acl.resource_type === 'cluster' ? CLUSTER_NAME : ''),
    patternType: acl.pattern_type ?? 'literal',
    host: acl.host ?? WILDCARD,
  }))

const nameOf = ({ permission, principal, operation, patternType, resourceType, resourceName, host }: AclEntry) =>
  `${permission} ${principal} to ${operation} ${patternType} ${resourceType} ${resourceName} from ${host}`

function mistakeOf(entry: AclEntry, hasGroups: boolean): string | null {
  const { operation, resourceType, resourceName } = entry
  if (resourceName === '') return `an ACL for a ${resourceType} needs a resource_name`
  if (resourceType === 'cluster' && resourceName !== CLUSTER_NAME) return 'an ACL for the cluster has no resource_name'
  if (!appliesTo(operation, resourceType)) return `no request needs the operation ${operation} on a ${resourceType}`
  return aclMistake(entry, hasGroups)
}
