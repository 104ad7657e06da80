// Decides whether a group that has members may change between the classic and the consumer protocol (KIP-848).

import type { GroupConfig } from '../model/group-config.ts'

export function mayMigrate(config: GroupConfig, way: 'upgrade' | 'downgrade'): boolean {
  const policy = config.get('group.consumer.migration.policy').toLowerCase()
  return policy === 'bidirectional' || policy === way
}
