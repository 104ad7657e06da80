// Purges a queue, lists the sources of a dead letter queue, and starts, lists and cancels move tasks.

import { type Static, Type } from 'typebox'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { deadLetterSources } from '../../../queues/dead-letter-queues.ts'
import { purgeQueue } from '../../../queues/purge.ts'
import { MOVE_STATUSES, type MoveTask } from '../../../queues/transfer/entries.ts'
import { cancelMoveTask, listMoveTasks, MAX_MOVE_RATE, startMoveTask } from '../../../queues/transfer/move-tasks.ts'
import { auditedQueue, GroupParams, ownPaths, QUEUE, QueueParams } from './schemas.ts'

const MoveRequest = Type.Object({
  target_queue_id: Type.Optional(QueueParams.properties.queue_id),
  group_id: Type.Optional(GroupParams.properties.group_id),
  rate: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_MOVE_RATE, description: 'Messages per second' })),
})

const ShownTask = Type.Object({
  id: Type.String(),
  status: oneOf(MOVE_STATUSES),
  group_id: Type.String(),
  target_queue_id: Type.Optional(Type.String()),
  rate: Type.Optional(Type.Integer()),
  started: Type.Integer(),
  moved_messages: Type.Integer(),
  total_messages: Type.Integer(),
  failure: Type.Optional(Type.String()),
})
export type ShownTask = Static<typeof ShownTask>

export const maintenanceRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'POST',
    paths: ownPaths(`${QUEUE}/purge`),
    summary: 'Deletes all messages of a queue, including locked and delayed ones and dead letters',
    access: 'full',
    params: QueueParams,
    responses: { 204: null },
    audit: { name: 'purgeQueue', resources: auditedQueue },
    handle: async ({ caller, params }) => {
      await purgeQueue(context, caller, params.queue_id)
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${QUEUE}/sources`),
    summary: 'Lists the queues whose dead letter queue this is',
    access: 'read-only',
    params: QueueParams,
    responses: { 200: Type.Object({ queues: Type.Array(Type.Object({ id: Type.String(), name: Type.String() })) }) },
    audit: null,
    handle: async ({ caller, params }) => {
      const sources = await deadLetterSources(context, caller, params.queue_id)
      return jsonResponse(200, { queues: sources.map(({ id, name }) => ({ id, name })) })
    },
  }),
  route({
    method: 'POST',
    paths: ownPaths(`${QUEUE}/move-tasks`),
    summary: "Starts to move a queue's messages to another queue, or back to where they became dead letters",
    access: 'user',
    params: QueueParams,
    body: MoveRequest,
    responses: { 201: ShownTask },
    audit: { name: 'startMoveTask', resources: auditedQueue },
    handle: async ({ caller, params, body }) => {
      const request = { targetId: body.target_queue_id ?? null, rate: body.rate ?? null, groupId: body.group_id }
      return jsonResponse(201, show(await startMoveTask(context, caller, params.queue_id, request)))
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${QUEUE}/move-tasks`),
    summary: "Lists a queue's last ten move tasks, newest first",
    access: 'read-only',
    params: QueueParams,
    responses: { 200: Type.Object({ tasks: Type.Array(ShownTask) }) },
    audit: null,
    handle: async ({ caller, params }) => {
      return jsonResponse(200, { tasks: (await listMoveTasks(context, caller, params.queue_id)).map(show) })
    },
  }),
  route({
    method: 'POST',
    paths: ownPaths(`${QUEUE}/move-tasks/{task_id}/cancel`),
    summary: 'Cancels a running move task',
    access: 'user',
    params: Type.Object({ ...QueueParams.properties, task_id: Type.String({ maxLength: 36 }) }),
    responses: { 200: ShownTask },
    audit: { name: 'cancelMoveTask', resources: auditedQueue },
    handle: async ({ caller, params }) => {
      return jsonResponse(200, show(await cancelMoveTask(context, caller, params.queue_id, params.task_id)))
    },
  }),
]

function show(task: MoveTask) {
  return {
    id: task.id,
    status: task.status,
    group_id: task.groupId,
    target_queue_id: task.targetId ?? undefined,
    rate: task.rate ?? undefined,
    started: task.startedAtMs,
    moved_messages: task.movedCount,
    total_messages: task.totalCount,
    failure: task.failure ?? undefined,
  }
}
