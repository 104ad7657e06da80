// The URLs and ARNs of queues, and the group that SQS receives from. A project takes the place of an AWS account.
//
//   URL   BASE/PROJECT_ID/NAME
//   ARN   arn:aws:sqs:REGION:PROJECT_ID:NAME

import type { AuditedResource } from '../../../broker/api/service-port.ts'
import type { Group, Queue } from '../../queues/definition.ts'
import { queueNamed } from '../../queues/manage-queues.ts'
import type { Action } from '../../queues/policies.ts'
import { sqsGroupOf } from '../../queues/sqs-group.ts'
import { baseUrl } from '../keystone/common.ts'
import { regionOf } from './authentication.ts'
import { quoted, required, SqsFailure } from './errors.ts'
import type { SqsCall } from './operation.ts'

export interface QueueAddress {
  /** An id or a name; undefined for the caller's project. */
  readonly project: string | undefined
  readonly name: string
}

/** Clients tell a FIFO queue by its name, so another queue of the mode FIFO needs no message groups. */
export const isFifo = ({ mode, name }: Queue): boolean => mode === 'FIFO' && name.endsWith('.fifo')

export const urlOf = ({ context, request }: SqsCall, { projectId, name }: Queue): string =>
  `${baseUrl(context, request)}/${projectId}/${name}`

/** A setting or a task can refer to a queue that the caller may not see. As over REST, only its id is shown then. */
export function arnOf({ context, caller, request }: SqsCall, queue: Queue): string {
  const name = context.access.allows(caller, 'GetQueue', queue) ? queue.name : queue.id
  return formatArn(request, queue.projectId, name)
}

export const formatArn = (request: SqsCall['request'], projectId: string, name: string): string =>
  `arn:aws:sqs:${regionOf(request)}:${projectId}:${name}`

/** The host is ignored, so a URL works at every node. As in AWS, a name alone stands for its URL. */
export function parseUrl(url: string): QueueAddress {
  const [name = '', project] = url.replace(/\/$/, '').split('/').slice(-2).reverse()
  return { project, name }
}

export function parseArn(arn: string): QueueAddress | null {
  const [, project, name] = /^arn:[\w-]+:sqs:[\w.-]*:([^:]+):([^:]+)$/.exec(arn) ?? []
  return name === undefined ? null : { project, name }
}

/** Authorizes the action. A queue that the caller may not see does not exist. */
export function queueAt(call: SqsCall, action: Action, address: QueueAddress): Promise<Queue> {
  return queueNamed(call.context, call.caller, action, projectIdOf(call, address), address.name)
}

export const queueOfUrl = (call: SqsCall, action: Action, url: string | undefined): Promise<Queue> =>
  queueAt(call, action, parseUrl(required('QueueUrl', url)))

export function projectIdOf({ context, caller }: SqsCall, { project }: QueueAddress): string {
  if (project === undefined || project === caller.project.id) return caller.project.id
  const known = context.userStore.project(project) ?? context.userStore.projectNamed(project)
  // Files that were written for AWS or an emulator name an account of twelve digits.
  return known?.key ?? (/^\d{12}$/.test(project) ? caller.project.id : project)
}

/** The record is written before the call is authorized, so it has the id only of a queue of the caller's project. */
export function auditedQueue(call: SqsCall, address: QueueAddress | null): AuditedResource[] {
  if (address === null) return []
  const projectId = projectIdOf(call, address)
  const queue = projectId === call.caller.project.id ? call.context.store.named(projectId, address.name) : undefined
  return [{ type: 'queue', name: quoted(address.name), ...(queue && { id: queue.id }) }]
}

export const auditedUrl = ({ QueueUrl = '' }: { QueueUrl?: string }, call: SqsCall): AuditedResource[] =>
  auditedQueue(call, parseUrl(QueueUrl))

export function groupOf(queue: Queue): Group {
  const group = sqsGroupOf(queue)
  if (group !== undefined) return group
  const message = queue.groups.some(({ isBroadcast }) => !isBroadcast)
    ? `Choose the group that SQS receives from: milena queues update ${queue.name} --sqs-group GROUP`
    : 'To receive with SQS, the queue needs a shared group.'
  throw new SqsFailure('UnsupportedOperation', message)
}
