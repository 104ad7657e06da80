// Dynamic configs of topics, brokers, groups and client metrics. IncrementalAlterConfigs changes single keys, and
// AlterConfigs replaces all. Each resource succeeds or fails on its own, and one invalid key fails its whole resource.
// Source: ConfigurationControlManager.

import { type ApiError, apiError } from '../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import { CONTROLLER_ANNOTATIONS } from '../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { brokerConfigRow } from '../config/broker-configs.ts'
import { type ConfigRow, changedList } from '../config/config-row.ts'
import { topicConfigRow } from '../config/log-configs.ts'
import { RESOURCE } from '../metadata/image.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { RESTORING, UNCONFIRMED } from '../metadata/restore-progress.ts'
import { resourceConfigError } from './config-validation.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from './decision.ts'
import { ELR_VERSION } from './log/bootstrap.ts'
import { configEntries, metadataAllowance } from './metadata-limit.ts'
import { onMinIsrChange } from './partitions/elr-clearing.ts'
import { annotateDeadLetterSetters } from './security/dead-letter-setters.ts'
import { derivedOnAlter, isFixedConfig } from './topics/derived-topics.ts'
import { partitionAllowance } from './topics/partition-limit.ts'
import { schemaConfigError } from './topics/validated-topics.ts'

/** Operations of IncrementalAlterConfigs. */
export const ALTER = { set: 0, delete: 1, append: 2, subtract: 3 } as const
const ALTER_NAMES = ['SET', 'DELETE', 'APPEND', 'SUBTRACT']
const MIN_ISR = 'min.insync.replicas'

type AlterResult = ResponseInputOf<'IncrementalAlterConfigs'>['responses'][number]
type Resource = RequestOf<'IncrementalAlterConfigs'>['resources'][number]
/** New values by key; null removes. */
type Changes = ReadonlyMap<string, string | null>

export function incrementalAlterConfigs(
  state: ControllerState,
  request: RequestOf<'IncrementalAlterConfigs'>,
): Decision<ResponseInputOf<'IncrementalAlterConfigs'>> {
  return alter(state, request.resources, request.validateOnly, (resource) => incrementalChanges(state, resource))
}

export function alterConfigs(
  state: ControllerState,
  request: RequestOf<'AlterConfigs'>,
): Decision<ResponseInputOf<'AlterConfigs'>> {
  return alter(state, request.resources, request.validateOnly, (resource) => {
    const changes = new Map<string, string | null>(resource.configs.map(({ name, value }) => [name, value]))
    for (const name of state.image.configs.of(resource.resourceType, resource.resourceName).keys()) {
      // A tool that replaces all of the cluster's configs must not confirm a restore.
      if (!changes.has(name) && !isFixedConfig(name) && name !== UNCONFIRMED) changes.set(name, null)
    }
    return changes
  })
}

function alter<R extends { readonly resourceType: number; readonly resourceName: string }>(
  state: ControllerState,
  resources: readonly R[],
  validateOnly: boolean,
  changesOf: (resource: R) => Changes | ApiError,
) {
  const make = recordMaker(state.image)
  const records: MetadataRecord[] = []
  const responses: AlterResult[] = []
  const overLimit = limitsOf(state)
  for (const resource of resources) {
    const { resourceType, resourceName } = resource
    const changes = changesOf(resource)
    const error = 'errorCode' in changes ? changes : changesError(state, resourceType, resourceName, changes)
    const derived = 'errorCode' in changes ? changes : (error ?? derivedRecords(state, resource, changes))
    const refusal = 'errorCode' in derived || 'errorCode' in changes ? null : overLimit(resource, changes, derived)
    responses.push({ resourceType, resourceName, ...('errorCode' in derived ? derived : (refusal ?? NO_ERROR)) })
    if ('errorCode' in derived || validateOnly || 'errorCode' in changes || refusal !== null) continue
    const current = state.image.configs.of(resourceType, resourceName)
    for (const [name, value] of changes) {
      // An unchanged broker config still gets a record: setting it again makes the broker reload the file it names.
      if (resourceType !== RESOURCE.broker && (current.get(name) ?? null) === value) continue
      records.push(make('ConfigRecord', { resourceType, resourceName, name, value }))
      const isOfTopics = resourceType === RESOURCE.topic || (resourceType === RESOURCE.broker && resourceName === '')
      if (name === MIN_ISR && isOfTopics && current.get(name) !== value) {
        for (const record of onMinIsrChange(state, resourceName)) records.push(record)
      }
    }
    for (const record of derived) records.push(record)
  }
  return { records, response: { throttleTimeMs: 0, responses } }
}

/** For one request. Brokers' configs are exempt, because they hold the limits. `derived` may create an inlet. */
function limitsOf(state: ControllerState) {
  const [takeSize, takePartitions] = [metadataAllowance(state), partitionAllowance(state)]
  return (
    { resourceType, resourceName }: Pick<Resource, 'resourceType' | 'resourceName'>,
    changes: Changes,
    derived: readonly MetadataRecord[],
  ): ApiError | null => {
    if (resourceType === RESOURCE.broker) return null
    const current = state.image.configs.of(resourceType, resourceName)
    const replaced = [...current].filter(([name]) => changes.has(name))
    return (
      takePartitions(resourceName, derived) ??
      takeSize(configEntries(resourceName, changes), configEntries(resourceName, replaced))
    )
  }
}

function derivedRecords(
  state: ControllerState,
  { resourceType, resourceName }: Pick<Resource, 'resourceType' | 'resourceName'>,
  changes: Changes,
): MetadataRecord[] | ApiError {
  if (resourceType === RESOURCE.group) return annotateDeadLetterSetters(state, resourceName, changes)
  if (resourceType !== RESOURCE.topic) return []
  const current = state.image.configs.of(resourceType, resourceName)
  const differing = [...changes].filter(([name, value]) => (current.get(name) ?? null) !== value)
  return derivedOnAlter(state, resourceName, new Map(differing))
}

/** Kafka's controller knows the types of topic and broker configs only, so no other config counts as a list. */
function rowOf(type: number, name: string): ConfigRow | undefined {
  if (type === RESOURCE.topic) return topicConfigRow(name)
  return type === RESOURCE.broker ? brokerConfigRow(name) : undefined
}

function incrementalChanges(state: ControllerState, resource: Resource): Changes | ApiError {
  const { resourceType, resourceName } = resource
  const current = state.image.configs.of(resourceType, resourceName)
  const changes = new Map<string, string | null>()
  for (const { name, configOperation, value } of resource.configs) {
    switch (configOperation) {
      case ALTER.set:
        changes.set(name, value)
        break
      case ALTER.delete:
        changes.set(name, null)
        break
      case ALTER.append:
      case ALTER.subtract: {
        const row = rowOf(resourceType, name)
        if (row?.type !== 'LIST') {
          const message = `Can't ${ALTER_NAMES[configOperation]} to key ${name} because its type is not LIST.`
          return apiError(ErrorCode.INVALID_CONFIG, message)
        }
        const before = current.get(name) ?? row.default ?? ''
        changes.set(name, changedList(before, value ?? '', configOperation === ALTER.append))
        break
      }
      default:
        // Kafka responds to an unknown operation with this error.
        return apiError(ErrorCode.UNKNOWN_SERVER_ERROR, null)
    }
  }
  return changes
}

/** The longest string that a metadata record can hold, in bytes. */
const MAX_VALUE_SIZE = 32_767

function changesError(state: ControllerState, type: number, name: string, changes: Changes): ApiError | null {
  // A broker's configs may have any name. A topic's annotations are protected as a fixed config.
  const reserved =
    type === RESOURCE.broker
      ? [CONTROLLER_ANNOTATIONS, RESTORING]
      : type === RESOURCE.group
        ? [CONTROLLER_ANNOTATIONS]
        : []
  if (type === RESOURCE.broker && changes.get(UNCONFIRMED) !== null) reserved.push(UNCONFIRMED)
  const own = reserved.find((key) => changes.has(key))
  if (own !== undefined) return apiError(ErrorCode.INVALID_CONFIG, `Only the controller can change ${own}.`)
  for (const value of changes.values()) {
    if (value === null || Buffer.byteLength(value) <= MAX_VALUE_SIZE) continue
    const what = `it exceeds the maximum value size of ${MAX_VALUE_SIZE} bytes.`
    return apiError(ErrorCode.INVALID_CONFIG, `The configuration value cannot be added because ${what}`)
  }
  // Another broker may have stored topic configs that this release does not know. They have no effect, and
  // must not make every later change of the topic invalid.
  const stored = [...state.image.configs.of(type, name)]
  const values = new Map<string, string | null>(
    stored.filter(([key]) => type !== RESOURCE.topic || topicConfigRow(key) !== undefined),
  )
  if (type === RESOURCE.group) values.delete(CONTROLLER_ANNOTATIONS)
  for (const [key, value] of changes) {
    if (value === null) values.delete(key)
    else values.set(key, value)
  }
  return (
    minIsrError(state, type, name, changes) ??
    resourceConfigError(state, type, name, values) ??
    missingError(state, type, name) ??
    (type === RESOURCE.topic ? schemaConfigError(state, name, changes) : null)
  )
}

function missingError({ image, quorum }: ControllerState, type: number, name: string): ApiError | null {
  if (type === RESOURCE.topic && image.topics.byName(name) === undefined) {
    return apiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${name}' does not exist.`)
  }
  // KIP-919: a node that is only a controller has configs too, although it never registers as a broker.
  const isNode = (id: number) => image.brokers.has(id) || quorum.voters.voters.some(({ voterId }) => voterId === id)
  if (type === RESOURCE.broker && name !== '' && !isNode(Number(name))) {
    return apiError(ErrorCode.BROKER_ID_NOT_REGISTERED, `No broker with id ${name} found.`)
  }
  return null
}

/**
 * Eligible leader replicas (KIP-966) are computed from one min.insync.replicas: that of the cluster or of the topic.
 */
function minIsrError({ image }: ControllerState, type: number, name: string, changes: Changes): ApiError | null {
  if (type !== RESOURCE.broker || !changes.has(MIN_ISR) || image.features.get(ELR_VERSION) === 0) return null
  if (name !== '') {
    return apiError(
      ErrorCode.INVALID_CONFIG,
      'Broker-level min.insync.replicas cannot be altered while ELR is enabled.',
    )
  }
  if (changes.get(MIN_ISR) !== null) return null
  return apiError(ErrorCode.INVALID_CONFIG, 'Cluster-level min.insync.replicas cannot be removed while ELR is enabled.')
}
