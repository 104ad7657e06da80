// Appends the messages of one request to one partition of a queue: delayed ones to its inlet, the others to its topic.

import { inletName } from '../../broker/metadata/derived-topics.ts'
import type { TopicImage } from '../../broker/metadata/image.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { DELAY_HEADER } from '../../protocol/records/queue-headers.ts'
import type { ApiFailure } from '../http/failure.ts'
import { type QueueContext, topicImage } from './context.ts'
import { type Queue, topicOf } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { type MessageRecord, textHeader } from './message-format.ts'

/** Sends go to one partition for this long, so that concurrent ones share a batch and an fsync. */
const STICKY_MS = 7

export interface Outgoing {
  readonly record: MessageRecord
  readonly delayMs: number
}

/** Resolves to null for each message that is stored. Those with a delay succeed or fail together, as do the others. */
export async function send(context: QueueContext, queue: Queue, messages: readonly Outgoing[]) {
  const topic = topicImage(context, topicOf(queue))
  const index = choosePartition(context, topic)
  const prompt = messages.filter(({ delayMs }) => delayMs === 0).map(({ record }) => record)
  const delayed = messages
    .filter(({ delayMs }) => delayMs > 0)
    .map(({ record, delayMs }) => ({ ...record, headers: [...record.headers, textHeader(DELAY_HEADER, `${delayMs}`)] }))
  const [promptFailure, delayedFailure] = await Promise.all([
    append(context, topic.name, index, prompt),
    append(context, inletName(topic.name), index, delayed),
  ])
  return messages.map(({ delayMs }) => (delayMs === 0 ? promptFailure : delayedFailure))
}

export async function append(
  { services }: QueueContext,
  topic: string,
  index: number,
  records: readonly MessageRecord[],
): Promise<ApiFailure | null> {
  if (records.length === 0) return null
  const { errorCode, errorMessage, mayBeAppended } = await services.producer.send(topic, index, records)
  if (errorCode === ErrorCode.NONE) return null
  const what = mayBeAppended ? 'The messages may not be stored' : 'The messages cannot be stored'
  return kafkaFailure(what, errorCode, errorMessage)
}

/** The partition whose turn it is, or the next one that has a leader. */
export function choosePartition({ services }: QueueContext, { partitions }: TopicImage): number {
  const first = (Math.floor(services.host.clock.monotonic() / STICKY_MS) + services.nodeId) % partitions.length
  for (let step = 0; step < partitions.length; step++) {
    const index = (first + step) % partitions.length
    if (partitions[index]!.leader >= 0) return index
  }
  return first
}
