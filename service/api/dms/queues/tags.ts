// Resource tags: keys and values by which a project sorts its queues. They have nothing to do with labels of messages.

import { type Static, Type } from 'typebox'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import type { Queue } from '../../../queues/definition.ts'
import { badRequest, QUEUE_ERROR } from '../../../queues/errors.ts'
import { oneOf, paths, QueueParams } from './schemas.ts'

const MAX_TAGS = 10
/** No control characters, and none of = * < > \ , | / */
const TAG_CHARACTERS = String.raw`^[^\x00-\x1f\x7f=*<>\\,|/]*$`
const { tagKeyFormat, tagKeyMissing, tagValueFormat } = QUEUE_ERROR

const Tag = Type.Object({
  key: Type.String({
    minLength: 1,
    maxLength: 36,
    pattern: TAG_CHARACTERS,
    ...failsWith(tagKeyFormat, { required: tagKeyMissing, minLength: tagKeyMissing }),
  }),
  value: Type.Optional(Type.String({ maxLength: 43, pattern: TAG_CHARACTERS, ...failsWith(tagValueFormat) })),
})

const TagAction = Type.Object({
  action: oneOf(['create', 'delete'], QUEUE_ERROR.tagAction),
  tags: Type.Array(Tag, {
    minItems: 1,
    maxItems: MAX_TAGS,
    ...failsWith(DMS_ERROR.invalidField, { maxItems: QUEUE_ERROR.tooManyTags }),
  }),
})

type Tags = readonly Static<typeof Tag>[]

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
      const { id } = await context.access.queue(caller, 'ChangeSettings', params.queue_id)
      const change = body.action === 'create' ? withTags : withoutTags
      await context.store.update(caller, id, (next) => ({ ...next, tags: change(next, body.tags) }))
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: paths('/queue/{queue_id}/tags'),
    summary: 'Lists the tags of a queue',
    access: 'read-only',
    params: QueueParams,
    responses: { 200: Type.Object({ tags: Type.Array(Tag) }) },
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
    responses: {
      200: Type.Object({ tags: Type.Array(Type.Object({ key: Type.String(), values: Type.Array(Type.String()) })) }),
    },
    audit: null,
    handle: async ({ caller }) => {
      const { services, store, access } = context
      await services.catalog.sync()
      const queues = store
        .ofProject(caller.project.id)
        .filter((queue) => access.allows(caller, 'GetSettings', queue) && access.allows(caller, 'GetQueue', queue))
      const all = queues.flatMap((queue) => queue.tags)
      const tags = Array.from(
        Map.groupBy(all, ({ key }) => key),
        ([key, same]) => ({ key, values: [...new Set(same.map(({ value }) => value))] }),
      )
      return jsonResponse(200, { tags })
    },
  }),
]

/** A key that the queue has gets the new value. */
function withTags(queue: Queue, asked: Tags): Queue['tags'] {
  const values = new Map(queue.tags.map(({ key, value }) => [key, value]))
  if (new Set(asked.map(({ key }) => key)).size < asked.length) {
    throw badRequest(QUEUE_ERROR.tagKeyRepeated, 'The request names a tag key twice.')
  }
  for (const { key, value } of asked) {
    if (value === undefined) throw badRequest(QUEUE_ERROR.tagValueMissing, `The tag ${key} needs a value.`)
    values.set(key, value)
  }
  if (values.size > MAX_TAGS) throw badRequest(QUEUE_ERROR.tooManyTags, `A queue may have ${MAX_TAGS} tags.`)
  return Array.from(values, ([key, value]) => ({ key, value }))
}

function withoutTags({ tags }: Queue, asked: Tags): Queue['tags'] {
  const unknown = asked.find(({ key }) => !tags.some((tag) => tag.key === key))
  if (unknown !== undefined) {
    throw new ApiFailure(404, QUEUE_ERROR.unknownTagKey, `The queue has no tag ${unknown.key}.`)
  }
  return tags.filter((tag) => !asked.some(({ key }) => key === tag.key))
}
