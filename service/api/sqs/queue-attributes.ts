// The attributes of a queue, as a table: how each is shown, and which of the queue's settings it changes.

import { NUMBERS, type NumericSetting, SWITCHES } from '../../../protocol/queue-settings.ts'
import { deliveryCounts } from '../../queues/counters.ts'
import { changedAtMsOf, type Queue, topicOf } from '../../queues/definition.ts'
import type { QueueChange } from '../../queues/manage-queues.ts'
import { type QueueSettings, settingsOf } from '../../queues/settings.ts'
import { sqsGroupOf } from '../../queues/sqs-group.ts'
import { arnOf, isFifo } from './addresses.ts'
import { checkCanEncrypt, encryptionAttributes } from './encryption-attributes.ts'
import { noIamPolicies, quoted, SqsFailure } from './errors.ts'
import type { SqsCall } from './operation.ts'
import { parseAllowPolicy, parseRedrivePolicy, showAllowPolicy, showRedrivePolicy } from './redrive-policies.ts'

interface Row {
  /** undefined: the queue does not have the attribute. */
  show(queue: Queue, call: SqsCall): string | number | boolean | undefined
  /** Absent if the attribute cannot be set. null: the text is invalid. */
  parse?(text: string, call: SqsCall): QueueChange | null
  /** What is stored for `show`, although it does not change the text's meaning. */
  spelling?(text: string): QueueSettings['attributes']
  readonly isFifoOnly?: true
  /** Texts that ask for nothing, so that CreateQueue does not compare them with an existing queue. */
  readonly fitsEveryQueue?: RegExp
}

const numbers = Object.entries<NumericSetting>(NUMBERS).flatMap(([name, { unit, min, max, sqs }]): [string, Row][] => {
  if (sqs?.attribute === undefined) return []
  const scale = unit === 'bytes' ? 1 : 1000
  const isValid = (text: string) => /^\d{1,10}$/.test(text) && +text * scale >= min && +text * scale <= (sqs.max ?? max)
  const row: Row = {
    show: (queue) => Math.floor(Reflect.get(settingsOf(queue), name) / scale),
    parse: (text) => (isValid(text) ? { [name]: +text * scale } : null),
  }
  return [[sqs.attribute, row]]
})

/** An attribute that only this API reads. The first choice is the default. */
const choice = (name: string, ...choices: string[]): Row => ({
  show: (queue) => settingsOf(queue).attributes[name] ?? choices[0],
  parse: (text) => (choices.includes(text) ? { attributes: { [name]: text } } : null),
  isFifoOnly: true,
})

/** Its ARNs keep an account of twelve digits, because Terraform waits until it reads back what it has set. */
const policy = (name: string, show: typeof showRedrivePolicy, parse: typeof parseRedrivePolicy): Row => ({
  show(queue, call) {
    const isOwn = queue.projectId === call.caller.project.id
    const account = (isOwn && settingsOf(queue).attributes[`${name}Account`]) || queue.projectId
    return show(queue, call)?.replaceAll(`:${queue.projectId}:`, `:${account}:`)
  },
  parse,
  spelling: (text) => ({ [`${name}Account`]: /:(\d{12}):/.exec(text)?.[1] ?? '' }),
})

const isBoolean = (text: string): boolean => /^(true|false)$/i.test(text)
const isTrue = (text: string): boolean => text.toLowerCase() === 'true'

const ATTRIBUTES: ReadonlyMap<string, Row> = new Map(
  Object.entries<Row>({
    QueueArn: { show: (queue, call) => arnOf(call, queue) },
    CreatedTimestamp: { show: ({ createdAtMs }) => Math.floor(createdAtMs / 1000) },
    LastModifiedTimestamp: { show: (queue) => Math.floor(changedAtMsOf(queue) / 1000) },
    ...Object.fromEntries(numbers),
    RedrivePolicy: policy('RedrivePolicy', showRedrivePolicy, parseRedrivePolicy),
    RedriveAllowPolicy: policy('RedriveAllowPolicy', showAllowPolicy, parseAllowPolicy),
    FifoQueue: { show: () => true, parse: (text) => (isBoolean(text) ? {} : null), isFifoOnly: true },
    [SWITCHES.deduplicatesByContent.sqs.attribute]: {
      show: (queue) => settingsOf(queue).deduplicatesByContent,
      parse: (text) => (isBoolean(text) ? { deduplicatesByContent: isTrue(text) } : null),
      isFifoOnly: true,
    },
    DeduplicationScope: choice('DeduplicationScope', 'queue', 'messageGroup'),
    FifoThroughputLimit: choice('FifoThroughputLimit', 'perQueue', 'perMessageGroupId'),
    Policy: {
      show: () => undefined,
      parse(text) {
        if (text === '') return {}
        throw noIamPolicies()
      },
    },
    ...encryptionAttributes,
  }),
)

const COUNTERS = ['', 'NotVisible', 'Delayed'].map((suffix) => `ApproximateNumberOfMessages${suffix}`)

const unknownAttribute = (name: string) => new SqsFailure('InvalidAttributeName', `Unknown Attribute ${quoted(name)}.`)

/** Names with their values. */
export async function readAttributes(call: SqsCall, queue: Queue, names: readonly string[]): Promise<string[][]> {
  const unknown = names.find((name) => name !== 'All' && !ATTRIBUTES.has(name) && !COUNTERS.includes(name))
  if (unknown !== undefined) throw unknownAttribute(unknown)
  const isAsked = (name: string) => names.includes('All') || names.includes(name)
  const shown = [...ATTRIBUTES].flatMap(([name, { show, isFifoOnly }]) => {
    const value = isAsked(name) && (!isFifoOnly || isFifo(queue)) ? show(queue, call) : undefined
    return value === undefined ? [] : [[name, String(value)]]
  })
  const group = sqsGroupOf(queue)
  if (group === undefined || !COUNTERS.some(isAsked)) return shown
  const { context, caller } = call
  const [{ available, locked, waiting }, delayed] = await Promise.all([
    deliveryCounts(
      context,
      await context.access.readyGroup(caller, 'GetGroups', { queueId: queue.id, groupId: group.id }),
    ),
    context.services.delay.countWaiting(topicOf(queue)),
  ])
  const counts = [available, locked + waiting, delayed.count]
  return [...shown, ...COUNTERS.flatMap((name, index) => (isAsked(name) ? [[name, String(counts[index])]] : []))]
}

/** `queue` is null for a new one. */
export function changeOf(
  call: SqsCall,
  given: Readonly<Record<string, string>>,
  isFifoQueue: boolean,
  queue: Queue | null,
): QueueChange {
  let change: QueueChange = {}
  let attributes: QueueSettings['attributes'] = {}
  for (const [name, text] of Object.entries(given)) {
    const { parse, spelling, isFifoOnly } = ATTRIBUTES.get(name) ?? {}
    if (parse === undefined) throw unknownAttribute(name)
    if (isFifoOnly && !isFifoQueue) {
      if (name === 'FifoQueue' || name === 'ContentBasedDeduplication') throw unknownAttribute(name)
      throw new SqsFailure('InvalidAttributeName', `You can specify the ${name} only when FifoQueue is set to true.`)
    }
    if (name === 'FifoQueue' && queue !== null && !isTrue(text)) {
      const message = 'Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.'
      throw new SqsFailure('InvalidAttributeValue', message)
    }
    const parsed = parse(text, call)
    if (parsed === null) throw new SqsFailure('InvalidAttributeValue', `Invalid value for the parameter ${name}.`)
    attributes = { ...attributes, ...parsed.attributes, ...spelling?.(text) }
    change = { ...change, ...parsed, ...((parsed.attributes ?? spelling) && { attributes }) }
  }
  if (change.isEncrypted) checkCanEncrypt(call, given)
  return change
}

/** Compares what the texts mean, so that neither the spaces in a policy nor the region in an ARN matter. */
export function checkSameAttributes(call: SqsCall, queue: Queue, given: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(given)) {
    const { show, parse, fitsEveryQueue } = ATTRIBUTES.get(name)!
    if (fitsEveryQueue?.test(text)) continue
    const meaningOf = (one: string) => (name === 'FifoQueue' ? isTrue(one) : JSON.stringify(parse!(one, call)))
    if (meaningOf(text) === meaningOf(String(show(queue, call) ?? ''))) continue
    const message = `A queue already exists with the same name and a different value for attribute ${name}`
    throw new SqsFailure('QueueNameExists', message)
  }
}
