// The broker's settings while the image completes them: what the user has set, and what the image adds.

import { splitList } from '../../broker/config/config-row.ts'
import { type NodeRole, roleOf } from '../../broker/config/node-role.ts'
import type { Properties } from '../../broker/config/properties.ts'
import { namesOfSetting } from '../../broker/config/unknown-keys.ts'
import { type ServeCommand, UsageError } from '../../cli/arguments.ts'
import { readConfigFile } from '../../cli/config-file.ts'
import { type Environment, readEnvironment, type Variable } from '../../cli/environment.ts'
import { resolvePlaceholders } from '../../cli/providers.ts'
import type { ContainerFiles } from './container-files.ts'

/** Where Kafka's images look for a mounted file. Only in Apache's do the variables override it. */
const APACHE_FILE = '/mnt/shared/config/server.properties'
const MOUNTED_FILES = [
  APACHE_FILE,
  '/bitnami/kafka/config/server.properties',
  '/opt/bitnami/kafka/config/server.properties',
]

export interface FirstVoter {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly directoryId: string
}

/** Those of a dynamic quorum. See first-voters.ts. */
export interface FirstVoters {
  /** The variable or the program, for messages. */
  readonly source: string
  /** Empty after --no-initial-controllers. */
  readonly voters: readonly FirstVoter[] | 'standalone'
  /** The one that the program was given. */
  readonly clusterId: string | null
}

export class Settings {
  /** The arguments of `milena serve`, without the added properties. */
  readonly words: readonly string[]
  readonly hasFile: boolean
  /** The properties file that the image has found by itself. */
  readonly mountedFile: string | null
  readonly environment: Environment
  /** The variables that name a broker property. */
  readonly variables: readonly Variable[]
  /** Properties from the image. They override the file and the variables. */
  readonly added: Record<string, string> = {}
  /** By the property that names the file. The start writes the file, and then adds the property. */
  readonly generatedFiles = new Map<string, { readonly path: string; readonly text: string }>()
  readonly messages: { readonly level: 'info' | 'warn'; readonly message: string }[] = []
  /** For which the start formats new directories. */
  firstVoters: FirstVoters | null = null
  /** Variables that the image has dealt with. */
  readonly #taken = new Set<string>()
  readonly #arguments: Properties
  readonly #file: Properties

  constructor(words: readonly string[], command: ServeCommand, environment: Environment, files: ContainerFiles) {
    const mounted = command.configFile === null ? MOUNTED_FILES.find((path) => files.exists(path)) : undefined
    const path = mounted === undefined ? command.configFile : files.resolve(mounted)
    const isReplaced = (name: string) => command.outdated.includes(name) || Object.hasOwn(command.properties, name)
    this.words = mounted === undefined ? words : [`--config=${path}`, ...words]
    this.mountedFile = mounted === undefined ? null : path
    this.hasFile = path !== null
    this.environment = environment
    this.variables = readEnvironment(environment).variables.filter(({ property }) => !isReplaced(property))
    this.#arguments = command.properties
    this.#file = path === null ? {} : readConfigFile(path, isReplaced).properties
    if (mounted !== undefined) this.info(`the mounted file ${mounted} is used`)
    if (mounted !== APACHE_FILE) return
    for (const { variable, property, value } of this.variables.toReversed()) {
      if (!namesOfSetting(property).some((name) => Object.hasOwn(this.#file, name))) continue
      this.added[property] = value
      this.take(variable)
    }
  }

  /** All properties, with the placeholders of config providers still in them. */
  get unresolved(): Properties {
    const variables = this.variables.filter(({ variable }) => !this.#taken.has(variable))
    const entries = variables.toReversed().map(({ property, value }) => [property, value])
    return { ...Object.fromEntries(entries), ...this.#file, ...this.added, ...this.#arguments }
  }

  /** The variables that the broker must not get, because it would warn that they are unknown. */
  get hiddenVariables(): string[] {
    return [...this.#taken].filter((name) => !this.isInPlaceholder(name))
  }

  /** Whether a property reads the variable through a config provider. */
  isInPlaceholder(variable: string): boolean {
    return Object.values(this.unresolved).some((value) => value.includes(`:${variable}}`))
  }

  get(name: string): string | undefined {
    const { [name]: value, ...others } = this.unresolved
    if (!value?.includes('${')) return value?.trim()
    const providers = Object.entries(others).filter(([key]) => key.startsWith('config.providers'))
    const { properties } = resolvePlaceholders({ ...Object.fromEntries(providers), [name]: value }, this.environment)
    return properties[name]?.trim()
  }

  list(name: string): string[] {
    return splitList(this.get(name) ?? '').filter((entry) => entry !== '')
  }

  /** By the settings so far. */
  get role(): NodeRole {
    return roleOf(this.unresolved)
  }

  get nodeId(): number {
    return Number(this.get('node.id') ?? this.get('broker.id') ?? 1)
  }

  /** Whether the setting has a value under any of its names, such as log.dir for log.dirs. */
  has(name: string): boolean {
    const { unresolved } = this
    return namesOfSetting(name).some((one) => Object.hasOwn(unresolved, one))
  }

  /** Adds a property unless it is set. */
  fill(name: string, value: string | number | undefined): void {
    if (value !== undefined && !this.has(name)) this.added[name] = String(value)
  }

  /** The variable's value; undefined if it is empty, as Compose makes it from a missing `${NAME}`. */
  variable(name: string): string | undefined {
    return this.environment[name]?.trim() ? this.environment[name] : undefined
  }

  /** As `variable`, and keeps the variable from the broker. */
  take(name: string): string | undefined {
    this.#taken.add(name)
    return this.variable(name)
  }

  /** The names of the variables that match, apart from those that are taken. */
  variablesLike(pattern: RegExp): string[] {
    return Object.keys(this.environment).filter((name) => pattern.test(name) && !this.#taken.has(name))
  }

  info(message: string): void {
    this.messages.push({ level: 'info', message })
  }

  warn(message: string): void {
    this.messages.push({ level: 'warn', message })
  }
}

/** Runs `read`, and names the variable in its UsageError. */
export function readFor(variable: string, read: () => string): string {
  try {
    return read()
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(`${variable}: ${error.message}`) : error
  }
}
