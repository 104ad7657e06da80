// Which audit events count as repetitions of each other, so that a list can show them as one.

import type { AuditEvent } from './events.ts'

/** Kafka Streams purges these topics after its commits, whichever of them it has read from since the last time. */
const REPARTITION_SUFFIX = '-repartition'

function resourcesOf({ operation, resources }: AuditEvent): unknown {
  if (operation !== 'DeleteRecords') return resources
  // The partitions and offsets differ each time.
  const topics = resources.map(({ topic }) => (String(topic).endsWith(REPARTITION_SUFFIX) ? null : topic))
  return [...new Set(topics)].sort()
}

/** Equal for events in which the same user does the same from the same address, with the same outcome. */
export function repetitionKey(event: AuditEvent): string {
  const { kind, operation, principal, user, clientHost, project, isForwarded, outcome, status, reason, acl } = event
  const who = [principal, user, clientHost, project, isForwarded]
  return JSON.stringify([kind, operation, who, resourcesOf(event), outcome, status, reason, acl])
}

/** The newest of some events with the same key, and what is known of all of them. */
export interface Repetitions {
  readonly newest: AuditEvent
  /** Includes the repetitions that a broker has recorded as one event. */
  count: number
  /** The time of the oldest. */
  since: string
}
