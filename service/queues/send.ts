// Appends the messages of one request to a queue: delayed ones to its inlet, the others to its topic.

import { hash } from 'node:crypto'
import type { SendResult } from '../../broker/api/service-port.ts'
import { inletName } from '../../broker/metadata/derived-topics.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { isKafkaMode } from '../../protocol/queue-settings.ts'
import { ID_HEADER } from '../../protocol/records/queue-headers.ts'
import type { ProjectCaller } from '../caller.ts'
import { CommonError } from '../errors.ts'
import type { QueueContext, QueueNode } from './context.ts'
import { type Queue, topicOf } from './definition.ts'
import { checkDelay, delayHeaderOf } from './delay.ts'
import { MAX_PAYLOAD_SIZE } from './delivery.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { headerText, type MessageRecord, payloadSize } from './message-format.ts'
import { isUnique, type Outgoing, type Prepared, type SendOutcome } from './outgoing.ts'
import { Placement, priorityOf, requirePriorities } from './priorities.ts'
import { recordSecret } from './secret.ts'
import { sendInOrder } from './send-in-order.ts'
import { sendUnique } from './send-unique.ts'
import { type QueueSettings, settingsOf } from './settings.ts'

/**
 * Resolves to an outcome for each message. `compose` runs once the caller is authorized, and all messages are checked
 * before any is stored. `maxSize` replaces the queue's limit for all messages together.
 */
export async function send(
  context: QueueContext,
  caller: ProjectCaller,
  queueId: string,
  compose: (queue: Queue) => readonly Outgoing[],
  maxSize?: number,
): Promise<SendOutcome[]> {
  const queue = await context.access.queue(caller, 'ProduceMessages', queueId)
  const settings = settingsOf(queue)
  const composed = compose(queue)
  checkSizes(composed, settings.maxMessageSize, maxSize ?? Math.max(MAX_PAYLOAD_SIZE, settings.maxMessageSize))
  for (const message of composed) checkDelay(context.services, message)
  const messages = composed.map((message) => prepare(message, settings))
  if (isKafkaMode(queue.mode) && messages.some(({ delayMs }) => delayMs > 0)) throw new QueueError('delay-not-allowed')
  await context.access.whenReady(queue)
  if (messages.some(({ priority }) => priority !== 'normal')) await requirePriorities(context, queue)
  const secret = messages.some(isUnique) ? await recordSecret(context) : ''
  const store = (placed: readonly Prepared[]) => storeAll(context, caller, queue, secret, placed)
  return queue.mode === 'FIFO'
    ? sendInOrder(context, topicOf(queue), settings.delayMs, messages, store)
    : store(messages)
}

function storeAll(
  context: QueueContext,
  caller: ProjectCaller,
  queue: Queue,
  secret: string,
  messages: readonly Prepared[],
) {
  caller.confirm()
  const placement = new Placement(context, queue)
  return sendInParts(
    messages,
    // The leader of a normal partition finds the duplicates of all priorities.
    (message) => placement.partitionOf(isUnique(message) ? 'normal' : message.priority, partitionKeyOf(queue, message)),
    (index, part) => {
      const sent = part.some(isUnique)
        ? sendUnique(context, { queue, placement, secret, caller }, index, part)
        : sendPlain(context, placement.topic.name, index, part)
      if (!queue.groups.some(({ hasResults }) => hasResults)) return sent
      const indexOf = ({ priority }: Prepared) => (priority === 'normal' ? index : placement.beside(index, priority))
      return sent.then((outcomes) => {
        context.recentSends.note(placement.topic.id, part, outcomes, indexOf)
        return outcomes
      })
    },
  )
}

/** Sends to all destinations at once. The outcomes are in the order of `messages`. */
function sendInParts<Destination>(
  messages: readonly Prepared[],
  destinationOf: (message: Prepared) => Destination,
  sendPart: (destination: Destination, part: readonly Prepared[]) => Promise<SendOutcome[]>,
): Promise<SendOutcome[]> {
  const destinations = messages.map(destinationOf)
  const [first] = destinations
  if (first !== undefined && destinations.every((one) => one === first)) return sendPart(first, messages)
  const outcomes: SendOutcome[] = []
  const positions = Map.groupBy(messages.keys(), (at) => destinations[at]!)
  const sends = Array.from(positions, async ([destination, ats]) => {
    const part = ats.map((at) => messages[at]!)
    for (const [position, outcome] of (await sendPart(destination, part)).entries()) outcomes[ats[position]!] = outcome
  })
  return Promise.all(sends).then(() => outcomes)
}

function checkSizes(messages: readonly Outgoing[], maxMessageSize: number, maxSize: number): void {
  const sizes = messages.map(({ record, size }) => size ?? payloadSize(record))
  const sum = sizes.reduce((a, b) => a + b, 0)
  if (sum > maxSize) throw new CommonError('too-large', `The messages have ${sum} bytes; the limit is ${maxSize}.`)
  const largest = Math.max(...sizes)
  if (largest > maxMessageSize) {
    throw new CommonError('too-large', `A message has ${largest} bytes; the queue's limit is ${maxMessageSize}.`)
  }
}

export function prepare(message: Outgoing, settings: QueueSettings): Prepared {
  const { record, dueAtMs, delayMs = settings.delayMs } = message
  const contentId = () => (settings.deduplicatesByContent ? hash('sha256', record.value ?? '') : undefined)
  const header = delayHeaderOf({ delayMs, dueAtMs })
  return {
    record: header === null ? record : { ...record, headers: [...record.headers, header] },
    delayMs: dueAtMs === undefined ? delayMs : 1,
    dueAtMs,
    delayKind: (dueAtMs ?? message.delayMs) === undefined ? 'default' : header === null ? 'none' : 'own',
    priority: priorityOf(record),
    deduplicationId: message.deduplicationId ?? contentId(),
    deduplicationScope: message.deduplicationScope,
    request: message.request,
  }
}

/** A partition's leader finds duplicates, so the id comes first, except where Kafka consumers rely on order per key. */
function partitionKeyOf({ mode }: Queue, { record, deduplicationId, request }: Prepared): Uint8Array | null {
  const id = deduplicationId === undefined ? null : Buffer.from(deduplicationId)
  const chooser = isKafkaMode(mode) ? (record.key ?? id) : (id ?? record.key)
  return chooser ?? (request === undefined ? null : Buffer.from(request.id))
}

/** The messages with a delay succeed or fail together, as do the others. */
function sendPlain({ services }: QueueContext, topic: string, index: number, messages: readonly Prepared[]) {
  const topicFor = ({ delayMs }: Prepared) => (delayMs > 0 ? inletName(topic) : topic)
  return sendInParts(messages, topicFor, async (name, part) => {
    const records = part.map(({ record }) => record)
    const result = await services.producer.send(name, index, records)
    const failure = failureOf(result)
    return records.map(({ headers }, at) => {
      if (failure !== null) return { failure }
      const id = headerText(headers, ID_HEADER) ?? null
      return { failure, id, offset: result.baseOffset + at, isDuplicate: false }
    })
  })
}

/** For copies of messages, which are never taken for duplicates. */
export async function append(
  { services }: QueueNode,
  topic: string,
  index: number,
  records: readonly MessageRecord[],
): Promise<QueueError | CommonError | null> {
  if (records.length === 0) return null
  return failureOf(await services.producer.send(topic, index, records))
}

function failureOf({ errorCode, errorMessage, mayBeAppended }: SendResult): QueueError | CommonError | null {
  if (errorCode === ErrorCode.NONE) return null
  const what = mayBeAppended ? 'The messages may not be stored' : 'The messages cannot be stored'
  return kafkaFailure(what, errorCode, errorMessage)
}
