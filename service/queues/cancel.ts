// Cancels messages by the ids that their sends have returned, through broker/delivery/cancel.

import { inletName } from '../../broker/metadata/derived-topics.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { isKafkaMode } from '../../protocol/queue-settings.ts'
import { CANCELLATIONS_ID } from '../../protocol/share-record-state.ts'
import type { ProjectCaller } from '../caller.ts'
import { invalid } from '../errors.ts'
import { applied, type QueueContext, type QueueNode, topicImage } from './context.ts'
import { type Queue, topicOf } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { atEachLeader } from './leaders.ts'

export const CANCEL_RESULTS = ['cancelled', 'too_late', 'not_found'] as const

/** Resolves to a result for each id. After a failure some messages may be cancelled, and the call can be repeated. */
export async function cancelMessages(
  context: QueueContext,
  caller: ProjectCaller,
  queueId: string,
  ids: string[],
): Promise<(typeof CANCEL_RESULTS)[number][]> {
  const { services, store, access } = context
  let queue = await access.queue(caller, 'ProduceMessages', queueId)
  // Ids can be guessed, so another project that may only send must not remove the messages of other senders.
  if (queue.projectId !== caller.project.id) await access.queue(caller, 'AckMessages', queueId)
  if (isKafkaMode(queue.mode)) throw invalid('Only NORMAL and FIFO queues cancel messages.')
  // This also reads the latest definition, so that a group which another node has just created has a say.
  queue = await store.update(caller, queue.id, (next) =>
    next.hasCancellations ? null : { ...next, hasCancellations: true },
  )
  await applied(context, queue)
  const groupIds = queue.groups.map(({ id }) => id)
  const cancelIn = (name: string, ids: string[], includesEnded: boolean) =>
    atEachLeader(context, caller, name, 'The messages may not be cancelled', (topic, index) =>
      services.cancellation.cancel(topic, index, { groupIds, ids, includesEnded }),
    )
  // The topics are asked in the order in which messages pass through them, so that none slips from one into the next.
  const found = await cancelIn(inletName(topicOf(queue)), ids, false)
  found.push(...(await cancelIn(topicOf(queue), ids, false)))
  const idsIn = (list: 'cancelled' | 'tooLate' | 'redriven') => new Set(found.flatMap((result) => result[list]))
  const [cancelled, tooLate, redriven] = [idsIn('cancelled'), idsIn('tooLate'), idsIn('redriven')]
  // An id counts as cancelled only once all its records are, such as the ended original of a redriven message.
  const partly = [...cancelled].filter((id) => tooLate.has(id) || redriven.has(id))
  if (partly.length > 0) {
    for (const id of partly) tooLate.delete(id)
    for (const result of await cancelIn(topicOf(queue), partly, true)) for (const id of result.tooLate) tooLate.add(id)
  }
  return ids.map((id) => (tooLate.has(id) ? 'too_late' : cancelled.has(id) ? 'cancelled' : 'not_found'))
}

/** Resolves to a test for the records of the queue's topic or inlet. Throws ServiceError. */
export async function cancelledTest(context: QueueNode, queue: Queue, name = topicOf(queue)) {
  const topic = queue.hasCancellations ? topicImage(context, name) : null
  const lists = topic?.partitions.map(async (_state, index) => {
    const test = await context.services.cancellation.list(topic, index)
    if (typeof test === 'number') throw kafkaFailure('The cancelled messages cannot be read', test)
    return test
  })
  const byPartition = await Promise.all(lists ?? [])
  return ({ partition, offset }: { readonly partition: number; readonly offset: number | bigint }): boolean =>
    byPartition[partition]?.(Number(offset)) === true
}

/** Since the queue's creation; undefined while a coordinator does not respond. */
export async function cancelledCount(context: QueueContext, queue: Queue): Promise<number | undefined> {
  if (!queue.hasCancellations) return 0
  const keys = [topicOf(queue), inletName(topicOf(queue))].flatMap((name) => {
    const { id: topicId, partitions } = topicImage(context, name)
    return partitions.map((_state, partition) => ({ groupId: CANCELLATIONS_ID, topicId, partition }))
  })
  const summaries = await Promise.all(keys.map((key) => context.services.shareState.summarise(key)))
  if (summaries.some(({ errorCode }) => errorCode !== ErrorCode.NONE)) return undefined
  return summaries.reduce((sum, { deliveryCompleteCount }) => sum + Math.max(0, deliveryCompleteCount), 0)
}
