// TagQueue, UntagQueue and ListQueueTags.

import type { Queue } from '../../queues/definition.ts'
import { removeTags, setTags } from '../../queues/tags.ts'
import { auditedUrl, queueOfUrl } from './addresses.ts'
import { invalidParameter, missingParameter } from './errors.ts'
import { isSqsText } from './message-attributes.ts'
import { operation, Text, TextMap, Texts } from './operation.ts'

const MAX_TAGS = 50
const MAX_KEY_LENGTH = 128
const MAX_VALUE_LENGTH = 256

export const tagOperations = {
  TagQueue: operation({
    role: 'full',
    input: { QueueUrl: Text, Tags: TextMap },
    audit: { name: 'createQueueTag', resources: auditedUrl },
    async handle(call, { QueueUrl, Tags = {} }) {
      const queue = await queueOfUrl(call, 'ChangeSettings', QueueUrl)
      if (Object.keys(Tags).length === 0) throw missingParameter('Tags')
      await setTags(call.context, call.caller, queue.id, parseTags(queue, Tags), MAX_TAGS)
      return {}
    },
  }),
  UntagQueue: operation({
    role: 'full',
    input: { QueueUrl: Text, TagKeys: Texts },
    audit: { name: 'deleteQueueTag', resources: auditedUrl },
    async handle(call, { QueueUrl, TagKeys = [] }) {
      const queue = await queueOfUrl(call, 'ChangeSettings', QueueUrl)
      if (TagKeys.length === 0 || !TagKeys.every(isKey)) throw invalidKey()
      await removeTags(call.context, call.caller, queue.id, TagKeys, { ignoresUnknown: true })
      return {}
    },
  }),
  ListQueueTags: operation({
    role: 'read-only',
    input: { QueueUrl: Text },
    async handle(call, { QueueUrl }) {
      await call.context.services.catalog.sync()
      await queueOfUrl(call, 'GetSettings', QueueUrl)
      const { tags } = await queueOfUrl(call, 'GetQueue', QueueUrl)
      return tags.length === 0 ? {} : { Tags: Object.fromEntries(tags.map(({ key, value }) => [key, value])) }
    },
  }),
}

const isKey = (key: string): boolean => key.length >= 1 && key.length <= MAX_KEY_LENGTH && isSqsText(key)
const invalidKey = () => invalidParameter(`Tag keys must be between 1 and ${MAX_KEY_LENGTH} characters in length.`)

/** The tags that are to be added to those of the queue. */
export function parseTags(queue: Pick<Queue, 'name' | 'tags'>, map: Readonly<Record<string, string>>): Queue['tags'] {
  const tags = Object.entries(map).map(([key, value]) => ({ key, value }))
  if (!tags.every(({ key }) => isKey(key))) throw invalidKey()
  if (!tags.every(({ value }) => value.length <= MAX_VALUE_LENGTH && isSqsText(value))) {
    throw invalidParameter(`Tag values must be between 0 and ${MAX_VALUE_LENGTH} characters in length.`)
  }
  if (new Set([...queue.tags, ...tags].map(({ key }) => key)).size > MAX_TAGS) {
    throw invalidParameter(`Too many tags added for queue ${queue.name}.`)
  }
  return tags
}
