// Broadcast groups: every subscriber gets every record, so each has a delivery state of its own, under a group id that
// no group coordinator knows. That state lives in the same shard as the group's. It is copied from the group's at the
// first read, and deleted when the group is reset or deleted, or when it has not been used for a week.

const MARKER = '#subscriber='

export const MAX_SUBSCRIBERS = 1000
export const MAX_SUBSCRIBER_NAME_LENGTH = 255
export const SUBSCRIBER_IDLE_MS = 7 * 24 * 3_600_000

export function subscriberId(groupId: string, name: string): string {
  return `${groupId}${MARKER}${name}`
}

/** The broadcast group of a subscriber. Any other id is returned unchanged. */
export function owningGroup(groupId: string): string {
  const at = groupId.indexOf(MARKER)
  return at < 0 ? groupId : groupId.slice(0, at)
}

export const isSubscriber = (groupId: string): boolean => groupId.includes(MARKER)
