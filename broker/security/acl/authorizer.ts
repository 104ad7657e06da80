// Decides by ACLs whether a principal may perform an operation on a resource, as Kafka's StandardAuthorizer (KIP-801):
//
//   super user ─▶ allowed;  a matching deny ─▶ denied;  a matching allow ─▶ allowed;
//   no ACL at all applies to the resource ─▶ allow.everyone.if.no.acl.found;  otherwise denied
//
// An ACL matches by the user or by one of its groups. Unknown groups match every group's deny, and no group's allow.
// A deny matches both the Kafka login and the REST user of its name, so that no change of their link lifts it.
//
// Every decision reads the current metadata image, so a revocation takes effect at once. Callers use access.ts, which
// adds the rules for reserved topics and reports denials.

import {
  type Acl,
  BROKER_PRINCIPAL,
  CLUSTER_NAME,
  EVERY_USER,
  GROUPS_CLAIM,
  type Groups,
  isForUsersOnly,
  NO_GROUPS,
  OPERATION,
  type Operation,
  PATTERN_TYPE,
  PERMISSION,
  RESOURCE_TYPE,
  REST_USER_PREFIX,
  type ResourceType,
  UNKNOWN_GROUPS,
  USER_PREFIX,
} from '../../../protocol/acl.ts'
import { parseSuperUsers } from '../../config/authorizer-settings.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { matchesHost } from '../../metadata/acl-hosts.ts'
import type { AclsImage, PatternAcls } from '../../metadata/acls-image.ts'
import { isQueueGroup } from '../../metadata/derived-topics.ts'
import { GROUP_ACLS_FEATURE, isListedByAny } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { aclsOfGroups, groupDenialsIn } from './group-acls.ts'
import { needsAcl } from './tenants.ts'

export interface Identity {
  /** As `Type:name`. */
  readonly principal: string
  readonly groups: Groups
  /** The client's IP address. */
  readonly clientHost: string
}

export interface AccessDecision {
  readonly isAllowed: boolean
  readonly reason:
    | 'no authorizer'
    | 'super user'
    | 'ACL'
    | 'unknown groups'
    | 'no matching ACL'
    | 'resource without ACLs'
    | 'ACLs not loaded'
    | 'reserved topic'
    | 'registry topic'
    | 'operator only'
  /** The deciding ACL, if the reason is `ACL` or `unknown groups`. */
  readonly acl: Acl | null
}

/** Has the ACLs of the patterns for which the metadata holds only a denial of `User:*`, to save room. */
export interface AclSource {
  /** It is about to know ACLs that it does not know yet. */
  readonly isLoading: boolean
  /** Grows whenever `replace` may give another result. */
  readonly changeCount: number
  /** The principal's ACLs for the pattern that has `forEverybody`; null if those in the metadata apply. */
  replace(forEverybody: readonly Acl[], principal: string): readonly Acl[] | null
}

const NO_AUTHORIZER: AccessDecision = { isAllowed: true, reason: 'no authorizer', acl: null }
const SUPER_USER: AccessDecision = { isAllowed: true, reason: 'super user', acl: null }
const NO_MATCH: AccessDecision = { isAllowed: false, reason: 'no matching ACL', acl: null }
const NOT_LOADED: AccessDecision = { isAllowed: false, reason: 'ACLs not loaded', acl: null }

const NO_ACLS: readonly Acl[] = []
const IMPLY_DESCRIBE: ReadonlySet<number> = new Set([
  OPERATION.read,
  OPERATION.write,
  OPERATION.delete,
  OPERATION.alter,
])
/** Clients choose the names, so the cache bounds their number and their length. */
const MAX_CACHED_TOPICS = 20_000
const MAX_CACHED_NAME_LENGTH = 249

export class Authorizer {
  readonly isEnabled: boolean
  /** Clients are restricted on this topic also without ACLs (registry-topic.ts). */
  readonly registryTopic: string
  source: AclSource | null = null
  readonly #metadata: { readonly image: MetadataImage }
  readonly #hasTenants: boolean
  readonly #superUsers: ReadonlySet<string>
  readonly #withoutAcls: AccessDecision
  /** The patterns that apply to each topic, valid for `#cachedAcls`. Produce and Fetch ask for every request. */
  readonly #topicPatterns = new Map<string, readonly PatternAcls[]>()
  #cachedAcls: AclsImage | null = null
  #countedAcls: AclsImage | null = null
  #aclChangeCount = 0
  readonly #groupsClaim: string | null
  readonly #deniesGroups = new WeakMap<AclsImage, boolean>()
  /** Whether one of `#checkedBrokers` reads groups. */
  #isAnyReadingGroups = false
  #checkedBrokers: MetadataImage['brokers'] | null = null
  #countedReadsGroups = false

  constructor(config: BrokerConfig, metadata: { readonly image: MetadataImage }) {
    this.isEnabled = config.get('authorizer.class.name') !== ''
    this.registryTopic = config.get('milena.registry.topic')
    this.#metadata = metadata
    this.#groupsClaim = config.get(GROUPS_CLAIM)
    this.#hasTenants = this.isEnabled && config.role.isInstanceBroker
    this.#superUsers = new Set([BROKER_PRINCIPAL, ...parseSuperUsers(config.get('super.users'))])
    const isAllowed = config.get('allow.everyone.if.no.acl.found')
    this.#withoutAcls = { isAllowed, reason: 'resource without ACLs', acl: null }
  }

  /** Grows whenever decisions may change. A request that has waited meanwhile has to be authorized again. */
  get changeCount(): number {
    const { acls } = this.#metadata.image
    const { readsGroups } = this
    if (acls !== this.#countedAcls || readsGroups !== this.#countedReadsGroups) this.#aclChangeCount++
    this.#countedAcls = acls
    this.#countedReadsGroups = readsGroups
    return this.#aclChangeCount + (this.source?.changeCount ?? 0)
  }

  /** Whether this node or any broker reads groups from tokens. */
  get readsGroups(): boolean {
    if (!this.isEnabled) return false
    const { brokers } = this.#metadata.image
    if (brokers !== this.#checkedBrokers) this.#isAnyReadingGroups = isListedByAny(brokers.values(), GROUP_ACLS_FEATURE)
    this.#checkedBrokers = brokers
    return this.#groupsClaim !== null || this.#isAnyReadingGroups
  }

  /** Whether the ACLs of groups apply. A denial does so even if no node can tell who is a member. */
  get usesGroups(): boolean {
    if (!this.isEnabled || this.readsGroups) return this.isEnabled
    return this.#deniesGroups.getOrInsertComputed(this.#metadata.image.acls, (acls) =>
      [...acls.patterns()].some((pattern) => groupDenialsIn(pattern).length > 0),
    )
  }

  /** A clause to append to a refusal; empty unless the caller's groups are unknown and matter. */
  groupsNote({ groups }: Pick<Identity, 'groups'>): string {
    if (groups !== UNKNOWN_GROUPS || !this.usesGroups) return ''
    const claim = this.#groupsClaim
    const why = claim === null ? `the node has no ${GROUPS_CLAIM}` : `its token has no usable claim ${claim}`
    return `, and its groups are unknown because ${why}`
  }

  /** Whether a node that ignores groups could decide wrongly on this caller, and so must not get its requests. */
  needsGroups({ principal, groups }: Identity): boolean {
    return this.restricts(principal) && groups?.length !== 0 && this.usesGroups
  }

  /** False if this principal can be denied nothing but a change of a reserved topic. */
  restricts(principal: string): boolean {
    return this.isEnabled && (!this.#superUsers.has(principal) || this.isTenant(principal))
  }

  /** Whether the rules of tenants.ts apply, as they do to super users too. */
  isTenant(principal: string): boolean {
    return this.#hasTenants && principal !== BROKER_PRINCIPAL
  }

  /** Whether a client could be denied only because the node has just started. Other brokers must not wait for that. */
  isTooEarlyFor(login: Omit<Identity, 'clientHost'>, clientHost: string): boolean {
    return this.source?.isLoading === true && !this.mayActAsBroker(login, clientHost)
  }

  mayActAsBroker({ principal, groups }: Omit<Identity, 'clientHost'>, clientHost: string): boolean {
    return this.decide({ principal, groups, clientHost }, 'clusterAction', 'cluster', CLUSTER_NAME).isAllowed
  }

  decide(identity: Identity, operation: Operation, type: ResourceType, name: string): AccessDecision {
    const { principal, clientHost } = identity
    if (!this.isEnabled) return NO_AUTHORIZER
    if (this.#superUsers.has(principal)) return SUPER_USER
    const { image } = this.#metadata
    // The first image is published only when it has caught up with the controller.
    if (image.offset < 0) return NOT_LOADED
    const patterns = this.#patternsOf(image.acls, type, name)
    if (patterns.length === 0) return this.#hasTenants && needsAcl(operation, type) ? NO_MATCH : this.#withoutAcls
    const code = OPERATION[operation]
    const groups = this.#groupsOf(identity)
    let allowing: Acl | null = null
    for (const pattern of patterns) {
      const forEverybody = pattern.get(EVERY_USER)
      const replaced = forEverybody && this.source?.replace(forEverybody, principal)
      const own = decidingAcl(replaced ?? pattern.get(principal) ?? NO_ACLS, code, clientHost)
      if (own?.permissionType === PERMISSION.deny) return { isAllowed: false, reason: 'ACL', acl: own }
      const ofNamesake = namesakeDenials.getOrInsertComputed(pattern, denialsByNamesake).get(principal)
      const shared = decidingAcl(ofNamesake ?? NO_ACLS, code, clientHost)
      if (shared !== null) return { isAllowed: false, reason: 'ACL', acl: shared }
      const common = replaced ? null : decidingAcl(forEverybody ?? NO_ACLS, code, clientHost)
      if (common?.permissionType === PERMISSION.deny) return { isAllowed: false, reason: 'ACL', acl: common }
      const ofGroup = groups?.length === 0 ? null : decidingAcl(aclsOfGroups(pattern, groups), code, clientHost)
      if (ofGroup?.permissionType === PERMISSION.deny) {
        return { isAllowed: false, reason: groups === UNKNOWN_GROUPS ? 'unknown groups' : 'ACL', acl: ofGroup }
      }
      const acl = own ?? common ?? (ofGroup === null || replaced || isForUsersOnly(operation, type) ? null : ofGroup)
      if (acl !== null && !(type === 'group' && extendsQueueGroup(pattern, acl, name))) allowing ??= acl
    }
    return allowing === null ? NO_MATCH : { isAllowed: true, reason: 'ACL', acl: allowing }
  }

  /** Whether there is a topic name that the principal may write to, which entitles it to a producer id (KIP-679). */
  mayWriteSomeTopic(identity: Identity): boolean {
    // No topic has the empty name, so only wildcard ACLs and the default apply to it.
    if (this.decide(identity, 'write', 'topic', '').isAllowed) return true
    const groups = this.#groupsOf(identity) ?? NO_GROUPS
    for (const pattern of this.#metadata.image.acls.patterns()) {
      const ofUser = [...(pattern.get(identity.principal) ?? []), ...(pattern.get(EVERY_USER) ?? [])]
      for (const acl of groups.length === 0 ? ofUser : [...ofUser, ...aclsOfGroups(pattern, groups)]) {
        if (acl.resourceType !== RESOURCE_TYPE.topic) continue
        // A name that extends the prefix escapes literal ACLs, as some topic name would.
        const name = acl.patternType === PATTERN_TYPE.prefixed ? `${acl.resourceName}\0` : acl.resourceName
        if (this.decide(identity, 'write', 'topic', name).acl?.permissionType === PERMISSION.allow) return true
      }
    }
    return false
  }

  #groupsOf({ groups }: Identity): Groups {
    return groups?.length === 0 || this.usesGroups ? groups : NO_GROUPS
  }

  #patternsOf(acls: AclsImage, type: ResourceType, name: string): readonly PatternAcls[] {
    if (type !== 'topic' || name.length > MAX_CACHED_NAME_LENGTH) return acls.applyingTo(RESOURCE_TYPE[type], name)
    if (acls !== this.#cachedAcls || this.#topicPatterns.size > MAX_CACHED_TOPICS) {
      this.#cachedAcls = acls
      this.#topicPatterns.clear()
    }
    return this.#topicPatterns.getOrInsertComputed(name, () => acls.applyingTo(RESOURCE_TYPE.topic, name))
  }
}

/**
 * The ACLs of a queue's group are prefixed only to tell them from the operator's. If they allowed longer names, a
 * member could create any number of groups. A queue's patterns are those that also have an ACL for the broker.
 */
function extendsQueueGroup(pattern: PatternAcls, { resourceName }: Acl, name: string): boolean {
  return resourceName !== name && pattern.has(BROKER_PRINCIPAL) && isQueueGroup(resourceName)
}

/** A pattern never changes, and most have no denial. */
const namesakeDenials = new WeakMap<PatternAcls, ReadonlyMap<string, readonly Acl[]>>()

/** The denials of `User:NAME` under the key `RestUser:NAME`, and the other way round. */
function denialsByNamesake(pattern: PatternAcls): ReadonlyMap<string, readonly Acl[]> {
  const denials = [...pattern.values()].flat().filter(({ permissionType }) => permissionType === PERMISSION.deny)
  return Map.groupBy(denials, ({ principal }) => {
    if (principal.startsWith(USER_PREFIX)) return REST_USER_PREFIX + principal.slice(USER_PREFIX.length)
    return principal.startsWith(REST_USER_PREFIX) ? USER_PREFIX + principal.slice(REST_USER_PREFIX.length) : ''
  })
}

/** A matching deny, or else a matching allow. */
function decidingAcl(acls: readonly Acl[], operation: number, clientHost: string): Acl | null {
  let allowing: Acl | null = null
  for (const acl of acls) {
    if (!covers(acl, operation) || !matchesHost(acl.host, clientHost)) continue
    if (acl.permissionType === PERMISSION.deny) return acl
    if (acl.permissionType === PERMISSION.allow) allowing ??= acl
  }
  return allowing
}

/** Only an allow implies other operations: denying Read does not deny Describe. */
function covers(acl: Acl, operation: number): boolean {
  if (acl.operation === operation || acl.operation === OPERATION.all) return true
  if (acl.permissionType !== PERMISSION.allow) return false
  if (operation === OPERATION.describe) return IMPLY_DESCRIBE.has(acl.operation)
  return operation === OPERATION.describeConfigs && acl.operation === OPERATION.alterConfigs
}
