// The settings that groups depend on, read at each use because most are dynamic.

import type { BrokerConfig } from '../../../config/broker-config.ts'
import type { BrokerConfigName, BrokerConfigValue } from '../../../config/broker-configs.ts'

export interface GroupConfig {
  /** Returns the dynamic configs of one group, as text. */
  ownValues(groupId: string): ReadonlyMap<string, string>
  /** Returns a broker property. */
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
 * How long a new member is kept while its first JoinGroup is parked. Below v4, a client that times out rejoins as
 * another new member, so abandoned members must expire. The value is Kafka's.
 */
export const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60_000
