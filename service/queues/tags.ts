// Resource tags: keys and values by which a project sorts its queues. They have nothing to do with labels of messages.

import type { ProjectCaller } from '../caller.ts'
import type { QueueContext } from './context.ts'
import type { Queue } from './definition.ts'
import { QueueError } from './errors.ts'

export const MAX_TAGS = 10

type Tags = readonly { readonly key: string; readonly value?: string }[]

export async function changeTags(
  { access, store }: QueueContext,
  caller: ProjectCaller,
  queueId: string,
  action: 'create' | 'delete',
  asked: Tags,
): Promise<void> {
  await access.queue(caller, 'ChangeSettings', queueId)
  const change = action === 'create' ? withTags : withoutTags
  await store.update(caller, queueId, (next) => ({ ...next, tags: change(next, asked) }))
}

/** A key that the queue has gets the new value. */
function withTags(queue: Queue, asked: Tags): Queue['tags'] {
  const values = new Map(queue.tags.map(({ key, value }) => [key, value]))
  if (new Set(asked.map(({ key }) => key)).size < asked.length) throw new QueueError('tag-repeated')
  for (const { key, value } of asked) {
    if (value === undefined) throw new QueueError('tag-value-missing', `The tag ${key} needs a value.`)
    values.set(key, value)
  }
  if (values.size > MAX_TAGS) throw new QueueError('too-many-tags', `A queue may have ${MAX_TAGS} tags.`)
  return Array.from(values, ([key, value]) => ({ key, value }))
}

function withoutTags({ tags }: Queue, asked: Tags): Queue['tags'] {
  const unknown = asked.find(({ key }) => !tags.some((tag) => tag.key === key))
  if (unknown !== undefined) throw new QueueError('unknown-tag', `The queue has no tag ${unknown.key}.`)
  return tags.filter((tag) => !asked.some(({ key }) => key === tag.key))
}
