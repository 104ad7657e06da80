// Rates at which replicas are copied: settings that a broker is given while it runs, and that no file of properties
// has. Source: QuotaConfig.brokerQuotaConfigs.

import { type ConfigRow, type ConfigTable, long, UNLIMITED } from './config-row.ts'

const rate = (doc: string) => long(UNLIMITED, { min: 0, dynamic: 'broker', doc })

const rates = {
  'leader.replication.throttled.rate': rate('Bytes per second that the throttled replicas on this broker send.'),
  'follower.replication.throttled.rate': rate('Bytes per second that the throttled replicas on this broker fetch.'),
  'replica.alter.log.dirs.io.max.bytes.per.second': rate('Bytes per second of all moves between log directories.'),
}

export type ReplicationRateName = keyof typeof rates

const replicationQuotas: ConfigTable = rates

export function replicationQuotaRow(name: string): ConfigRow | undefined {
  return Object.hasOwn(replicationQuotas, name) ? replicationQuotas[name] : undefined
}
