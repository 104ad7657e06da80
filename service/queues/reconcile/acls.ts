// The ACLs that give Kafka clients the rights which a queue's project and policies give over REST. The reconciler owns
// the prefixed patterns whose prefix is the whole name of one of the queue's resources; it leaves all others alone.
//
// Their number is that of the users times that of the groups, so a queue has a limit. A queue beyond it is closed: each
// right is denied to `User:*`, and nodes derive a user's ACLs when they need them (closed-queues.ts). A broker that
// cannot do that, such as Kafka's, obeys the denial, so the limit never lets anybody in.

import type { Catalog } from '../../../broker/api/service-port.ts'
import type { Entry } from '../../../broker/coordinator/catalog/entries.ts'
import {
  type AclBinding,
  BROKER_PRINCIPAL,
  EVERY_USER,
  OPERATION,
  PATTERN_TYPE,
  PERMISSION,
  RESOURCE_TYPE,
  WILDCARD,
} from '../../../protocol/acl.ts'
import { includesRole } from '../../caller.ts'
import { DOMAIN, PROJECTS, principalOf, roleOf, USERS, type User } from '../../identity/user-store.ts'
import type { Group, Queue } from '../definition.ts'
import { ACTIONS, type Action, actionsOfScope, effectOf, kafkaResource, type Resource } from '../policies.ts'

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

function acl(pattern: Pattern, principal: string, operation: number, permissionType: number): AclBinding {
  return { ...pattern, principal, host: WILDCARD, operation, permissionType }
}

/** If the users' ACLs would bring the queue to more than `maxCount`, it is closed instead. */
export function wantedAcls(catalog: Catalog, queue: Queue, maxCount: number): AclBinding[] {
  // A resource without any ACL would be open under allow.everyone.if.no.acl.found.
  const own = queuePatterns(queue).map((pattern) => acl(pattern, BROKER_PRINCIPAL, OPERATION.all, PERMISSION.allow))
  if (queue.isDeleted) return own
  const acls = [...own]
  for (const user of catalog.list(USERS)) {
    acls.push(...userAcls(catalog, queue, user))
    if (acls.length > maxCount) return [...own, ...aclsOf(queue, EVERY_USER, () => PERMISSION.deny)]
  }
  return acls
}

export function userAcls(catalog: Catalog, queue: Queue, user: Entry<User>): AclBinding[] {
  const projectIds = user.value.isEnabled && !queue.isDeleted ? projectsOf(catalog, user.value, queue) : []
  if (projectIds.length === 0) return []
  return aclsOf(queue, principalOf(user.value), (actions) => permissionOf(queue, user, projectIds, actions))
}

function aclsOf(queue: Queue, principal: string, permissionFor: (actions: readonly Action[]) => number | null) {
  return WIRE_RIGHTS.flatMap(({ right: [operation, resource], actions }) => {
    const permission = permissionFor(actions)
    if (permission === null) return []
    return patternsOf(resource, queue, queue.groups).map((one) => acl(one, principal, OPERATION[operation], permission))
  })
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
