// Sends messages. A body and its attributes are stored as the JSON text that was sent.

import { type Static, Type } from 'typebox'
import type { JsonSource } from '../../../../client/records/json-source.ts'
import { crc32cOfText } from '../../../../protocol/records/crc32c.ts'
import { MAX_DELAY_MS } from '../../../../protocol/records/queue-headers.ts'
import { invalid } from '../../../errors.ts'
import { ApiFailure, commonErrors, DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse, RawJson } from '../../../http/json-response.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import type { Queue } from '../../../queues/definition.ts'
import { MAX_DEDUPLICATION_ID_LENGTH, MAX_KEY_LENGTH, toRecord } from '../../../queues/message-format.ts'
import type { Outgoing } from '../../../queues/outgoing.ts'
import { send } from '../../../queues/send.ts'
import { MAX_MESSAGE_SIZE, settingsOf } from '../../../queues/settings.ts'
import { newMessageId } from '../../../uuid.ts'
import { delayOrTime, givenDelay } from '../../given-delay.ts'
import { queueErrors } from './errors.ts'
import { Labels, MAX_MESSAGES, Priority, paths, QUEUE, QueueParams } from './schemas.ts'

/** The payload and the JSON around it. */
const MAX_REQUEST_SIZE = MAX_MESSAGE_SIZE + 64 * 1024

/** A fraction is cut off. */
const Delay = Type.Optional(
  Type.Number({ minimum: 0, exclusiveMaximum: MAX_DELAY_MS + 1, ...failsWith(DMS_ERROR.requestFormat) }),
)

const Message = Type.Object({
  body: Type.Unknown(),
  attributes: Type.Optional(Type.Object({})),
  tags: Type.Optional(Labels),
  key: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: MAX_KEY_LENGTH,
      description: 'A FIFO queue keeps the order of the messages with one key, and delivers other keys in parallel',
      ...failsWith(DMS_ERROR.requestFormat),
    }),
  ),
  priority: Type.Optional(Priority),
  delayTime: Delay,
  delay_time: Type.Optional(delayOrTime('number', failsWith(DMS_ERROR.requestFormat))),
  delay_ms: Delay,
  deduplication_id: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: MAX_DEDUPLICATION_ID_LENGTH,
      description: "Within the queue's window, a second message with this id is not stored",
      ...failsWith(DMS_ERROR.requestFormat),
    }),
  ),
})

const SendRequest = Type.Object({
  messages: Type.Array(Message, { minItems: 1, maxItems: MAX_MESSAGES, ...failsWith(DMS_ERROR.requestFormat) }),
  returnId: Type.Optional(Type.Boolean()),
  return_id: Type.Optional(Type.Boolean()),
  request_id: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: MAX_DEDUPLICATION_ID_LENGTH,
      description: "Within the queue's de-duplication window, a repeat of this request stores no message again",
    }),
  ),
  request_age: Type.Optional(
    Type.Integer({
      minimum: 0,
      description: 'Milliseconds since the first attempt. A repeat after the de-duplication window gets a 409',
    }),
  ),
  request_time: Type.Optional(
    Type.Integer({
      minimum: 0,
      description:
        'When the first attempt was made, in epoch milliseconds. Unlike the age, it covers the time on the way',
    }),
  ),
})

const SendResult = Type.Object({
  state: Type.Integer({ description: '0: stored; 1: failed' }),
  id: Type.Optional(Type.String()),
  duplicate: Type.Optional(Type.Boolean({ description: 'A message with this de-duplication id was stored before' })),
  error: Type.Optional(Type.String()),
  error_code: Type.Optional(Type.Integer()),
})
export type SendResult = Static<typeof SendResult>

export const sendRoute = (context: QueueContext): Route =>
  route({
    method: 'POST',
    paths: paths(`${QUEUE}/messages`),
    summary: 'Sends messages',
    access: 'user',
    params: QueueParams,
    body: SendRequest,
    maxBodySize: MAX_REQUEST_SIZE,
    movesMessages: true,
    responses: { 201: Type.Object({ messages: Type.Array(SendResult) }) },
    audit: null,
    handle: async ({ caller, params, body, source }) => {
      const needsIds = body.returnId === true || body.return_id === true
      // With a request id, the partition's leader chooses the ids.
      const ids = body.messages.map(() => (body.request_id ? null : newMessageId(context.services.host)))
      const outcomes = await send(context, caller, params.queue_id, (queue) => {
        const nowMs = context.services.host.clock.now()
        const ageMs = Math.max(body.request_age ?? 0, nowMs - (body.request_time ?? nowMs))
        checkRequestAge(queue, ageMs, nowMs)
        const sources = source.member('messages')!.items()
        // The checksum keeps a message from being dropped as the repeat of another, if a request id is used again.
        const requestAt = (place: number) =>
          body.request_id
            ? { id: body.request_id, place, checksum: crc32cOfText(sources[place]!.text), ageMs }
            : undefined
        return body.messages.map((message, at) => toOutgoing(message, sources[at]!, ids[at]!, requestAt(at)))
      })
      if (outcomes.every(({ failure }) => failure !== null)) throw outcomes[0]!.failure
      const results = outcomes.map((outcome) => {
        if (outcome.failure === null) {
          return { state: 0, id: needsIds ? outcome.id : undefined, duplicate: outcome.isDuplicate || undefined }
        }
        const failure = queueErrors(outcome.failure) ?? commonErrors(outcome.failure)
        return { state: 1, error: failure?.message, error_code: failure?.code }
      })
      return jsonResponse(201, new RawJson(JSON.stringify({ messages: results })))
    },
  })

/** After the window, the leader would not recognize the repeat, and would store its messages again. */
function checkRequestAge(queue: Queue, ageMs: number, nowMs: number): void {
  const isForgotten = ageMs > 0 && nowMs - ageMs <= (queue.idsExpiredUntilMs ?? 0)
  if (ageMs < settingsOf(queue).deduplicationWindowMs && !isForgotten) return
  const message = "The messages may be stored already, and the queue's deduplication_window is too short to tell."
  throw new ApiFailure(409, DMS_ERROR.invalidField, message)
}

function toOutgoing(
  message: Static<typeof Message>,
  source: JsonSource,
  id: string | null,
  request: Outgoing['request'],
): Outgoing {
  const attributes = message.attributes === undefined ? undefined : source.member('attributes')
  const names = attributes === undefined ? [] : Array.from(attributes.eachMember(), ([name]) => name)
  if (names.length > 1 && new Set(names).size < names.length) {
    throw invalid('The attributes of a message must have different names.')
  }
  const { delayMs, dueAtMs } = givenDelay(message.delayTime ?? message.delay_time, message.delay_ms)
  return {
    record: toRecord({
      body: source.member('body')!.text,
      attributes: attributes?.text ?? null,
      labels: message.tags ?? [],
      id,
      key: message.key,
      priority: message.priority,
    }),
    delayMs,
    dueAtMs,
    deduplicationId: message.deduplication_id,
    request,
  }
}
