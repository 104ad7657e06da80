// Where a message in a dead letter queue came from, as its headers say.

import { isQueueTopic } from '../../../broker/metadata/derived-topics.ts'
import { SENT_AT_HEADER, TIMESTAMP_HEADER } from '../../../protocol/records/queue-headers.ts'
import { queueIdOf } from '../definition.ts'
import { headerText, type MessageRecord } from '../message-format.ts'

/** null unless the record is a dead letter of a queue. */
export function sourceOf({ headers }: MessageRecord): { queueId: string; groupId: string | null } | null {
  const topic = headerText(headers, '__dlq.errors.topic') ?? ''
  if (!isQueueTopic(topic)) return null
  return { queueId: queueIdOf(topic), groupId: headerText(headers, '__dlq.errors.group') ?? null }
}

/** When the message entered its first queue. */
export function sentAtMsOf({ headers, timestamp }: MessageRecord & { readonly timestamp: number }): number {
  const stated = Number(headerText(headers, SENT_AT_HEADER) ?? headerText(headers, TIMESTAMP_HEADER))
  return Number.isSafeInteger(stated) ? stated : timestamp
}
