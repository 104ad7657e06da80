// Settings that are valid but cannot work with the number of brokers that the cluster has. They are logged at the
// start and listed by /readyz until enough brokers have registered.

import { countNodesOf } from '../../protocol/broker-ids.ts'
import { GROUP_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC } from '../../protocol/internal-topics.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { isAfterRollback, unconfirmedRestore } from '../metadata/restore-progress.ts'
import type { BrokerConfig } from './broker-config.ts'

/** The replication factor of an internal topic matters only until that topic exists. */
const REPLICATION_FACTORS = [
  { name: 'offsets.topic.replication.factor', topic: GROUP_TOPIC, affected: 'consumer groups' },
  { name: 'transaction.state.log.replication.factor', topic: TRANSACTION_TOPIC, affected: 'transactions' },
  { name: 'share.coordinator.state.topic.replication.factor', topic: SHARE_TOPIC, affected: 'share groups' },
  { name: 'default.replication.factor', topic: null, affected: 'topic creation with the default replication factor' },
] as const

/** One line for each such setting. Fenced brokers count, because replicas can be placed on them. */
export function unusableSettings(config: BrokerConfig, { brokers, topics, configs }: MetadataImage): string[] {
  // A restore begins on one node, and the others are started when that one is ready.
  if (unconfirmedRestore(configs) !== null && !isAfterRollback(configs)) return []
  // This broker counts while it is unregistered too: it registers again, and no setting is at fault.
  const brokerCount = Math.max(1, countNodesOf(brokers))
  const counted = brokerCount < brokers.size ? 'nodes' : 'brokers'
  return REPLICATION_FACTORS.flatMap(({ name, topic, affected }) => {
    const factor = config.get(name)
    if (factor < 1) return [`${name}=${factor} is below 1: ${affected} cannot work`]
    if (factor <= brokerCount || (topic !== null && topics.byName(topic) !== undefined)) return []
    return [`${name}=${factor} is above the number of ${counted} (${brokerCount}): ${affected} cannot work`]
  })
}
