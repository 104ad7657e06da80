// Creates, finds, lists, changes, purges and deletes queues.

import { deadLetterSources } from '../../queues/dead-letter-queues.ts'
import type { Queue } from '../../queues/definition.ts'
import { QueueError } from '../../queues/errors.ts'
import { changeQueue, createQueue, deleteQueue, listQueues, type NewQueue } from '../../queues/manage-queues.ts'
import { ACTIONS } from '../../queues/policies.ts'
import { purgeQueue } from '../../queues/purge.ts'
import { auditedUrl, isFifo, queueAt, queueOfUrl, urlOf } from './addresses.ts'
import { checkRange, invalidParameter, missingParameter, noIamPolicies, quoted, required } from './errors.ts'
import { type Input, Integer, operation, type SqsCall, Text, TextMap, Texts } from './operation.ts'
import { changeOf, checkSameAttributes, readAttributes } from './queue-attributes.ts'
import { parseTags } from './tags.ts'

const MAX_PAGE_LENGTH = 1000

const paging = { NextToken: Text, MaxResults: Integer }
const newQueue = { QueueName: Text, Attributes: TextMap, tags: TextMap }

const permissions = operation({
  role: 'full',
  input: { QueueUrl: Text },
  async handle(call, { QueueUrl }) {
    await queueOfUrl(call, 'ChangeSettings', QueueUrl)
    throw noIamPolicies()
  },
})

export const queueOperations = {
  CreateQueue: operation({
    role: 'full',
    input: newQueue,
    audit: { name: 'createQueue', resources: ({ QueueName = '' }) => [{ type: 'queue', name: quoted(QueueName) }] },
    handle: async (call, input) => ({ QueueUrl: urlOf(call, await create(call, input)) }),
  }),
  GetQueueUrl: operation({
    role: 'read-only',
    input: { QueueName: Text, QueueOwnerAWSAccountId: Text },
    async handle(call, { QueueName, QueueOwnerAWSAccountId }) {
      const address = { project: QueueOwnerAWSAccountId || undefined, name: required('QueueName', QueueName) }
      return { QueueUrl: urlOf(call, await queueAt(call, 'GetQueue', address)) }
    },
  }),
  ListQueues: operation({
    role: 'read-only',
    input: { QueueNamePrefix: Text, ...paging },
    async handle(call, { QueueNamePrefix = '', ...asked }) {
      const queues = (await listQueues(call.context, call.caller)).filter(({ name }) =>
        name.startsWith(QueueNamePrefix),
      )
      const { urls, NextToken } = pageOf(call, queues, asked)
      return urls.length === 0 ? {} : { QueueUrls: urls, NextToken }
    },
  }),
  ListDeadLetterSourceQueues: operation({
    role: 'read-only',
    input: { QueueUrl: Text, ...paging },
    async handle(call, { QueueUrl, ...asked }) {
      const { id } = await queueOfUrl(call, 'GetQueue', QueueUrl)
      const { urls, NextToken } = pageOf(call, await deadLetterSources(call.context, call.caller, id), asked)
      return { queueUrls: urls, NextToken }
    },
  }),
  GetQueueAttributes: operation({
    role: 'read-only',
    input: { QueueUrl: Text, AttributeNames: Texts },
    async handle(call, { QueueUrl, AttributeNames = [] }) {
      await call.context.services.catalog.sync()
      const attributes = await readAttributes(call, await queueOfUrl(call, 'GetQueue', QueueUrl), AttributeNames)
      return attributes.length === 0 ? {} : { Attributes: Object.fromEntries(attributes) }
    },
  }),
  SetQueueAttributes: operation({
    role: 'full',
    input: { QueueUrl: Text, Attributes: TextMap },
    audit: { name: 'updateQueue', resources: auditedUrl },
    async handle(call, { QueueUrl, Attributes }) {
      await call.context.services.catalog.sync()
      const queue = await queueOfUrl(call, 'ChangeSettings', QueueUrl)
      const change = changeOf(call, required('Attributes', Attributes), isFifo(queue), queue)
      await changeQueue(call.context, call.caller, queue.id, change)
      return {}
    },
  }),
  PurgeQueue: operation({
    role: ACTIONS.PurgeQueue.role,
    input: { QueueUrl: Text },
    audit: { name: 'purgeQueue', resources: auditedUrl },
    async handle(call, { QueueUrl }) {
      await purgeQueue(call.context, call.caller, (await queueOfUrl(call, 'PurgeQueue', QueueUrl)).id)
      return {}
    },
  }),
  DeleteQueue: operation({
    role: 'full',
    input: { QueueUrl: Text },
    audit: { name: 'deleteQueue', resources: auditedUrl },
    async handle(call, { QueueUrl }) {
      // This node may still know a deleted queue of the same name.
      await call.context.services.catalog.sync()
      await deleteQueue(call.context, call.caller, (await queueOfUrl(call, 'DeleteQueue', QueueUrl)).id)
      return {}
    },
  }),
  AddPermission: permissions,
  RemovePermission: permissions,
}

/** Succeeds also if the queue exists with the given attributes. */
async function create(
  call: SqsCall,
  { QueueName: name, Attributes = {}, tags = {} }: Input<typeof newQueue>,
): Promise<Queue> {
  const { context, caller } = call
  if (name === undefined) throw missingParameter('QueueName')
  await context.services.catalog.sync()
  const known = context.store.named(caller.project.id, name)
  const isFifoQueue = Attributes['FifoQueue']?.toLowerCase() === 'true' || (known !== undefined && isFifo(known))
  checkName(name, isFifoQueue)
  const definition: NewQueue = {
    name,
    mode: isFifoQueue ? 'FIFO' : 'NORMAL',
    defaults: 'sqs',
    tags: parseTags({ name, tags: [] }, tags),
    ...changeOf(call, Attributes, isFifoQueue, null),
  }
  try {
    if (known === undefined) return await createQueue(context, caller, definition)
  } catch (error) {
    if (!(error instanceof QueueError && error.reason === 'queue-exists')) throw error
  }
  const existing = await queueAt(call, 'GetQueue', { project: undefined, name })
  checkSameAttributes(call, existing, Attributes)
  return existing
}

function checkName(name: string, isFifoQueue: boolean): void {
  if ((isFifoQueue ? /^[\w-]{1,75}\.fifo$/ : /^[\w-]{1,80}$/).test(name)) return
  throw invalidParameter(
    isFifoQueue
      ? 'The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with ' +
          '.fifo suffix and be 1 to 80 in length'
      : 'Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length',
  )
}

/** In the order of names. A token is the last name of its page, so it stays valid while queues come and go. */
function pageOf(call: SqsCall, queues: readonly Queue[], { NextToken = '', MaxResults }: Input<typeof paging>) {
  checkRange('MaxResults', MaxResults, 1, MAX_PAGE_LENGTH)
  const after = Buffer.from(NextToken, 'base64').toString()
  if (Buffer.from(after).toString('base64') !== NextToken) throw invalidParameter('Invalid NextToken value.')
  const rest = queues.filter(({ name }) => name > after).sort((a, b) => (a.name < b.name ? -1 : 1))
  const page = rest.slice(0, MaxResults ?? MAX_PAGE_LENGTH)
  return {
    urls: page.map((queue) => urlOf(call, queue)),
    NextToken: page.length < rest.length ? Buffer.from(page.at(-1)!.name).toString('base64') : undefined,
  }
}
