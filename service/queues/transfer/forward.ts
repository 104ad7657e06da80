// Forwards a group's dead letters to its queue's dead letter queue. The broker always writes a dead letter to the
// group's own topic first. It is safe there while the dead letter queue is full, unavailable or deleted, and the group
// goes on meanwhile.

import type { GroupIds } from '../access.ts'
import { type QueueNode, topicImage } from '../context.ts'
import type { Queue } from '../definition.ts'
import { unknownQueue } from '../errors.ts'
import { type Destination, lockRecords, MAX_RECORDS_PER_STEP, transfer } from './transfer.ts'

const WAIT_MS = 60_000

/** undefined if the queue names none, or one that has been deleted. */
export function deadLetterQueueOf({ store }: QueueNode, queue: Queue | undefined): Queue | undefined {
  const id = queue?.settings?.deadLetterQueueId
  return id == null ? undefined : store.get(id)
}

/** Waits for dead letters, and forwards those that come. */
export async function forwardDeadLetters(node: QueueNode, { queueId, groupId }: GroupIds, signal: AbortSignal) {
  const { services, store, access } = node
  const queue = store.get(queueId)
  const group = queue?.groups.find(({ id }) => id === groupId)
  if (queue === undefined || group?.deadLetters == null) throw unknownQueue(queueId)
  await access.whenReady(queue, group)
  const from = { groupId: group.deadLetters, topicId: topicImage(node, group.deadLetters).id }
  const letters = await lockRecords(node, from, { maxRecords: MAX_RECORDS_PER_STEP, waitMs: WAIT_MS, signal })
  const destinationOf = (): Destination => {
    const target = deadLetterQueueOf(node, store.get(queueId))
    if (target === undefined) throw unknownQueue(queueId)
    return { queue: target, groupId: null, keepsOrigin: true }
  }
  // A letter that is too large stays locked, so that those behind it go first, and is tried again afterwards.
  for (const { offset } of await transfer(node, { from, destinationOf }, letters)) {
    const fields = { queue: queueId, group: groupId, offset }
    services.host.logger.warn('queues: a dead letter is too large for the dead letter queue, and stays', fields)
  }
}
