// The two attributes that are JSON documents: RedrivePolicy names a queue's dead-letter queue, and RedriveAllowPolicy
// the queues that may name this one.

import { isJson } from '../../../client/records/json-scan.ts'
import { ATTEMPTS } from '../../../protocol/queue-settings.ts'
import type { Queue } from '../../queues/definition.ts'
import type { QueueChange } from '../../queues/manage-queues.ts'
import { referenceByName, referredName } from '../../queues/references.ts'
import { MAX_ALLOWED_SOURCES, settingsOf } from '../../queues/settings.ts'
import { arnOf, parseArn, projectIdOf } from './addresses.ts'
import { invalidValue, quoted } from './errors.ts'
import type { SqsCall } from './operation.ts'

const MAX_POLICY_LENGTH = 8192
const QUEUE_NAME = /^[\w.-]{1,80}$/

export function showRedrivePolicy(queue: Queue, call: SqsCall): string | undefined {
  const { deadLetterQueueId } = settingsOf(queue)
  if (deadLetterQueueId === null) return undefined
  const deadLetterTargetArn = referredArn(call, queue, deadLetterQueueId)
  return JSON.stringify({ deadLetterTargetArn, maxReceiveCount: queue.maxConsumeCount })
}

export function parseRedrivePolicy(text: string, call: SqsCall): QueueChange {
  if (text === '') return { deadLetterQueueId: null, hasDeadLetters: false }
  const refusal = (reason: string) => invalidValue('RedrivePolicy', text, reason)
  const policy = membersOf(text)
  if (policy === null) throw refusal('Redrive policy is not a valid JSON map.')
  const missing = ['deadLetterTargetArn', 'maxReceiveCount'].find((name) => !policy.has(name))
  if (missing !== undefined) throw refusal(`Redrive policy does not contain mandatory attribute: ${missing}.`)
  const given = policy.get('maxReceiveCount')
  const count = typeof given === 'string' ? given : JSON.stringify(given)
  if (!/^\d{1,4}$/.test(count) || +count < 1 || +count > ATTEMPTS.max) {
    const range = `valid values are from 1 to ${ATTEMPTS.max} both inclusive.`
    throw refusal(`Invalid value for maxReceiveCount: ${quoted(count)}, ${range}`)
  }
  const arn = policy.get('deadLetterTargetArn')
  if (typeof arn !== 'string' || parseArn(arn) === null) throw refusal('Invalid value for deadLetterTargetArn.')
  const target = visibleQueue(call, arn)
  if (target === undefined) throw refusal('Dead letter target does not exist.')
  return { deadLetterQueueId: target.id, maxConsumeCount: +count }
}

export function showAllowPolicy(queue: Queue, call: SqsCall): string | undefined {
  const { allowedSourceIds: ids, attributes } = settingsOf(queue)
  if (ids === null) return attributes['RedrivePermission'] ? '{"redrivePermission":"allowAll"}' : undefined
  const sourceQueueArns = ids.map((reference) => referredArn(call, queue, reference))
  const isDenied = sourceQueueArns.length === 0
  return JSON.stringify(isDenied ? { redrivePermission: 'denyAll' } : { redrivePermission: 'byQueue', sourceQueueArns })
}

export function parseAllowPolicy(text: string, call: SqsCall): QueueChange {
  // The attribute only records whether a policy was given, so that `allowAll` is shown again.
  const change = (allowedSourceIds: string[] | null, RedrivePermission: string) => ({
    allowedSourceIds,
    attributes: { RedrivePermission },
  })
  if (text === '') return change(null, '')
  const refusal = (reason: string) => invalidValue('RedriveAllowPolicy', text, reason)
  const policy = membersOf(text)
  const [permission, arns] = [policy?.get('redrivePermission'), policy?.get('sourceQueueArns') ?? []]
  if (permission !== 'allowAll' && permission !== 'denyAll' && permission !== 'byQueue') {
    throw refusal('The policy is a JSON map whose redrivePermission is allowAll, denyAll or byQueue.')
  }
  if (!Array.isArray(arns) || arns.length > MAX_ALLOWED_SOURCES || arns.length > 0 !== (permission === 'byQueue')) {
    throw refusal(`byQueue needs 1 to ${MAX_ALLOWED_SOURCES} sourceQueueArns, and the other permissions take none.`)
  }
  // A source need not exist: a template has to create the dead-letter queue first.
  const ids = arns.map((arn) => {
    const address = typeof arn === 'string' ? parseArn(arn) : null
    if (address === null || !QUEUE_NAME.test(address.name)) throw refusal('Invalid value for sourceQueueArns.')
    if (projectIdOf(call, address) !== call.caller.project.id) throw refusal('A source queue is in another account.')
    return visibleQueue(call, arn)?.id ?? referenceByName(address.name)
  })
  return change(permission === 'allowAll' ? null : ids, permission)
}

function referredArn(call: SqsCall, from: Queue, reference: string): string {
  const { context } = call
  const name = referredName(context, from, reference) ?? reference
  return arnOf(call, context.store.named(from.projectId, name) ?? { ...from, name })
}

/** null unless the text is a JSON object. */
function membersOf(text: string): Map<string, unknown> | null {
  const value: unknown = text.length <= MAX_POLICY_LENGTH && isJson(text, 2) ? JSON.parse(text) : null
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? new Map(Object.entries(value)) : null
}

function visibleQueue(call: SqsCall, arn: unknown): Queue | undefined {
  const { store, access } = call.context
  const address = typeof arn === 'string' ? parseArn(arn) : null
  const queue = address === null ? undefined : store.named(projectIdOf(call, address), address.name)
  return queue !== undefined && access.allows(call.caller, 'GetQueue', queue) ? queue : undefined
}
