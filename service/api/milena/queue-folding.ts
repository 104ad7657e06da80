// Lets a list of topics, groups or ACLs leave out those of queues, and count them for each queue instead.

import { type Static, Type } from 'typebox'
import { OwningQueue, QueueLabels } from './topics/schemas.ts'

export const foldingQuery = {
  fold_queues: Type.Optional(
    Type.Boolean({ default: false, description: 'Leaves out what belongs to queues, and counts it in folded_queues' }),
  ),
  queue_id: Type.Optional(Type.String({ maxLength: 64, description: 'Only what belongs to this queue' })),
}

export interface FoldingQuery {
  readonly fold_queues?: boolean
  readonly queue_id?: string
}

const FoldedQueue = Type.Object({ queue: OwningQueue, count: Type.Integer() })
export type FoldedQueue = Static<typeof FoldedQueue> & { readonly queue: OwningQueue }

export const foldingMembers = {
  folded_queues: Type.Optional(Type.Array(FoldedQueue, { description: 'With fold_queues: all that have matches' })),
  queue_labels: QueueLabels,
}

/** Returns the items to list, and the member to add to the response. */
export function foldQueues<Item>(
  all: readonly Item[],
  { fold_queues: isFolded, queue_id: queueId }: FoldingQuery,
  queueOf: (item: Item) => OwningQueue | null,
): { listed: readonly Item[]; folded: { folded_queues?: FoldedQueue[] } } {
  const items = queueId === undefined ? all : all.filter((item) => queueOf(item)?.id === queueId)
  if (!isFolded) return { listed: items, folded: {} }
  const listed: Item[] = []
  const queues = new Map<string, FoldedQueue>()
  for (const item of items) {
    const queue = queueOf(item)
    if (queue === null) listed.push(item)
    else queues.set(queue.id, { queue, count: (queues.get(queue.id)?.count ?? 0) + 1 })
  }
  return { listed, folded: { folded_queues: [...queues.values()] } }
}
