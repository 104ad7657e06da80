// Properties that are without effect because another value wins: one in the cluster's metadata, or one under another
// name of the same setting.

import type { BrokerConfig } from './broker-config.ts'
import { brokerConfigRow, serverSynonymsOf } from './broker-configs.ts'
import { type ConfigRow, canonicalText, configFault } from './config-row.ts'
import { actsOfListener, baseOfListener, isListenerBound, saslRowOfListener } from './listener-configs.ts'
import { type Properties, printable } from './properties.ts'
import { decidesDeletion } from './unknown-keys.ts'

const MIN_ISR = 'min.insync.replicas'
/** These can be stored, but only the properties count. */
const NEVER_DYNAMIC = /(^|\.)(listeners|listener\.security\.protocol\.map|ssl\.principal\.mapping\.rules)$/
/** In each list, the first name that is set wins. */
const RANKED_NAMES = [
  ['log.dirs', 'log.dir'],
  ['log.retention.ms', 'log.retention.minutes', 'log.retention.hours'],
  ['log.roll.ms', 'log.roll.hours'],
  ['log.roll.jitter.ms', 'log.roll.jitter.hours'],
]

/** One line for each property that yields to a different value under another name. */
export function* outrankedSettings(properties: Properties): Iterable<string> {
  for (const names of RANKED_NAMES) {
    const [winner, ...others] = names.filter((name) => properties[name] !== undefined)
    if (winner === undefined) continue
    const value = (name: string) => comparable(name, brokerConfigRow(name)!, properties[name]!)
    const pair = (name: string) => printable(`${name}=${properties[name]!.trim()}`)
    for (const name of others.filter((one) => value(one) !== value(winner))) {
      yield `${pair(name)} is without effect, because ${pair(winner)} wins; remove ${name}`
    }
  }
}

/** One line for each property that yields to a different dynamic value. */
export function* overriddenSettings(properties: Properties, config: BrokerConfig): Iterable<string> {
  const scopes = [
    { option: `--broker ${config.nodeId}`, values: config.dynamicValues() },
    { option: '--cluster', values: config.dynamicDefaults() },
  ]
  for (const [key, stored] of new Map([...config.dynamicDefaults(), ...config.dynamicValues()])) {
    const row = rowInEffect(key)
    const name = namesOverriddenBy(key).find((one) => properties[one] !== undefined)
    if (row === undefined || name === undefined || configFault(key, row, stored) !== null) continue
    const given = properties[name]!.trim()
    if (comparable(name, row, given) === comparable(key, row, stored)) continue
    const shown = (value: string) => (row.type === 'PASSWORD' ? '[hidden]' : value)
    const commands = scopes
      .filter(({ values }) => values.has(key))
      // The cluster stores this one at its first start, and refuses to remove it.
      .map(({ option }) =>
        key === MIN_ISR ? `milena configs set ${option} ${key}=${given}` : `milena configs unset ${option} ${key}`,
      )
    yield printable(
      `${name}=${shown(given)} is without effect, because the cluster has stored ${key}=${shown(stored)}. ` +
        `If that is right, copy it into the properties. Otherwise${cautionFor(key)} run: ${commands.join(' && ')}`,
    )
  }
}

function cautionFor(key: string): string {
  if (key === MIN_ISR) return ', if the topics have enough in-sync replicas,'
  return decidesDeletion(key) ? ', if you accept that the change can delete records,' : ''
}

/** undefined if the broker does not follow a dynamic value of the key. */
function rowInEffect(key: string): ConfigRow | undefined {
  if (NEVER_DYNAMIC.test(key)) return undefined
  const row = brokerConfigRow(actsOfListener(key) ? baseOfListener(key)! : key)
  return row?.dynamic !== undefined && row.doc !== undefined ? row : saslRowOfListener(key)
}

/** A listener's value replaces the broker's, but its limits on connections apply beside the broker's. */
function namesOverriddenBy(key: string): readonly string[] {
  const base = baseOfListener(key)
  if (base !== null && !isListenerBound(key)) return [key, base]
  return RANKED_NAMES.find(([first]) => first === key) ?? [key]
}

/** Equal for values that mean the same, such as 1 hour and 60 minutes. */
function comparable(name: string, row: ConfigRow, text: string): string {
  const unit = RANKED_NAMES.flatMap(([first]) => serverSynonymsOf(first!)).find((one) => one.name === name)
  return unit === undefined ? canonicalText(row, text) : String(Math.max(-1, Number(text) * unit.factor))
}
