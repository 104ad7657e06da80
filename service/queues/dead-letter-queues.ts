// A queue can send its dead letters to another queue of its project. These are the rules for choosing one.

import type { ProjectCaller } from '../caller.ts'
import type { QueueContext } from './context.ts'
import type { Queue } from './definition.ts'
import { QueueError } from './errors.ts'
import { DEFAULT_SETTINGS, hasLargeBatches, settingsOf } from './settings.ts'

/** The caller has messages moved from one queue to the other, and so needs the rights to do that by hand. */
export function checkDeadLetterQueue(context: QueueContext, caller: ProjectCaller, source: Queue, targetId: string) {
  const { store, access } = context
  const refusal = (why: string) => new QueueError('dead-letter-queue', `The dead letter queue ${why}.`)
  const target = store.get(targetId)
  if (target?.projectId !== source.projectId) throw refusal('does not exist in this project')
  access.enforce(caller, 'ProduceMessages', target)
  access.enforce(caller, 'ConsumeDeadLetters', source)
  for (const group of source.groups) access.enforce(caller, 'ConsumeDeadLetters', source, group)
  if (target.id === source.id) throw refusal('must be another queue')
  if (target.mode !== source.mode) throw refusal(`of a ${source.mode} queue must be a ${source.mode} queue too`)
  if (settingsOf(target).allowedSourceIds?.includes(source.id) === false) throw refusal('does not allow this source')
}

/** A dead letter that its target cannot take would never leave the group's own topic. */
export function checkRoomForDeadLetters({ store }: QueueContext, source: Queue): void {
  const { deadLetterQueueId, maxMessageSize } = settingsOf(source)
  const target = deadLetterQueueId === null ? undefined : store.get(deadLetterQueueId)
  if (target === undefined || hasLargeBatches(target) || maxMessageSize <= DEFAULT_SETTINGS.maxMessageSize) return
  throw new QueueError('dead-letter-queue', 'Raise the maximum message size of the dead letter queue first.')
}

/** The queues that send their dead letters to this one, as far as the caller may see them. */
export async function deadLetterSources(context: QueueContext, caller: ProjectCaller, id: string): Promise<Queue[]> {
  const { services, store, access } = context
  await services.catalog.sync()
  const { projectId } = await access.queue(caller, 'GetQueue', id)
  return store
    .ofProject(projectId)
    .filter((queue) => queue.settings?.deadLetterQueueId === id && access.allows(caller, 'GetQueue', queue))
}
