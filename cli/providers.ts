// Kafka's config providers (KIP-421), which fill placeholders in values at the start:
//
//   config.providers=env,file
//   config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
//   config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
//   log.dirs=${env:DATA_DIR}
//   broker.rack=${file:/etc/site.properties:rack}
//
// Kafka keeps a placeholder that it cannot resolve as literal text. Milena refuses to start, unless the property has no
// effect. Source: ConfigTransformer, and the three providers.

import { realpathSync } from 'node:fs'
import { basename, join, sep } from 'node:path'
import { brokerConfigRow } from '../broker/config/broker-configs.ts'
import { splitList } from '../broker/config/config-row.ts'
import { type Properties, printable } from '../broker/config/properties.ts'
import { isProviderKey } from '../broker/config/unknown-keys.ts'
import { UsageError } from './arguments.ts'
import type { Environment } from './environment.ts'
import { decodeProperties, readSmallFile } from './text-file.ts'

/** Provider, optional path, key. On Windows a path may begin with a drive letter and its colon. */
const PLACEHOLDER =
  process.platform === 'win32'
    ? /\$\{([^}:$]*):(?:((?:[A-Za-z]:(?=[/\\]))?[^}:]*):)?([^}]*)\}/g
    : /\$\{([^}:$]*):(?:([^}:]*):)?([^}]*)\}/g
const PACKAGE = 'org.apache.kafka.common.config.provider.'

interface Lookup {
  readonly path: string
  readonly key: string
  readonly environment: Environment
  readonly parameter: (name: string) => string | undefined
}

/** Each returns the value, or throws UsageError with the reason why there is none. */
const PROVIDERS: ReadonlyMap<string, (lookup: Lookup) => string> = new Map([
  [`${PACKAGE}EnvVarConfigProvider`, fromEnvironment],
  [`${PACKAGE}FileConfigProvider`, fromFile],
  [`${PACKAGE}DirectoryConfigProvider`, fromDirectory],
])

export interface Placeholder {
  /** As it is written. */
  readonly text: string
  readonly alias: string
  readonly path: string
  readonly key: string
}

/** Resolves the properties of a broker. Throws UsageError. */
export function resolvePlaceholders(properties: Properties, environment: Environment) {
  const warnings: string[] = []
  const resolve = (name: string, value: string): string =>
    fillPlaceholders(value, (placeholder) => {
      try {
        return providerValue(placeholder, properties, environment)
      } catch (error) {
        if (!(error instanceof UsageError)) throw error
        const message = printable(`${name}: ${error.message}`)
        if (brokerConfigRow(name)?.doc !== undefined) throw new UsageError(message)
        warnings.push(message)
        return placeholder.text
      }
    })
  const entries = Object.entries(properties).map(
    ([name, value]) => [name, isProviderKey(name) ? value : resolve(name, value)] as const,
  )
  return { properties: Object.fromEntries(entries), warnings }
}

/** What `fill` returns is not searched for placeholders again. */
export function fillPlaceholders(value: string, fill: (placeholder: Placeholder) => string): string {
  return value.replace(PLACEHOLDER, (text, alias: string, path: string | undefined, key: string) =>
    fill({ text, alias, path: path ?? '', key }),
  )
}

/** Asks the provider that `properties` declare. Throws UsageError. */
export function providerValue(placeholder: Placeholder, properties: Properties, environment: Environment): string {
  const { text, alias, path, key } = placeholder
  const parameter = (suffix: string) => properties[`config.providers.${alias}.param.${suffix}`]?.trim()
  try {
    return providerOf(properties, alias)({ path, key, environment, parameter })
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(`cannot resolve ${text}: ${error.message}`) : error
  }
}

function providerOf(properties: Properties, alias: string): (lookup: Lookup) => string {
  const classKey = `config.providers.${alias}.class`
  const className = properties[classKey]?.trim() ?? ''
  const provider = PROVIDERS.get(className)
  const isListed = splitList(properties['config.providers'] ?? '').includes(alias)
  if (isListed && provider !== undefined) return provider
  const classes = `${PACKAGE}EnvVarConfigProvider, .FileConfigProvider or .DirectoryConfigProvider`
  if (!isListed) throw new UsageError(`add ${alias} to config.providers, and set ${classKey} to ${classes}`)
  const given = className === '' ? '' : `, because Milena cannot run ${className}`
  const advice = className.includes('.Kubernetes')
    ? '. Mount the Secret or ConfigMap as a volume, and read it with DirectoryConfigProvider'
    : ''
  throw new UsageError(`${classKey} must be ${classes}${given}${advice}`)
}

function fromEnvironment({ path, key, environment, parameter }: Lookup): string {
  if (path !== '') throw new UsageError('an environment variable takes neither a path nor a default value')
  const pattern = parameter('allowlist.pattern')
  if (pattern !== undefined && !wholeMatch(pattern).test(key)) throw new UsageError(`allowlist.pattern excludes ${key}`)
  const value = Object.hasOwn(environment, key) ? environment[key] : undefined
  if (value === undefined) throw new UsageError(`the environment variable ${key} is not set`)
  return value
}

function wholeMatch(pattern: string): RegExp {
  try {
    // In Unicode mode, syntax that only Java has is an error instead of a literal.
    return new RegExp(`^(?:${pattern})$`, 'u')
  } catch (error) {
    throw new UsageError(`allowlist.pattern is not supported: ${String(error)}`)
  }
}

function fromFile({ path, key, parameter }: Lookup): string {
  const bytes = readAllowed(path, path, parameter('allowed.paths'))
  // Unlike server.properties, Kafka reads this file as UTF-8.
  const entry = decodeProperties(path, bytes, 'utf8').findLast((one) => one.key === key)
  if (entry === undefined) throw new UsageError(`${path} does not set ${key}`)
  return entry.value
}

function fromDirectory({ path, key, parameter }: Lookup): string {
  if (basename(key) !== key) throw new UsageError(`${key} is not the name of a file in ${path}`)
  return readAllowed(path, join(path, key), parameter('allowed.paths')).toString('utf8')
}

function readAllowed(path: string, file: string, allowedPaths: string | undefined): Buffer {
  if (path === '') throw new UsageError('write the placeholder as PROVIDER:PATH:KEY')
  if (allowedPaths && !splitList(allowedPaths).some((allowed) => allowed !== '' && isWithin(file, allowed))) {
    throw new UsageError(`allowed.paths excludes ${file}`)
  }
  return readSmallFile(file)
}

/** Follows symbolic links, so that none leads out of the allowed path. */
function isWithin(file: string, allowed: string): boolean {
  try {
    return join(realpathSync(file), sep).startsWith(join(realpathSync(allowed), sep))
  } catch (error) {
    throw new UsageError(`allowed.paths cannot be checked: ${(error as Error).message}`)
  }
}
