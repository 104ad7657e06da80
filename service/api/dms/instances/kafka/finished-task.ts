// Some changes are complete when their call returns, but clients expect the id of a task that they can poll.

import type { ProjectCaller } from '../../../../caller.ts'
import type { InstanceContext } from '../../../../instances/context.ts'
import { newTask, withTask } from '../../../../instances/tasks.ts'

/** Resolves to the task's id. */
export async function recordFinishedTask(
  { services, store }: InstanceContext,
  { user }: ProjectCaller,
  instanceId: string,
  name: string,
  params: object,
): Promise<string> {
  const task = { ...newTask(services.host, user, name, params), status: 'SUCCESS' as const }
  await store.update(instanceId, (current) => withTask(current, task))
  return task.id
}
