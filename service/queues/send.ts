// Appends the messages of one request to one partition of a queue: delayed ones to its inlet, the others to its topic.

import { inletName } from '../../broker/metadata/derived-topics.ts'
import type { TopicImage } from '../../broker/metadata/image.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { DELAY_HEADER } from '../../protocol/records/queue-headers.ts'
import type { ProjectCaller } from '../caller.ts'
import { CommonError } from '../errors.ts'
import { type QueueContext, topicImage } from './context.ts'
import { isKafkaMode, topicOf } from './definition.ts'
import { MAX_PAYLOAD_SIZE } from './delivery.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { type MessageRecord, payloadSize, textHeader } from './message-format.ts'

/** Sends go to one partition for this long, so that concurrent ones share a batch and an fsync. */
const STICKY_MS = 7

export interface Outgoing {
  readonly record: MessageRecord
  readonly delayMs: number
}

/**
 * Resolves to null for each message that is stored. Those with a delay succeed or fail together, as do the others.
 * `compose` runs once the caller is authorized. All messages are checked before any is stored.
 */
export async function send(
  context: QueueContext,
  caller: ProjectCaller,
  queueId: string,
  compose: () => readonly Outgoing[],
) {
  const queue = await context.access.queue(caller, 'ProduceMessages', queueId)
  const messages = compose()
  const size = messages.reduce((sum, { record }) => sum + payloadSize(record), 0)
  if (size > MAX_PAYLOAD_SIZE) {
    throw new CommonError('too-large', `The messages have ${size} bytes; the limit is ${MAX_PAYLOAD_SIZE}.`)
  }
  if (isKafkaMode(queue.mode) && messages.some(({ delayMs }) => delayMs > 0)) throw new QueueError('delay-not-allowed')
  await context.access.whenReady(queue)
  caller.confirm()
  const topic = topicImage(context, topicOf(queue))
  const index = choosePartition(context, topic)
  const immediate = messages.filter(({ delayMs }) => delayMs === 0).map(({ record }) => record)
  const delayed = messages
    .filter(({ delayMs }) => delayMs > 0)
    .map(({ record, delayMs }) => ({ ...record, headers: [...record.headers, textHeader(DELAY_HEADER, `${delayMs}`)] }))
  const [immediateFailure, delayedFailure] = await Promise.all([
    append(context, topic.name, index, immediate),
    append(context, inletName(topic.name), index, delayed),
  ])
  return messages.map(({ delayMs }) => (delayMs === 0 ? immediateFailure : delayedFailure))
}

export async function append(
  { services }: QueueContext,
  topic: string,
  index: number,
  records: readonly MessageRecord[],
): Promise<QueueError | CommonError | null> {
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
