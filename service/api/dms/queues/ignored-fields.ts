// Routes ignore unknown fields, because SDKs send some. These fields do mean something elsewhere, such as in BullMQ,
// in SQS or in another of our requests, so whoever sends one would wrongly believe that it is in effect.

import type { Shape } from '../../../../client/records/json-parse.ts'
import type { JsonSource } from '../../../../client/records/json-source.ts'
import { isObject } from '../../../../protocol/json.ts'
import { invalid } from '../../../errors.ts'
import type { Route } from '../../../http/route.ts'
import type { Queue } from '../../../queues/definition.ts'

/** For each of our fields, what others call it. A row holds wherever a request has that field. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  delay_ms: ['delay', 'DelaySeconds', 'VisibilityTimeout'],
  delay_time: ['delay', 'DelaySeconds', 'delay_ms'],
  deduplication_id: ['jobId', 'deduplication', 'MessageDeduplicationId'],
  key: ['MessageGroupId'],
  priorities: ['priority', 'maxPriority', 'x-max-priority'],
  attributes: ['MessageAttributes'],
  max_msgs: ['MaxNumberOfMessages'],
  time_wait: ['WaitTimeSeconds', 'ReceiveMessageWaitTimeSeconds'],
  ack_wait: ['VisibilityTimeout', 'lockDuration', 'lock_seconds'],
  max_attempts: ['attempts', 'maxReceiveCount'],
  max_msg_size_byte: ['MaximumMessageSize'],
  retention_seconds: ['MessageRetentionPeriod'],
  queue_mode: ['FifoQueue', 'fifo'],
  deduplicate_by_content: ['ContentBasedDeduplication'],
  dead_letter_queue_id: ['dead_letter_queue', 'deadLetterTargetArn'],
  allowed_source_ids: ['allowed_sources', 'RedriveAllowPolicy'],
  initial_delay: ['delay'],
}

/** Options that we lack at that place, with one of our fields that marks the place. */
const LACKING = [
  { beside: 'body', names: ['attempts', 'backoff', 'VisibilityTimeout'], reason: 'it is a setting of the queue' },
  { beside: 'body', names: ['repeat'], reason: 'set a schedule instead' },
  { beside: 'body', names: ['lifo'], reason: 'give urgent messages the priority high' },
  { beside: 'body', names: ['opts', 'parent'], reason: "a message has only the fields of Milena's API" },
  {
    beside: 'return_id',
    names: ['delay', 'delay_ms', 'delay_time', 'DelaySeconds', 'deduplication_id', 'key', 'priority'],
    reason: 'give it for each message',
  },
  { beside: 'max_attempts', names: ['limiter'], reason: 'queues have no rate limit' },
  { beside: 'max_attempts', names: ['defaultJobOptions', 'Attributes'], reason: 'give each setting as a field' },
]

const normalized = (name: string): string => name.toLowerCase().replace(/[_-]/g, '')

/** A field that stands beside the right one is harmless. */
function checkField(name: string, known: object, isGiven: (field: string) => boolean): void {
  const spelling = normalized(name)
  const isNamed = (other: string) => normalized(other) === spelling
  const own = Object.keys(known).filter((field) => isNamed(field) || OTHER_NAMES[field]?.some(isNamed))
  if (own.some(isGiven)) return
  if (own.length > 0) throw invalid(`The field for this setting is ${own.at(-1)}, not ${name}.`)
  const lacking = LACKING.find(({ beside, names }) => Object.hasOwn(known, beside) && names.some(isNamed))
  if (lacking !== undefined) throw invalid(`The field ${name} would have no effect here: ${lacking.reason}.`)
}

/** No field of ours is as long, so a longer name is not worth comparing, or quoting. */
const MAX_NAME_LENGTH = 40

function checkFields({ properties, items }: Shape, value: unknown): void {
  if (Array.isArray(value)) {
    if (items?.properties !== undefined) for (const item of value) checkFields(items, item)
  } else if (properties !== undefined && isObject(value)) {
    for (const name in value) {
      if (Object.hasOwn(properties, name)) checkFields(properties[name]!, value[name])
      else if (value[name] !== null && name.length <= MAX_NAME_LENGTH) {
        checkField(name, properties, (field) => (value[field] ?? null) !== null)
      }
    }
  }
}

export function refusingForeignFields(routes: readonly Route[]): Route[] {
  return routes.map((row) => ({
    ...row,
    handle: (call) => {
      if (row.body !== undefined) checkFields(row.body as Shape, call.body)
      if (row.query !== undefined) checkFields(row.query as Shape, Object.fromEntries(call.request.query))
      return row.handle(call)
    },
  }))
}

/** A change may repeat what the queue has. */
export function refuseFixedFields(body: JsonSource, { name, mode, partitionCount }: Queue): void {
  const fixed = { name, queue_mode: mode, partition_count: partitionCount, defaults: null }
  for (const [field, value] of Object.entries(fixed)) {
    const given: unknown = JSON.parse(body.member(field)?.text ?? 'null')
    if ((given ?? value) !== value) throw invalid(`The ${field} of a queue cannot be changed.`)
  }
}
