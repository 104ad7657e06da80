// The paths and the schemas that several routes of queues share.

import { type Static, Type } from 'typebox'
import { MAX_ID_SIZE } from '../../../../broker/api/service-port.ts'
import { PRIORITIES, type Priority as PriorityName } from '../../../../protocol/priorities.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, matching } from '../../../http/route.ts'
import type { GroupIds } from '../../../queues/access.ts'
import { QUEUE_ERROR } from './errors.ts'

export const paths = (path: string): string[] => [`/v1.0/{project_id}${path}`, `/v2/{project_id}${path}`]

/** For routes that DMS does not have. */
export const ownPaths = (path: string): string[] => [`/v2/{project_id}${path}`]

/** In one send, receive or acknowledgement. */
export const MAX_MESSAGES = 500

export const QUEUE = '/queues/{queue_id}'
export const GROUP = `${QUEUE}/groups/{group_id}`

export const NAME_CHARACTERS = matching('^[A-Za-z0-9_-]*$', 'can have only letters, digits, _ and -')

/** A handler always gets ids (path-names.ts). */
export const QueueParams = Type.Object({
  queue_id: Type.String({ description: "The queue's id or name" }),
})

export const GroupParams = Type.Object({
  ...QueueParams.properties,
  group_id: Type.String({ description: "The group's id or name" }),
})

export const groupIds = (params: Static<typeof GroupParams>): GroupIds => ({
  queueId: params.queue_id,
  groupId: params.group_id,
})

export function name(maxLength: number, lengthCode: number) {
  const codes = { minLength: lengthCode, maxLength: lengthCode, required: lengthCode }
  return Type.String({
    minLength: 1,
    maxLength,
    ...NAME_CHARACTERS,
    ...failsWith(QUEUE_ERROR.nameCharacters, codes),
  })
}

const Label = Type.String({ minLength: 1, maxLength: 64, ...NAME_CHARACTERS, ...failsWith(QUEUE_ERROR.label) })
export const Labels = Type.Array(Label, { maxItems: 3, ...failsWith(QUEUE_ERROR.label) })
export const LabelMatch = oneOf(['or', 'and'], QUEUE_ERROR.labelMatch)

export const Priority = Type.Unsafe<PriorityName>({
  ...oneOf(PRIORITIES),
  description: 'normal by default. The others need a queue with priorities',
})

export const MessageId = Type.String({ minLength: 1, maxLength: MAX_ID_SIZE })
export const MessageIds = Type.Array(MessageId, {
  minItems: 1,
  maxItems: MAX_MESSAGES,
  description: "From sends with return_id, a message's message_id, or SQS's MessageId",
})

export const Offset = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

/** Absent while a leader does not respond. */
export const Counter = Type.Optional(Type.Integer())

export const Origin = Type.Object({
  cause: Type.String(),
  reason: Type.Optional(Type.String({ description: 'The last reason that a worker gave' })),
  delivery_count: Type.Integer(),
  partition: Type.Integer(),
  message_offset: Type.Integer(),
})
export type Origin = Static<typeof Origin>

const Source = Type.Object({
  queue_id: Type.String(),
  group_id: Type.Optional(Type.String()),
  sent: Type.Integer({ description: 'When the message entered its first queue' }),
  ...Origin.properties,
})

export const StoredMessage = Type.Object({
  message: Type.Object({
    body: Type.Unknown(),
    body_encoding: Type.Optional(oneOf(['base64'])),
    attributes: Type.Object({}),
    tags: Type.Array(Type.String()),
    key: Type.Optional(Type.String()),
    priority: Type.Optional(Type.Unsafe<PriorityName>({ ...Priority, description: 'Absent if it is normal' })),
    deduplication_id: Type.Optional(Type.String()),
    truncated: Type.Optional(Type.Boolean({ description: 'The record is too large to show whole' })),
  }),
  message_id: Type.String(),
  partition: Type.Integer(),
  message_offset: Type.Integer(),
  timestamp: Type.Integer(),
  source: Type.Optional(Source),
})
export type StoredMessage = Static<typeof StoredMessage>

export const auditedQueue = ({ params }: { readonly params: Static<typeof QueueParams> }) => [
  { type: 'queue', id: params.queue_id },
]

export const auditedGroup = ({ params }: { readonly params: Static<typeof GroupParams> }) => [
  { type: 'group', id: params.group_id, queue: params.queue_id },
]
