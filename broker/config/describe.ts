// What DescribeConfigs shows of each kind of resource: value, source, the synonyms in the order in which they count,
// type, whether it can change, and documentation. Source: ConfigHelper.
//
// An entry's source is that of its first synonym. A synonym under another name than the entry's is shown only behind
// one under its own: log.retention.ms inherits from log.retention.hours, and still shows no synonym while only that one
// is set.

import { CONTROLLER_ANNOTATIONS } from '../../protocol/controller-annotations.ts'
import { annotationsIn } from '../metadata/controller-annotations.ts'
import type { BrokerConfig } from './broker-config.ts'
import { type BrokerConfigName, brokerConfigRow, brokerConfigs, serverSynonymsOf } from './broker-configs.ts'
import { clientMetricsConfigs } from './client-metrics/configs.ts'
import {
  CONFIG_TYPES,
  type ConfigRow,
  type ConfigTable,
  canonicalText,
  configFault,
  formatNumber,
  string,
} from './config-row.ts'
import { groupConfigs } from './group-configs.ts'
import { baseOfListener, dynamicConfigRow } from './listener-configs.ts'
import { isSchemaConfig } from './schema-configs.ts'
import { topicConfigs } from './topic-configs.ts'

export const CONFIG_SOURCE = {
  topic: 1,
  dynamicBroker: 2,
  dynamicDefaultBroker: 3,
  staticBroker: 4,
  default: 5,
  dynamicBrokerLogger: 6,
  clientMetrics: 7,
  group: 8,
} as const

export interface Synonym {
  readonly name: string
  readonly value: string | null
  readonly source: number
}

export interface DescribedConfig {
  readonly name: string
  readonly value: string | null
  readonly readOnly: boolean
  readonly configSource: number
  readonly isSensitive: boolean
  readonly synonyms: readonly Synonym[]
  readonly configType: number
  readonly documentation: string | null
}

const UNKNOWN_TYPE = 0
const IDLE = 'Accepted and shown; without effect in this release.'

function isSensitive(row: ConfigRow | undefined): boolean {
  // An unknown key may hold a secret.
  return row === undefined || row.type === 'PASSWORD'
}

/** Where the server property gets its value from, highest first. */
function serverSources(config: BrokerConfig, name: string): Synonym[] {
  const base = baseOfListener(name)
  const others = serverSynonymsOf(name).map((synonym) => synonym.name)
  const names = [name, ...(base === null ? others : [base])]
  const found: Synonym[] = []
  const add = (source: number, values: (name: string) => string | null | undefined) => {
    for (const each of names) {
      const value = values(each)
      if (value === undefined || value === null) continue
      found.push({ name: each, value: isSensitive(dynamicConfigRow(each)) ? null : value, source })
    }
  }
  add(CONFIG_SOURCE.dynamicBroker, (each) => config.dynamicValues().get(each))
  add(CONFIG_SOURCE.dynamicDefaultBroker, (each) => config.dynamicDefaults().get(each))
  add(CONFIG_SOURCE.staticBroker, (each) => config.staticValues.get(each))
  add(CONFIG_SOURCE.default, (each) => brokerConfigRow(each)?.default)
  const first = found.findIndex((synonym) => synonym.name === name)
  return first === -1 ? [] : found.slice(first)
}

function described(
  name: string,
  row: ConfigRow | undefined,
  value: string | null,
  synonyms: readonly Synonym[],
  readOnly: boolean,
): DescribedConfig {
  const sensitive = isSensitive(row)
  return {
    name,
    value: sensitive ? null : value,
    readOnly,
    configSource: synonyms[0]?.source ?? CONFIG_SOURCE.default,
    isSensitive: sensitive,
    synonyms,
    configType: row === undefined ? UNKNOWN_TYPE : CONFIG_TYPES[row.type],
    documentation: row === undefined ? null : (row.doc ?? IDLE),
  }
}

function isBrokerConfigName(name: string): name is BrokerConfigName {
  return Object.hasOwn(brokerConfigs, name)
}

/** The value that a topic or group inherits, as text; of keys with a unit of their own, the converted one. */
function inheritedText(config: BrokerConfig, row: ConfigRow): string | null {
  if (row.server === undefined || !isBrokerConfigName(row.server)) return row.default
  const text = config.text(row.server)
  if (text !== null) return canonicalText(row, text)
  const value: unknown = config.get(row.server)
  return typeof value === 'number' ? formatNumber(row.type, value) : row.default
}

/** A topic with these values of its own. */
export function describeTopicValues(config: BrokerConfig, own: ReadonlyMap<string, string>): DescribedConfig[] {
  const entries = inheriting(config, topicConfigs, own, CONFIG_SOURCE.topic)
  if (!annotationsIn(own).hasDefaultMinIsr) return entries
  // Tools such as Terraform would keep deleting a value that seems to be a user's, and that their files lack.
  return entries.map((entry) => (entry.name === 'min.insync.replicas' ? asDefault(entry, entry.value) : entry))
}

function asDefault(entry: DescribedConfig, value: string | null): DescribedConfig {
  const source = CONFIG_SOURCE.default
  return { ...entry, value, configSource: source, synonyms: [{ name: entry.name, value, source }] }
}

/**
 * The controller's annotations among a topic's values. Tools that copy or compare a topic's configs must not see them.
 */
export function describeAnnotations(own: ReadonlyMap<string, string>): DescribedConfig[] {
  const value = own.get(CONTROLLER_ANNOTATIONS)
  const row = string(null, { doc: "The controller's own moves of the topic, and the choices that it must not undo." })
  return value === undefined
    ? []
    : [
        described(
          CONTROLLER_ANNOTATIONS,
          row,
          value,
          [{ name: CONTROLLER_ANNOTATIONS, value, source: CONFIG_SOURCE.topic }],
          true,
        ),
      ]
}

export const ENCRYPTION = 'milena.encryption.enable'

/** For a client that asks for it by name, as a mirror does. Empty unless the topic is encrypted by default. */
export function describeInheritedEncryption(config: BrokerConfig, topic: string): DescribedConfig[] {
  if (config.topicConfigs(topic).has(ENCRYPTION) || !config.logConfigFor(topic).isEncrypted) return []
  return [described(ENCRYPTION, topicConfigs[ENCRYPTION], 'true', serverSources(config, ENCRYPTION), false)]
}

/** What a topic without values of its own has, including Milena's configs, which DescribeConfigs leaves out. */
export function describeTopicDefaults(config: BrokerConfig): DescribedConfig[] {
  return Object.entries<ConfigRow>(topicConfigs).map(([name, row]) => {
    const synonyms = row.server === undefined ? [] : serverSources(config, row.server)
    return described(name, row, inheritedText(config, row), synonyms, false)
  })
}

/** A group; keys without a server property show their own default as synonym, as Kafka does. */
export function describeGroupValues(config: BrokerConfig, own: ReadonlyMap<string, string>): DescribedConfig[] {
  const table: ConfigTable = groupConfigs
  return inheriting(config, table, own, CONFIG_SOURCE.group).map((entry) => {
    const { name, synonyms } = entry
    const row = table[name]
    if (row === undefined || row.server !== undefined) return entry
    return { ...entry, synonyms: [...synonyms, { name, value: row.default, source: CONFIG_SOURCE.default }] }
  })
}

export function describeClientMetricsValues(config: BrokerConfig, own: ReadonlyMap<string, string>): DescribedConfig[] {
  return inheriting(config, clientMetricsConfigs, own, CONFIG_SOURCE.clientMetrics)
}

function inheriting(
  config: BrokerConfig,
  table: ConfigTable,
  own: ReadonlyMap<string, string>,
  ownSource: number,
): DescribedConfig[] {
  const entries: DescribedConfig[] = []
  for (const [name, row] of Object.entries(table)) {
    // Tools copy a topic's listed configs to other clusters, and Kafka refuses names that it does not know.
    if ((row.internal || row.removed || name.startsWith('milena.') || isSchemaConfig(name)) && !own.has(name)) continue
    const text = own.get(name)
    const usable = text !== undefined && configFault(name, row, text) === null
    const value = usable ? canonicalText(row, text) : inheritedText(config, row)
    const synonyms = row.server === undefined ? [] : serverSources(config, row.server)
    if (text !== undefined) synonyms.unshift({ name, value, source: ownSource })
    entries.push(described(name, row, value, synonyms, false))
  }
  return entries
}

/** This broker: every key, and those set dynamically that nobody knows. `inEffect` has computed defaults. */
export function describeBroker(
  config: BrokerConfig,
  inEffect: ReadonlyMap<string, number> = new Map(),
): DescribedConfig[] {
  const names = new Set(Object.keys(brokerConfigs))
  for (const name of config.dynamicDefaults().keys()) names.add(name)
  for (const name of config.dynamicValues().keys()) names.add(name)
  names.delete(CONTROLLER_ANNOTATIONS)
  const entries: DescribedConfig[] = []
  const hasTenants = config.role.isInstanceBroker
  for (const name of names) {
    // The etcd and the bucket of an instance also hold the data of other projects.
    if (hasTenants && /^milena\.(etcd|remote)\./.test(name)) continue
    const row = dynamicConfigRow(name)
    const synonyms = serverSources(config, name)
    const isSet = synonyms.some((synonym) => synonym.source !== CONFIG_SOURCE.default)
    if ((row?.internal || row?.removed) && !isSet) continue
    const text = brokerConfigRow(name) === undefined ? (synonyms[0]?.value ?? null) : config.text(name)
    const value = text === null || row === undefined ? text : canonicalText(row, text)
    const entry = described(name, row, value, synonyms, brokerConfigRow(name)?.dynamic === undefined)
    const computed = inEffect.get(name)?.toString() ?? value
    entries.push(computed === value ? entry : asDefault(entry, computed))
  }
  return entries
}

/** All brokers: only what was set for them while running, as it was spelt. */
export function describeBrokerDefault(config: BrokerConfig): DescribedConfig[] {
  const values = [...config.dynamicDefaults()].filter(([name]) => name !== CONTROLLER_ANNOTATIONS)
  return values.map(([name, text]) => {
    const row = dynamicConfigRow(name)
    const shown = isSensitive(row) ? null : text
    const synonyms = [{ name, value: shown, source: CONFIG_SOURCE.dynamicDefaultBroker }]
    return described(name, row, text, synonyms, brokerConfigRow(name)?.dynamic === undefined)
  })
}
