// The ACLs that give each user's principal the rights which a queue's project and policies give over REST. A Kafka
// login has them only if it is linked to that user. The reconciler owns the prefixed patterns whose prefix is the whole
// name of one of the queue's resources; it leaves all others alone.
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
  SOURCE_PREFIX,
  USER_PREFIX,
  WILDCARD,
} from '../../../protocol/acl.ts'
import { includesRole } from '../../caller.ts'
import { type PrincipalServices, principalOf } from '../../identity/principals.ts'
import { DOMAIN, PROJECTS, roleOf, USERS, type User } from '../../identity/user-store.ts'
import { type Group, type Queue, topicOf } from '../definition.ts'
import { ACTIONS, type Action, actionsOfScope, effectOf, kafkaResource, type Resource } from '../policies.ts'

export type Pattern = Pick<AclBinding, 'resourceType' | 'resourceName' | 'patternType'>

export type AclServices = PrincipalServices & { readonly catalog: Catalog }

const GROUP_RESOURCES: readonly Resource[] = ['group', 'deadLetterTopic', 'deadLetterGroup', 'resultTopic']
const COPIES: readonly Resource[] = ['deadLetterTopic', 'resultTopic']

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
export function wantedAcls(services: AclServices, queue: Queue, maxCount: number): AclBinding[] {
  const allow = (principal: string) => (pattern: Pattern) => acl(pattern, principal, OPERATION.all, PERMISSION.allow)
  const own = [
    // A resource without any ACL would be open under allow.everyone.if.no.acl.found.
    ...queuePatterns(queue).map(allow(BROKER_PRINCIPAL)),
    // No user gets a right on the results, and the queue's denials hold for whoever has one from the operator.
    ...COPIES.flatMap((copy) => patternsOf(copy, queue, queue.groups)).map(allow(SOURCE_PREFIX + topicOf(queue))),
  ]
  if (queue.isDeleted) return own
  const acls = [...own]
  for (const user of services.catalog.list(USERS)) {
    acls.push(...userAcls(services, queue, user))
    if (acls.length > maxCount) return [...own, ...aclsOf(queue, EVERY_USER, () => PERMISSION.deny)]
  }
  return acls
}

/** A denial holds for both principals of a name. It is stored for the one that every kind of broker knows. */
export function userAcls(services: AclServices, queue: Queue, user: Entry<User>): AclBinding[] {
  if (queue.isDeleted) return []
  const projectIds = user.value.isEnabled ? projectsOf(services.catalog, user.value, queue) : []
  // The Kafka login may have ACLs of its own, so the loss of the user's roles must not lift a denial that names it.
  const isNamed = queue.policies.some(({ subjects }) => subjects.includes(`user:${user.key}`))
  if (projectIds.length === 0 && !isNamed) return []
  const acls = aclsOf(queue, principalOf(services, user.value), (actions) =>
    projectIds.length > 0 ? permissionOf(queue, user, projectIds, actions) : denialOf(queue, user, actions),
  )
  const login = USER_PREFIX + user.value.name
  return acls.map((one) => (one.permissionType === PERMISSION.deny ? { ...one, principal: login } : one))
}

const denialOf = (queue: Queue, { key: userId }: Entry<User>, actions: readonly Action[]): number | null =>
  actions.some((action) => effectOf(queue, { userId, projectId: '' }, action) === 'Deny') ? PERMISSION.deny : null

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
