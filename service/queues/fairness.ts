// Which queues are fair. The broker goes by the config of the queue's topic.

import { FIRST_GROUP } from '../../protocol/queue-settings.ts'
import type { QueueNode } from './context.ts'
import { type Queue, topicOf } from './definition.ts'

/** null: the topic's config is left to the operator. */
export function wantsFairness(queue: Queue): boolean | null {
  const stored = queue.settings?.isFair
  return stored === undefined ? isStandardSqsQueue(queue) || null : stored
}

/** Whether the queue's groups deliver fairly at present. */
export const isFair = ({ services }: QueueNode, queue: Queue): boolean =>
  queue.mode !== 'FIFO' && services.config.logConfigFor(topicOf(queue)).isFair

/** Up to release 0.6, SQS's CreateQueue did not store the setting, so this looks for what it did store. */
function isStandardSqsQueue({ mode, groups, settings = {} }: Queue): boolean {
  const { lockDurationMs, waitMs, maxMessageSize, retentionMs } = settings
  const hasDefaults = ![lockDurationMs, waitMs, maxMessageSize, retentionMs].includes(undefined)
  return mode === 'NORMAL' && hasDefaults && groups[0]?.name === FIRST_GROUP.sqs
}
