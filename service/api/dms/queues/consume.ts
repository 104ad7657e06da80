// Receives and acknowledges a group's messages and its dead letters, and sends dead letters back.

import { type Static, Type } from 'typebox'
import type { LeasedRecord, Subscription } from '../../../../broker/delivery/sessionless/calls.ts'
import { MAX_SUBSCRIBER_NAME_LENGTH, subscriberId } from '../../../../protocol/subscribers.ts'
import type { Caller } from '../../../caller.ts'
import { DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { type Group, labelRuleOf } from '../../../queues/definition.ts'
import { acknowledge, deadLettersOf, messagesOf, receive } from '../../../queues/delivery.ts'
import { badRequest, QUEUE_ERROR } from '../../../queues/errors.ts'
import { encodeHandle, HANDLE_KEY } from '../../../queues/handles.ts'
import { CAUSES } from '../../../queues/inspect/sources.ts'
import { useLabelRule } from '../../../queues/labels.ts'
import { originOf, toStoredMessage } from '../../../queues/message-format.ts'
import { type Choice, discard, resend } from '../../../queues/resend.ts'
import {
  auditedGroup,
  GROUP,
  GroupParams,
  LabelMatch,
  Labels,
  Offset,
  Origin,
  oneOf,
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
    handle: async ({ caller, params, query, request, confirm }) => {
      const authorize = async () => context.access.group(confirm(), 'ConsumeMessages', params)
      const found = await authorize()
      const groupId = receiverId(found.group, query.client_id)
      await useLabelRule(context, found, labelRuleOf(query.tag ?? [], query.tag_type ?? 'or'))
      const subscription = { ...messagesOf(context, found), groupId }
      const records = await receive(context, subscription, pollOptions(caller, query, request.signal), authorize)
      return jsonResponse(
        200,
        records.map((record) => consumed(context, subscription, record)),
      )
    },
  }),
  ackRoute(context, 'ack', 'AckMessages', messagesOf),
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
    handle: async ({ caller, params, query, request, confirm }) => {
      const authorize = async () => context.access.group(confirm(), 'ConsumeDeadLetters', params)
      const found = await authorize()
      await context.access.whenReady(found.queue, found.group)
      const subscription = deadLettersOf(context, found)
      const records = await receive(context, subscription, pollOptions(caller, query, request.signal), authorize)
      const letters = records.map((record) => ({
        ...consumed(context, subscription, record),
        origin: originOf(record),
      }))
      return jsonResponse(200, letters)
    },
  }),
  ackRoute(context, 'deadletters/ack', 'AckDeadLetters', deadLettersOf),
  route({
    method: 'POST',
    paths: paths(`${GROUP}/deadletters/resend`),
    summary: 'Sends dead letters back to their group, all or chosen ones',
    access: 'user',
    params: GroupParams,
    body: ResendRequest,
    pool: 'dead_letter_changes',
    responses: { 200: Type.Object({ resent: Type.Integer(), complete: Type.Boolean() }) },
    audit: { name: 'resendDeadLetters', resources: auditedGroup },
    handle: async ({ caller, params, body, request: { signal } }) => {
      const found = await context.access.group(caller, 'ResendDeadLetters', params)
      await context.access.whenReady(found.queue, found.group)
      return jsonResponse(200, await resend(context, found, choiceOf(body), { rate: body.rate ?? MAX_RATE, signal }))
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
      // The same rights as receiving the letters and acknowledging them.
      await context.access.group(caller, 'ConsumeDeadLetters', params)
      const found = await context.access.group(caller, 'AckDeadLetters', params)
      // Unknown members are ignored, so a misspelt choice must not stand for all letters.
      if ((body.all === true) === ((body.messages ?? body.cause) !== undefined)) {
        throw badRequest(DMS_ERROR.invalidField, 'Give messages, cause, or all as true.')
      }
      await context.access.whenReady(found.queue, found.group)
      return jsonResponse(200, await discard(context, found, choiceOf(body), signal))
    },
  }),
]

function ackRoute(
  context: QueueContext,
  path: string,
  action: 'AckMessages' | 'AckDeadLetters',
  subscriptionOf: typeof messagesOf,
): Route {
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
      const found = await context.access.group(caller, action, params)
      await context.access.whenReady(found.queue, found.group)
      caller.confirm()
      const success = await acknowledge(context, subscriptionOf(context, found), body.message)
      return jsonResponse(200, { success, fail: body.message.length - success })
    },
  })
}

function receiverId({ id, isBroadcast }: Group, clientId: string | undefined): string {
  if (!isBroadcast) return id
  if (clientId === undefined || Buffer.byteLength(clientId) > MAX_SUBSCRIBER_NAME_LENGTH) {
    const message = `A subscriber of a broadcast group needs a client_id of up to ${MAX_SUBSCRIBER_NAME_LENGTH} bytes.`
    throw badRequest(DMS_ERROR.invalidUrlParameter, message)
  }
  return subscriberId(id, clientId)
}

function pollOptions({ user, clientHost }: Caller, query: Static<typeof PollQuery>, signal: AbortSignal) {
  return {
    holder: `${user.name} at ${clientHost}`,
    maxRecords: query.max_msgs ?? DEFAULTS.max_msgs,
    waitMs: (query.time_wait ?? DEFAULTS.time_wait) * 1000,
    lockDurationMs: (query.ack_wait ?? DEFAULTS.ack_wait) * 1000,
    signal,
  }
}

function consumed({ signingKeys }: QueueContext, subscription: Subscription, record: LeasedRecord) {
  return {
    ...toStoredMessage(record),
    handler: encodeHandle(signingKeys.signing(HANDLE_KEY), subscription, record),
    delivery_count: record.deliveryCount,
  }
}

function choiceOf({ messages, cause, before_offset: endOffset }: Static<typeof LetterChoice>): Choice {
  if (messages !== undefined && cause !== undefined) {
    throw badRequest(DMS_ERROR.invalidField, 'Give messages or cause, not both.')
  }
  return { offsets: messages?.map((chosen) => chosen.message_offset), cause, endOffset }
}
