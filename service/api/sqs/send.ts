// SendMessage and SendMessageBatch.

import { hash } from 'node:crypto'
import { Type } from 'typebox'
import { isPriority, type Priority } from '../../../protocol/priorities.ts'
import { NUMBERS } from '../../../protocol/queue-settings.ts'
import type { Queue } from '../../queues/definition.ts'
import { shortText } from '../../queues/message-format.ts'
import type { Outgoing } from '../../queues/outgoing.ts'
import { send } from '../../queues/send.ts'
import { MAX_MESSAGE_SIZE, settingsOf } from '../../queues/settings.ts'
import { newMessageId } from '../../uuid.ts'
import { isFifo, queueOfUrl } from './addresses.ts'
import { applyEach, checkedEntries, onlyResult } from './batches.ts'
import { invalidParameter, invalidValue, quoted, required, SqsFailure, sqsErrors } from './errors.ts'
import { type Attribute, AttributeMap, digestOf, isSqsText, parseAttributes, sizeOf } from './message-attributes.ts'
import { recordOf, sequenceNumberOf } from './message-format.ts'
import { type Input, Integer, operation, optionals, type SqsCall, Text } from './operation.ts'

const MAX_DELAY_SECONDS = NUMBERS.delayMs.sqs.max / 1000
const PRIORITY_ATTRIBUTE = 'milena.priority'
const MAX_TRACE_SIZE = 4096
/** Some SDKs escape characters such as `<`, which then take six bytes each. */
export const MAX_REQUEST_SIZE = 6 * MAX_MESSAGE_SIZE + 64 * 1024

const entry = {
  MessageBody: Text,
  DelaySeconds: Integer,
  MessageAttributes: AttributeMap,
  MessageSystemAttributes: AttributeMap,
  MessageDeduplicationId: Text,
  MessageGroupId: Text,
}
type Entry = Input<typeof entry>

interface Prepared {
  readonly outgoing: Outgoing
  readonly digests: object
}

export const sendOperations = {
  SendMessage: operation({
    role: 'user',
    input: { QueueUrl: Text, ...entry },
    maxBodySize: MAX_REQUEST_SIZE,
    movesMessages: true,
    async handle(call, input) {
      const queue = await queueOfUrl(call, 'ProduceMessages', input.QueueUrl)
      return onlyResult(await store(call, queue, [prepare(call, queue, input, 'are invalid')]))
    },
  }),
  SendMessageBatch: operation({
    role: 'user',
    input: { QueueUrl: Text, Entries: Type.Array(optionals({ Id: Text, ...entry })) },
    maxBodySize: MAX_REQUEST_SIZE,
    movesMessages: true,
    async handle(call, input) {
      const queue = await queueOfUrl(call, 'ProduceMessages', input.QueueUrl)
      const entries = checkedEntries('SendMessageBatch', input.Entries)
      const size = entries.reduce((sum, one) => sum + announcedSize(one), 0)
      if (size > MAX_MESSAGE_SIZE) {
        const message = `Batch requests cannot be longer than ${MAX_MESSAGE_SIZE} bytes. You have sent ${size} bytes.`
        throw new SqsFailure('BatchRequestTooLong', message)
      }
      // As in AWS, these mistakes fail the whole batch, which would otherwise be stored with a gap in its order.
      for (const one of isFifo(queue) ? entries : []) {
        if (!one.MessageGroupId) throw invalidParameter('The request must contain the parameter MessageGroupId.')
        checkDeduplication(queue, one)
      }
      return applyEach(
        { call, name: 'SendMessageBatch', queueUrl: input.QueueUrl },
        entries,
        (one) => prepare(call, queue, one, 'cannot be validated'),
        (prepared) => store(call, queue, prepared),
      )
    },
  }),
}

/** The size of an entry whose attributes have not been checked yet. */
function announcedSize({ MessageBody = '', MessageAttributes = {} }: Entry): number {
  let size = Buffer.byteLength(MessageBody)
  for (const [name, { DataType = '', StringValue = '', BinaryValue = '' }] of Object.entries(MessageAttributes)) {
    size += Buffer.byteLength(name + DataType + StringValue) + Buffer.byteLength(BinaryValue, 'base64')
  }
  return size
}

/** `verdict` is in the error for a message that is too long, which AWS words differently in a batch. */
function prepare({ context, caller, request }: SqsCall, queue: Queue, given: Entry, verdict: string): Prepared {
  const { random, clock } = context.services.host
  const settings = settingsOf(queue)
  const body = required('MessageBody', given.MessageBody)
  const attributes = parseAttributes(given.MessageAttributes)
  const size = Buffer.byteLength(body) + sizeOf(attributes)
  if (size > settings.maxMessageSize) {
    const reason = `Message must be shorter than ${settings.maxMessageSize} bytes.`
    throw invalidParameter(`One or more parameters ${verdict}. Reason: ${reason}`)
  }
  if (!isSqsText(body)) {
    const allowed = '#x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF'
    throw new SqsFailure('InvalidMessageContents', `Invalid characters found. Valid unicode characters are ${allowed}`)
  }
  const systemAttributes = parseSystemAttributes(given)
  checkOptions(queue, given)
  const message = {
    id: newMessageId({ clock, random }),
    attributes,
    priority: priorityIn(attributes),
    sender: caller.user.id,
    sentAtMs: Math.floor(clock.now()),
    trace: given.MessageSystemAttributes?.['AWSTraceHeader']?.StringValue ?? traceOf(request),
  }
  const record = recordOf(message, body, given.MessageGroupId)
  const delaySeconds = isFifo(queue) ? undefined : given.DelaySeconds
  const isScopedByGroup = settings.attributes['DeduplicationScope'] === 'messageGroup'
  return {
    outgoing: {
      record,
      size,
      delayMs: delaySeconds === undefined ? undefined : delaySeconds * 1000,
      deduplicationId: given.MessageDeduplicationId,
      deduplicationScope: isScopedByGroup ? given.MessageGroupId : undefined,
    },
    digests: {
      MD5OfMessageBody: hash('md5', record.value!),
      MD5OfMessageAttributes: digestOf(attributes),
      MD5OfMessageSystemAttributes: digestOf(systemAttributes),
    },
  }
}

function priorityIn(attributes: readonly Attribute[]): Priority {
  const given = attributes.find(({ name }) => name === PRIORITY_ATTRIBUTE)
  const text = given === undefined ? 'normal' : shortText(given.value)
  if (isPriority(text)) return text
  throw invalidParameter(`The message attribute ${PRIORITY_ATTRIBUTE} must be high, normal or low.`)
}

function parseSystemAttributes({ MessageSystemAttributes: map = {} }: Entry): Attribute[] {
  const unknown = Object.keys(map).find((name) => name !== 'AWSTraceHeader')
  if (unknown !== undefined) throw invalidParameter(`Message system attribute name '${quoted(unknown)}' is invalid.`)
  const attributes = parseAttributes(map)
  if (attributes.every(({ type, value }) => type === 'String' && value.length <= MAX_TRACE_SIZE)) return attributes
  throw invalidParameter(`AWSTraceHeader must be a String of at most ${MAX_TRACE_SIZE} bytes.`)
}

/** Tracing libraries and proxies add this header by themselves, so one that is unfit does not fail the send. */
function traceOf({ headers }: SqsCall['request']): string | undefined {
  const trace = headers['x-amzn-trace-id'] ?? ''
  return trace.length <= MAX_TRACE_SIZE && /^[ -~]+$/.test(trace) ? trace : undefined
}

function checkOptions(queue: Queue, given: Entry): void {
  const { DelaySeconds: delay, MessageGroupId: group, MessageDeduplicationId: id } = given
  if (delay !== undefined && (delay < 0 || delay > MAX_DELAY_SECONDS)) {
    throw invalidValue('DelaySeconds', delay, `DelaySeconds must be >= 0 and <= ${MAX_DELAY_SECONDS}.`)
  }
  checkToken('MessageDeduplicationId', id)
  checkToken('MessageGroupId', group)
  if (isFifo(queue)) {
    // The grammar of this reason is AWS's.
    const reason = 'The request include parameter that is not valid for this queue type.'
    if (delay) throw invalidValue('DelaySeconds', delay, reason)
    required('MessageGroupId', group)
    checkDeduplication(queue, given)
  } else if (id !== undefined) {
    const reason = 'The request includes a parameter that is not valid for this queue type.'
    throw invalidValue('MessageDeduplicationId', id, reason)
  }
}

function checkDeduplication(queue: Queue, { MessageDeduplicationId: id }: Entry): void {
  if (id !== undefined || settingsOf(queue).deduplicatesByContent) return
  throw invalidParameter(
    'The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly',
  )
}

export function checkToken(name: string, token: string | undefined): void {
  if (token === undefined || /^[!-~]{1,128}$/.test(token)) return
  const reason = `${name} can only include alphanumeric and punctuation characters. 1 to 128 in length.`
  throw invalidValue(name, token, reason)
}

async function store({ context, caller }: SqsCall, queue: Queue, messages: readonly Prepared[]) {
  const compose = () => messages.map(({ outgoing }) => outgoing)
  const outcomes = await send(context, caller, queue.id, compose, MAX_MESSAGE_SIZE)
  // SDKs retry a request that fails, but not the entries of a batch.
  if (outcomes.every(({ failure }) => failure !== null)) throw outcomes[0]!.failure
  return outcomes.map((outcome, index) => {
    if (outcome.failure !== null) return sqsErrors(outcome.failure)!
    const SequenceNumber = isFifo(queue) ? sequenceNumberOf(outcome.offset) : undefined
    return { MessageId: outcome.id, ...messages[index]!.digests, SequenceNumber }
  })
}
