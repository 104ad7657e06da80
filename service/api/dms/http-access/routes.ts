// HTTP access to the topics of an instance (docs/reference/instances.md). Each node's REST listener serves it for
// all instances, under the path that `rest_connect_address` ends with. Its callers are the instance's own users.

import { Type } from 'typebox'
import { OUTCOME } from '../../../../broker/delivery/sessionless/calls.ts'
import { describeTopic, type TopicDescription } from '../../../../client/admin/topics.ts'
import { ClientError, hasCode } from '../../../../client/errors.ts'
import type { HttpRequest, HttpResponse } from '../../../../host/http.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ApiFailure, badRequest, DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Call, failsWith, type RawParams, type ReadBody, type Route, route } from '../../../http/route.ts'
import { anyPartition, append } from '../../../instances/append.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { decodeHandle, encodeHandle } from '../../../queues/handles.ts'
import { GroupId, integer, notFound, TopicParams } from '../instances/kafka/common.ts'
import { INSTANCE } from '../instances/schemas.ts'
import { QUEUE_ERROR } from '../queues/errors.ts'
import { toContent, toRecord } from './content.ts'
import { Delivery } from './delivery.ts'
import { type InstanceLogin, InstanceLogins, wrongCredentials } from './logins.ts'
import { type InstanceSession, InstanceSessions } from './sessions.ts'

const TOPIC = `${INSTANCE}/v1/topic/{topic}`
const GROUP_MESSAGES = `${TOPIC}/group/{group}/messages`
const MAX_MESSAGES = 10
/** The handles of ten responses. */
const MAX_ACKNOWLEDGEMENTS = 100
/** 2 MB of content, and the JSON around it. */
const MAX_REQUEST_SIZE = 2 * 1024 * 1024 + 4096
const DEFAULTS = { max_msgs: 10, time_wait: 3, ack_wait: 15 }

const GroupParams = Type.Object({ ...TopicParams.properties, group: GroupId })
const some = (maxItems: number) => ({ minItems: 1, maxItems, ...failsWith(DMS_ERROR.requestFormat) })

const MessageId = Type.Optional(Type.Union([Type.String({ maxLength: 256 }), Type.Integer()]))
const Messages = Type.Object({
  messages: Type.Array(Type.Object({ content: Type.Unknown(), id: MessageId }), some(MAX_MESSAGES)),
})
const Sent = Type.Object({
  state: Type.Literal('success'),
  id: MessageId,
  partition: Type.Integer(),
  message_offset: Type.Integer(),
})

const PollQuery = Type.Object({
  max_msgs: Type.Optional(integer(1, MAX_MESSAGES, QUEUE_ERROR.maxMessages)),
  time_wait: Type.Optional(integer(1, 30, QUEUE_ERROR.timeWait)),
  ack_wait: Type.Optional(integer(1, 300, QUEUE_ERROR.ackWait)),
})
const Received = Type.Object({
  handler: Type.String(),
  message: Type.Object({
    content: Type.Unknown(),
    content_encoding: Type.Optional(Type.Literal('base64')),
    truncated: Type.Optional(Type.Boolean()),
  }),
  partition: Type.Integer(),
  message_offset: Type.Integer(),
  timestamp: Type.Integer(),
  delivery_count: Type.Integer(),
})

const Acknowledgements = Type.Object({
  messages: Type.Array(
    Type.Object({ handler: Type.String(), status: oneOf(['success', 'fail'], QUEUE_ERROR.ackStatus) }),
    some(MAX_ACKNOWLEDGEMENTS),
  ),
})

export function httpAccessRoutes(context: InstanceContext): Route[] {
  const sessions = new InstanceSessions(context)
  const delivery = new Delivery(context)
  const logins = new InstanceLogins(context)
  const authenticate = (request: HttpRequest, params: RawParams, readBody: ReadBody) =>
    logins.authenticate(params['instance_id']!, request, readBody)

  function asUser(
    call: Call<null, { readonly topic: string }, unknown, unknown, InstanceLogin>,
    work: (session: InstanceSession, topic: TopicDescription) => Promise<HttpResponse>,
  ): Promise<HttpResponse> {
    const { topic: name } = call.params
    return sessions.run(call.guest, async (session) => {
      try {
        const topic = await describeTopic(session.client, name)
        if (topic.isInternal) throw notFound(`topic ${name}`)
        return await work(session, topic)
      } catch (error) {
        throw failureOf(error, name)
      }
    })
  }

  return [
    route({
      method: 'POST',
      paths: [`${TOPIC}/messages`],
      summary: "Sends messages to a topic, signed by one of the instance's users",
      access: 'public',
      authenticate,
      params: TopicParams,
      body: Messages,
      maxBodySize: MAX_REQUEST_SIZE,
      responses: { 200: Type.Array(Sent) },
      audit: null,
      handle: (call) =>
        asUser(call, async ({ client }, topic) => {
          const { messages } = call.body
          const sources = call.source.member('messages')!.items()
          const records = messages.map(({ content }, at) => toRecord(content, sources[at]!.member('content')!))
          const partition = anyPartition(client, topic)
          const first = await append(client, topic, partition, records)
          return jsonResponse(
            200,
            messages.map(({ id }, at) => ({ state: 'success', id, partition, message_offset: first + BigInt(at) })),
          )
        }),
    }),
    route({
      method: 'GET',
      paths: [GROUP_MESSAGES],
      summary: "Receives messages from a topic, signed by one of the instance's users",
      access: 'public',
      authenticate,
      params: GroupParams,
      query: PollQuery,
      pool: 'instance_polls',
      responses: { 200: Type.Array(Received) },
      audit: null,
      handle: (call) => {
        // The router takes a HEAD for a GET, but its messages would be locked and never delivered.
        if (call.request.method !== 'GET') {
          throw new ApiFailure(405, DMS_ERROR.unknownUrl, 'The URL takes only GET, POST.', { Allow: 'GET, POST' })
        }
        return asUser(call, async (session, topic) => {
          const { max_msgs: maxRecords, time_wait, ack_wait } = { ...DEFAULTS, ...call.query }
          const poll = { maxRecords, waitMs: time_wait * 1000, lockDurationMs: ack_wait * 1000 }
          const groupId = call.params.group
          const records = await delivery.receive(
            session,
            { topic, groupId },
            { ...poll, signal: call.request.waitSignal },
          )
          const received = records.map((record) => ({
            handler: encodeHandle(session.handleKey, { groupId, topicId: topic.id }, record),
            message: toContent(record),
            partition: record.partition,
            message_offset: record.offset,
            timestamp: record.timestamp,
            delivery_count: record.deliveryCount,
          }))
          return jsonResponse(200, received)
        })
      },
    }),
    route({
      method: 'POST',
      paths: [GROUP_MESSAGES],
      summary: "Acknowledges messages, signed by one of the instance's users",
      access: 'public',
      authenticate,
      params: GroupParams,
      body: Acknowledgements,
      responses: { 200: Type.Object({ success: Type.Integer(), fail: Type.Integer() }) },
      audit: null,
      handle: (call) =>
        asUser(call, async (session, topic) => {
          const { messages } = call.body
          const groupId = call.params.group
          const entries = messages.flatMap(({ handler, status }) => {
            const handle = decodeHandle(session.handleKey, handler)
            const isOwn = handle?.subscription.groupId === groupId && handle.subscription.topicId === topic.id
            return isOwn ? { ...handle.lock, isSuccess: status === 'success' } : []
          })
          const outcomes = await delivery.acknowledge(session, { topic, groupId }, entries)
          if (outcomes.every((outcome) => outcome === OUTCOME.INVALID)) {
            const message = 'The handler is not for this topic and group, has expired or has been used.'
            throw badRequest(QUEUE_ERROR.invalidHandle, message)
          }
          const success = outcomes.filter((outcome) => outcome === OUTCOME.CONFIRMED).length
          return jsonResponse(200, { success, fail: messages.length - success })
        }),
    }),
  ]
}

function failureOf(error: unknown, topic: string): unknown {
  if (error instanceof ClientError && error.kind === 'authentication') return wrongCredentials()
  if (hasCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID))
    return notFound(`topic ${topic}`)
  if (hasCode(error, ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.GROUP_AUTHORIZATION_FAILED)) {
    return new ApiFailure(403, DMS_ERROR.denied, `The user's access policy does not allow this: ${error.message}.`)
  }
  return error
}
