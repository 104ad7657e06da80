// Sets, deletes and lists the tags of queues.

import { type Static, Type } from 'typebox'
import { DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, matching, type Route, route } from '../../../http/route.ts'
import { TagValues, tagValues } from '../../../http/tags.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { listQueues } from '../../../queues/manage-queues.ts'
import { removeTags, setTags } from '../../../queues/tags.ts'
import { QUEUE_ERROR } from './errors.ts'
import { paths, QueueParams } from './schemas.ts'

/** DMS's limit. A queue can have more tags, and longer ones, through another API. */
const MAX_TAGS = 10
/** No control characters, and none of = * < > \ , | / */
const TAG_CHARACTERS = matching(
  String.raw`^[^\x00-\x1f\x7f=*<>\\,|/]*$`,
  'cannot contain control characters or any of = * < > \\ , | /',
)
const { tagKeyFormat, tagKeyMissing, tagValueFormat } = QUEUE_ERROR

const Tag = Type.Object({
  key: Type.String({
    minLength: 1,
    maxLength: 36,
    ...TAG_CHARACTERS,
    ...failsWith(tagKeyFormat, { required: tagKeyMissing, minLength: tagKeyMissing }),
  }),
  value: Type.Optional(Type.String({ maxLength: 43, ...TAG_CHARACTERS, ...failsWith(tagValueFormat) })),
})
export type Tag = Static<typeof Tag>

const TagAction = Type.Object({
  action: oneOf(['create', 'delete'], QUEUE_ERROR.tagAction),
  tags: Type.Array(Tag, {
    minItems: 1,
    maxItems: MAX_TAGS,
    ...failsWith(DMS_ERROR.invalidField, { maxItems: QUEUE_ERROR.tooManyTags }),
  }),
})

export const tagRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'POST',
    paths: paths('/queue/{queue_id}/tags/action'),
    summary: 'Sets or deletes tags of a queue',
    access: 'full',
    params: QueueParams,
    body: TagAction,
    responses: { 204: null },
    audit: {
      name: ({ body }) => (body.action === 'create' ? 'createQueueTag' : 'deleteQueueTag'),
      resources: ({ params, body }) => body.tags.map(({ key }) => ({ type: 'tag', name: key, queue: params.queue_id })),
    },
    handle: async ({ caller, params, body }) => {
      const keys = body.tags.map(({ key }) => key)
      if (body.action === 'create') await setTags(context, caller, params.queue_id, body.tags, MAX_TAGS)
      else await removeTags(context, caller, params.queue_id, keys)
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: paths('/queue/{queue_id}/tags'),
    summary: 'Lists the tags of a queue',
    access: 'read-only',
    params: QueueParams,
    responses: { 200: Type.Object({ tags: Type.Array(Type.Object({ key: Type.String(), value: Type.String() })) }) },
    audit: null,
    handle: async ({ caller, params }) => {
      await context.services.catalog.sync()
      await context.access.queue(caller, 'GetSettings', params.queue_id)
      const { tags } = await context.access.queue(caller, 'GetQueue', params.queue_id)
      return jsonResponse(200, { tags })
    },
  }),
  route({
    method: 'GET',
    paths: paths('/queue/tags'),
    summary: "Lists the tags of all the project's queues",
    access: 'read-only',
    responses: { 200: TagValues },
    audit: null,
    handle: async ({ caller }) => {
      const visible = await listQueues(context, caller)
      const queues = visible.filter((queue) => context.access.allows(caller, 'GetSettings', queue))
      const all = queues.flatMap((queue) => queue.tags)
      return jsonResponse(200, tagValues(all))
    },
  }),
]
