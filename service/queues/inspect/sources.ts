// The four sets of messages that can be read without consuming: all of a queue, a group's backlog, its dead letters,
// and the delayed ones. They are read with the broker's own rights, so the caller authorizes.

import { BROKER } from '../../../broker/api/service-port.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import type { TopicImage } from '../../../broker/metadata/image.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import { DELAY_HEADER, DELIVER_AT_HEADER } from '../../../protocol/records/queue-headers.ts'
import { invalid } from '../../errors.ts'
import { formatCursor } from '../../messages/cursor.ts'
import type { ScanRequest } from '../../messages/request.ts'
import { scan } from '../../messages/scan.ts'
import type { QueueGroup } from '../access.ts'
import { cancelledTest } from '../cancel.ts'
import { type QueueContext, topicImage } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { deadLettersOf } from '../delivery.ts'
import { headerText, originOf } from '../message-format.ts'
import { type DeliveryState, deliveryOf, groupState, isOpen, shareState, skipReason } from './delivery-state.ts'

export const CAUSES = ['failed', 'timeout', 'rejected', 'expired', 'unknown'] as const
export type Cause = (typeof CAUSES)[number]

const LETTERS_PER_STEP = 10_000

export interface MessageSource {
  readonly topic: string
  /** A tail cursor before which the source has no message, so that a scan need not read what is completed. */
  readonly after?: string
  accepts(record: ConsumedRecord): boolean
  /** More members for the message in a response. */
  describe(record: ConsumedRecord): object
}

export const allMessages = (queue: Queue): MessageSource => ({
  topic: topicOf(queue),
  accepts: () => true,
  describe: () => ({}),
})

export async function backlog(context: QueueContext, target: QueueGroup): Promise<MessageSource> {
  const topic = topicImage(context, topicOf(target.queue))
  const states = await Promise.all(topic.partitions.map((_state, index) => groupState(context, target, index)))
  const open = openMessages(topic, states)
  const isCancelled = await cancelledTest(context, target.queue)
  return {
    ...open,
    accepts: (record) => open.accepts(record) && !isCancelled(record) && skipReason(target.group, record) === null,
  }
}

export async function deadLetters(context: QueueContext, target: QueueGroup, cause?: Cause): Promise<MessageSource> {
  const letters = deadLettersOf(context, target)
  const topic = topicImage(context, letters.groupId)
  const states = await Promise.all(topic.partitions.map((_state, index) => shareState(context, letters, index)))
  const open = openMessages(topic, states)
  return {
    ...open,
    accepts: (record) => open.accepts(record) && (cause === undefined || causeOf(record) === cause),
    describe: (record) => ({ ...open.describe(record), origin: originOf(record) }),
  }
}

export async function delayedMessages(context: QueueContext, queue: Queue): Promise<MessageSource> {
  if (isKafkaMode(queue.mode)) throw invalid('Only NORMAL and FIFO queues delay messages.')
  const topic = inletName(topicOf(queue))
  const isCancelled = await cancelledTest(context, queue, topic)
  const nowMs = context.services.host.clock.now()
  return {
    topic,
    accepts: (record) => dueTimeOf(record) > nowMs && !isCancelled(record),
    describe: (record) => ({ due: dueTimeOf(record) }),
  }
}

export const withinSource = (request: ScanRequest, { after }: MessageSource): ScanRequest =>
  after === undefined ? request : { after, ...request }

/** Yields the offsets and causes of the letters that were open at the start, in bounded steps. */
export async function* listLetters(context: QueueContext, target: QueueGroup, cause?: Cause) {
  const source = await deadLetters(context, target, cause)
  const kafka = context.localClient.as(BROKER)
  const present = (record: ConsumedRecord) => ({ offset: Number(record.offset), cause: causeOf(record) })
  let request = withinSource({ order: 'oldest', limit: LETTERS_PER_STEP }, source)
  for (;;) {
    const { messages, cursor } = await scan(kafka, source.topic, request, { accepts: source.accepts, present })
    yield { letters: messages, isLast: cursor === null }
    if (cursor === null) return
    request = { ...request, cursor }
  }
}

function openMessages(topic: TopicImage, states: readonly DeliveryState[]): MessageSource {
  const delivery = ({ partition, offset }: ConsumedRecord) => deliveryOf(states[partition]!, Number(offset))
  const ranges = states.map(({ startOffset }, partition) => {
    return { partition, low: BigInt(startOffset), high: BigInt(startOffset), window: 1, head: null }
  })
  return {
    topic: topic.name,
    after: formatCursor({ order: 'oldest', topicId: topic.id, ranges }),
    accepts: (record) => record.partition < states.length && isOpen(delivery(record)),
    describe: (record) => {
      const { state, run } = delivery(record)
      return { state, delivery_count: run?.deliveryCount ?? 0 }
    },
  }
}

function causeOf(record: ConsumedRecord): Cause {
  const { cause } = originOf(record)
  return CAUSES.find((known) => known === cause) ?? 'unknown'
}

/** An inlet has accepted the record, so it has one valid delay header. */
function dueTimeOf({ headers, timestamp }: ConsumedRecord): number {
  const at = headerText(headers, DELIVER_AT_HEADER)
  return at === undefined ? Number(timestamp) + Number(headerText(headers, DELAY_HEADER) ?? 0) : Number(at)
}
