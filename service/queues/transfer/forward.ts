// Forwards a group's dead letters to its queue's dead letter queue. The broker always writes a dead letter to the
// group's own topic first. It is safe there while the dead letter queue is full, unavailable or deleted, and the group
// goes on meanwhile. If the queue's dead letters are disabled while some wait, those return to their group.

import type { Subscription } from '../../../broker/delivery/sessionless/calls.ts'
import type { GroupIds } from '../access.ts'
import { type QueueNode, topicImage } from '../context.ts'
import { deadLetterQueueOf } from '../dead-letter-queues.ts'
import type { Queue } from '../definition.ts'
import { unknownQueue } from '../errors.ts'
import { recordSecret } from '../secret.ts'
import { type Destination, lockRecords, MAX_RECORDS_PER_STEP, transfer } from './transfer.ts'

const WAIT_MS = 60_000

/** undefined while the dead letters stay where they are. */
export function forwardingTarget(node: QueueNode, queue: Queue | undefined): Queue | undefined {
  return queue?.maxConsumeCount === null ? queue : deadLetterQueueOf(node, queue)
}

/** Resolves to true when the group has dead letters, or to false after a while. They are left for a step. */
export async function awaitDeadLetters(node: QueueNode, ids: GroupIds, signal: AbortSignal): Promise<boolean> {
  const from = await deadLettersOf(node, ids)
  const letters = await lockRecords(node, from, { maxRecords: 1, waitMs: WAIT_MS, signal })
  await node.services.sessionless.giveBack(from, letters)
  return letters.length > 0
}

/** Forwards one step of dead letters. Resolves to false if there were none. */
export async function forwardDeadLetters(node: QueueNode, ids: GroupIds, signal: AbortSignal): Promise<boolean> {
  const { services, store } = node
  const { queueId, groupId } = ids
  const from = await deadLettersOf(node, ids)
  const signingSecret = await recordSecret(node)
  const letters = await lockRecords(node, from, { maxRecords: MAX_RECORDS_PER_STEP, waitMs: 0, signal })
  const destinationOf = (): Destination => {
    const target = forwardingTarget(node, store.get(queueId))
    if (target === undefined) throw unknownQueue(queueId)
    return target.id === queueId ? { queue: target, groupId } : { queue: target, groupId: null, signingSecret }
  }
  // A letter that is too large stays locked, so that those behind it go first, and is tried again afterwards.
  for (const { offset } of await transfer(node, { from, destinationOf }, letters)) {
    const fields = { queue: queueId, group: groupId, offset }
    services.host.logger.warn('queues: a dead letter is too large for the dead letter queue, and stays', fields)
  }
  return letters.length > 0
}

export async function deadLettersOf(node: QueueNode, { queueId, groupId }: GroupIds): Promise<Subscription> {
  const queue = node.store.get(queueId)
  const group = queue?.groups.find(({ id }) => id === groupId)
  if (queue === undefined || group?.deadLetters == null) throw unknownQueue(queueId)
  await node.access.whenReady(queue, group)
  return { groupId: group.deadLetters, topicId: topicImage(node, group.deadLetters).id }
}
