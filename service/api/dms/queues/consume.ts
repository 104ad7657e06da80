// Receives and acknowledges a group's messages and its dead letters, and sends dead letters back.

import { type Static, Type } from 'typebox'
import { DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { labelRuleOf } from '../../../queues/definition.ts'
import { acknowledge, type Poll, type Received, receive, receiveDeadLetters } from '../../../queues/delivery.ts'
import { CAUSES } from '../../../queues/inspect/sources.ts'
import { originOf } from '../../../queues/message-format.ts'
import { type Choice, discard, resend } from '../../../queues/resend.ts'
import { QUEUE_ERROR } from './errors.ts'
import { toStoredMessage } from './present.ts'
import {
  auditedGroup,
  GROUP,
  GroupParams,
  groupIds,
  LabelMatch,
  Labels,
  Offset,
  Origin,
  ownPaths,
  paths,
  StoredMessage,
} from './schemas.ts'

const DEFAULTS = { max_msgs: 10, time_wait: 3, ack_wait: 30 }
/** The handles of ten responses. */
const MAX_ACKNOWLEDGEMENTS = 100
/** The handle of a subscriber with a long name has about 700 bytes. */
const MAX_ACK_REQUEST_SIZE = MAX_ACKNOWLEDGEMENTS * 1024
const MAX_CHOSEN_LETTERS = 1000
const MAX_RATE = 100_000

const bounded = (minimum: number, maximum: number, code: number) =>
  Type.Optional(Type.Integer({ minimum, maximum, ...failsWith(code) }))

const PollQuery = Type.Object({
  max_msgs: bounded(1, 10, QUEUE_ERROR.maxMessages),
  time_wait: bounded(1, 60, QUEUE_ERROR.timeWait),
  ack_wait: bounded(15, 300, QUEUE_ERROR.ackWait),
})

const ReceiveQuery = Type.Object({
  ...PollQuery.properties,
  tag: Type.Optional(Labels),
  tag_type: Type.Optional(LabelMatch),
  client_id: Type.Optional(Type.String({ description: 'Names the subscriber of a broadcast group' })),
})

const Consumed = Type.Object({ ...StoredMessage.properties, handler: Type.String(), delivery_count: Type.Integer() })
const DeadLetter = Type.Object({ ...Consumed.properties, origin: Origin })

const AckRequest = Type.Object({
  message: Type.Array(
    Type.Object({ handler: Type.String(), status: oneOf(['success', 'fail'], QUEUE_ERROR.ackStatus) }),
    {
      minItems: 1,
      maxItems: MAX_ACKNOWLEDGEMENTS,
      ...failsWith(DMS_ERROR.requestFormat),
    },
  ),
})

const LetterChoice = Type.Object({
  before_offset: Type.Optional(Type.Integer({ minimum: 0, description: 'Leaves out the letters from this offset on' })),
  cause: Type.Optional(oneOf(CAUSES)),
  messages: Type.Optional(
    Type.Array(
      Type.Object({ partition: Type.Optional(Type.Integer({ minimum: 0, maximum: 0 })), message_offset: Offset }),
      {
        maxItems: MAX_CHOSEN_LETTERS,
      },
    ),
  ),
})

const DiscardRequest = Type.Object({
  ...LetterChoice.properties,
  all: Type.Optional(Type.Boolean({ description: 'Instead of messages or cause' })),
})

const ResendRequest = Type.Object({
  ...LetterChoice.properties,
  rate: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_RATE, description: 'Messages per second' })),
})

export const consumeRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'GET',
    paths: paths(`${GROUP}/messages`),
    summary: 'Receives messages, and waits for them if there are none',
    access: 'user',
    params: GroupParams,
    query: ReceiveQuery,
    pool: 'polls',
    responses: { 200: Type.Array(Consumed) },
    audit: null,
    handle: async ({ caller, params, query, request }) => {
      const selection = { labelRule: labelRuleOf(query.tag ?? [], query.tag_type ?? 'or'), subscriber: query.client_id }
      const messages = await receive(context, caller, groupIds(params), pollOf(query, request.signal), selection)
      return jsonResponse(200, messages.map(consumed))
    },
  }),
  ackRoute(context, 'ack', 'AckMessages'),
  route({
    method: 'GET',
    paths: paths(`${GROUP}/deadletters`),
    summary: "Receives a group's dead letters",
    access: 'user',
    params: GroupParams,
    query: PollQuery,
    pool: 'polls',
    responses: { 200: Type.Array(DeadLetter) },
    audit: null,
    handle: async ({ caller, params, query, request }) => {
      const received = await receiveDeadLetters(context, caller, groupIds(params), pollOf(query, request.signal))
      const letters = received.map((letter) => ({ ...consumed(letter), origin: originOf(letter.record) }))
      return jsonResponse(200, letters)
    },
  }),
  ackRoute(context, 'deadletters/ack', 'AckDeadLetters'),
  route({
    method: 'POST',
    paths: paths(`${GROUP}/deadletters/resend`),
    summary: 'Sends dead letters back to their group, all or chosen ones',
    access: 'user',
    params: GroupParams,
    body: ResendRequest,
    pool: 'dead_letter_changes',
    responses: {
      200: Type.Object({
        resent: Type.Integer(),
        complete: Type.Boolean(),
        too_large: Type.Optional(Type.Array(Type.Integer())),
      }),
    },
    audit: { name: 'resendDeadLetters', resources: auditedGroup },
    handle: async ({ caller, params, body, request: { signal } }) => {
      const options = { rate: body.rate ?? MAX_RATE, signal }
      const { tooLarge, ...outcome } = await resend(context, caller, groupIds(params), choiceOf(body), options)
      return jsonResponse(200, { ...outcome, ...(tooLarge.length > 0 && { too_large: tooLarge }) })
    },
  }),
  route({
    method: 'POST',
    paths: ownPaths(`${GROUP}/deadletters/discard`),
    summary: 'Acknowledges dead letters without receiving them, all or chosen ones',
    access: 'user',
    params: GroupParams,
    body: DiscardRequest,
    pool: 'dead_letter_changes',
    responses: { 200: Type.Object({ discarded: Type.Integer(), complete: Type.Boolean() }) },
    audit: { name: 'discardDeadLetters', resources: auditedGroup },
    handle: async ({ caller, params, body, request: { signal } }) => {
      const choice = { ...choiceOf(body), isAll: body.all === true }
      return jsonResponse(200, await discard(context, caller, groupIds(params), choice, signal))
    },
  }),
]

function ackRoute(context: QueueContext, path: string, action: 'AckMessages' | 'AckDeadLetters'): Route {
  return route({
    method: 'POST',
    paths: paths(`${GROUP}/${path}`),
    summary: `Acknowledges ${action === 'AckMessages' ? 'messages' : 'dead letters'}, up to the first that failed`,
    access: 'user',
    params: GroupParams,
    body: AckRequest,
    maxBodySize: MAX_ACK_REQUEST_SIZE,
    responses: { 200: Type.Object({ success: Type.Integer(), fail: Type.Integer() }) },
    audit: null,
    handle: async ({ caller, params, body }) => {
      const entries = body.message.map(({ handler, status }) => ({ handle: handler, isSuccess: status === 'success' }))
      const success = await acknowledge(context, caller, groupIds(params), action, entries)
      return jsonResponse(200, { success, fail: body.message.length - success })
    },
  })
}

function pollOf(query: Static<typeof PollQuery>, signal: AbortSignal): Poll {
  return {
    maxRecords: query.max_msgs ?? DEFAULTS.max_msgs,
    waitMs: (query.time_wait ?? DEFAULTS.time_wait) * 1000,
    lockDurationMs: (query.ack_wait ?? DEFAULTS.ack_wait) * 1000,
    signal,
  }
}

function consumed({ record, handle }: Received) {
  return { ...toStoredMessage(record), handler: handle, delivery_count: record.deliveryCount }
}

function choiceOf({ messages, cause, before_offset: endOffset }: Static<typeof LetterChoice>): Choice {
  return { offsets: messages?.map((chosen) => chosen.message_offset), cause, endOffset }
}
