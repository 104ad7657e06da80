// The settings that groups depend on, read at each use because most are dynamic.

import type { BrokerConfig } from '../../../config/broker-config.ts'
import type { BrokerConfigName, BrokerConfigValue } from '../../../config/broker-configs.ts'

export interface GroupConfig {
  /** What was set for one group while running, as text. */
  ownValues(groupId: string): ReadonlyMap<string, string>
  /** A server property. */
  get<Name extends BrokerConfigName>(name: Name): BrokerConfigValue<Name>
  /** Whether a topic that the metadata lacks is known to be deleted. */
  readonly mayDeleteUnknown: boolean
}

export function groupConfigOf(config: BrokerConfig, ownValues: GroupConfig['ownValues']): GroupConfig {
  return {
    ownValues,
    get(name) {
      return config.get(name)
    },
    get mayDeleteUnknown() {
      return config.confirmation.mayDelete('state of unknown topics')
    },
  }
}

/**
 * How long a joining member that has no member id yet (JoinGroup below v4) is kept while its request is parked: it
 * cannot send heartbeats, and a client that gave up would join again and again as somebody new. Kafka's constant.
 */
export const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60_000
