// Changes of an instance that its brokers have to carry out. An instance has one at a time.

import type { ProjectCaller } from '../caller.ts'
import { unavailable } from '../errors.ts'
import type { InstanceContext } from './context.ts'
import type { Instance, InstanceState } from './definition.ts'
import { requireKey } from './disk-key.ts'
import { InstanceError } from './errors.ts'
import { statusOf } from './status.ts'
import { newTask, withTask } from './tasks.ts'

const WAIT_MS = 30_000

export interface InstanceChange {
  readonly state: Extract<InstanceState, 'restarting' | 'extending' | 'updating'>
  readonly taskName: string
  readonly params: object
  /** Runs again after a conflict. Throws ServiceError. */
  readonly change?: (current: Instance) => Instance
}

/** As `store.update`, if the caller still has the right. For the first write of a call; later ones complete it. */
export function updateAs(
  { store }: Pick<InstanceContext, 'store'>,
  caller: ProjectCaller,
  id: string,
  change: (current: Instance) => Instance | null,
): Promise<Instance> {
  return store.update(id, (current) => {
    caller.confirm()
    return change(current)
  })
}

/** Resolves to the id of the change's task. */
export async function beginChange(
  context: InstanceContext,
  caller: ProjectCaller,
  id: string,
  { state, taskName, params, change = (current) => current }: InstanceChange,
): Promise<string> {
  const { services, store } = context
  const task = newTask(services.host, caller.user, taskName, params)
  await updateAs(context, caller, id, (current) => {
    const { status } = statusOf(current, store.brokersOf(current))
    // A restart may fix an instance that is not well. Other changes need a broker that takes them.
    if (current.state !== 'running' || (state !== 'restarting' && status !== 'RUNNING')) {
      const why = current.state === 'updating' ? 'another change is under way' : `its status is ${status}`
      throw new InstanceError('status-forbids', `The instance cannot be changed: ${why}.`)
    }
    // No broker could start again without the key.
    if (state === 'restarting' && current.diskKey !== null)
      requireKey(services, current.projectId, current.diskKey.keyId)
    const generation = current.generation + (state === 'restarting' ? 1 : 0)
    return { ...withTask(change(current), task), state, generation, taskId: task.id }
  })
  return task.id
}

/** For calls whose response has no task to poll. */
export async function awaitChange({ store }: InstanceContext, id: string, taskId: string): Promise<void> {
  if (await store.when(id, (instance) => instance?.taskId !== taskId, WAIT_MS)) return
  throw unavailable(`The change is stored, and takes effect when the task ${taskId} ends.`)
}

/** Resolves when the instance is gone, or has been deleting for a while. */
export async function deleteInstance(context: InstanceContext, caller: ProjectCaller, id: string): Promise<void> {
  await updateAs(context, caller, id, (current) =>
    current.state === 'deleting' ? null : { ...current, state: 'deleting' },
  )
  await context.store.when(id, (instance) => instance === undefined, WAIT_MS / 6)
}
