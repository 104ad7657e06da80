// Receives and acknowledges a group's messages and its dead letters, and sends dead letters back.

import { type Static, Type } from 'typebox'
import type { HttpRequest } from '../../../../host/http.ts'
import { MAX_RETRY_DELAY_MS } from '../../../../protocol/records/queue-headers.ts'
import { MAX_LOCK_DURATION_MS } from '../../../../protocol/share-record-state.ts'
import { CommonError } from '../../../errors.ts'
import { DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse, RawJson } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import {
  type Acknowledgement,
  acknowledge,
  acknowledgeRepeatably,
  type RepeatableOutcome,
} from '../../../queues/acknowledge.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { labelRuleOf } from '../../../queues/definition.ts'
import { type Poll, type Received, receive, receiveDeadLetters } from '../../../queues/delivery.ts'
import { CAUSES } from '../../../queues/inspect/sources.ts'
import { originOf } from '../../../queues/message-format.ts'
import { type Choice, discard, resend } from '../../../queues/resend.ts'
import { QUEUE_ERROR } from './errors.ts'
import { toStoredMessage } from './present.ts'
import { ReportFields, withReports } from './reports.ts'
import {
  auditedGroup,
  GROUP,
  GroupParams,
  groupIds,
  LabelMatch,
  Labels,
  MAX_MESSAGES,
  Offset,
  Origin,
  ownPaths,
  paths,
  StoredMessage,
} from './schemas.ts'

const DEFAULT_MAX_MESSAGES = 10
/** The handle of a subscriber with a long name has about 700 bytes, and a failure may have a reason. */
const MAX_ACK_REQUEST_SIZE = MAX_MESSAGES * 2048
const MAX_CHOSEN_LETTERS = 1000
const MAX_RATE = 100_000

const bounded = (minimum: number, maximum: number, code: number) =>
  Type.Optional(Type.Integer({ minimum, maximum, ...failsWith(code) }))

const LockSeconds = bounded(0, MAX_LOCK_DURATION_MS / 1000, QUEUE_ERROR.ackWait)

const PollQuery = Type.Object({
  max_msgs: bounded(1, MAX_MESSAGES, QUEUE_ERROR.maxMessages),
  time_wait: bounded(1, 60, QUEUE_ERROR.timeWait),
  ack_wait: bounded(15, 300, QUEUE_ERROR.ackWait),
  lock_seconds: LockSeconds,
})

const ReceiveQuery = Type.Object({
  ...PollQuery.properties,
  tag: Type.Optional(Labels),
  tag_type: Type.Optional(LabelMatch),
  keep_tags: Type.Optional(Type.Boolean({ description: 'Refuses the receive instead of giving the group its tags' })),
  confirms_start: Type.Optional(
    Type.Boolean({ description: 'The worker renews or acknowledges a message with confirm_start once it has started' }),
  ),
  client_id: Type.Optional(Type.String({ description: 'Names the subscriber of a broadcast group' })),
})

const Consumed = Type.Object({
  ...StoredMessage.properties,
  handler: Type.String(),
  delivery_count: Type.Integer(),
  first_delivered_at: Type.Optional(Type.Integer()),
  timeout_count: Type.Optional(
    Type.Integer({ description: 'The attempts in a row before this one without an outcome' }),
  ),
  confirm_start: Type.Optional(Type.Boolean({ description: 'Only with confirms_start, under a rate limit' })),
})
export type Consumed = Static<typeof Consumed>
const DeadLetter = Type.Object({ ...Consumed.properties, origin: Origin })

const AckEntry = Type.Object({
  handler: Type.String(),
  ack_wait: LockSeconds,
  delay_ms: Type.Optional(
    Type.Integer({ minimum: 0, maximum: MAX_RETRY_DELAY_MS, description: 'The same as delay_time' }),
  ),
  status: {
    ...oneOf(['success', 'fail', 'renew', 'reject', 'release'], QUEUE_ERROR.ackStatus),
    description:
      'reject: it becomes a dead letter at once; release: it is available again, and has not used an attempt',
  },
  lock_seconds: LockSeconds,
  delay_time: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: MAX_RETRY_DELAY_MS,
      description: 'With fail or release: milliseconds until the next delivery',
    }),
  ),
  reason: Type.Optional(Type.String({ description: 'With fail or reject: shown on the dead letter' })),
  started: Type.Optional(
    Type.Boolean({ description: 'With renew or release, after confirm_start: false if the job has not started' }),
  ),
  ...ReportFields,
})

const AckRequest = Type.Object({
  message: Type.Array(AckEntry, {
    minItems: 1,
    maxItems: MAX_MESSAGES,
    ...failsWith(DMS_ERROR.requestFormat),
  }),
})

const MessageAckRequest = Type.Object({
  ...AckRequest.properties,
  independent: Type.Optional(
    Type.Boolean({ description: 'No entry affects another, and the response has a result for each' }),
  ),
})

const RESULTS = {
  done: 'confirmed',
  'not-in-flight': 'invalid_handle',
  expired: 'invalid_handle',
  'invalid-handle': 'invalid_handle',
  unavailable: 'unavailable',
  'no-dead-letters': 'no_dead_letters',
  'no-results': 'no_results',
} as const satisfies Record<RepeatableOutcome, string>

const AckResponse = Type.Object({
  success: Type.Integer({ description: 'The entries that are confirmed' }),
  fail: Type.Integer({ description: 'The other entries' }),
  unconfirmed: Type.Optional(
    Type.Array(Type.Object({ index: Type.Integer(), error: oneOf(['invalid_handle', 'unavailable']) }), {
      description: 'The renewals, rejections and releases that are not confirmed, if there are any',
    }),
  ),
  results: Type.Optional(
    Type.Array(oneOf([...new Set(Object.values(RESULTS))]), { description: 'With independent: one for each entry' }),
  ),
})
export type AckResponse = Static<typeof AckResponse>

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

const Resent = Type.Object({
  resent: Type.Integer(),
  complete: Type.Boolean(),
  too_large: Type.Optional(Type.Array(Type.Integer())),
})
export type Resent = Static<typeof Resent>

const Discarded = Type.Object({ discarded: Type.Integer(), complete: Type.Boolean() })
export type Discarded = Static<typeof Discarded>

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
    movesMessages: true,
    responses: { 200: Type.Array(Consumed) },
    audit: null,
    handle: async ({ caller, params, query, request }) => {
      const labelRule = labelRuleOf(query.tag ?? [], query.tag_type ?? 'or')
      const selection = { labelRule, keepsLabels: query.keep_tags, subscriber: query.client_id }
      const poll = { ...pollOf(query, request), confirmsStarts: query.confirms_start }
      const messages = await receive(context, caller, groupIds(params), poll, selection)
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
      const received = await receiveDeadLetters(context, caller, groupIds(params), pollOf(query, request))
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
    responses: { 200: Resent },
    audit: { name: 'resendDeadLetters', resources: auditedGroup },
    handle: async ({ caller, params, body, request: { waitSignal: signal } }) => {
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
    responses: { 200: Discarded },
    audit: { name: 'discardDeadLetters', resources: auditedGroup },
    handle: async ({ caller, params, body, request: { waitSignal: signal } }) => {
      const choice = { ...choiceOf(body), isAll: body.all === true }
      return jsonResponse(200, await discard(context, caller, groupIds(params), choice, signal))
    },
  }),
]

function ackRoute(context: QueueContext, path: string, action: 'AckMessages' | 'AckDeadLetters'): Route {
  return route({
    method: 'POST',
    paths: paths(`${GROUP}/${path}`),
    summary:
      action === 'AckMessages'
        ? 'Acknowledges, fails, rejects or releases messages, or renews their locks'
        : 'Acknowledges, fails or releases dead letters, or renews their locks',
    access: 'user',
    params: GroupParams,
    body: action === 'AckMessages' ? MessageAckRequest : AckRequest,
    maxBodySize: MAX_ACK_REQUEST_SIZE,
    movesMessages: true,
    responses: { 200: AckResponse },
    audit: null,
    handle: async (call) => {
      const { caller, params, body } = call
      const plain = body.message.map((entry) => acknowledgementOf(withSynonyms(entry)))
      const entries = withReports(plain, body.message, () => call.source.member('message')!.items())
      if (action === 'AckMessages' && 'independent' in body && body.independent) {
        const outcomes = await acknowledgeRepeatably(context, caller, groupIds(params), entries)
        const success = outcomes.filter((outcome) => outcome === 'done').length
        const results = outcomes.map((outcome) => RESULTS[outcome])
        return jsonResponse(200, new RawJson(JSON.stringify({ success, fail: entries.length - success, results })))
      }
      const { confirmedCount, unconfirmed } = await acknowledge(context, caller, groupIds(params), action, entries)
      const counts = { success: confirmedCount, fail: entries.length - confirmedCount }
      if (unconfirmed.length === 0) return jsonResponse(200, counts)
      const listed = unconfirmed.map(({ index, outcome }) => ({ index, error: RESULTS[outcome] }))
      return jsonResponse(200, { ...counts, unconfirmed: listed })
    },
  })
}

function acknowledgementOf(entry: Static<typeof AckEntry>): Acknowledgement {
  const { handler: handle, status, delay_time: delayMs, reason } = entry
  const takesDelay = status === 'fail' || status === 'release'
  if ((status !== 'renew' && entry.lock_seconds !== undefined) || (!takesDelay && delayMs !== undefined)) {
    throw new CommonError(
      'invalid',
      'Only the status renew takes lock_seconds, and only fail and release take delay_time.',
    )
  }
  const isUnstarted = entry.started === false
  if (status === 'renew') return { handle, status, isUnstarted, lockDurationMs: toMilliseconds(entry.lock_seconds) }
  if (status === 'release') return { handle, status, isUnstarted, delayMs }
  if (status === 'reject') return { handle, status, reason }
  return status === 'fail' ? { handle, status, delayMs, reason } : { handle, status }
}

function pollOf(query: Static<typeof PollQuery>, request: HttpRequest): Poll {
  if (query.ack_wait !== undefined && query.lock_seconds !== undefined) {
    throw new CommonError('invalid', 'Give either ack_wait or lock_seconds.')
  }
  return {
    maxRecords: query.max_msgs ?? DEFAULT_MAX_MESSAGES,
    waitMs: toMilliseconds(query.time_wait),
    lockDurationMs: toMilliseconds(query.lock_seconds ?? query.ack_wait),
    signal: request.waitSignal,
    isResponseLost: () => request.finished.then(() => request.signal.aborted),
  }
}

/** A receive calls the lock `ack_wait` too, and a send calls the delay `delay_ms` too. */
function withSynonyms(entry: Static<typeof AckEntry>): Static<typeof AckEntry> {
  const { status, ack_wait, delay_ms } = entry
  if (status === 'renew' && ack_wait !== undefined) return { lock_seconds: ack_wait, ...entry }
  if ((status === 'fail' || status === 'release') && delay_ms !== undefined) return { delay_time: delay_ms, ...entry }
  return entry
}

const toMilliseconds = (seconds: number | undefined) => (seconds === undefined ? undefined : seconds * 1000)

function consumed({ record, id, handle, awaitsStart }: Received) {
  const { deliveryCount, firstDeliveredAtMs } = record
  // Spreading would take several times as long as naming the members.
  const { message, message_id, partition, message_offset, timestamp, source } = toStoredMessage(record, id)
  return {
    message,
    message_id,
    partition,
    message_offset,
    timestamp,
    source,
    // A handle is long, and has no character that JSON escapes.
    handler: new RawJson(`"${handle}"`),
    delivery_count: deliveryCount,
    first_delivered_at: firstDeliveredAtMs > 0 ? firstDeliveredAtMs : undefined,
    timeout_count: record.timeoutCount || undefined,
    confirm_start: awaitsStart || undefined,
  }
}

function choiceOf({ messages, cause, before_offset: endOffset }: Static<typeof LetterChoice>): Choice {
  return { offsets: messages?.map((chosen) => chosen.message_offset), cause, endOffset }
}
