// The configuration of one broker: what its server.properties and command line say (static), what was set for it and
// for all brokers while running (dynamic, from the metadata image), and the defaults. `get` is typed by the name.
//
//   the broker's own dynamic value  >  the cluster-wide dynamic value  >  static value  >  default
//
// Source: KafkaConfig, DynamicBrokerConfig.

import { nodeOf } from '../../protocol/broker-ids.ts'
import type { AutomaticMoves } from '../../protocol/controller-annotations.ts'
import { AUDIT_TOPIC, CATALOG_TOPIC, MOVES_TOPIC } from '../../protocol/internal-topics.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import { automaticMoves } from '../metadata/controller-annotations.ts'
import { FULL_DELAY_LIMIT } from '../metadata/delay-limit.ts'
import { delayTargetOf, hasInlet, inletName, isQueueTopic } from '../metadata/derived-topics.ts'
import { isHistory } from '../metadata/history.ts'
import { ConfigsImage, RESOURCE } from '../metadata/image.ts'
import { isBeingRestored } from '../metadata/restore-progress.ts'
import { auditLogConfig } from './audit-log-config.ts'
import {
  type BrokerConfigName,
  type BrokerConfigValue,
  brokerConfigRow,
  brokerConfigs,
  serverSynonymsOf,
  shippedEtcdProperties,
  shippedProperties,
} from './broker-configs.ts'
import { usesBucket } from './bucket.ts'
import { type ConfigRow, configFault, parseConfig, splitList } from './config-row.ts'
import { Confirmation, type Subject } from './confirmation.ts'
import { isCordoned } from './cordoned-log-dirs.ts'
import { derivedLogConfig } from './derived-log-config.ts'
import { limitedLogConfig } from './limited-log-config.ts'
import type { ListenerBound } from './listener-configs.ts'
import { type TopicConfigValues, toLogConfig, topicConfigValues } from './log-configs.ts'
import { logDirPath, logDirPaths } from './log-dir-path.ts'
import { mirroredLogConfig } from './mirrored-log-config.ts'
import { followingVoters, type NodeRole, roleOf } from './node-role.ts'
import type { Properties } from './properties.ts'
import type { ReplicationRateName } from './replication-quotas.ts'
import { schemaRuleOf } from './schema-configs.ts'

/** Topics whose log config may have changed; null: all. */
export type LogConfigListener = (topics: readonly string[] | null) => void

const SECURITY_KEY = /(^|\.)(ssl|sasl|reauth)\./

export class BrokerConfig {
  readonly nodeId: number
  readonly confirmation = new Confirmation(
    () => this.#configs,
    () => this.#changeBroker(),
  )
  /** Follows the registrations of the brokers. */
  delayLimit = FULL_DELAY_LIMIT
  readonly #staticValues: Map<string, string>
  readonly #givenNames: ReadonlySet<string>
  #role: NodeRole
  #configs = new ConfigsImage()
  readonly #values = new Map<string, unknown>()
  readonly #logConfigs = new Map<string, LogConfig>()
  #defaultLogConfig: LogConfig | undefined
  #dynamicValues: ReadonlyMap<string, string> | undefined
  readonly #logConfigListeners: LogConfigListener[] = []

  /** `properties` have passed checkProperties. */
  constructor(properties: Properties = {}) {
    this.#role = roleOf(properties)
    const values = new Map(Object.entries(shippedProperties))
    // The older names count when only they are set.
    if (properties['log.dir'] !== undefined && properties['log.dirs'] === undefined) values.delete('log.dirs')
    for (const [name, value] of Object.entries(properties)) values.set(name, value)
    const nodeId = properties['node.id'] ?? properties['broker.id'] ?? values.get('node.id')!
    values.set('node.id', nodeId)
    values.set('broker.id', nodeId)
    if (values.get('log.dirs') === undefined) values.set('log.dirs', values.get('log.dir')!)
    // As in Kafka, a node that is only a controller has no use for another directory than that of its metadata.
    const metadataDir = values.get('metadata.log.dir')?.trim()
    if (metadataDir && this.#role.isControllerOnly) values.set('log.dirs', metadataDir)
    const hasService = splitList(values.get('milena.service.listeners') ?? '').length > 0
    if (hasService && !values.has('milena.audit.enable')) values.set('milena.audit.enable', 'true')
    if (usesBucket(properties)) values.set('remote.log.storage.system.enable', 'true')
    this.#staticValues = values
    this.#givenNames = new Set(Object.keys(properties))
    this.nodeId = Number(nodeId)
    if (this.#role.isOnEtcd) this.#useEtcdDefaults()
  }

  get role(): NodeRole {
    return this.#role
  }

  /** For a node that is only a broker. Only its controllers can tell it that they are voters, early in its start. */
  followVoters(): void {
    this.#role = followingVoters(this.#role)
    this.#useEtcdDefaults()
  }

  #useEtcdDefaults(): void {
    for (const [name, value] of Object.entries(shippedEtcdProperties)) {
      if (!this.#givenNames.has(name)) this.#staticValues.set(name, value)
      this.#values.delete(name)
    }
  }

  /** The properties given at the start, over the built-in ones. */
  get staticValues(): ReadonlyMap<string, string> {
    return this.#staticValues
  }

  /** Whether the property was given at the start, rather than built in. */
  isGiven(name: BrokerConfigName): boolean {
    return this.#givenNames.has(name)
  }

  /** Whether the property was given at the start or has been set since. */
  isSet(name: BrokerConfigName): boolean {
    return this.isGiven(name) || this.dynamicValue(name) !== undefined
  }

  /** Makes DescribeConfigs show the ports that were chosen where advertised.listeners says port 0. */
  setAdvertisedPorts(portOf: (listenerName: string) => number | undefined): void {
    const text = this.#staticValues.get('advertised.listeners')
    if (text === undefined) return
    const entries = splitList(text).map((entry) =>
      entry.replace(/^([^:]+)(:.*):0$/, (_, name: string, rest) => `${name}${rest}:${portOf(name.toUpperCase()) ?? 0}`),
    )
    this.#staticValues.set('advertised.listeners', entries.join(','))
    this.#values.delete('advertised.listeners')
  }

  get<Name extends BrokerConfigName>(name: Name): BrokerConfigValue<Name> {
    const value = this.#values.getOrInsertComputed(name, () => this.#resolve(name))
    // The row of the table has made the value.
    return value as BrokerConfigValue<Name>
  }

  /** The text that counts for the key alone, without keys that stand in for it; null: there is none. */
  text(name: string): string | null {
    return this.dynamicValue(name) ?? this.staticValues.get(name) ?? brokerConfigRow(name)?.default ?? null
  }

  dynamicValue(name: string): string | undefined {
    const row = brokerConfigRow(name)
    if (row?.dynamic === undefined) return undefined
    for (const values of [this.dynamicValues(), this.dynamicDefaults()]) {
      const value = values.get(name)
      // A value that a controller of another release let pass does not take effect.
      if (value !== undefined && configFault(name, row, value) === null) return value
    }
    return undefined
  }

  /** Set for this broker while running. */
  dynamicValues(): ReadonlyMap<string, string> {
    this.#dynamicValues ??= this.dynamicValuesIn(this.#configs)
    return this.#dynamicValues
  }

  /** A further core also has its node's TLS and SASL settings, so that its ports admit nobody whom the node refuses. */
  dynamicValuesIn(configs: ConfigsImage): ReadonlyMap<string, string> {
    const own = configs.of(RESOURCE.broker, String(this.nodeId))
    if (!this.#role.isFurtherCore) return own
    const ofNode = [...configs.of(RESOURCE.broker, String(nodeOf(this.nodeId)))]
    return new Map([...ofNode.filter(([key]) => SECURITY_KEY.test(key)), ...own])
  }

  /** Set for all brokers while running. */
  dynamicDefaults(): ReadonlyMap<string, string> {
    return this.#configs.of(RESOURCE.broker, '')
  }

  /** What was set of one listener, which counts beside what was set of the broker; Infinity: nothing was. */
  boundOf(listener: string, name: ListenerBound): number {
    const key = `listener.name.${listener.toLowerCase()}.${name}`
    const text = this.dynamicValues().get(key) ?? this.dynamicDefaults().get(key) ?? this.staticValues.get(key)
    const own = Number(text ?? Number.NaN)
    return Number.isSafeInteger(own) && own >= 0 ? own : Number.POSITIVE_INFINITY
  }

  /** Bytes per second; Infinity if there is no limit. */
  rate(name: ReplicationRateName): number {
    const value = Number(this.dynamicValues().get(name) ?? this.dynamicDefaults().get(name) ?? Number.NaN)
    return Number.isSafeInteger(value) && value >= 0 ? value : Number.POSITIVE_INFINITY
  }

  /** The controller's own moves, by topic. */
  get automaticMoves(): ReadonlyMap<string, AutomaticMoves> {
    return automaticMoves(this.#configs)
  }

  isBeingRestored(topic: string): boolean {
    return isBeingRestored(this.#configs, topic)
  }

  /** Whether the log directory takes no new replicas. */
  isCordoned(path: string): boolean {
    return isCordoned(this.get('cordoned.log.dirs') ?? [], path)
  }

  /** The directory that holds the metadata log, if the node has one. */
  get metadataDirPath(): string {
    return logDirPath(this.get('metadata.log.dir') || logDirPaths(this.get('log.dirs'))[0] || '')
  }

  onLogConfigChange(listener: LogConfigListener): void {
    this.#logConfigListeners.push(listener)
  }

  #logConfigOf(own: ReadonlyMap<string, string>): LogConfig {
    const config = toLogConfig(topicConfigValues(this, own))
    const limit = this.get('milena.limit.storage.bytes')
    return limit === null ? config : limitedLogConfig(config, limit, this.get('log.segment.delete.delay.ms'))
  }

  /** The values that the topic itself sets, as text. The object stays the same until a change. */
  topicConfigs(topic: string): ReadonlyMap<string, string> {
    return this.#configs.of(RESOURCE.topic, topic)
  }

  /** The settings of a topic's logs. The object stays the same until a change. */
  logConfigFor(topic: string): LogConfig {
    const own = this.topicConfigs(topic)
    if (own.size === 0 && topic !== AUDIT_TOPIC && this.confirmation.mayDelete('records', topic)) {
      this.#defaultLogConfig ??= this.#logConfigOf(own)
      return this.#defaultLogConfig
    }
    let config = this.#logConfigs.get(topic)
    if (config === undefined) {
      config = this.confirmation.restrict(this.confirmedLogConfigFor(topic), topic)
      this.#logConfigs.set(topic, config)
    }
    return config
  }

  /** Calls `listener` whenever a hold on the subject has ended. */
  onDeletable(subject: Subject, listener: () => void): void {
    let wasHeld = !this.confirmation.mayDelete(subject)
    this.onLogConfigChange(() => {
      const isHeld = !this.confirmation.mayDelete(subject)
      if (wasHeld && !isHeld) listener()
      wasHeld = isHeld
    })
  }

  get admitsClients(): boolean {
    const { startState } = this.confirmation
    return startState === 'confirmed' || (startState === 'incomplete' && !this.get('milena.lone.start.wait.all'))
  }

  /** As `logConfigFor`, but with all that unconfirmed metadata turns off. */
  confirmedLogConfigFor(topic: string): LogConfig {
    const own = this.topicConfigs(topic)
    const valuesOf = (name: string) => this.topicValues(this.topicConfigs(name))
    const mirrored = mirroredLogConfig(this.#logConfigOf(own), own)
    let config = derivedLogConfig(mirrored, topic, this.#configs, valuesOf, () => this.delayLimit)
    // Kafka's controllers cannot store this setting, and a lost catalog entry may be the key to other data.
    if (topic === CATALOG_TOPIC || topic === MOVES_TOPIC) config = { ...config, flushOnAcksAll: true }
    if (topic === AUDIT_TOPIC) config = auditLogConfig(config, this.get('milena.audit.retention.ms'))
    const target = delayTargetOf(this.#configs, topic) ?? topic
    if (isQueueTopic(target)) {
      config = { ...config, maxDecompressedBatchBytes: this.get('milena.queues.max.decompressed.bytes') }
    }
    const schemaRule = schemaRuleOf(target, this.topicConfigs(target), this.get('milena.registry.topic'))
    return schemaRule === null ? config : { ...config, schemaRule }
  }

  /** The effective values of a topic with these values of its own, typed by name. */
  topicValues(own: ReadonlyMap<string, string>): TopicConfigValues {
    return topicConfigValues(this, own)
  }

  /** Takes the dynamic values and topic configs of a new image. */
  apply(configs: ConfigsImage, changed: readonly { readonly type: number; readonly name: string }[] | null): void {
    const brokerChanged =
      changed === null || changed.some(({ type, name }) => type === RESOURCE.broker && !isHistory(type, name))
    // What an inlet accepts depends on the configs of its topic.
    const withInlet = (name: string) => (hasInlet(configs, name) ? [name, inletName(name)] : name)
    const topics = changed?.filter((one) => one.type === RESOURCE.topic).flatMap((one) => withInlet(one.name)) ?? null
    this.#configs = configs
    if (brokerChanged) this.#changeBroker()
    else {
      for (const topic of topics ?? []) this.#logConfigs.delete(topic)
      if (topics !== null && topics.length > 0) for (const listener of this.#logConfigListeners) listener(topics)
    }
  }

  #changeBroker(): void {
    this.#dynamicValues = undefined
    this.#values.clear()
    this.#logConfigs.clear()
    this.#defaultLogConfig = undefined
    for (const listener of this.#logConfigListeners) listener(null)
  }

  #resolve(name: BrokerConfigName): unknown {
    const text = this.text(name)
    const row: ConfigRow = brokerConfigs[name]
    if (text !== null) return this.#parse(name, row, text)
    for (const synonym of serverSynonymsOf(name)) {
      const value = this.get(synonym.name)
      if (typeof value === 'number') return value < 0 ? -1 : value * synonym.factor
    }
    return null
  }

  #parse(name: string, row: ConfigRow, text: string): unknown {
    const value = parseConfig(row, text)
    if (value === undefined) throw new Error(`assertion: ${name}=${text} has passed the checks and is no ${row.type}`)
    return value
  }
}
