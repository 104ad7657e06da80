// The ACLs that give Kafka clients the rights which a queue's project and policies give over REST. The reconciler owns
// the prefixed patterns whose prefix is the whole name of one of the queue's resources; it leaves all others alone.

import type { Catalog } from '../../../catalog/catalog.ts'
import type { Entry } from '../../../catalog/entries.ts'
import {
  type AclBinding,
  BROKER_PRINCIPAL,
  OPERATION,
  PATTERN_TYPE,
  PERMISSION,
  RESOURCE_TYPE,
  WILDCARD,
} from '../../../metadata/acl.ts'
import { includesRole } from '../../http/route.ts'
import { DOMAIN, PROJECTS, principalOf, roleOf, USERS, type User } from '../../identity/directory.ts'
import { kafkaResource } from '../access.ts'
import type { Group, Queue } from '../definition.ts'
import { ACTIONS, type Action, actionsOfScope, effectOf, type Resource } from '../policies.ts'

export type Pattern = Pick<AclBinding, 'resourceType' | 'resourceName' | 'patternType'>

const GROUP_RESOURCES: readonly Resource[] = ['group', 'deadLetterTopic', 'deadLetterGroup']

/** Each Kafka right with the actions that it would let a client perform. It is granted only if all of them are. */
const WIRE_RIGHTS = Array.from(
  Map.groupBy(
    actionsOfScope('wire').flatMap((action) => ACTIONS[action].rights.map((right) => ({ action, right }))),
    ({ right }) => right.join(),
  ).values(),
  (uses) => ({ right: uses[0]!.right, actions: uses.map(({ action }) => action) }),
)

function patternsOf(resource: Resource, queue: Queue, groups: readonly Group[]): Pattern[] {
  return (resource === 'topic' ? [undefined] : groups).flatMap((group) => {
    const named = kafkaResource(resource, queue, group)
    if (named === null) return []
    return { ...named, resourceType: RESOURCE_TYPE[named.resourceType], patternType: PATTERN_TYPE.prefixed }
  })
}

export const groupPatterns = (queue: Queue, groups: readonly Group[]): Pattern[] =>
  GROUP_RESOURCES.flatMap((resource) => patternsOf(resource, queue, groups))

export const queuePatterns = (queue: Queue): Pattern[] => [
  ...patternsOf('topic', queue, []),
  ...groupPatterns(queue, [...queue.groups, ...queue.deletedGroups]),
]

export function wantedAcls(catalog: Catalog, queue: Queue): AclBinding[] {
  const acl = (pattern: Pattern, principal: string, operation: number, permissionType: number): AclBinding => {
    return { ...pattern, principal, host: WILDCARD, operation, permissionType }
  }
  // A resource without any ACL would be open under allow.everyone.if.no.acl.found.
  const acls = queuePatterns(queue).map((pattern) => acl(pattern, BROKER_PRINCIPAL, OPERATION.all, PERMISSION.allow))
  if (queue.isDeleted) return acls
  for (const user of catalog.list(USERS)) {
    const projectIds = user.value.isEnabled ? projectsOf(catalog, user.value, queue) : []
    for (const { right, actions } of projectIds.length === 0 ? [] : WIRE_RIGHTS) {
      const permission = permissionOf(queue, user, projectIds, actions)
      if (permission === null) continue
      for (const pattern of patternsOf(right[1], queue, queue.groups)) {
        acls.push(acl(pattern, principalOf(user.value), OPERATION[right[0]], permission))
      }
    }
  }
  return acls
}

/** The enabled projects in which the user's role can matter to the queue. */
function projectsOf(catalog: Catalog, { grants }: User, queue: Queue): string[] {
  const named = queue.policies.flatMap(({ subjects }) =>
    subjects.flatMap((one) => /^project:(.*)/.exec(one)?.[1] ?? []),
  )
  return grants
    .flatMap(({ target }) => (target === DOMAIN.id ? [queue.projectId, ...named] : target))
    .filter((id) => (id === queue.projectId || queue.policies.length > 0) && catalog.get(PROJECTS, id)?.value.isEnabled)
}

/** A Kafka login names no project, so it has what the user has in any of them. */
function permissionOf(queue: Queue, user: Entry<User>, projectIds: readonly string[], actions: readonly Action[]) {
  let permission: number | null = null
  for (const projectId of projectIds) {
    const effects = actions.map((action) => effectOf(queue, { userId: user.key, projectId }, action))
    const hasRole = actions.every((action) => includesRole(roleOf(user.value, projectId), ACTIONS[action].role))
    if (hasRole && effects.every((effect) => effect === 'Allow')) return PERMISSION.allow
    if (effects.includes('Deny')) permission = PERMISSION.deny
  }
  return permission
}
