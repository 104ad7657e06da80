// Settings of one listener: those of the broker behind the prefix `listener.name.<name in small letters>.`. Of these
// the bounds on connections act beside the broker's own, and TLS and SASL settings instead of them.
// Source: ListenerName,
// DynamicBrokerConfig.brokerConfigSynonyms.

import { brokerConfigRow } from './broker-configs.ts'
import type { ConfigRow } from './config-row.ts'
import { replicationQuotaRow } from './replication-quotas.ts'
import { tlsConfigs } from './tables/tls.ts'

const OF_LISTENER = /^listener\.name\.[^.]+\.(.+)$/

const LISTENER_BOUNDS = ['max.connections', 'max.connection.creation.rate'] as const
export type ListenerBound = (typeof LISTENER_BOUNDS)[number]

export function actsOfListener(name: string): boolean {
  const base = baseOfListener(name)
  return LISTENER_BOUNDS.some((bound) => bound === base) || (base !== null && Object.hasOwn(tlsConfigs, base))
}

/** The row of a SASL setting that acts behind a listener's prefix, or behind that and a mechanism's. */
export function saslRowOfListener(name: string): ConfigRow | undefined {
  const key = baseOfListener(name)?.replace(/^(plain|scram-sha-256|scram-sha-512|oauthbearer)\./, '') ?? ''
  const isOther = key === 'connections.max.reauth.ms' || key === 'milena.sasl.plain.scram.users'
  const row = key.startsWith('sasl.') || isOther ? brokerConfigRow(key) : undefined
  return row?.doc === undefined ? undefined : row
}

/** Properties that can be set for one listener or for the whole broker. */
export function isListenerBound(name: string): boolean {
  const base = baseOfListener(name) ?? name
  return LISTENER_BOUNDS.some((bound) => bound === base)
}

/** The name without the prefix; null: it has none. */
export function baseOfListener(name: string): string | null {
  return OF_LISTENER.exec(name)?.[1] ?? null
}

/** As `brokerConfigRow`, with what may be set only while the broker runs, and what is set of one listener. */
export function dynamicConfigRow(name: string): ConfigRow | undefined {
  return brokerConfigRow(name) ?? replicationQuotaRow(name) ?? brokerConfigRow(baseOfListener(name) ?? '')
}
