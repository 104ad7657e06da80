// The background tasks of an instance, which are part of its definition.

import type { Host } from '../../host/host.ts'
import type { Named } from '../caller.ts'
import { newUuid } from '../uuid.ts'
import type { Instance, Task } from './definition.ts'

/** Beyond this, the oldest tasks that have ended are dropped. */
const MAX_TASKS = 50

export function newTask({ clock, random }: Host, user: Named, name: string, params: object): Task {
  const nowMs = clock.now()
  return {
    id: newUuid(random),
    name,
    userId: user.id,
    userName: user.name,
    params: JSON.stringify(params),
    status: 'EXECUTING',
    createdAtMs: nowMs,
    updatedAtMs: nowMs,
  }
}

export function withTask(instance: Instance, task: Task): Instance {
  const { tasks } = instance
  const dropped = tasks.length < MAX_TASKS ? undefined : tasks.find(({ status }) => status !== 'EXECUTING')
  return { ...instance, tasks: [...tasks.filter((one) => one !== dropped), task] }
}

export function withTaskEnded(instance: Instance, id: string | null, status: Task['status'], nowMs: number): Instance {
  const tasks = instance.tasks.map((task) => (task.id === id ? { ...task, status, updatedAtMs: nowMs } : task))
  return { ...instance, tasks }
}
