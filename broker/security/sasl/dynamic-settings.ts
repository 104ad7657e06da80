// SASL settings in the cluster's metadata. They replace the node's properties at its next start, so a user who was
// removed with kafka-configs does not come back from an older server.properties.

import { brokerConfigRow } from '../../config/broker-configs.ts'
import { type ConfigRow, configFault } from '../../config/config-row.ts'
import { saslRowOfListener } from '../../config/listener-configs.ts'
import { ListenerError } from '../../network/listeners.ts'

type Values = ReadonlyMap<string, string>

/** Undefined unless the key is a SASL setting that can be set while the broker runs. */
function dynamicSaslRow(key: string): ConfigRow | undefined {
  const row = key.startsWith('sasl.') ? brokerConfigRow(key) : undefined
  return row?.dynamic !== undefined && row.doc !== undefined ? row : saslRowOfListener(key)
}

/** The SASL settings among a broker's own dynamic values and the cluster-wide ones. */
export function dynamicSaslValues(own: Values, defaults: Values): Map<string, string> {
  return new Map([...defaults, ...own].filter(([key]) => dynamicSaslRow(key) !== undefined))
}

/** @throws {ListenerError} for a dynamic value that is not of its setting's type. */
export function withDynamicValues(properties: Values, dynamic: Values, listener: string): Values {
  const prefix = `listener.name.${listener.toLowerCase()}.`
  for (const [key, value] of dynamic) {
    if (!key.startsWith('sasl.') && !key.startsWith(prefix)) continue
    if (configFault(key, dynamicSaslRow(key)!, value) !== null) {
      throw new ListenerError(`listener ${listener}: the dynamic value of ${key} is not valid`)
    }
  }
  return new Map([...properties, ...dynamic])
}
