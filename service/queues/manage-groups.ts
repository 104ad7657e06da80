// Creates and deletes the groups of a queue. Each operation authorizes its caller, and resolves when it is in effect.

import type { ProjectCaller } from '../caller.ts'
import { newUuid } from '../uuid.ts'
import type { GroupIds } from './access.ts'
import { applied, type QueueContext, redefine } from './context.ts'
import { deadLetterName, type Group, type Queue } from './definition.ts'
import { QueueError, unknownGroup } from './errors.ts'
import { sqsGroupAfter } from './sqs-group.ts'

/** Bounds the queue's entry in the catalog while Kafka consumers keep deleted groups alive. */
const MAX_DELETED_GROUPS = 100

export type NewGroup = Pick<Group, 'name' | 'isBroadcast' | 'labelRule' | 'isUnlabelled'>

/** Creates all or none. */
export async function createGroups(
  context: QueueContext,
  caller: ProjectCaller,
  queueId: string,
  asked: readonly NewGroup[],
): Promise<Group[]> {
  const { groups } = await redefine(context, caller, 'CreateGroup', queueId, (next) => withGroups(context, next, asked))
  return groups.slice(groups.length - asked.length)
}

export async function deleteGroup(context: QueueContext, caller: ProjectCaller, ids: GroupIds): Promise<void> {
  const { queue, group } = await context.access.group(caller, 'DeleteGroup', ids)
  const changed = await context.store.update(caller, queue.id, (next) => {
    const groups = next.groups.filter(({ id }) => id !== group.id)
    if (groups.length === next.groups.length) throw unknownGroup(group.id)
    return { ...next, groups, deletedGroups: [...next.deletedGroups, group] }
  })
  await applied(context, changed)
}

export function withGroups({ services }: QueueContext, queue: Queue, asked: readonly NewGroup[]): Queue {
  const { config, host } = services
  const names = [...queue.groups, ...asked].map((group) => group.name)
  const repeated = names.find((one, at) => names.indexOf(one) < at)
  if (repeated !== undefined) throw new QueueError('group-exists', `A group named ${repeated} exists already.`)
  const quota = config.get('milena.queues.max.groups')
  if (names.length > quota) throw new QueueError('too-many-groups', `A queue may have ${quota} consumer groups.`)
  if (queue.deletedGroups.length >= MAX_DELETED_GROUPS) {
    throw new QueueError('too-many-groups', 'Too many deleted groups of the queue still have Kafka consumers.')
  }
  const added = asked.map((group): Group => {
    const id = `g-${newUuid(host.random)}`
    const deadLetters = queue.maxConsumeCount === null ? null : deadLetterName(config, id)
    return { ...group, id, deadLetters, version: queue.version }
  })
  const settings = { ...queue.settings, sqsGroup: sqsGroupAfter(queue, added) }
  return { ...queue, settings, groups: [...queue.groups, ...added] }
}
