// ReceiveMessage.

import { hash } from 'node:crypto'
import { NUMBERS } from '../../../protocol/queue-settings.ts'
import { encodedJson, RawJson } from '../../http/json-response.ts'
import { jsonString } from '../../http/record-text.ts'
import { acknowledgeEach } from '../../queues/acknowledge.ts'
import { whenForwarded } from '../../queues/counters.ts'
import { labelRuleOf, type Queue } from '../../queues/definition.ts'
import { type Received, receive } from '../../queues/delivery.ts'
import { DEDUPLICATION_ID_HEADER, headerText, keyOf, originOf } from '../../queues/message-format.ts'
import { MAX_LOCK_DURATION_MS, MAX_MESSAGE_SIZE, settingsOf } from '../../queues/settings.ts'
import { sourceOf } from '../../queues/transfer/source.ts'
import { arnOf, groupOf, isFifo, queueOfUrl } from './addresses.ts'
import { MAX_BATCH_LENGTH } from './batches.ts'
import { checkRange, invalidValue } from './errors.ts'
import { type Attribute, digestOf, isBinary } from './message-attributes.ts'
import { messageOf, sendingOf, sequenceNumberOf } from './message-format.ts'
import { type Input, Integer, type Operation, operation, type SqsCall, Text, Texts } from './operation.ts'
import { ReceiveAttempts } from './receive-attempts.ts'
import { checkToken } from './send.ts'

const MAX_WAIT_SECONDS = NUMBERS.waitMs.sqs.max / 1000
/** Of the names and patterns that choose attributes. Each is compared with each attribute. */
const MAX_ASKED_NAMES = 100
/** AWS too may return fewer messages than were asked for. */
const MAX_RESPONSE_SIZE = 2 * MAX_MESSAGE_SIZE
const EVERY_MESSAGE = labelRuleOf([], 'or')

const input = {
  QueueUrl: Text,
  AttributeNames: Texts,
  MessageSystemAttributeNames: Texts,
  MessageAttributeNames: Texts,
  MaxNumberOfMessages: Integer,
  VisibilityTimeout: Integer,
  WaitTimeSeconds: Integer,
  ReceiveRequestAttemptId: Text,
}
type Asked = Input<typeof input>

export function receiveOperation(): Operation {
  const attempts = new ReceiveAttempts()
  return operation({
    role: 'user',
    input,
    pool: 'polls',
    movesMessages: true,
    handle: (call, asked) => receiveMessages(call, asked, attempts),
  })
}

async function receiveMessages(call: SqsCall, asked: Asked, attempts: ReceiveAttempts) {
  const { context, caller, request } = call
  const queue = await queueOfUrl(call, 'ConsumeMessages', asked.QueueUrl)
  const poll = {
    ...pollOf(queue, asked),
    maxPayloadSize: MAX_RESPONSE_SIZE,
    signal: request.waitSignal,
    keepsExpiredLastAttempt: true,
  }
  const group = groupOf(queue)
  const ids = { queueId: queue.id, groupId: group.id }
  const { clock } = context.services.host
  const attemptId = isFifo(queue) ? asked.ReceiveRequestAttemptId : undefined
  const attemptKey = attemptId === undefined ? null : `${caller.user.id} ${group.id} ${attemptId}`
  const earlier = attemptKey === null ? undefined : attempts.get(attemptKey, clock.monotonic())
  if (earlier !== undefined) {
    const { lockDurationMs } = poll
    const renewals = earlier.handles.map((handle) => ({ handle, status: 'renew' as const, lockDurationMs }))
    const outcomes = await acknowledgeEach(context, caller, ids, renewals)
    if (outcomes.every((outcome) => outcome === 'done')) return { Messages: earlier.messages }
  }
  const received = await receive(context, caller, ids, poll, { labelRule: group.labelRule ?? EVERY_MESSAGE })
  if (received.length === 0) {
    // In AWS the receive itself moves a dead letter, so applications look for it right afterwards.
    if (poll.waitMs === 0) await whenForwarded(context, { queue, group })
    return {}
  }
  // AWS lists the messages of a group together.
  const listed = isFifo(queue) ? [...Map.groupBy(received, ({ record }) => keyOf(record)).values()].flat() : received
  const messages = encoded(listed.map((one) => present(call, queue, asked, one)))
  if (attemptKey !== null) {
    const handles = received.map(({ handle }) => handle)
    attempts.set(caller.user.id, attemptKey, { handles, messages }, clock.monotonic())
  }
  return { Messages: messages }
}

function pollOf(queue: Queue, asked: Asked) {
  const { MaxNumberOfMessages: maxRecords = 1, WaitTimeSeconds: wait, VisibilityTimeout: timeout } = asked
  checkBetween('MaxNumberOfMessages', maxRecords, 1, MAX_BATCH_LENGTH)
  checkRange('WaitTimeSeconds', wait, 0, MAX_WAIT_SECONDS)
  checkBetween('VisibilityTimeout', timeout, 0, MAX_LOCK_DURATION_MS / 1000)
  checkToken('ReceiveRequestAttemptId', asked.ReceiveRequestAttemptId)
  checkRange('MessageAttributeNames.length', asked.MessageAttributeNames?.length, 0, MAX_ASKED_NAMES)
  const { waitMs, lockDurationMs } = settingsOf(queue)
  return {
    maxRecords,
    waitMs: wait === undefined ? Math.min(waitMs, MAX_WAIT_SECONDS * 1000) : wait * 1000,
    lockDurationMs: timeout === undefined ? lockDurationMs : timeout * 1000,
  }
}

/** As `checkRange`, in the words that AWS has for some parameters of a receive. */
function checkBetween(name: string, value: number | undefined, minimum: number, maximum: number): void {
  if (value === undefined || (value >= minimum && value <= maximum)) return
  throw invalidValue(name, value, `Must be between ${minimum} and ${maximum}, if provided.`)
}

function present(call: SqsCall, queue: Queue, asked: Asked, { record, id, handle }: Received) {
  const message = messageOf(queue.id, record, id)
  const attributes = chosenAttributes(asked, message)
  return {
    MessageId: message.id,
    ReceiptHandle: handle,
    MD5OfBody: hash('md5', message.body),
    Body: jsonString(message.body, 'utf8'),
    Attributes: chosenSystemAttributes(call, queue, asked, record),
    MD5OfMessageAttributes: digestOf(attributes),
    MessageAttributes: attributes.length === 0 ? undefined : Object.fromEntries(attributes.map(presentAttribute)),
  }
}

/** JSON.stringify is several times as fast as the writer of responses, which only a long value needs. */
function encoded(messages: readonly ReturnType<typeof present>[]): RawJson {
  const hasLongValue = (part: object) => Object.values(part).some((value) => value instanceof RawJson)
  const isLong = ({ Body, MessageAttributes }: (typeof messages)[number]) =>
    Body instanceof RawJson || (MessageAttributes !== undefined && Object.values(MessageAttributes).some(hasLongValue))
  if (messages.some(isLong)) return encodedJson(messages)
  return new RawJson(Buffer.from(JSON.stringify(messages)))
}

function chosenAttributes(
  { MessageAttributeNames = [] }: Asked,
  { attributes, notices }: ReturnType<typeof messageOf>,
) {
  const chosen = attributes.filter(({ name }) => MessageAttributeNames.some((pattern) => matches(pattern, name)))
  // A notice replaces an attribute of the same name.
  return notices.length === 0 ? chosen : [...new Map([...chosen, ...notices].map((one) => [one.name, one])).values()]
}

function chosenSystemAttributes(call: SqsCall, queue: Queue, asked: Asked, record: Received['record']) {
  const { AttributeNames = [], MessageSystemAttributeNames = [] } = asked
  const names = AttributeNames.concat(MessageSystemAttributeNames)
  if (names.length === 0) return undefined
  const chosen = Object.entries(systemAttributes(call, queue, record)).filter(
    ([name, value]) => value !== undefined && (names.includes('All') || names.includes(name)),
  )
  return chosen.length === 0 ? undefined : Object.fromEntries(chosen)
}

/** `order.*` stands for the names that begin with `order`. */
function matches(pattern: string, name: string): boolean {
  if (pattern === 'All' || pattern === '*' || pattern === name) return true
  return pattern.endsWith('.*') && name.startsWith(pattern.slice(0, -2))
}

function presentAttribute({ name, type, value }: Attribute): [string, object] {
  const shown = isBinary(type)
    ? { BinaryValue: jsonString(value, 'base64') }
    : { StringValue: jsonString(value, 'utf8') }
  return [name, { ...shown, DataType: type }]
}

function systemAttributes(call: SqsCall, queue: Queue, record: Received['record']) {
  const { sender, sentAtMs, trace } = sendingOf(record)
  const { store, access, services } = call.context
  const source = store.get(sourceOf(record)?.queueId ?? '')
  const isSourceShown = source !== undefined && access.allows(call.caller, 'GetQueue', source)
  // AWS goes on counting in the dead-letter queue. Any Kafka producer can write the header with the earlier count.
  const earlierCount = source === undefined ? 0 : originOf(record).delivery_count
  const receiveCount = record.deliveryCount + (Number.isSafeInteger(earlierCount) ? Math.max(0, earlierCount) : 0)
  return {
    SenderId: sender,
    SentTimestamp: String(sentAtMs),
    ApproximateReceiveCount: String(receiveCount),
    ApproximateFirstReceiveTimestamp: String(Math.floor(record.firstDeliveredAtMs || services.host.clock.now())),
    MessageGroupId: keyOf(record),
    MessageDeduplicationId: headerText(record.headers, DEDUPLICATION_ID_HEADER),
    SequenceNumber: isFifo(queue) ? sequenceNumberOf(record.offset) : undefined,
    AWSTraceHeader: trace,
    DeadLetterQueueSourceArn: isSourceShown ? arnOf(call, source) : undefined,
  }
}
