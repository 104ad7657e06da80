// The options of Broker.start. JavaScript callers get no type errors, so the options are also checked at run time.

import type { Host } from '../../host/host.ts'
import type { Properties } from '../config/properties.ts'
import { intendedProperty } from '../config/unknown-keys.ts'

/** An array is joined with commas. A property that is `undefined` or `null` counts as not set. */
export type PropertyValue = string | number | bigint | boolean | readonly string[] | undefined | null

export interface BrokerOptions {
  /** Kafka's broker properties, such as `{ 'num.partitions': 3 }`. */
  readonly properties?: Readonly<Record<string, PropertyValue>> | undefined
  /** Aborts a start that is waiting for the cluster's controller; `start` then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /** Serves Amazon SQS's API, by default on a free port, and provides `sqsEnvironment` for an AWS SDK. */
  readonly sqs?: boolean | undefined
  /** Serves the REST API, by default on a free port, and provides `jobsConnection` for `milena/jobs`. */
  readonly jobs?: boolean | undefined
  /** Serves the schema registry, by default on a free port; see `registryUrls`. */
  readonly registry?: boolean | undefined
  /** Milena's internal I/O layer, for its own tests. This is not a host name: set the `listeners` property for that. */
  readonly host?: Host | undefined
}

/** The options or properties are invalid. The message is one line and names the cause. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError'
}

export interface CheckedOptions {
  readonly properties: Properties
  readonly host: Host | undefined
  readonly sqs: boolean
  readonly jobs: boolean
}

const SET_LISTENERS = "set the address with properties: { listeners: 'PLAINTEXT://HOST:PORT' }"

/** Throws ConfigError. */
export function readOptions(options: BrokerOptions): CheckedOptions {
  if (!isRecord(options)) throw new ConfigError('Broker.start takes an object, such as { properties: { … } }')
  const { host, properties, signal, sqs = false, jobs = false, registry = false, ...others } = options
  for (const [name, value] of Object.entries(others)) {
    if (value !== undefined) throw new ConfigError(`Unknown option ${name}: ${adviceFor(name)}`)
  }
  if (host !== undefined && (!isRecord(host) || host.logger === undefined)) {
    throw new ConfigError(`The option host is not a host name: ${SET_LISTENERS}`)
  }
  if (signal !== undefined && typeof signal?.addEventListener !== 'function') {
    throw new ConfigError('The option signal must be an AbortSignal')
  }
  for (const [name, value] of Object.entries({ sqs, jobs, registry })) {
    if (typeof value !== 'boolean') throw new ConfigError(`The option ${name} must be true or false`)
  }
  if (!isRecord(properties ?? {})) {
    throw new ConfigError("The option properties must be a plain object, such as { 'num.partitions': 3 }")
  }
  const given = Object.entries(properties ?? {}).filter(([, value]) => value !== undefined && value !== null)
  const texts = Object.fromEntries(given.map(([name, value]) => [name, textOf(name, value)]))
  return {
    host,
    sqs,
    jobs,
    properties: { ...(registry && { 'milena.registry.listeners': 'http://127.0.0.1:0' }), ...texts },
  }
}

/** Does not look at the prototype, which differs between realms such as Jest's. */
const isRecord = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && !(Symbol.iterator in value) && !('then' in value)

function adviceFor(option: string): string {
  if (['port', 'hostname', 'listen'].includes(option)) return SET_LISTENERS
  const intended = intendedProperty(option)
  const example = intended === undefined ? "'num.partitions': 3" : `'${intended}': …`
  return `broker properties go under properties, as in { properties: { ${example} } }`
}

function textOf(name: string, value: PropertyValue): string {
  // String() makes "[object Object]" of a nested object, and "[object Promise]" of a value that lacks its await.
  const hasText = typeof value !== 'function' && value?.toString !== undefined && !/^\[object \w+\]/.test(String(value))
  if (!hasText) throw new ConfigError(`Invalid value for configuration ${name}: expected a string, number or boolean`)
  return String(value)
}
