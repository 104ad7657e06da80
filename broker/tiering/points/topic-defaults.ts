// The settings that topics inherit from a broker. They may come from a file that is lost with the cluster, so a restore
// point has them, and a restore gives them to each topic that would otherwise get other values.

import type { BrokerConfig } from '../../config/broker-config.ts'
import { configFault, formatNumber } from '../../config/config-row.ts'
import { topicConfigRow } from '../../config/log-configs.ts'

/** Where the operator has turned one of these on for the restore, it applies to the restored topics too. */
const PROTECTIONS = ['milena.backup.enable', 'milena.encryption.enable']

/** By the name of the topic config. */
export type TopicDefaults = Readonly<Record<string, string>>

export function topicDefaultsOf(config: BrokerConfig): TopicDefaults {
  const entries = Object.entries(config.topicValues(new Map())).flatMap(([name, value]) => {
    const row = topicConfigRow(name)!
    if (row.server === undefined || value === null || value === undefined) return []
    return [[name, typeof value === 'number' ? formatNumber(row.type, value) : String(value)]]
  })
  return Object.fromEntries(entries)
}

/** Where the leaders of a topic differ, the one that keeps its records longest counts. */
export function longestKeeping(all: readonly TopicDefaults[]): TopicDefaults | undefined {
  const limit = (defaults: TopicDefaults, name: string) =>
    Number(defaults[name]) < 0 ? Number.MAX_VALUE : Number(defaults[name])
  const compare = (name: string) => (a: TopicDefaults, b: TopicDefaults) => limit(b, name) - limit(a, name)
  return all.toSorted(compare('retention.bytes')).toSorted(compare('retention.ms'))[0]
}

/** Those of `saved` that this broker would not give a topic. */
export function differingDefaults(saved: TopicDefaults, config: BrokerConfig): [name: string, value: string][] {
  const own = topicDefaultsOf(config)
  return Object.entries(saved).filter(([name, value]) => {
    const row = topicConfigRow(name)
    if (PROTECTIONS.includes(name) && value === 'false') return false
    return own[name] !== value && row !== undefined && configFault(name, row, value) === null
  })
}
