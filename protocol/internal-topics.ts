// The topics that brokers keep their own state in.

/** The controller's log: no topic of the image. */
export const METADATA_TOPIC = '__cluster_metadata'
export const METADATA_TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'

export const GROUP_TOPIC = '__consumer_offsets'
export const TRANSACTION_TOPIC = '__transaction_state'
export const SHARE_TOPIC = '__share_group_state'

export const AUDIT_TOPIC = '__milena_audit'
export const CATALOG_TOPIC = '__milena_catalog'
export const MOVES_TOPIC = '__milena_moves'

const INTERNAL: ReadonlySet<string> = new Set([
  GROUP_TOPIC,
  TRANSACTION_TOPIC,
  SHARE_TOPIC,
  AUDIT_TOPIC,
  CATALOG_TOPIC,
  MOVES_TOPIC,
])

/** Only brokers write to it. Source: Topic.isInternal. */
export function isInternalTopic(name: string): boolean {
  return INTERNAL.has(name)
}

/** The topics of the group, transaction and share coordinators. */
export function isKafkaInternalTopic(name: string): boolean {
  return isInternalTopic(name) && !isReservedTopic(name)
}

/** An internal topic of Milena's own, which no client may change, not even a super user (security/acl/access.ts). */
export function isReservedTopic(name: string): boolean {
  return name === AUDIT_TOPIC || name === CATALOG_TOPIC || name === MOVES_TOPIC
}
