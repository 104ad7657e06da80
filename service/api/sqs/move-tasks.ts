// Starts, lists and cancels the tasks that move messages out of a dead-letter queue.

import { isJson } from '../../../client/records/json-scan.ts'
import { deadLetterSources } from '../../queues/dead-letter-queues.ts'
import type { Queue } from '../../queues/definition.ts'
import { QueueError } from '../../queues/errors.ts'
import type { MoveTask } from '../../queues/transfer/entries.ts'
import { cancelMoveTask, listMoveTasks, startMoveTask } from '../../queues/transfer/move-tasks.ts'
import { arnOf, auditedQueue, formatArn, groupOf, parseArn, queueAt } from './addresses.ts'
import { checkRange, invalidParameter, noSuchQueue, required, SqsFailure } from './errors.ts'
import { Integer, operation, type SqsCall, Text } from './operation.ts'

const MAX_RATE = 500
const MAX_LISTED = 10
const MAX_HANDLE_LENGTH = 1024

export const moveTaskOperations = {
  StartMessageMoveTask: operation({
    role: 'user',
    input: { SourceArn: Text, DestinationArn: Text, MaxNumberOfMessagesPerSecond: Integer },
    audit: { name: 'startMoveTask', resources: ({ SourceArn = '' }, call) => auditedQueue(call, parseArn(SourceArn)) },
    async handle(call, { SourceArn, DestinationArn, MaxNumberOfMessagesPerSecond: rate }) {
      const { context, caller } = call
      checkRange('MaxNumberOfMessagesPerSecond', rate, 1, MAX_RATE)
      const source = await queueOfArn(call, 'SourceArn', SourceArn)
      if ((await deadLetterSources(context, caller, source.id)).length === 0) {
        throw invalidParameter('Source queue must be configured as a Dead Letter Queue.')
      }
      const target = DestinationArn ? await queueOfArn(call, 'DestinationArn', DestinationArn) : null
      const asked = { groupId: groupOf(source).id, targetId: target?.id ?? null, rate: rate ?? null }
      const task = await startMoveTask(context, caller, source.id, asked)
      return { TaskHandle: handleOf(call, source, task) }
    },
  }),
  ListMessageMoveTasks: operation({
    role: 'read-only',
    input: { SourceArn: Text, MaxResults: Integer },
    async handle(call, { SourceArn, MaxResults = 1 }) {
      checkRange('MaxResults', MaxResults, 1, MAX_LISTED)
      const source = await queueOfArn(call, 'SourceArn', SourceArn)
      const tasks = await listMoveTasks(call.context, call.caller, source.id)
      return { Results: tasks.slice(0, MaxResults).map((task) => present(call, source, task)) }
    },
  }),
  CancelMessageMoveTask: operation({
    role: 'user',
    input: { TaskHandle: Text },
    audit: {
      name: 'cancelMoveTask',
      resources: ({ TaskHandle = '' }, call) => auditedQueue(call, parseArn(parseHandle(TaskHandle)?.sourceArn ?? '')),
    },
    async handle(call, { TaskHandle }) {
      const handle = parseHandle(required('TaskHandle', TaskHandle))
      if (handle === null) throw invalidParameter('Value for parameter TaskHandle is invalid.')
      const source = await queueOfArn(call, 'SourceArn', handle.sourceArn)
      const task = await cancelMoveTask(call.context, call.caller, source.id, handle.taskId)
      return { ApproximateNumberOfMessagesMoved: task.movedCount }
    },
  }),
}

async function queueOfArn(call: SqsCall, parameter: string, arn: string | undefined): Promise<Queue> {
  const address = parseArn(required(parameter, arn))
  if (address === null) {
    const format = 'arn:<partition>:<service>:<region>:<account-id>:<resource-id>'
    throw invalidParameter(`You must use this format to specify the ${parameter}: ${format}`)
  }
  try {
    return await queueAt(call, 'GetQueue', address)
  } catch (error) {
    if (!(error instanceof QueueError && error.reason === 'unknown-queue')) throw error
    const message = `The resource that you specified for the ${parameter} parameter doesn't exist.`
    throw new SqsFailure('ResourceNotFoundException', message)
  }
}

/** A handle grants nothing, so it needs no MAC. */
const handleOf = (call: SqsCall, source: Queue, { id }: MoveTask): string =>
  Buffer.from(JSON.stringify({ taskId: id, sourceArn: arnOf(call, source) })).toString('base64')

function parseHandle(handle: string): { taskId: string; sourceArn: string } | null {
  const text = Buffer.from(handle.slice(0, MAX_HANDLE_LENGTH), 'base64').toString()
  const { taskId, sourceArn } = (isJson(text, 1) && JSON.parse(text)) || {}
  return typeof taskId === 'string' && typeof sourceArn === 'string' ? { taskId, sourceArn } : null
}

function present(call: SqsCall, source: Queue, task: MoveTask) {
  const target = call.context.store.get(task.targetId ?? '')
  const hasLostTarget = task.status === 'failed' && task.targetId !== null && target === undefined
  return {
    TaskHandle: task.status === 'running' ? handleOf(call, source, task) : undefined,
    Status: task.status.toUpperCase(),
    SourceArn: arnOf(call, source),
    DestinationArn: target ? arnOf(call, target) : deletedTargetArn(call, task),
    MaxNumberOfMessagesPerSecond: task.rate ?? undefined,
    ApproximateNumberOfMessagesMoved: task.movedCount,
    ApproximateNumberOfMessagesToMove: task.totalCount,
    FailureReason: hasLostTarget ? noSuchQueue().queryCode : (task.failure ?? undefined),
    StartedTimestamp: task.startedAtMs,
  }
}

/** A deleted queue has no policies left to ask, so only the task's starter sees its name. */
function deletedTargetArn({ caller, request }: SqsCall, { targetId, target, starter }: MoveTask): string | undefined {
  if (targetId === null) return undefined
  const { projectId, name } = target ?? { projectId: starter.projectId, name: targetId }
  return formatArn(request, projectId, caller.user.id === starter.userId ? name : targetId)
}
