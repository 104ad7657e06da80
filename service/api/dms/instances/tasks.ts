// Lists, shows and deletes the background tasks of an instance.

import { type Static, Type } from 'typebox'
import type { ProjectCaller } from '../../../caller.ts'
import { ApiFailure, badRequest } from '../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import { updateAs } from '../../../instances/changes.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import type { Task } from '../../../instances/definition.ts'
import { INSTANCE_ERROR } from './errors.ts'
import { settleReassignments } from './kafka/reassignment-tasks.ts'
import { allPaths, auditedInstance, INSTANCE, InstanceParams } from './schemas.ts'

const PAGE_SIZE = 10

const TaskParams = Type.Object({ ...InstanceParams.properties, task_id: Type.String({ maxLength: 64 }) })
const Time = Type.Optional(Type.String({ pattern: '^\\d{14}$', description: 'YYYYMMDDHHmmss in UTC' }))

const ShownTasks = Type.Object({
  task_count: Type.String(),
  tasks: Type.Array(
    Type.Object({
      id: Type.String(),
      name: Type.String(),
      user_name: Type.String(),
      user_id: Type.String(),
      params: Type.String(),
      status: Type.String(),
      created_at: Type.String(),
      updated_at: Type.String(),
    }),
  ),
})

export const taskRoutes = (context: InstanceContext): Route[] => [
  route({
    method: 'GET',
    paths: allPaths(`${INSTANCE}/tasks`),
    summary: "Lists an instance's background tasks, the newest first",
    access: 'read-only',
    params: InstanceParams,
    query: Type.Object({
      start: Type.Optional(Type.Integer({ minimum: 0, description: 'Counted from 1' })),
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 1000 })),
      begin_time: Time,
      end_time: Time,
    }),
    responses: { 200: ShownTasks },
    audit: null,
    handle: async ({ caller, params, query }) => {
      const { start = 1, limit = PAGE_SIZE, begin_time: begin = '', end_time: end = '9'.repeat(14) } = query
      const tasks = (await currentTasks(context, caller, params.instance_id)).toReversed().filter(({ createdAtMs }) => {
        const time = new Date(createdAtMs).toISOString().replace(/\D/g, '').slice(0, 14)
        return begin <= time && time <= end
      })
      const first = Math.max(0, start - 1)
      return jsonResponse(200, show(tasks.slice(first, first + limit), tasks.length))
    },
  }),
  route({
    method: 'GET',
    paths: allPaths(`${INSTANCE}/tasks/{task_id}`),
    summary: 'Shows a background task',
    access: 'read-only',
    params: TaskParams,
    responses: { 200: ShownTasks },
    audit: null,
    handle: async ({ caller, params }) => jsonResponse(200, show([await requireTask(context, caller, params)], 1)),
  }),
  route({
    method: 'DELETE',
    paths: allPaths(`${INSTANCE}/tasks/{task_id}`),
    summary: 'Deletes the record of a background task that has ended',
    access: 'full',
    params: TaskParams,
    responses: { 204: null },
    audit: { name: 'deleteDMSBackendJob', resources: auditedInstance },
    handle: async ({ caller, params }) => {
      const { id, status } = await requireTask(context, caller, params)
      if (status === 'EXECUTING') throw badRequest(INSTANCE_ERROR.jobRunning, 'The task has not ended.')
      await updateAs(context, caller, params.instance_id, (current) => ({
        ...current,
        tasks: current.tasks.filter((task) => task.id !== id),
      }))
      return NO_CONTENT
    },
  }),
]

async function currentTasks(context: InstanceContext, { project }: ProjectCaller, id: string) {
  return (await settleReassignments(context, await context.store.require(project.id, id))).tasks
}

async function requireTask(context: InstanceContext, caller: ProjectCaller, params: Static<typeof TaskParams>) {
  const task = (await currentTasks(context, caller, params.instance_id)).find(({ id }) => id === params.task_id)
  if (task !== undefined) return task
  throw new ApiFailure(404, INSTANCE_ERROR.unknownResource, 'The instance has no such task.')
}

const show = (tasks: readonly Task[], count: number): Static<typeof ShownTasks> => ({
  task_count: String(count),
  tasks: tasks.map((task) => ({
    id: task.id,
    name: task.name,
    user_name: task.userName,
    user_id: task.userId,
    params: task.params,
    status: task.status,
    created_at: new Date(task.createdAtMs).toISOString(),
    updated_at: new Date(task.updatedAtMs).toISOString(),
  })),
})
