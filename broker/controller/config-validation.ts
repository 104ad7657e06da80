// Validates a resource's configs as a whole, with Kafka's error codes and messages. Source:
// ControllerConfigurationValidator, LogConfig.validate, GroupConfig.validate, ClientMetricsConfigs.validate.

import { type ApiError, apiError } from '../../protocol/api-error.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { LIMIT_NAMES, LIMITS } from '../../protocol/group-limits.ts'
import { clientMetricsConfigs } from '../config/client-metrics/configs.ts'
import { Matcher } from '../config/client-metrics/matcher.ts'
import { parsePattern } from '../config/client-metrics/subscription.ts'
import { type ConfigTable, configFault, splitList } from '../config/config-row.ts'
import { groupConfigs } from '../config/group-configs.ts'
import { topicConfigRow } from '../config/log-configs.ts'
import { mayBeEncrypted } from '../metadata/encrypted-topics.ts'
import { awaitsUpgrade } from '../metadata/features.ts'
import { RESOURCE } from '../metadata/image.ts'
import type { ControllerState } from './decision.ts'
import { tieringFault } from './topics/tiered-topics.ts'
import { topicNameError } from './topics/topic-names.ts'

type Values = ReadonlyMap<string, string | null>

export function resourceConfigError(
  state: ControllerState,
  type: number,
  name: string,
  values: Values,
): ApiError | null {
  switch (type) {
    case RESOURCE.topic:
      return topicResourceError(state, name, values)
    case RESOURCE.broker:
      return brokerNameError(name)
    case RESOURCE.group:
      return groupConfigError(state, name, values)
    case RESOURCE.clientMetrics:
      return clientMetricsError(name, values)
    default:
      return apiError(ErrorCode.INVALID_REQUEST, `Unknown resource type ${type}`)
  }
}

function topicResourceError(state: ControllerState, name: string, values: Values): ApiError | null {
  if (name === '') return apiError(ErrorCode.INVALID_REQUEST, 'Default topic resources are not allowed.')
  const invalid = topicNameError(name)
  if (invalid !== null) return apiError(ErrorCode.INVALID_TOPIC_EXCEPTION, invalid)
  return topicConfigError(state, name, values)
}

export function topicConfigError(state: ControllerState, topic: string, values: Values): ApiError | null {
  const nulls = [...values].filter(([, value]) => value === null).map(([name]) => name)
  const invalid = (message: string) => apiError(ErrorCode.INVALID_CONFIG, message)
  if (nulls.length > 0) return nullConfigs(nulls)
  const own = new Map<string, string>()
  for (const [name, value] of values) {
    const row = topicConfigRow(name)
    if (row === undefined) return invalid(`Unknown topic config name: ${name}`)
    const error = configFault(name, row, value ?? '')
    if (error !== null) return invalid(error)
    own.set(name, value ?? '')
  }
  const config = state.config.topicValues(own)
  if (config['min.compaction.lag.ms'] > config['max.compaction.lag.ms']) {
    const [least, most] = [config['min.compaction.lag.ms'], config['max.compaction.lag.ms']]
    const conflict = `min.compaction.lag.ms (${least}) > max.compaction.lag.ms (${most})`
    const message = `conflict topic config setting ${conflict}`
    return invalid(message)
  }
  // Any other instance has a master key only while the operator backs it up.
  const isOrdered = state.config.get('milena.encryption.enable')
  if (state.config.role.isInstanceBroker && config['milena.encryption.enable'] !== isOrdered) {
    return invalid(isOrdered ? 'All topics of this instance are encrypted.' : 'This instance has no disk encryption.')
  }
  if (own.has('milena.encryption.enable') && config['milena.encryption.enable']) {
    const sources = ['milena.encryption.key.file', 'milena.encryption.transit.url'] as const
    if (!mayBeEncrypted(topic)) return invalid('An internal topic cannot be encrypted.')
    const isBroker = !state.config.role.isControllerOnly
    if (isBroker && [...sources, 'milena.encryption.key' as const].every((name) => state.config.get(name) === null)) {
      return invalid(`milena.encryption.enable needs a master key: set ${sources.join(' or ')} on every node.`)
    }
  }
  const tiering = tieringFault(state, topic, config)
  return tiering === null ? null : invalid(tiering)
}

export function nullConfigs(names: readonly string[]): ApiError {
  return apiError(ErrorCode.INVALID_CONFIG, `Null value not supported for topic configs: ${names.join(',')}`)
}

/** Broker configs are validated by the broker, which knows which of them it can change. */
function brokerNameError(name: string): ApiError | null {
  if (name === '') return null
  if (!/^[+-]?\d+$/.test(name)) {
    return apiError(ErrorCode.INVALID_REQUEST, 'Unable to parse broker name as a base 10 number.')
  }
  return Number(name) < 0 ? apiError(ErrorCode.INVALID_REQUEST, 'Invalid negative broker ID.') : null
}

function rowsError(table: ConfigTable, kind: string, values: Values): ApiError | null {
  for (const [name, value] of values) {
    const row = Object.hasOwn(table, name) ? table[name] : undefined
    if (row === undefined) return apiError(ErrorCode.INVALID_CONFIG, `Unknown ${kind} config name: ${name}`)
    const error = configFault(name, row, value ?? '')
    if (error !== null) return apiError(ErrorCode.INVALID_CONFIG, error)
  }
  return null
}

/** Group configs that broker properties limit, such as group.consumer.min.session.timeout.ms. */
const GROUP_BOUNDED = [
  ['consumer', 'session.timeout.ms'],
  ['consumer', 'heartbeat.interval.ms'],
  ['share', 'session.timeout.ms'],
  ['share', 'heartbeat.interval.ms'],
  ['share', 'record.lock.duration.ms'],
  ['share', 'delivery.count.limit'],
  ['share', 'partition.max.record.locks'],
  ['streams', 'session.timeout.ms'],
  ['streams', 'heartbeat.interval.ms'],
  ['consumer', 'assignment.interval.ms'],
  ['share', 'assignment.interval.ms'],
  ['streams', 'assignment.interval.ms'],
] as const

/** Group configs with a limit on one side only, and the property that sets the limit. */
const GROUP_BOUNDED_ABOVE = [
  ['streams.num.standby.replicas', 'group.streams.max.standby.replicas'],
  ['streams.num.warmup.replicas', 'group.streams.max.warmup.replicas'],
] as const
const GROUP_BOUNDED_BELOW = [['streams.task.offset.interval.ms', 'group.streams.min.task.offset.interval.ms']] as const

function groupConfigError(state: ControllerState, name: string, values: Values): ApiError | null {
  if (name === '') return apiError(ErrorCode.INVALID_REQUEST, 'Default group resources are not allowed.')
  const error = rowsError(groupConfigs, 'group', values) ?? limitsError(state, name, values)
  if (error !== null) return error
  for (const [kind, key] of GROUP_BOUNDED) {
    const text = values.get(`${kind}.${key}`)
    if (text === undefined || text === null) continue
    const least = Number(state.config.text(`group.${kind}.min.${key}`) ?? Number.NEGATIVE_INFINITY)
    const most = Number(state.config.text(`group.${kind}.max.${key}`) ?? Number.POSITIVE_INFINITY)
    if (Number(text) < least || Number(text) > most) {
      const message = `${kind}.${key} must be in the range ${least} to ${most} inclusive.`
      return apiError(ErrorCode.INVALID_CONFIG, message)
    }
  }
  return (
    boundError(state, values) ?? streamsError(state, values) ?? heartbeatError(state, values) ?? deadLetterError(values)
  )
}

/** A node of release 0.8 would ignore these configs. Those that are stored already must not block other changes. */
function limitsError({ image }: ControllerState, group: string, values: Values): ApiError | null {
  const limits = LIMIT_NAMES.map((name) => LIMITS[name].config).filter((name) => values.has(name))
  const invalid = (message: string) => apiError(ErrorCode.INVALID_CONFIG, message)
  if (limits.length > 0 && values.get('milena.broadcast.enable')?.trim().toLowerCase() === 'true') {
    return invalid(`A broadcast group cannot have ${limits[0]}.`)
  }
  const stored = image.configs.of(RESOURCE.group, group)
  const added = [...limits, 'milena.pause.until.ms'].find((name) => values.has(name) && !stored.has(name))
  const isTooEarly = added !== undefined && awaitsUpgrade(image.brokers, 'groupLimits')
  return isTooEarly ? invalid(`${added} needs all nodes to be upgraded.`) : null
}

function boundError(state: ControllerState, values: Values): ApiError | null {
  for (const [key, bound] of GROUP_BOUNDED_ABOVE) {
    const most = Number(state.config.text(bound) ?? Number.POSITIVE_INFINITY)
    if (Number(values.get(key) ?? most) <= most) continue
    return apiError(ErrorCode.INVALID_CONFIG, `${key} must be less than or equal to ${most}`)
  }
  for (const [key, bound] of GROUP_BOUNDED_BELOW) {
    const least = Number(state.config.text(bound) ?? Number.NEGATIVE_INFINITY)
    if (Number(values.get(key) ?? least) >= least) continue
    return apiError(ErrorCode.INVALID_CONFIG, `${key} must be greater than or equal to ${least}`)
  }
  return null
}

function streamsError(state: ControllerState, values: Values): ApiError | null {
  const tags = splitList(values.get('streams.rack.aware.assignment.tags') ?? '')
  if (new Set(tags).size < tags.length) {
    const message = 'streams.rack.aware.assignment.tags must not contain duplicate tag keys.'
    return apiError(ErrorCode.INVALID_CONFIG, message)
  }
  const assignor = values.get('streams.assignor.name') ?? null
  const known = splitList(state.config.text('group.streams.assignors') ?? '')
  if (assignor === null || known.includes(assignor)) return null
  const message = `streams.assignor.name '${assignor}' is not a registered task assignor. Registered assignors are: `
  return apiError(ErrorCode.INVALID_CONFIG, `${message}[${known.join(', ')}].`)
}

/** The session timeout must exceed the heartbeat interval. A value that the group does not set is the broker's. */
function heartbeatError(state: ControllerState, values: Values): ApiError | null {
  for (const kind of ['consumer', 'share', 'streams']) {
    const session = `${kind}.session.timeout.ms`
    const heartbeat = `${kind}.heartbeat.interval.ms`
    if (!values.has(session) && !values.has(heartbeat)) continue
    const number = (name: string): number => Number(values.get(name) ?? state.config.text(`group.${name}`))
    if (number(session) > number(heartbeat)) continue
    return apiError(ErrorCode.INVALID_CONFIG, `${session} must be greater than ${heartbeat}`)
  }
  return null
}

/** Dead letters could not be written to such a topic, and would be lost. */
function deadLetterError(values: Values): ApiError | null {
  const key = 'errors.deadletterqueue.topic.name'
  const topic = values.get(key)?.trim() ?? ''
  if (topic === '') return null
  const invalid = (why: string) => apiError(ErrorCode.INVALID_CONFIG, `${key} - DLQ topic name ${why}`)
  if (topic.startsWith('__')) return invalid("must not start with '__'")
  const error = topicNameError(topic)
  return error === null ? null : invalid(`is not valid: ${error}`)
}

const MIN_INTERVAL_MS = 100
const MAX_INTERVAL_MS = 3_600_000

const isClientMetricsKey = (key: string): boolean => Object.hasOwn(clientMetricsConfigs, key)

function clientMetricsError(name: string, values: Values): ApiError | null {
  if (name === '') return apiError(ErrorCode.INVALID_REQUEST, "Subscription name can't be empty")
  const unknown = [...values.keys()].find((key) => !isClientMetricsKey(key))
  if (unknown !== undefined) {
    return apiError(ErrorCode.INVALID_REQUEST, `Unknown client metrics configuration: ${unknown}`)
  }
  const error = rowsError(clientMetricsConfigs, 'client metrics', values)
  if (error !== null) return error
  const interval = Number(values.get('interval.ms') ?? MIN_INTERVAL_MS)
  if (interval < MIN_INTERVAL_MS || interval > MAX_INTERVAL_MS) {
    const bounds = `interval must be between ${MIN_INTERVAL_MS} and ${MAX_INTERVAL_MS} (1 hour)`
    return apiError(ErrorCode.INVALID_REQUEST, `Invalid value ${interval} for interval.ms, ${bounds}`)
  }
  for (const text of splitList(values.get('match') ?? '')) {
    const pattern = parsePattern(text)
    if (pattern === null) return apiError(ErrorCode.INVALID_CONFIG, `Illegal client matching pattern: ${text}`)
    const reason = new Matcher().faultOf(pattern.expression)
    if (reason !== null)
      return apiError(ErrorCode.INVALID_CONFIG, `Cannot use client matching pattern ${text}: ${reason}`)
  }
  return null
}
