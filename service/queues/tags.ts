// Resource tags: keys and values by which a project sorts its queues. They have nothing to do with labels of messages.

import type { ProjectCaller } from '../caller.ts'
import type { QueueContext } from './context.ts'
import type { Queue } from './definition.ts'
import { QueueError } from './errors.ts'

export const MAX_TAGS = 50

type Tags = readonly { readonly key: string; readonly value?: string }[]

/** An API may have a lower limit, `maxCount`. */
export async function setTags(
  { access, store }: QueueContext,
  caller: ProjectCaller,
  queueId: string,
  tags: Tags,
  maxCount = MAX_TAGS,
): Promise<void> {
  await access.queue(caller, 'ChangeSettings', queueId)
  await store.update(caller, queueId, (next) => withTags(next, tags, maxCount))
}

export async function removeTags(
  { access, store }: QueueContext,
  caller: ProjectCaller,
  queueId: string,
  keys: readonly string[],
  { ignoresUnknown = false } = {},
): Promise<void> {
  await access.queue(caller, 'ChangeSettings', queueId)
  await store.update(caller, queueId, (next) => {
    const unknown = ignoresUnknown ? undefined : keys.find((key) => !next.tags.some((tag) => tag.key === key))
    if (unknown !== undefined) throw new QueueError('unknown-tag', `The queue has no tag ${unknown}.`)
    return { ...next, tags: next.tags.filter(({ key }) => !keys.includes(key)) }
  })
}

/** A key that the queue has gets the new value, even if another API has given the queue more than `maxCount` tags. */
export function withTags(queue: Queue, asked: Tags, maxCount = MAX_TAGS): Queue {
  const values = new Map(queue.tags.map(({ key, value }) => [key, value]))
  if (new Set(asked.map(({ key }) => key)).size < asked.length) throw new QueueError('tag-repeated')
  for (const { key, value } of asked) {
    if (value === undefined) throw new QueueError('tag-value-missing', `The tag ${key} needs a value.`)
    values.set(key, value)
  }
  if (values.size > Math.max(maxCount, queue.tags.length)) {
    throw new QueueError('too-many-tags', `A queue may have ${maxCount} tags.`)
  }
  return { ...queue, tags: Array.from(values, ([key, value]) => ({ key, value })) }
}
