// Server properties for the fixtures of coordinators.

import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import type { BrokerConfigName, BrokerConfigValue } from '../../../broker/config/broker-configs.ts'

export type Properties = { -readonly [Name in BrokerConfigName]?: BrokerConfigValue<Name> }

const defaults = new BrokerConfig()

/** The `get` of a config object whose members override the properties of the same names. */
export function get<Name extends BrokerConfigName>(this: Properties, name: Name): BrokerConfigValue<Name> {
  return this[name] ?? defaults.get(name)
}
