// A queue can send its dead letters to another queue of its project. These are the rules for choosing one.
// Creating a queue under the name of a deleted one counts as choosing it, and needs the same rights on each source.

import type { ProjectCaller } from '../caller.ts'
import type { QueueContext, QueueNode } from './context.ts'
import type { Queue } from './definition.ts'
import { QueueError } from './errors.ts'
import { referredName, referredQueue } from './references.ts'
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
  if (!allowsSource(context, target, source)) throw refusal('does not allow this source')
}

function allowsSource(node: QueueNode, target: Queue, { name }: Queue): boolean {
  return settingsOf(target).allowedSourceIds?.some((one) => referredName(node, target, one) === name) ?? true
}

/** undefined if the queue names none, or none exists that may have its dead letters. */
export function deadLetterQueueOf(node: QueueNode, source: Queue | undefined): Queue | undefined {
  const reference = source?.settings?.deadLetterQueueId
  if (source === undefined || reference == null) return undefined
  const target = referredQueue(node, source, reference)
  if (target === undefined || target.id === reference) return target
  return target.inheritedSourceIds?.includes(source.id) && allowsSource(node, target, source) ? target : undefined
}

/** Makes a new queue the dead letter queue of those that name it. */
export function withInheritedSources(context: QueueContext, caller: ProjectCaller, queue: Queue): Queue {
  const { store, access } = context
  const mayChoose = (source: Queue) =>
    source.mode === queue.mode &&
    access.allows(caller, 'ChangeSettings', source) &&
    [undefined, ...source.groups].every((group) => access.allows(caller, 'ConsumeDeadLetters', source, group))
  const sources = store
    .withDeadLetterQueue(queue.projectId)
    .filter((source) => referredName(context, source, source.settings?.deadLetterQueueId ?? '') === queue.name)
    .filter(mayChoose)
  return sources.length === 0 ? queue : { ...queue, inheritedSourceIds: sources.map(({ id }) => id) }
}

/** A dead letter that its target cannot take would never leave the group's own topic. */
export function checkRoomForDeadLetters(context: QueueContext, source: Queue): void {
  const { maxMessageSize } = settingsOf(source)
  const target = deadLetterQueueOf(context, source)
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
    .filter((queue) => deadLetterQueueOf(context, queue)?.id === id && access.allows(caller, 'GetQueue', queue))
}
