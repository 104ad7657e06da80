// A queue as the catalog holds it, and the Kafka resources that belong to it. Requests change the definition; the
// reconciler creates the resources and reports that in the queue's status.
//
//   queue           topic k-PROJECT-QUEUE, and an inlet for delayed messages
//   group           share group g-UUID
//   dead letters    topic dlq.g-UUID, read by the share group of the same name
//   results         topic job-results.g-UUID

import type { BrokerConfig } from '../../broker/api/service-port.ts'
import { catalogKind } from '../../broker/coordinator/catalog/entries.ts'
import { resultsName } from '../../broker/metadata/derived-topics.ts'
import type { QueueDownload } from '../../protocol/backups.ts'
import type { GroupLimits } from '../../protocol/group-limits.ts'
import type { StoredSettings } from './settings.ts'

export const QUEUE_MODES = ['NORMAL', 'FIFO', 'KAFKA_HA', 'KAFKA_HT'] as const
export type QueueMode = (typeof QUEUE_MODES)[number]

export const RETENTION_HOURS = 72

export interface LabelRule {
  /** Sorted, and without duplicates. Empty: every message matches. */
  readonly labels: readonly string[]
  readonly match: 'and' | 'or'
}

export interface Group {
  readonly id: string
  readonly name: string
  readonly isBroadcast: boolean
  readonly isPaused?: boolean
  /** The end of the last pause for a time, which may have passed. */
  readonly pausedUntilMs?: number | undefined
  readonly limits?: GroupLimits | undefined
  /** null until the first receive over REST, unless it was given at the creation. */
  readonly labelRule: LabelRule | null
  /** It was created for all messages, so no receive gives it labels. Absent if it was created as in the cloud's API. */
  readonly isUnlabelled?: boolean
  /** The name of the topic, and of the share group that reads it. null: the queue has no dead letters. */
  readonly deadLetters: string | null
  /** Absent until a worker reports the first result. */
  readonly hasResults?: true
  /** The version of the queue that has to be applied before the group is used. */
  readonly version: number
}

export interface Policy {
  readonly effect: 'Allow' | 'Deny'
  /** `*`, `user:ID` or `project:ID`. Ids, because a name can pass to somebody else. */
  readonly subjects: readonly string[]
  readonly actions: readonly string[]
}

export interface Queue extends StoredSettings {
  readonly id: string
  readonly projectId: string
  readonly name: string
  readonly description: string
  readonly mode: QueueMode
  /** Attempts after which a message becomes a dead letter; null: it is retried without a limit. */
  readonly maxConsumeCount: number | null
  readonly partitionCount: number
  /** As in protocol/priorities.ts. Absent until priorities are first turned on. */
  readonly partitionsPerPriority?: number
  readonly createdAtMs: number
  /** The id of the request that has created it, if that had one. */
  readonly requestId?: string
  /** When the settings were last changed. Absent until then. */
  readonly changedAtMs?: number
  /** A de-duplication id counts only until the next purge. Absent until the first. */
  readonly purgeCount?: number
  /** Absent until the first request to cancel messages. */
  readonly hasCancellations?: true
  /**
   * Ids that had expired when the window was last changed stay expired. Otherwise a longer window would make leaders
   * load more ids than they have ever admitted.
   */
  readonly idsExpiredUntilMs?: number
  /** Dead letters up to this time had expired when the retention was last changed. A longer one brings none back. */
  readonly lettersExpiredUntilMs?: number
  /** The queues that waited for a dead letter queue of this name, and whose dead letters its creator could read. */
  readonly inheritedSourceIds?: readonly string[]
  readonly groups: readonly Group[]
  /** Deleted groups whose resources may still exist. */
  readonly deletedGroups: readonly Group[]
  readonly tags: readonly { readonly key: string; readonly value: string }[]
  readonly policies: readonly Policy[]
  /** Present while the queue is being restored from a backup. */
  readonly download?: QueueDownload
  /** The entry stays until the resources are gone. */
  readonly isDeleted: boolean
  /** Counts the changes, from 1. */
  readonly version: number
}

export interface QueueStatus {
  /** The version of the definition that the resources follow. */
  readonly version: number
  /** A metadata image at this offset has those resources. */
  readonly metadataOffset: number
  /** Groups that cannot become share groups, because Kafka consumers have made them groups of another kind. */
  readonly consumerGroupIds: readonly string[]
}

/** Both by the queue's id. */
export const QUEUES = catalogKind<Queue>('queue')
export const QUEUE_STATUSES = catalogKind<QueueStatus>('queue-status')

export const topicOf = ({ projectId, id }: Queue): string => `k-${projectId}-${id}`

/** null until the group has a result. */
export const resultsOf = ({ id, hasResults }: Group): string | null => (hasResults ? resultsName(id) : null)

/** `topic` is that of a queue, so it ends with a UUID. */
export const queueIdOf = (topic: string): string => topic.slice(-36)

export const changedAtMsOf = ({ changedAtMs, createdAtMs }: Queue): number => changedAtMs ?? createdAtMs

export const deadLetterName = (config: BrokerConfig, groupId: string): string =>
  `${config.get('errors.deadletterqueue.topic.name.prefix') || 'dlq.'}${groupId}`

/** Whether dead letters only pass through the groups' topics: to a dead letter queue, or back if they are disabled. */
export const forwardsDeadLetters = ({ settings, maxConsumeCount }: Queue): boolean =>
  settings?.deadLetterQueueId != null || maxConsumeCount === null

export function labelRuleOf(labels: readonly string[], match: string): LabelRule {
  const distinct = [...new Set(labels)].sort()
  return { labels: distinct, match: match === 'and' && distinct.length > 1 ? 'and' : 'or' }
}
