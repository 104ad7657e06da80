// Decides whether a share group's dead letters may carry the content of their records. The right to configure a group
// must not give access to the records that its members read.

import {
  BROKER_PRINCIPAL,
  EVERY_USER,
  GROUP_PREFIX,
  type Groups,
  PATTERN_TYPE,
  RESOURCE_TYPE,
  UNKNOWN_GROUPS,
  WILDCARD,
} from '../../../protocol/acl.ts'
import type { Caller } from '../../../protocol/controller-annotations.ts'
import { annotationsIn } from '../../metadata/controller-annotations.ts'
import { delayTargetOf, isQueueGroup, isQueueTopic, viewSourceOf } from '../../metadata/derived-topics.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import { NO_AUDIT } from '../audit/audit.ts'
import { Access, type AccessServices } from './access.ts'

type Services = Omit<AccessServices, 'audit'>

export interface DeadLetterRoute {
  readonly groupId: string
  readonly source: string
  /** The dead letter topic. */
  readonly target: string
  /** What the names of dead letter topics begin with. */
  readonly prefix: string
}

/** Why the records must not be copied, and what the operator can do; null if they may be. */
export function deadLetterDenial(services: Services, route: DeadLetterRoute): string | null {
  if (!services.authorizer.isEnabled) return null
  const { groupId, source, target } = route
  const annotations = annotationsIn(services.metadata.image.configs.of(RESOURCE.group, groupId))
  for (const setter of [annotations.deadLetterTopicBy, annotations.deadLetterCopiesBy]) {
    if (setter === undefined) continue
    // The copies go on after the setter's login has ended, and its groups may have changed since.
    const { isAllowed, reason } = accessOf(services, setter, UNKNOWN_GROUPS).decide('read', 'topic', source)
    if (isAllowed) continue
    const remedy =
      reason === 'unknown groups'
        ? 'a Group principal is denied that, so set the dead letter topic again as a super user'
        : 'allow that, or set the dead letter topic again as a principal that may'
    return `${setter.principal} has set up the group's dead letters, and may not read ${source}: ${remedy}`
  }
  if (annotations.deadLetterTopicBy !== undefined || annotations.isDeadLetterTopicTrusted) return null
  if (isOfQueue(services.metadata.image, route)) return null
  const principal = possibleBeneficiary(services, route)
  if (principal === null) return null
  const remedy = 'change one of these permissions, or set the topic again as a super user'
  return `${principal} may configure the group and read ${target}, but may not read ${source}: ${remedy}`
}

/**
 * Whether the REST API has made the target for the group of a queue. Any client could choose such names, so the ACL
 * that the API gives the broker on each of its topics must exist too.
 */
function isOfQueue({ acls }: MetadataImage, { groupId, source, target, prefix }: DeadLetterRoute): boolean {
  const hasNames =
    isQueueTopic(source) && groupId.startsWith('g-') && isQueueGroup(groupId) && target === (prefix || 'dlq.') + groupId
  return hasNames && acls.ofPattern(RESOURCE_TYPE.topic, PATTERN_TYPE.prefixed, target)?.has(BROKER_PRINCIPAL) === true
}

/** Where no annotation names the setter, it may have been any principal with AlterConfigs on the group. */
function possibleBeneficiary(services: Services, route: DeadLetterRoute): string | null {
  const { groupId, source, target } = route
  const named = namedHosts(services.metadata.image, route)
  const groups = services.authorizer.usesGroups ? [...named.keys()].filter((one) => one.startsWith(GROUP_PREFIX)) : []
  const commonHosts = [EVERY_USER, ...groups].flatMap((one) => [...named.get(one)!])
  // A user may be in any of the groups, so each group's rights count for the setup, and none for the source.
  const memberships = [[], ...groups.map((one) => [one])]
  for (const [principal, own] of named) {
    const hosts = [...new Set([...own, ...commonHosts])]
    const may = (among: readonly Groups[], ...request: Parameters<Access['allows']>) =>
      hosts.some((clientHost) =>
        among.some((one) => accessOf(services, { principal, clientHost }, one).allows(...request)),
      )
    const maySetUp = may(memberships, 'alterConfigs', 'group', groupId) && may(memberships, 'read', 'topic', target)
    if (maySetUp && !may([UNKNOWN_GROUPS], 'read', 'topic', source)) return principal
  }
  return null
}

/** The principals that the route's ACLs tell apart, each with an address for every host that they name. */
function namedHosts(
  { acls, configs }: MetadataImage,
  { groupId, source, target }: DeadLetterRoute,
): Map<string, Set<string>> {
  // The two wildcards stand for the principals and addresses that no ACL names.
  const named = new Map([[EVERY_USER, new Set([WILDCARD])]])
  const topics = [source, target].flatMap((topic) => [
    topic,
    viewSourceOf(configs, topic) ?? delayTargetOf(configs, topic) ?? topic,
  ])
  const ofTopics = topics.flatMap((topic) => acls.applyingTo(RESOURCE_TYPE.topic, topic))
  for (const pattern of [...acls.applyingTo(RESOURCE_TYPE.group, groupId), ...ofTopics]) {
    for (const [principal, own] of pattern) {
      const hosts = named.get(principal) ?? new Set()
      for (const { host } of own) hosts.add(host.split('/', 1)[0]!)
      named.set(principal, hosts)
    }
  }
  return named
}

function accessOf(services: Services, caller: Caller, groups: Groups): Access {
  const requester = { ...caller, groups, clientPort: 0, listener: '', clientId: null }
  return new Access({ ...services, audit: NO_AUDIT }, requester, 'ShareFetch')
}
