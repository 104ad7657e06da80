// Starts, lists and cancels move tasks. A task moves the messages that one group of a queue has yet to acknowledge,
// either back to where they became dead letters or to another queue. The catalog's leader runs it (move-run.ts).

import { ABSENT, put } from '../../../broker/coordinator/catalog/entries.ts'
import type { ProjectCaller } from '../../caller.ts'
import { changeCatalog } from '../../catalog-changes.ts'
import { invalid } from '../../errors.ts'
import { newUuid } from '../../uuid.ts'
import { type QueueContext, type QueueNode, topicImage } from '../context.ts'
import { groupLags } from '../counters.ts'
import { labelRuleOf, topicOf } from '../definition.ts'
import { checkRoom } from '../definition-memory.ts'
import { QueueError } from '../errors.ts'
import { useLabelRule } from '../labels.ts'
import { extentOf } from '../offsets.ts'
import { MOVE_TASKS, type MoveTask } from './entries.ts'

/** Of one queue, the running task included. */
const MAX_KEPT_TASKS = 10
/** In messages per second. */
export const MAX_MOVE_RATE = 100_000
const CONFLICTS = { maxAttempts: 100, problem: "the queue's move tasks are being changed by too many requests at once" }

export interface MoveRequest extends Pick<MoveTask, 'targetId' | 'rate'> {
  /** A queue with one group does not need it. */
  readonly groupId?: string | undefined
}

export async function startMoveTask(
  context: QueueContext,
  caller: ProjectCaller,
  sourceId: string,
  { targetId, rate, groupId }: MoveRequest,
): Promise<MoveTask> {
  const { services, access } = context
  const { groups } = await access.queue(caller, 'ConsumeMessages', sourceId)
  if (groupId === undefined && groups.length !== 1) throw invalid('Name the group whose messages are to be moved.')
  const ids = { queueId: sourceId, groupId: groupId ?? groups[0]!.id }
  await access.group(caller, 'ConsumeMessages', ids)
  const source = await access.group(caller, 'AckMessages', ids)
  if (source.group.isBroadcast) throw invalid('The messages of a broadcast group cannot be moved.')
  if (rate !== null && !(rate >= 1 && rate <= MAX_MOVE_RATE)) {
    throw invalid(`The rate must be from 1 to ${MAX_MOVE_RATE} messages per second.`)
  }
  if (targetId === sourceId) throw new QueueError('move-task-target', 'The target must be another queue.')
  const target = targetId === null ? null : await access.readyQueue(caller, 'ProduceMessages', targetId)
  const isNamed = target !== null && access.allows(caller, 'GetQueue', target)
  await useLabelRule(context, source, source.group.labelRule ?? labelRuleOf([], 'or'))
  const extent = await extentOf(context, topicImage(context, topicOf(source.queue)))
  const lags = await groupLags(context, source, extent)
  const task: MoveTask = {
    id: newUuid(services.host.random),
    sourceId,
    groupId: ids.groupId,
    targetId,
    ...(target && { target: { projectId: target.projectId, name: isNamed ? target.name : target.id } }),
    rate,
    starter: { userId: caller.user.id, projectId: caller.project.id, host: caller.clientHost },
    endOffsets: extent.ends,
    startedAtMs: Math.floor(services.host.clock.now()),
    status: 'running',
    movedCount: 0,
    totalCount: lags.reduce((sum, lag) => sum + lag, 0),
    failure: null,
  }
  await changeMoveTasks(context, sourceId, (tasks) => {
    caller.confirm()
    if (tasks[0]?.status === 'running') throw new QueueError('move-task-running')
    const kept = [task, ...tasks].slice(0, MAX_KEPT_TASKS)
    checkRoom(services, source.queue.projectId, kept, tasks)
    return kept
  })
  return task
}

/** Newest first. */
export async function listMoveTasks({ services, access }: QueueContext, caller: ProjectCaller, sourceId: string) {
  await services.catalog.sync()
  await access.queue(caller, 'GetGroups', sourceId)
  return services.catalog.get(MOVE_TASKS, sourceId)?.value.tasks ?? []
}

/** What has been moved stays moved, and the step that is in flight may still end. */
export async function cancelMoveTask(context: QueueContext, caller: ProjectCaller, sourceId: string, taskId: string) {
  await context.access.queue(caller, 'AckMessages', sourceId)
  const [cancelled] = await changeMoveTasks(context, sourceId, ([task, ...older]) => {
    caller.confirm()
    if (task?.id !== taskId || task.status !== 'running') throw new QueueError('unknown-move-task')
    return [{ ...task, status: 'cancelled' }, ...older]
  })
  return cancelled!
}

/** `change` runs again after a conflict. */
export async function changeMoveTasks(
  { services: { catalog } }: QueueNode,
  sourceId: string,
  change: (tasks: readonly MoveTask[]) => readonly MoveTask[],
): Promise<readonly MoveTask[]> {
  await catalog.sync()
  const plan = () => {
    const entry = catalog.get(MOVE_TASKS, sourceId)
    const tasks = change(entry?.value.tasks ?? [])
    return { tasks, changes: [put(MOVE_TASKS, sourceId, { tasks }, entry?.revision ?? ABSENT)] }
  }
  return (await changeCatalog(catalog, plan, CONFLICTS)).tasks
}
