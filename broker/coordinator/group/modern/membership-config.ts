// The effective timeouts and intervals of a consumer, share or streams group. A dynamic group config overrides the
// broker's property.

import type { GroupConfig } from '../model/group-config.ts'

export interface MembershipConfig {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** The minimum time between two computations of the target assignment. */
  readonly assignmentIntervalMs: number
}

type Key = 'session.timeout.ms' | 'heartbeat.interval.ms' | 'assignment.interval.ms'

/** As in Kafka, a group's value is clamped to the broker's bounds, which may have changed since it was set. */
export function membershipConfig(
  config: GroupConfig,
  kind: 'consumer' | 'share' | 'streams',
  groupId: string,
): MembershipConfig {
  const own = config.ownValues(groupId)
  const value = (key: Key): number => {
    const text = own.get(`${kind}.${key}`)
    if (text === undefined) return config.get(`group.${kind}.${key}`)
    const least = config.get(`group.${kind}.min.${key}`)
    return Math.min(Math.max(Number(text), least), config.get(`group.${kind}.max.${key}`))
  }
  return {
    sessionTimeoutMs: value('session.timeout.ms'),
    heartbeatIntervalMs: value('heartbeat.interval.ms'),
    assignmentIntervalMs: value('assignment.interval.ms'),
  }
}
