// Reads and changes the configs of topics, brokers, groups and client metrics subscriptions.

import type { ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ClientError, type Coded, checked, invalidArgument, responseError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { compareText } from '../partitions.ts'
import { batchesOf } from './batches.ts'

const RESOURCE_CODES = { topic: 2, broker: 4, 'broker-logger': 8, 'client-metrics': 16, group: 32 } as const

/** The releases of Kafka that introduced the later types of resource. */
const RELEASES: Partial<Record<ConfigResourceType, string>> = {
  'broker-logger': '2.4',
  'client-metrics': '3.7',
  group: '4.0',
}

/** Kafka 2.8 gives only the standard text of INVALID_REQUEST. */
const UNKNOWN_TYPE = /^(Unexpected|Unknown|Unsupported) resource type|sent to an incompatible broker/

/** Indexed by the protocol's codes. */
const SOURCES = [
  'unknown',
  'topic',
  'broker',
  'cluster',
  'static',
  'default',
  'broker-logger',
  'client-metrics',
  'group',
] as const
const TYPES = ['unknown', 'boolean', 'string', 'int', 'short', 'long', 'double', 'list', 'class', 'password'] as const
const SET = 0
const DELETE = 1

export type ConfigResourceType = keyof typeof RESOURCE_CODES
/** `cluster`: the dynamic default of all brokers. `static`: a broker's properties at its start. */
export type ConfigSource = (typeof SOURCES)[number]

export interface ConfigResource {
  readonly type: ConfigResourceType
  /** A broker's id in decimal, or '' for the defaults of all brokers. */
  readonly name: string
}

export interface ConfigEntry {
  readonly name: string
  /** null if it has none, or is sensitive. */
  readonly value: string | null
  readonly source: ConfigSource
  /** Whether the value is set on this resource itself, so that it can be deleted. */
  readonly isOverride: boolean
  /** What applies without the override; null if the broker does not tell. */
  readonly defaultValue: string | null
  readonly isReadOnly: boolean
  readonly isSensitive: boolean
  readonly type: (typeof TYPES)[number]
  readonly documentation: string | null
}

export interface DescribeConfigsOptions extends Pick<AlterConfigsOptions, 'isAtController'> {
  /** Absent: all. */
  readonly keys?: readonly string[] | undefined
  readonly includeDocumentation?: boolean | undefined
  /** Fails as unsupported before Kafka 2.6, where every type would be `unknown`. */
  readonly needsTypes?: boolean | undefined
}

export interface ChangeOptions {
  /** The broker checks the change, and does not make it. */
  readonly validateOnly?: boolean | undefined
}

export interface AlterConfigsOptions extends ChangeOptions {
  /** The client's bootstrap address is a controller's listener, which also changes a node that is stopped. */
  readonly isAtController?: boolean
}

/** New values by name. null deletes an override. */
export type ConfigChanges = Readonly<Record<string, string | null>>

export interface ConfigChange {
  readonly name: string
  readonly from: string | null
  /** After an override is deleted, the value that applies in its place. */
  readonly to: string | null
}

/** Whether the change of a topic's config, or of the brokers' default for it, may delete records sooner. */
export function deletesSooner({ name: fullName, from, to }: ConfigChange): boolean {
  const name = fullName.replace(/^log\./, '')
  // Without the default of all brokers, their properties apply, which are not known here.
  if (to === null && from !== null && /^(retention\.(ms|bytes)|cleanup\.policy)$/.test(name)) return true
  const limitOf = (value: string | null) => (value === null || Number(value) < 0 ? Infinity : Number(value))
  if (name === 'retention.ms' || name === 'retention.bytes') return limitOf(to) < limitOf(from)
  if (name === 'cleanup.policy') return ['delete', 'compact'].some((one) => to?.includes(one) && !from?.includes(one))
  return name === 'remote.storage.enable' && from === 'true' && to !== 'true'
}

/** Sorted by name. */
export async function describeConfigs(
  client: KafkaClient,
  resource: ConfigResource,
  options: DescribeConfigsOptions = {},
): Promise<ConfigEntry[]> {
  const request = describeRequest([resource], options)
  const brokerId = options.isAtController ? null : brokerOf(resource)
  const response = await (brokerId === null
    ? client.send('DescribeConfigs', request, versionsFor(options))
    : client.toBroker(brokerId, 'DescribeConfigs', request, versionsFor(options)))
  return entriesOf(resource, checkedFor(resource, response.results[0]))
}

export async function hasProperty(client: KafkaClient, brokerId: number, property: string): Promise<boolean> {
  const configs = await describeConfigs(client, { type: 'broker', name: String(brokerId) }, { keys: [property] })
  return configs.some(({ name, value }) => name === property && value !== null)
}

/** By topic name, in few requests. Leaves out the topics that do not exist or that the caller may not see. */
export async function describeTopicConfigs(
  client: KafkaClient,
  names: readonly string[],
  options: DescribeConfigsOptions = {},
): Promise<Map<string, ConfigEntry[]>> {
  const absent: number[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.TOPIC_AUTHORIZATION_FAILED]
  const found = new Map<string, ConfigEntry[]>()
  for (const batch of batchesOf(names)) {
    const request = describeRequest(batch.map(topicResource), options)
    const { results } = await client.send('DescribeConfigs', request, versionsFor(options))
    for (const result of results.filter(({ errorCode }) => !absent.includes(errorCode))) {
      const resource = topicResource(result.resourceName)
      found.set(resource.name, entriesOf(resource, checked(result, subjectOf(resource))))
    }
  }
  return found
}

/** Makes all changes or none, and leaves the resource's other configs as they are. */
export async function alterConfigs(
  client: KafkaClient,
  resource: ConfigResource,
  changes: ConfigChanges,
  { validateOnly = false, isAtController = false }: AlterConfigsOptions = {},
): Promise<void> {
  const request = { resources: [alteration(resource, changes)], validateOnly }
  const brokerId = isAtController ? null : brokerOf(resource)
  const response = await (brokerId === null
    ? client.send('IncrementalAlterConfigs', request)
    : client.toBroker(brokerId, 'IncrementalAlterConfigs', request))
  checkedFor(resource, response.responses[0])
}

/** Changes many topics in few requests. Resolves to the errors of those that failed. */
export async function alterTopicConfigs(
  client: KafkaClient,
  changes: ReadonlyMap<string, ConfigChanges>,
): Promise<ClientError[]> {
  const failed: (Coded & { resourceName: string })[] = []
  for (const batch of batchesOf([...changes])) {
    const resources = batch.map(([name, own]) => alteration(topicResource(name), own))
    const { responses } = await client.send('IncrementalAlterConfigs', { resources, validateOnly: false })
    failed.push(...responses.filter(({ errorCode }) => errorCode !== ErrorCode.NONE))
  }
  return failed.map((result) => responseError(result, `topic ${result.resourceName}`))
}

export const topicResource = (name: string): ConfigResource => ({ type: 'topic', name })

const isClusterWide = ({ type, name }: ConfigResource): boolean => type === 'broker' && name === ''

export const subjectOf = (resource: ConfigResource): string =>
  isClusterWide(resource) ? 'the cluster' : `${resource.type} ${resource.name}`

/** Only a broker itself describes and validates its own configs. */
function brokerOf(resource: ConfigResource): number | null {
  if (!resource.type.startsWith('broker') || isClusterWide(resource)) return null
  if (!/^\d{1,10}$/.test(resource.name)) throw invalidArgument(`'${resource.name}' is not a broker id`)
  return Number(resource.name)
}

const versionsFor = ({ needsTypes }: DescribeConfigsOptions) => ({ minVersion: needsTypes ? 3 : 0 })

/** New types of resource came without new versions of the requests, so only the refusal shows that one is unknown. */
function checkedFor<T extends Coded>(resource: ConfigResource, result: T | undefined): T {
  const release = RELEASES[resource.type]
  if (release !== undefined && UNKNOWN_TYPE.test(result?.errorMessage ?? '')) {
    const message = `this needs Kafka ${release} or later: the broker has no ${resource.type} configs`
    throw new ClientError(ErrorCode.UNSUPPORTED_VERSION, message, { kind: 'unsupported' })
  }
  return checked(result, subjectOf(resource))
}

function describeRequest(resources: readonly ConfigResource[], options: DescribeConfigsOptions) {
  return {
    resources: resources.map(({ type, name }) => ({
      resourceType: RESOURCE_CODES[type],
      resourceName: name,
      configurationKeys: options.keys ?? null,
    })),
    includeSynonyms: true,
    includeDocumentation: options.includeDocumentation ?? false,
  }
}

function alteration({ type, name }: ConfigResource, changes: ConfigChanges) {
  const configs = Object.entries(changes).map(([name, value]) => {
    return { name, value, configOperation: value === null ? DELETE : SET }
  })
  return { resourceType: RESOURCE_CODES[type], resourceName: name, configs }
}

function entriesOf(resource: ConfigResource, result: ResponseOf<'DescribeConfigs'>['results'][number]): ConfigEntry[] {
  const own: ConfigSource = isClusterWide(resource) ? 'cluster' : resource.type
  const entries = result.configs.map((config) => {
    const source = SOURCES[config.configSource] ?? 'unknown'
    // A synonym in hours or minutes is not a value for a config in milliseconds.
    const inherited = config.synonyms.find((synonym) => SOURCES[synonym.source] !== own)
    const scale = config.name.endsWith('.ms') ? msPerUnit(inherited?.name ?? '') : 1
    const inheritedValue = inherited?.value == null || scale === 1 ? inherited?.value : scaled(inherited.value, scale)
    return {
      name: config.name,
      value: config.value,
      source,
      isOverride: source === own,
      defaultValue: source === own ? (inheritedValue ?? null) : config.value,
      isReadOnly: config.readOnly,
      isSensitive: config.isSensitive,
      type: TYPES[config.configType] ?? 'unknown',
      documentation: config.documentation,
    }
  })
  return entries.sort((a, b) => compareText(a.name, b.name))
}

const msPerUnit = (name: string): number =>
  name.endsWith('.hours') ? 3_600_000 : name.endsWith('.minutes') ? 60_000 : 1

/** A negative value means no limit, in any unit. */
const scaled = (value: string, scale: number): string => (Number(value) < 0 ? value : String(Number(value) * scale))
