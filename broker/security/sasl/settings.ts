// The SASL settings of one mechanism on one listener. Of these, the first that is set counts:
//
//   listener.name.external.plain.KEY  >  listener.name.external.KEY  >  KEY
//
// They are read at the start. Source: ChannelBuilders, JaasContext.

import { type ConfigFileHost, readConfigFile } from '../../../host/config-file.ts'
import { DiskError } from '../../../host/disk.ts'
import { type BrokerConfigName, type BrokerConfigValue, brokerConfigs } from '../../config/broker-configs.ts'
import { parseConfig } from '../../config/config-row.ts'
import { URL_ENCODE } from '../../config/tables/sasl.ts'
import { ListenerError } from '../../network/listeners.ts'
import { type JaasEntry, JaasError, parseJaasFile, parseJaasProperty } from './jaas.ts'

const SECURITY = 'org.apache.kafka.common.security'
const OAUTH = `${SECURITY}.oauthbearer`
export const JWT_BEARER_RETRIEVER = `${OAUTH}.JwtBearerJwtRetriever`
const JAAS_CONFIG = 'sasl.jaas.config'
const JAAS_FILE = 'milena.sasl.jaas.file'
const MAX_JAAS_FILE_SIZE = 16 * 1024 * 1024

/** The supported mechanisms, and Kafka's login module for each. */
const LOGIN_MODULES: ReadonlyMap<string, string> = new Map([
  ['PLAIN', `${SECURITY}.plain.PlainLoginModule`],
  ['SCRAM-SHA-256', `${SECURITY}.scram.ScramLoginModule`],
  ['SCRAM-SHA-512', `${SECURITY}.scram.ScramLoginModule`],
  ['OAUTHBEARER', `${OAUTH}.OAuthBearerLoginModule`],
])

/** The properties that name a Java class, and Kafka's own classes, whose work is built in. */
const BUILT_IN_CLASSES = [
  {
    key: 'sasl.server.callback.handler.class',
    classes: [
      `${SECURITY}.plain.internals.PlainServerCallbackHandler`,
      `${SECURITY}.scram.internals.ScramServerCallbackHandler`,
      `${OAUTH}.OAuthBearerValidatorCallbackHandler`,
      `${OAUTH}.secured.OAuthBearerValidatorCallbackHandler`,
    ],
  },
  {
    key: 'sasl.login.callback.handler.class',
    classes: [`${OAUTH}.OAuthBearerLoginCallbackHandler`, `${OAUTH}.secured.OAuthBearerLoginCallbackHandler`],
  },
  {
    key: 'sasl.client.callback.handler.class',
    classes: [
      `${SECURITY}.authenticator.SaslClientCallbackHandler`,
      `${OAUTH}.internals.OAuthBearerSaslClientCallbackHandler`,
    ],
  },
  {
    key: 'sasl.login.class',
    classes: [`${SECURITY}.authenticator.DefaultLogin`, `${OAUTH}.internals.OAuthBearerRefreshingLogin`],
  },
  {
    key: 'sasl.oauthbearer.jwt.validator.class',
    classes: [`${OAUTH}.DefaultJwtValidator`, `${OAUTH}.BrokerJwtValidator`],
  },
  {
    key: 'sasl.oauthbearer.jwt.retriever.class',
    classes: [
      `${OAUTH}.DefaultJwtRetriever`,
      `${OAUTH}.ClientCredentialsJwtRetriever`,
      `${OAUTH}.FileJwtRetriever`,
      JWT_BEARER_RETRIEVER,
    ],
  },
] as const

/** Every method throws ListenerError for a setting that cannot work. */
export class SaslSettings {
  readonly listener: string
  /** Empty for the settings of the listener as a whole. */
  readonly mechanism: string
  readonly #properties: ReadonlyMap<string, string>
  readonly #prefixes: readonly string[]

  /** `properties` have passed checkProperties. */
  constructor(properties: ReadonlyMap<string, string>, listener: string, mechanism = '') {
    this.#properties = properties
    this.listener = listener
    this.mechanism = mechanism
    const ofListener = `listener.name.${listener.toLowerCase()}.`
    this.#prefixes = [...(mechanism === '' ? [] : [`${ofListener}${mechanism.toLowerCase()}.`]), ofListener, '']
  }

  get<Name extends BrokerConfigName>(name: Name): BrokerConfigValue<Name> {
    const row = brokerConfigs[name]
    const text = this.#properties.get(this.keyOf(name)) ?? row.default
    const value = text === null ? null : parseConfig(row, text)
    // A client's properties have not been checked.
    if (value === undefined) throw this.error(`${this.keyOf(name)} is no valid ${row.type}`)
    // The row of the table has made the value.
    return value as BrokerConfigValue<Name>
  }

  /** Kafka defines this property for clients only, so it has no row in the table. */
  get encodesCredentials(): boolean {
    const values = this.#prefixes.flatMap((prefix) => this.#properties.get(prefix + URL_ENCODE) ?? [])
    return values[0]?.trim().toLowerCase() === 'true'
  }

  has(name: BrokerConfigName): boolean {
    return this.#properties.has(this.keyOf(name))
  }

  /** The property that gives the setting its value. */
  keyOf(name: BrokerConfigName): string {
    return this.#prefixes.map((prefix) => prefix + name).find((key) => this.#properties.has(key)) ?? name
  }

  /** The most specific name of the setting, for advice. */
  fullKeyOf(name: BrokerConfigName): string {
    return this.#prefixes[0] + name
  }

  /** The settings of a mechanism that the property `namedBy` has chosen. */
  of(mechanism: string, namedBy: BrokerConfigName): SaslSettings {
    if (!LOGIN_MODULES.has(mechanism)) {
      const key = this.keyOf(namedBy)
      const named = this.#properties.has(key) ? `${key} names ${mechanism}` : `${key} is ${mechanism} by default`
      const choices = [...LOGIN_MODULES.keys()].join(', ')
      throw this.error(`${named}, which is not supported; choose from ${choices}`)
    }
    const settings = new SaslSettings(this.#properties, this.listener, mechanism)
    for (const { key, classes } of BUILT_IN_CLASSES) {
      const name = settings.get(key)
      if (!name || classes.some((builtIn) => builtIn === name)) continue
      throw this.error(`${settings.keyOf(key)} names ${name}; Java plug-ins and unsecured tokens are not supported`)
    }
    return settings
  }

  /** The JAAS entries with this mechanism's login module. */
  jaasEntries(host: ConfigFileHost): JaasEntry[] {
    // Kafka's brokers ignore sasl.jaas.config without a mechanism's prefix, so a JAAS file goes before that.
    const isOwn = this.#properties.has(this.fullKeyOf(JAAS_CONFIG))
    const entries = (isOwn ? null : this.#entriesOfFile(host)) ?? this.#entriesOfProperty()
    for (const { module } of entries) {
      if ([...LOGIN_MODULES.values()].includes(module)) continue
      const name = /^[\w$]+(\.[\w$]+)+$/.test(module) ? module : 'that is no class name'
      throw this.error(`the JAAS configuration has a login module ${name}; Kerberos and plug-ins are not supported`)
    }
    return entries.filter(({ module }) => module === LOGIN_MODULES.get(this.mechanism))
  }

  error(problem: string): Error {
    return new ListenerError(`listener ${this.listener}: ${problem}`)
  }

  #entriesOfProperty(): JaasEntry[] {
    const text = this.get(JAAS_CONFIG)
    return text ? this.#parse(this.keyOf(JAAS_CONFIG), () => parseJaasProperty(text)) : []
  }

  /** null if there is no file, or if it has no section for this listener. */
  #entriesOfFile(host: ConfigFileHost): JaasEntry[] | null {
    const path = this.get(JAAS_FILE)
    if (!path) return null
    const sections = this.#parse(`the JAAS file ${path}`, () =>
      parseJaasFile(readConfigFile(host, path, MAX_JAAS_FILE_SIZE).toString()),
    )
    const entries = sections.get(`${this.listener.toLowerCase()}.KafkaServer`) ?? sections.get('KafkaServer') ?? null
    // Taken literally, the name of a system property would become a password that anybody can guess.
    if (entries?.some(({ options }) => [...options.values()].some((value) => /\$\{[^}]*\}/.test(value)))) {
      throw this.error(`the JAAS file ${path} refers to a Java system property; write the value itself`)
    }
    return entries
  }

  #parse<Result>(source: string, parse: () => Result): Result {
    try {
      return parse()
    } catch (error) {
      if (!(error instanceof JaasError || error instanceof DiskError)) throw error
      throw this.error(`${source} cannot be read: ${error.message}`)
    }
  }
}
