// Idempotent admin operations in the broker's own name. Each compares with this node's metadata first, sends a request
// only if something differs, and throws AdminFailure if that fails. Requests carry a fencing token, so that one which
// arrives late is refused.

import {
  BROKER,
  type LocalClient,
  type Requester,
  type ServicePort,
  type Term,
} from '../../../broker/api/service-port.ts'
import { RESOURCE, type TopicImage } from '../../../broker/metadata/image.ts'
import { type AclBinding, PERMISSION } from '../../../protocol/acl.ts'
import { countNodesOf } from '../../../protocol/broker-ids.ts'
import { CONTROLLER_ANNOTATIONS } from '../../../protocol/controller-annotations.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { START_IF_UNSET } from '../../../protocol/messages/share-groups/alter-share-group-offsets.ts'
import type { Pattern } from './acls.ts'
import type { Configs, WantedTopic } from './resources.ts'

const TIMEOUT_MS = 10_000
const WANTED_REPLICAS = 3
/** Within the limits of one batch of the metadata log, also in etcd. */
const ACLS_PER_REQUEST = 1000
const CONFIG_OPERATION = { set: 0, delete: 1 } as const

export class AdminFailure extends Error {
  override readonly name = 'AdminFailure'
}

/** The controller cannot grant a request, so repeating it changes nothing until something else has changed. */
export class AdminRefusal extends AdminFailure {}

interface Result {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

const REFUSALS: readonly number[] = [
  ErrorCode.INVALID_CONFIG,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.INVALID_REPLICATION_FACTOR,
]

export const isRefusal = ({ errorCode }: Result): boolean => REFUSALS.includes(errorCode)

/** A request of CreatePartitions. */
export const growthRequest = (name: string, count: number, validateOnly = false) => ({
  topics: [{ name, count, assignments: null }],
  timeoutMs: TIMEOUT_MS,
  validateOnly,
})

/** A resource of IncrementalAlterConfigs, with the wanted configs that differ from this node's metadata. */
export function configChanges({ metadata }: ServicePort, resourceType: number, resourceName: string, wanted: Configs) {
  const present = metadata.image.configs.of(resourceType, resourceName)
  const configs = Object.entries(wanted)
    .filter(([name, value]) => (present.get(name) ?? null) !== value)
    .map(([name, value]) => ({ name, value, configOperation: CONFIG_OPERATION[value === null ? 'delete' : 'set'] }))
  return { resourceType, resourceName, configs }
}

export class Admin {
  readonly #services: ServicePort
  readonly #client: LocalClient
  readonly #term: Term

  constructor(services: ServicePort, client: LocalClient, term: Term) {
    this.#services = services
    this.#client = client
    this.#term = term
  }

  /** Shows the controller the current token by a read, after which it refuses the requests that were abandoned. */
  async fenceAbandoned(): Promise<void> {
    const request = { topics: [], timeoutMs: TIMEOUT_MS }
    const response = await this.#client.send(this.#caller(), 'ListPartitionReassignments', request)
    this.#expect('reaching the controller', response === null ? undefined : [response])
  }

  /** Resolves when this node's metadata has all that the controller has committed. */
  async catchUp(): Promise<void> {
    if (!(await this.#services.metadata.catchUp(TIMEOUT_MS))) throw new AdminFailure('the controller does not respond')
  }

  async ensureTopic({ name, partitionCount, minPartitionCount = 0, configs }: WantedTopic): Promise<void> {
    const { topics, brokers } = this.#services.metadata.image
    const existing = topics.byName(name)
    if (existing !== undefined) {
      // The configs come first, so that no node sees the new partitions without knowing their priorities.
      await this.#setConfigs(RESOURCE.topic, name, configs, existing.id)
      if (existing.partitions.length < minPartitionCount) await this.#grow(existing, minPartitionCount)
      return
    }
    const replicationFactor = Math.min(WANTED_REPLICAS, countNodesOf(brokers))
    const all = { 'min.insync.replicas': replicationFactor < WANTED_REPLICAS ? '1' : '2', ...configs }
    const entries = Object.entries(all).flatMap(([name, value]) => (value === null ? [] : { name, value }))
    const topic = { name, numPartitions: partitionCount, replicationFactor, assignments: [], configs: entries }
    const request = { topics: [topic], timeoutMs: TIMEOUT_MS, validateOnly: false }
    const response = await this.#client.send(this.#caller(), 'CreateTopics', request)
    this.#expect(`creating the topic ${name}`, response?.topics, ErrorCode.TOPIC_ALREADY_EXISTS)
  }

  async #grow({ name, id }: TopicImage, count: number): Promise<void> {
    const response = await this.#client.send(this.#caller(id), 'CreatePartitions', growthRequest(name, count))
    this.#expect(`adding partitions to ${name}`, response?.results, ErrorCode.INVALID_PARTITIONS)
    // The groups are started in the partitions that this node knows.
    await this.catchUp()
  }

  async deleteTopic(name: string): Promise<void> {
    const topicId = this.#services.metadata.image.topics.byName(name)?.id
    if (topicId === undefined) return
    const request = { topics: [{ name: null, topicId }], timeoutMs: TIMEOUT_MS }
    const response = await this.#client.send(this.#caller(), 'DeleteTopics', request)
    this.#expect(`deleting the topic ${name}`, response?.responses, ErrorCode.UNKNOWN_TOPIC_ID)
  }

  setGroupConfigs(groupId: string, configs: Configs): Promise<void> {
    return this.#setConfigs(RESOURCE.group, groupId, configs)
  }

  async #setConfigs(resourceType: number, resourceName: string, wanted: Configs, topicId?: string) {
    const changes = configChanges(this.#services, resourceType, resourceName, wanted)
    if (changes.configs.length === 0) return
    const response = await this.#client.send(this.#caller(topicId), 'IncrementalAlterConfigs', {
      resources: [changes],
      validateOnly: false,
    })
    this.#expect(`configuring ${resourceName}`, response?.responses)
  }

  /** Starts the group at the beginning of each partition in which it has no position. False: it is no share group. */
  async startShareGroup(groupId: string, topicName: string): Promise<boolean> {
    const what = `starting the group ${groupId}`
    const topic = this.#services.metadata.image.topics.byName(topicName)
    if (topic === undefined) throw new AdminFailure(`${what}: the topic ${topicName} is not in the metadata yet`)
    const asked = { groups: [{ groupId, topics: [{ topicName, partitions: [...topic.partitions.keys()] }] }] }
    const described = await this.#client.toGroupCoordinator(this.#caller(), groupId, 'DescribeShareGroupOffsets', asked)
    const positions = described?.groups[0]?.topics[0]?.partitions ?? []
    this.#expect(what, described?.groups)
    this.#expect(what, positions)
    const partitions = positions
      .filter(({ startOffset }) => startOffset < 0n)
      .map(({ partitionIndex }) => ({ partitionIndex, startOffset: START_IF_UNSET }))
    if (partitions.length === 0) return true
    const request = { groupId, topics: [{ topicName, partitions }] }
    const response = await this.#client.toGroupCoordinator(this.#caller(), groupId, 'AlterShareGroupOffsets', request)
    if (response?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return false
    const results = response === null ? undefined : [response, ...response.responses.flatMap((one) => one.partitions)]
    // The heartbeats of a group with members initialize its state.
    this.#expect(what, results, ErrorCode.NON_EMPTY_GROUP)
    return true
  }

  /** Deletes the group and its configs. False: it still has members. */
  async deleteGroup(groupId: string): Promise<boolean> {
    const response = await this.#client.toGroupCoordinator(this.#caller(), groupId, 'DeleteGroups', {
      groupsNames: [groupId],
    })
    if (response?.results[0]?.errorCode === ErrorCode.NON_EMPTY_GROUP) return false
    this.#expect(`deleting the group ${groupId}`, response?.results, ErrorCode.GROUP_ID_NOT_FOUND)
    const own = this.#services.metadata.image.configs.of(RESOURCE.group, groupId)
    // The controller removes its annotations with the dead letter topic.
    const names = [...own.keys()].filter((name) => name !== CONTROLLER_ANNOTATIONS)
    await this.#setConfigs(RESOURCE.group, groupId, Object.fromEntries(names.map((name) => [name, null])))
    return true
  }

  /** Makes `wanted` the only ACLs of these patterns. Does nothing without an authorizer. */
  async setAcls(patterns: readonly Pattern[], wanted: (presentCount: number) => readonly AclBinding[]): Promise<void> {
    const { authorizer, metadata } = this.#services
    if (!authorizer.isEnabled) return
    const present = patterns.flatMap(({ resourceType, patternType, resourceName }) =>
      [...(metadata.image.acls.ofPattern(resourceType, patternType, resourceName)?.values() ?? [])].flat(),
    )
    const bindings = wanted(present.length)
    const [missing, surplus] = [without(bindings, present), without(present, bindings)]
    const denies = ({ permissionType }: AclBinding) => permissionType === PERMISSION.deny
    // Denials are made first and lifted last, so that a failure in between grants nothing. A queue that is being closed
    // or opened thus has its denial of `User:*`, which stands for all its ACLs, for as long as they are incomplete.
    await this.#createAcls(missing.filter(denies))
    await this.#deleteAcls(surplus.filter((acl) => !denies(acl)))
    await this.#createAcls(missing.filter((acl) => !denies(acl)))
    await this.#deleteAcls(surplus.filter(denies))
  }

  async #createAcls(acls: readonly AclBinding[]): Promise<void> {
    for (const chunk of chunksOf(acls)) {
      const creations = chunk.map((acl) => ({ ...acl, resourcePatternType: acl.patternType }))
      this.#expect('creating ACLs', (await this.#client.send(this.#caller(), 'CreateAcls', { creations }))?.results)
    }
  }

  async #deleteAcls(acls: readonly AclBinding[]): Promise<void> {
    for (const chunk of chunksOf(acls)) {
      const filters = chunk.map((acl) => ({
        resourceTypeFilter: acl.resourceType,
        resourceNameFilter: acl.resourceName,
        patternTypeFilter: acl.patternType,
        principalFilter: acl.principal,
        hostFilter: acl.host,
        operation: acl.operation,
        permissionType: acl.permissionType,
      }))
      this.#expect('deleting ACLs', (await this.#client.send(this.#caller(), 'DeleteAcls', { filters }))?.filterResults)
    }
  }

  #caller(topicId?: string): Requester {
    return { ...BROKER, clientId: this.#term.clientId(topicId) }
  }

  /** `results` is undefined if there was no response. */
  #expect(what: string, results: readonly Result[] | undefined, ...tolerated: number[]): void {
    if (results?.some(({ errorCode }) => errorCode === ErrorCode.REQUEST_TIMED_OUT) ?? true) this.#term.abandon()
    if (results === undefined) throw new AdminFailure(`${what}: no response`)
    const failed = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE && !tolerated.includes(errorCode))
    if (failed === undefined) return
    const Failure = isRefusal(failed) ? AdminRefusal : AdminFailure
    throw new Failure(`${what}: ${errorName(failed.errorCode)} ${failed.errorMessage ?? ''}`)
  }
}

function without(acls: readonly AclBinding[], others: readonly AclBinding[]): AclBinding[] {
  const keyOf = ({ resourceType, resourceName, principal, host, operation, permissionType }: AclBinding) =>
    JSON.stringify([resourceType, resourceName, principal, host, operation, permissionType])
  const keys = new Set(others.map(keyOf))
  return acls.filter((acl) => !keys.has(keyOf(acl)))
}

function* chunksOf(acls: readonly AclBinding[]): Generator<AclBinding[]> {
  for (let at = 0; at < acls.length; at += ACLS_PER_REQUEST) yield acls.slice(at, at + ACLS_PER_REQUEST)
}
