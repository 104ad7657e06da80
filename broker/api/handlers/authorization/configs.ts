// Guards of the config APIs. Topics and groups have ACLs of their own; every other resource belongs to the cluster.

import { type ApiError, apiError } from '../../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { isReservedTopic } from '../../../../protocol/internal-topics.ts'
import { PROTECTION } from '../../../../protocol/registry-topic.ts'
import { DEAD_LETTER_TOPIC } from '../../../config/group-configs.ts'
import { ALTER } from '../../../controller/configs.ts'
import { isFixedConfig } from '../../../controller/topics/derived-topics.ts'
import { RESOURCE } from '../../../metadata/image.ts'
import type { Access } from '../../../security/acl/access.ts'
import { harmfulConfig, REGISTRY_TOPIC_REASON } from '../../../security/acl/registry-topic.ts'
import type { AlteredResource } from '../configs/resources.ts'
import type { Unthrottled } from '../handler.ts'
import { checkDerivedTopics } from './derived-topics.ts'
import { CLUSTER_DENIED, GROUP_DENIED, type Guard, TOPIC_DENIED } from './guard.ts'

type Resource = Pick<AlteredResource, 'resourceType' | 'resourceName'>
type Alteration = RequestOf<'IncrementalAlterConfigs'>['resources'][number]['configs'][number]
type AlterResponse = Unthrottled<ResponseInputOf<'AlterConfigs'>>

const OF_BROKERS: readonly number[] = [RESOURCE.broker, RESOURCE.brokerLogger]
/** kafka-reassign-partitions sets these on every topic that it moves, also on a reserved one. */
const THROTTLE_KEYS: ReadonlySet<string> = new Set([
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
])

export const describeConfigs: Guard<'DescribeConfigs'> = async (access, request, next) => {
  const [resources, refused] = screen(request.resources, (one) => resourceError(access, 'describeConfigs', one))
  const response = await next({ ...request, resources })
  return { results: [...response.results, ...refused.map((result) => ({ ...result, configs: [] }))] }
}

export const alterConfigs: Guard<'AlterConfigs'> = async (access, request, next) => {
  const [resources, refused] = screen(request.resources, (resource) => alterError(access, resource, true))
  return withRefused(await next({ ...request, resources }), refused)
}

export const incrementalAlterConfigs: Guard<'IncrementalAlterConfigs'> = async (access, request, next) => {
  const [resources, refused] = screen(request.resources, (resource) => {
    const { resourceType, resourceName, configs } = resource
    const isThrottle = configs.every(({ name }) => THROTTLE_KEYS.has(name))
    // Under Kafka's controllers nothing else raises it for a reserved topic that has gained replicas.
    const isRaise = isReservedTopic(resourceName) && configs.every(isMinIsrOfTwo)
    if (resourceType !== RESOURCE.topic || !(isThrottle || isRaise)) return alterError(access, resource, false)
    return access.checkTopicAcls('alterConfigs', resourceName) ? null : TOPIC_DENIED
  })
  return withRefused(await next({ ...request, resources }), refused)
}

function isMinIsrOfTwo({ name, configOperation, value }: Alteration): boolean {
  return name === 'min.insync.replicas' && configOperation === ALTER.set && value === '2'
}

function withRefused(response: AlterResponse, refused: AlterResponse['responses']): AlterResponse {
  return { ...response, responses: [...response.responses, ...refused] }
}

/** The allowed resources, and a result for each of the others. */
function screen<One extends Resource>(resources: readonly One[], errorOf: (resource: One) => ApiError | null) {
  const refused: (Resource & ApiError)[] = []
  const allowed = resources.filter((resource) => {
    const { resourceType, resourceName } = resource
    const error = errorOf(resource)
    if (error !== null) refused.push({ resourceType, resourceName, ...error })
    return error === null
  })
  return [allowed, refused] as const
}

function resourceError(access: Access, operation: 'describeConfigs' | 'alterConfigs', resource: Resource) {
  const { resourceType, resourceName } = resource
  if (resourceType === RESOURCE.topic) return access.check(operation, 'topic', resourceName) ? null : TOPIC_DENIED
  if (resourceType === RESOURCE.group) return access.check(operation, 'group', resourceName) ? null : GROUP_DENIED
  return access.checkCluster(operation) ? null : CLUSTER_DENIED
}

function alterError(access: Access, resource: AlteredResource, replacesAll: boolean): ApiError | null {
  const error = resourceError(access, 'alterConfigs', resource)
  // Kafka gives no message for the resources of a broker.
  if (error !== null && OF_BROKERS.includes(resource.resourceType)) return { ...error, errorMessage: null }
  if (error === null && resource.resourceType === RESOURCE.topic) {
    if (!checkDerivedTopics(access, resource.resourceName, resource.configs)) return TOPIC_DENIED
    return access.isRegistryTopic(resource.resourceName) ? registryError(access, resource, replacesAll) : null
  }
  if (error !== null || resource.resourceType !== RESOURCE.group || !access.isRestricted) return error
  const topics = resource.configs.flatMap(({ name, value }) => (name === DEAD_LETTER_TOPIC && value?.trim()) || [])
  return topics.every((topic) => checkDeadLetterTopic(access, topic)) ? null : TOPIC_DENIED
}

function registryError(access: Access, { resourceName, configs }: AlteredResource, replacesAll: boolean) {
  const own = access.image.configs.of(RESOURCE.topic, resourceName)
  const changes = new Map<string, string | null>()
  if (replacesAll) for (const name of own.keys()) if (!isFixedConfig(name)) changes.set(name, null)
  for (const { name, value, configOperation: operation = ALTER.set } of configs) {
    // The result of a change within a list is not known here, so it is judged like an empty value.
    changes.set(name, operation === ALTER.set ? value : operation === ALTER.delete ? null : '')
  }
  const harmful = harmfulConfig(access.image, resourceName, changes)
  if (harmful !== undefined) {
    return apiError(TOPIC_DENIED.errorCode, `${harmful} cannot be changed like this: ${REGISTRY_TOPIC_REASON}.`)
  }
  // Whoever can write to the topic can change every schema and setting of the registry.
  const isNewLevel = changes.has(PROTECTION) && changes.get(PROTECTION) !== own.get(PROTECTION)
  return isNewLevel && !access.checkCluster('alterConfigs') ? CLUSTER_DENIED : null
}

/** The broker writes to a group's dead letter topic, and may create it, on behalf of whoever named it. */
function checkDeadLetterTopic(access: Access, name: string): boolean {
  const exists = access.image.topics.byName(name) !== undefined
  return access.check('write', 'topic', name) && (exists || access.checkTopicCreation(name))
}
