// What is ordered for an instance, as the properties of each of its brokers.

import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Instance } from './definition.ts'

const MEGABYTE = 1024 * 1024

export const gigabyteSize = (config: BrokerConfig): number => config.get('milena.instances.gigabyte.size')

export const storagePerBroker = (config: BrokerConfig, { storageGb, brokers }: Instance): number =>
  Math.floor((storageGb * gigabyteSize(config)) / brokers.length)

/** All of them can be changed while the brokers run. */
export function limitProperties(config: BrokerConfig, instance: Instance): Record<string, string> {
  const { bandwidthMb, brokers, partitionLimit, retentionPolicy } = instance
  return {
    'milena.limit.bytes.per.second': String(Math.floor((bandwidthMb * MEGABYTE) / brokers.length)),
    'milena.limit.partitions': String(partitionLimit),
    'milena.limit.storage.bytes': String(storagePerBroker(config, instance)),
    'milena.limit.storage.policy': retentionPolicy === 'time_base' ? 'delete' : 'reject',
  }
}
