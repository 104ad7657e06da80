// How the settings of a queue refer to other queues of its project. A reference outlives its queue, and then stands for
// whichever queue has that name.
//
//   ID        the queue exists
//   ID/NAME   it has been deleted
//   /NAME     it did not exist when it was named

import type { ServicePort } from '../../broker/api/service-port.ts'
import { CatalogUnavailable, put } from '../../broker/coordinator/catalog/entries.ts'
import type { QueueNode } from './context.ts'
import { QUEUES, type Queue } from './definition.ts'
import { settingsOf } from './settings.ts'

export const referenceByName = (name: string, formerId = ''): string => `${formerId}/${name}`

/** Empty for a queue that never existed. */
export const referredId = (reference: string): string => reference.split('/')[0]!

/** undefined for a queue of another project, and for one that an earlier release has deleted. */
export function referredName({ services }: QueueNode, { projectId }: Queue, reference: string): string | undefined {
  const queue = services.catalog.get(QUEUES, reference)?.value
  return queue?.projectId === projectId ? queue.name : reference.split('/')[1]
}

export function referredQueue(node: QueueNode, from: Queue, reference: string): Queue | undefined {
  return node.store.named(from.projectId, referredName(node, from, reference) ?? '')
}

/** Must succeed before the entry of a deleted queue is removed, because only that has its name. */
export async function keepReferences({ catalog }: ServicePort, { id, name, projectId }: Queue): Promise<void> {
  const kept = (reference: string) => (reference === id ? referenceByName(name, id) : reference)
  for (const { key, value: queue, revision } of catalog.list(QUEUES)) {
    if (queue.projectId !== projectId || queue.isDeleted) continue
    const { deadLetterQueueId, allowedSourceIds } = settingsOf(queue)
    if (deadLetterQueueId !== id && !allowedSourceIds?.includes(id)) continue
    const settings = {
      ...queue.settings,
      deadLetterQueueId: deadLetterQueueId && kept(deadLetterQueueId),
      allowedSourceIds: allowedSourceIds?.map(kept) ?? null,
    }
    if (!(await catalog.write([put(QUEUES, key, { ...queue, settings }, revision)]))) {
      throw new CatalogUnavailable(`the queue ${key} is being changed`)
    }
  }
}
