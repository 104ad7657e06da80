// An access control entry, the protocol's codes for its fields, and the filters that select entries (KIP-140, KIP-290).

export const RESOURCE_TYPE = {
  topic: 2,
  group: 3,
  cluster: 4,
  transactionalId: 5,
  delegationToken: 6,
  user: 7,
} as const

export const OPERATION = {
  all: 2,
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
  createTokens: 13,
  describeTokens: 14,
  twoPhaseCommit: 15,
} as const

export const PATTERN_TYPE = { literal: 3, prefixed: 4 } as const
export const PERMISSION = { deny: 2, allow: 3 } as const

export type ResourceType = keyof typeof RESOURCE_TYPE
export type Operation = Exclude<keyof typeof OPERATION, 'all'>

/** In a filter, for any of the four coded fields. */
export const ANY = 1
/** As a filter's pattern type: all patterns that apply to the filter's resource name. */
export const MATCH = 2
/** As a literal resource name or a host. */
export const WILDCARD = '*'
/** The name of the only resource of the type `cluster`. */
export const CLUSTER_NAME = 'kafka-cluster'

/** In an ACL, this principal matches all others. */
export const EVERY_USER = 'User:*'

export const USER_PREFIX = 'User:'
/** A user of the REST service who is not linked to the Kafka login of its name. No Kafka login yields this type. */
export const REST_USER_PREFIX = 'RestUser:'

/** The property that turns the ACLs of groups on. */
export const GROUPS_CLAIM = 'milena.acl.groups.claim.name'
/** The property that takes a token without that claim to be in no group. */
export const GROUPS_CLAIM_OPTIONAL = 'milena.acl.groups.claim.optional'
/** `Group:NAME` matches the users whose token lists that group of the identity provider. */
export const GROUP_PREFIX = 'Group:'
/** In an ACL, this principal matches the members of any group. */
export const EVERY_GROUP = 'Group:*'

/** The principals of a caller's groups. If they are unknown, every group's denials apply, and no group's rights. */
export type Groups = readonly string[] | null
export const UNKNOWN_GROUPS = null
export const NO_GROUPS: readonly string[] = []

/** No group gives the rights to obtain tokens or to act as a node, because what they yield outlasts a membership. */
export const isForUsersOnly = (operation: keyof typeof OPERATION, type: ResourceType): boolean =>
  operation === 'clusterAction' || type === 'user' || type === 'delegationToken'

/** The broker itself, in its own requests. No login yields it, since those have the type `User`. */
export const BROKER_PRINCIPAL = 'Broker:milena'

/**
 * `Source:TOPIC` is no login. Its ACL on the dead letter topic of a queue tells every node the queue's topic, whose
 * denials apply to the dead letters too. It is written and restored together with the ACLs that give access to them.
 */
export const SOURCE_PREFIX = 'Source:'

export interface AclBinding {
  readonly resourceType: number
  readonly resourceName: string
  readonly patternType: number
  readonly principal: string
  /** An IP address, a CIDR block or `*`. */
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

export interface Acl extends AclBinding {
  readonly id: string
}

/** Fields as in DescribeAcls and DeleteAcls. A null text matches any. */
export interface AclFilter {
  readonly resourceTypeFilter: number
  readonly resourceNameFilter: string | null
  readonly patternTypeFilter: number
  readonly principalFilter: string | null
  readonly hostFilter: string | null
  readonly operation: number
  readonly permissionType: number
}

/** The key of `code` in one of the tables above; undefined for an unknown code. */
export function nameOfCode(table: Readonly<Record<string, number>>, code: number): string | undefined {
  return Object.keys(table).find((name) => table[name] === code)
}

export function isValidFilter(filter: AclFilter): boolean {
  const isKnown = (table: Readonly<Record<string, number>>, code: number) =>
    code === ANY || nameOfCode(table, code) !== undefined
  return (
    isKnown(RESOURCE_TYPE, filter.resourceTypeFilter) &&
    (filter.patternTypeFilter === MATCH || isKnown(PATTERN_TYPE, filter.patternTypeFilter)) &&
    isKnown(OPERATION, filter.operation) &&
    isKnown(PERMISSION, filter.permissionType)
  )
}

export function matchesFilter(acl: AclBinding, filter: AclFilter): boolean {
  return (
    (filter.resourceTypeFilter === ANY || filter.resourceTypeFilter === acl.resourceType) &&
    matchesPattern(acl, filter) &&
    (filter.principalFilter === null || filter.principalFilter === acl.principal) &&
    (filter.hostFilter === null || filter.hostFilter === acl.host) &&
    (filter.operation === ANY || filter.operation === acl.operation) &&
    (filter.permissionType === ANY || filter.permissionType === acl.permissionType)
  )
}

function matchesPattern({ patternType, resourceName }: AclBinding, filter: AclFilter): boolean {
  const { patternTypeFilter, resourceNameFilter: name } = filter
  if (patternTypeFilter !== MATCH) {
    return (patternTypeFilter === ANY || patternTypeFilter === patternType) && (name === null || name === resourceName)
  }
  if (name === null) return true
  if (patternType === PATTERN_TYPE.prefixed) return name.startsWith(resourceName)
  return resourceName === name || resourceName === WILDCARD
}

type Described = { readonly [Field in keyof AclBinding]: AclBinding[Field] | null }

/** An ACL or a filter, with names in place of its codes. */
export function describeAcl(acl: Described) {
  const named = (table: Readonly<Record<string, number>>, code: number | null) =>
    nameOfCode({ ...table, any: ANY }, code ?? ANY) ?? code
  return {
    permission: named(PERMISSION, acl.permissionType),
    principal: acl.principal,
    host: acl.host,
    operation: named(OPERATION, acl.operation),
    resourceType: named(RESOURCE_TYPE, acl.resourceType),
    patternType: named({ ...PATTERN_TYPE, match: MATCH }, acl.patternType),
    resourceName: acl.resourceName,
  }
}

/** From 4.4-IV1 on the host of an ACL may be a CIDR block. */
export const CIDR_METADATA_VERSION = 32
