// Creates, lists, changes and deletes queues. Each operation authorizes its caller, and resolves when it is in effect.

import type { ProjectCaller } from '../caller.ts'
import { newUuid } from '../uuid.ts'
import { applied, type QueueContext } from './context.ts'
import { deadLetterName, type Group, isKafkaMode, type Queue, type QueueMode, RETENTION_HOURS } from './definition.ts'
import { QueueError } from './errors.ts'
import type { Action } from './policies.ts'

export const MAX_CONSUME_COUNT = 100

/** An absent member keeps its value, or has its default in a new queue. */
export interface QueueSettings {
  readonly description?: string | undefined
  readonly retentionHours?: number | undefined
  readonly hasDeadLetters?: boolean | undefined
  readonly maxConsumeCount?: number | undefined
}

export async function createQueue(
  context: QueueContext,
  caller: ProjectCaller,
  name: string,
  mode: QueueMode,
  settings: QueueSettings,
): Promise<Queue> {
  const { host, config } = context.services
  const maxConsumeCount = settings.hasDeadLetters ? (settings.maxConsumeCount ?? 0) : null
  checkSettings(mode, maxConsumeCount, settings)
  const queue: Queue = {
    id: newUuid(host.random),
    projectId: caller.project.id,
    name,
    description: settings.description ?? '',
    mode,
    retentionHours: settings.retentionHours ?? RETENTION_HOURS,
    maxConsumeCount,
    partitionCount: mode === 'FIFO' ? 1 : config.get('milena.queues.partitions'),
    createdAtMs: Math.floor(host.clock.now()),
    groups: [],
    deletedGroups: [],
    tags: [],
    policies: [],
    isDeleted: false,
    version: 1,
  }
  await context.store.create(caller, queue)
  await applied(context, queue)
  return queue
}

/** The queues of the caller's project that the caller may see, oldest first. */
export async function listQueues({ services, store, access }: QueueContext, caller: ProjectCaller): Promise<Queue[]> {
  await services.catalog.sync()
  return store.ofProject(caller.project.id).filter((queue) => access.allows(caller, 'GetQueue', queue))
}

export function changeQueue(
  context: QueueContext,
  caller: ProjectCaller,
  id: string,
  settings: QueueSettings,
): Promise<Queue> {
  return redefine(context, caller, 'ChangeSettings', id, (next) => changed(context, next, settings))
}

export async function deleteQueue(context: QueueContext, caller: ProjectCaller, id: string): Promise<void> {
  await redefine(context, caller, 'DeleteQueue', id, (next) => ({ ...next, isDeleted: true }))
}

/** Authorizes the action, stores the change and waits until it is in effect. `change` is as for `QueueStore.update`. */
export async function redefine(
  context: QueueContext,
  caller: ProjectCaller,
  action: Action,
  id: string,
  change: (next: Queue) => Queue,
): Promise<Queue> {
  await context.access.queue(caller, action, id)
  const queue = await context.store.update(caller, id, change)
  await applied(context, queue)
  return queue
}

function changed({ services }: QueueContext, queue: Queue, settings: QueueSettings): Queue {
  const hadDeadLetters = queue.maxConsumeCount !== null
  const { hasDeadLetters = hadDeadLetters } = settings
  if (hadDeadLetters && !hasDeadLetters) throw new QueueError('dead-letters-permanent')
  if (!hasDeadLetters && settings.maxConsumeCount !== undefined) throw new QueueError('attempts-need-dead-letters')
  const maxConsumeCount = hasDeadLetters ? (settings.maxConsumeCount ?? queue.maxConsumeCount ?? 0) : null
  checkSettings(queue.mode, maxConsumeCount, settings)
  const withDeadLetters = (group: Group): Group => {
    return { ...group, deadLetters: deadLetterName(services.config, group.id), version: queue.version }
  }
  return {
    ...queue,
    description: settings.description ?? queue.description,
    retentionHours: settings.retentionHours ?? queue.retentionHours,
    maxConsumeCount,
    groups: hasDeadLetters && !hadDeadLetters ? queue.groups.map(withDeadLetters) : queue.groups,
  }
}

function checkSettings(mode: QueueMode, maxConsumeCount: number | null, { retentionHours }: QueueSettings): void {
  if (retentionHours !== undefined && !isKafkaMode(mode)) throw new QueueError('retention-not-allowed')
  if (maxConsumeCount === null) return
  if (isKafkaMode(mode)) throw new QueueError('dead-letters-not-allowed')
  if (maxConsumeCount < 1 || maxConsumeCount > MAX_CONSUME_COUNT) throw new QueueError('attempts-range')
}
