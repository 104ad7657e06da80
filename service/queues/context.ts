// What the operations on queues work with.

import type { TopicImage } from '../../broker/metadata/image.ts'
import type { ProjectCaller } from '../caller.ts'
import { unavailable } from '../errors.ts'
import type { ServiceParts } from '../parts.ts'
import type { QueueAccess } from './access.ts'
import type { Queue } from './definition.ts'
import type { Action } from './policies.ts'
import type { RecentSends } from './results/recent-sends.ts'
import type { QueueStore } from './store.ts'

const APPLY_TIMEOUT_MS = 20_000

export interface QueueContext extends ServiceParts {
  readonly store: QueueStore
  readonly access: QueueAccess
  readonly recentSends: RecentSends
}

/** What background work has, which also runs on nodes without a service listener. */
export type QueueNode = Pick<QueueContext, 'services' | 'localClient' | 'store' | 'access'>

/** The topic of a queue that is ready is missing only until the reconciler has replaced one that was deleted. */
export function topicImage({ services }: QueueNode, name: string): TopicImage {
  const topic = services.metadata.image.topics.byName(name)
  if (topic === undefined) throw unavailable(`The topic ${name} does not exist at present.`)
  return topic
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

/** Resolves when a change of the definition is in effect. */
export async function applied({ store }: QueueContext, { id, version }: Queue): Promise<void> {
  if (await store.whenApplied(id, version, APPLY_TIMEOUT_MS)) return
  throw unavailable(`The change of the queue ${id} is stored, and takes effect as soon as the cluster can apply it.`)
}
