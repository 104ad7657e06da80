// What one caller may do in one request, whether that came over the Kafka protocol or not. `check` is for what the
// caller asked for, and audits a denial. `allows` is silent: for filtering lists, and for the first of two
// alternatives.

import { BROKER_PRINCIPAL, CLUSTER_NAME, OPERATION, type Operation, type ResourceType } from '../../../protocol/acl.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import { CATALOG_TOPIC, isReservedTopic } from '../../../protocol/internal-topics.ts'
import { owningGroup } from '../../../protocol/subscribers.ts'
import { delayTargetOf, isResultsName, viewSourceOf } from '../../metadata/derived-topics.ts'
import { collisionKey, type MetadataImage } from '../../metadata/image.ts'
import type { Audit, Requester } from '../audit/audit.ts'
import type { AccessDecision, Authorizer } from './authorizer.ts'
import { queueGroupOf, queueTopicOf } from './dead-letter-origins.ts'
import { harmsRegistry } from './registry-topic.ts'
import { isOperatorOnly } from './tenants.ts'

export interface AccessServices {
  readonly authorizer: Authorizer
  readonly audit: Audit
  readonly metadata: { readonly image: MetadataImage }
}

const RESERVED: AccessDecision = { isAllowed: false, reason: 'reserved topic', acl: null }
const REGISTRY_TOPIC: AccessDecision = { isAllowed: false, reason: 'registry topic', acl: null }
const OPERATOR_ONLY: AccessDecision = { isAllowed: false, reason: 'operator only', acl: null }

/** The APIs that create the group that they name. */
const CREATE_GROUPS: ReadonlySet<string> = new Set<ApiName>([
  'JoinGroup',
  'ConsumerGroupHeartbeat',
  'ShareGroupHeartbeat',
  'StreamsGroupHeartbeat',
  'OffsetCommit',
  'TxnOffsetCommit',
  'AlterShareGroupOffsets',
])

const CONFIGS = ['describeConfigs', 'alterConfigs'] as const
/** The operations that responses report for each resource type (KIP-430). */
const REPORTED = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', ...CONFIGS],
  group: ['read', 'delete', 'describe', ...CONFIGS],
  cluster: ['create', 'alter', 'describe', 'clusterAction', 'idempotentWrite', ...CONFIGS],
} as const

export class Access {
  readonly #services: AccessServices
  readonly #caller: Requester
  readonly #api: string

  /** `api` names the request in audit records. */
  constructor(services: AccessServices, caller: Requester, api: string) {
    this.#services = services
    this.#caller = caller
    this.#api = api
  }

  get image(): MetadataImage {
    return this.#services.metadata.image
  }

  /** False if only the rules for reserved topics apply to the caller. */
  get isRestricted(): boolean {
    return this.#services.authorizer.restricts(this.#caller.principal)
  }

  /** Whether the rules of tenants.ts apply to the caller. */
  get isTenant(): boolean {
    return this.#services.authorizer.isTenant(this.#caller.principal)
  }

  /** The decision with its reason, and the deciding ACL if there is one. */
  decide(operation: Operation, type: ResourceType, name: string): AccessDecision {
    if (type === 'topic' && isReservedOperation(operation, name)) return RESERVED
    if (type === 'topic' && this.#forgesResults(operation, name)) return RESERVED
    if (type === 'topic' && this.harmsRegistry(operation, name)) return REGISTRY_TOPIC
    if (this.#isOperatorOnly(operation, type, name)) return OPERATOR_ONLY
    if (type === 'topic' && this.isRestricted) return this.#decideOnTopic(operation, name)
    if (type === 'group') return this.#decideOnGroup(operation, name)
    return this.#services.authorizer.decide(this.#caller, operation, type, name)
  }

  allows(operation: Operation, type: ResourceType, name: string): boolean {
    return this.decide(operation, type, name).isAllowed
  }

  check(operation: Operation, type: ResourceType, name: string): boolean {
    return this.#enforce(this.decide(operation, type, name), operation, type, name)
  }

  /** Whether the name is that of the registry's topic, and the caller is not the broker, as which the registry acts. */
  isRegistryTopic(name: string): boolean {
    return name === this.#services.authorizer.registryTopic && this.#caller.principal !== BROKER_PRINCIPAL
  }

  harmsRegistry(operation: Operation, topic: string): boolean {
    const { registryTopic } = this.#services.authorizer
    const isHarmful = harmsRegistry(this.image, registryTopic, this.#api, operation, topic)
    return isHarmful && this.#caller.principal !== BROKER_PRINCIPAL
  }

  /** Whether a subscription by pattern may find the topic. One that no client may read would stop the consumer. */
  isOffered(topic: string): boolean {
    return !isReservedOperation('read', topic) && this.allows('describe', 'topic', topic)
  }

  /** As `check` for a topic, but by ACLs alone: for the few changes that a reserved topic accepts. */
  checkTopicAcls(operation: Operation, name: string): boolean {
    const decision = this.#services.authorizer.decide(this.#caller, operation, 'topic', name)
    return this.#enforce(decision, operation, 'topic', name)
  }

  allowsCluster(operation: Operation): boolean {
    return this.allows(operation, 'cluster', CLUSTER_NAME)
  }

  checkCluster(operation: Operation): boolean {
    return this.check(operation, 'cluster', CLUSTER_NAME)
  }

  /** Create on the cluster covers every topic that is not reserved. */
  decideTopicCreation(name: string): AccessDecision {
    const isReserved =
      isReservedOperation('create', name) ||
      this.harmsRegistry('create', name) ||
      this.#forgesResults('create', name) ||
      this.#isOperatorOnly('create', 'topic', name)
    const onCluster = isReserved ? RESERVED : this.decide('create', 'cluster', CLUSTER_NAME)
    return onCluster.isAllowed ? onCluster : this.decide('create', 'topic', name)
  }

  checkTopicCreation(name: string): boolean {
    return this.#enforce(this.decideTopicCreation(name), 'create', 'topic', name)
  }

  checkIdempotentWrite(): boolean {
    if (this.allowsCluster('idempotentWrite') || this.#services.authorizer.mayWriteSomeTopic(this.#caller)) return true
    return this.checkCluster('idempotentWrite')
  }

  /** One bit for each allowed operation, by its code. */
  operationsOn(type: keyof typeof REPORTED, name: string): number {
    let bits = 0
    for (const operation of REPORTED[type]) if (this.allows(operation, type, name)) bits |= 1 << OPERATION[operation]
    return bits
  }

  clusterOperations(): number {
    return this.allowsCluster('describe') ? this.operationsOn('cluster', CLUSTER_NAME) : 0
  }

  /** Workers' results are trusted, so no ACL lets a client create or fill their topic, also before it has ACLs. */
  #forgesResults(operation: Operation, topic: string): boolean {
    return (operation === 'create' || operation === 'write') && this.isRestricted && isResultsName(topic)
  }

  #isOperatorOnly(operation: Operation, type: ResourceType, name: string): boolean {
    return this.isTenant && isOperatorOnly(this.#api, operation, type, name)
  }

  /**
   * The subscribers of a broadcast group have ids of their own, and the ACLs of that group. A request that would create
   * a group with such an id also needs the right for the id itself, or the right for one group would cover any number.
   */
  #decideOnGroup(operation: Operation, name: string): AccessDecision {
    const { authorizer } = this.#services
    const owner = owningGroup(name)
    const denial =
      this.#denial(operation, 'group', owner === name ? null : name) ??
      this.#denial(operation, 'group', queueGroupOf(owner))
    const decision = denial ?? authorizer.decide(this.#caller, operation, 'group', owner)
    const needsOwnRight = decision.isAllowed && owner !== name && CREATE_GROUPS.has(this.#api)
    return needsOwnRight ? authorizer.decide(this.#caller, operation, 'group', name) : decision
  }

  /** A view holds its source's records, so reading it needs Read on both. */
  #decideOnTopic(operation: Operation, name: string): AccessDecision {
    const decision = this.#decideByTopicAcls(operation, name)
    const source = operation === 'read' && decision.isAllowed ? viewSourceOf(this.image.configs, name) : null
    return source === null ? decision : this.#decideByTopicAcls(operation, source)
  }

  /** An inlet has the ACLs of its topic, and its own denials. A queue's dead letters have the denials of its topic. */
  #decideByTopicAcls(operation: Operation, name: string): AccessDecision {
    const { configs, acls } = this.image
    const target = delayTargetOf(configs, name)
    const denial = this.#denial(operation, 'topic', target === null ? queueTopicOf(acls, name) : name)
    return denial ?? this.#services.authorizer.decide(this.#caller, operation, 'topic', target ?? name)
  }

  /** null unless an ACL denies the operation on that resource. */
  #denial(operation: Operation, type: ResourceType, name: string | null): AccessDecision | null {
    const decision = name === null ? null : this.#services.authorizer.decide(this.#caller, operation, type, name)
    return decision?.isAllowed === false && decision.acl !== null ? decision : null
  }

  #enforce(decision: AccessDecision, operation: Operation, resourceType: ResourceType, resourceName: string): boolean {
    if (decision.isAllowed) return true
    const { reason, acl } = decision
    const denial = { api: this.#api, operation, resourceType, resourceName, reason, acl }
    this.#services.audit.denied(this.#caller, denial)
    this.#caller.onDenied?.(denial)
    return false
  }
}

/** Only brokers change a reserved topic. Reading the audit log is left to the ACLs; no client reads the catalog. */
function isReservedOperation(operation: Operation, topic: string): boolean {
  // A topic such as __milena.audit would collide with the reserved one, and prevent its creation.
  if (operation === 'create') return isReservedTopic(collisionKey(topic))
  if (!isReservedTopic(topic) || operation === 'describe' || operation === 'describeConfigs') return false
  return operation !== 'read' || topic === CATALOG_TOPIC
}
