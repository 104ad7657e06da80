// Deletes all messages of a queue by moving the start of its logs. Groups follow the start, so that also ends the locks
// and the waits for a retry.

import type { ExemptRequest } from '../../broker/delivery/sessionless/calls.ts'
import { inletName } from '../../broker/metadata/derived-topics.ts'
import { retry } from '../../host/scheduling/retry.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { isKafkaMode } from '../../protocol/queue-settings.ts'
import type { ProjectCaller } from '../caller.ts'
import { CommonError } from '../errors.ts'
import { type QueueContext, topicImage } from './context.ts'
import { topicOf } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { isUnused } from './inspect/delivery-state.ts'
import { deleteBefore, END, offsetsAt } from './offsets.ts'
import { trimResults } from './results/erase.ts'
import { resultTopicsOf } from './retention/readers.ts'

const RETRY = { firstMs: 10, maxMs: 500 }
/** For one topic. A change of leader takes less. */
const TIME_LIMIT_MS = 15_000

/** Resolves to an error code once the records of the partition below `endOffset` are gone for good. */
type Deletion = (topic: string, index: number, endOffset: number) => Promise<number>

/** A message that is sent during the purge may be deleted too. After a failure, some messages may be gone already. */
export async function purgeQueue(context: QueueContext, caller: ProjectCaller, queueId: string): Promise<void> {
  const { access, services } = context
  const queue = await access.readyQueue(caller, 'PurgeQueue', queueId)
  const deleteFor =
    (groupIds: readonly string[]): Deletion =>
    async (name, partition, endOffset) => {
      const topicId = topicImage(context, name).id
      const codes = await Promise.all(
        groupIds.map((groupId) => exempt(context, { groupId, topicId, partition, endOffset })),
      )
      caller.confirm()
      return codes.find((code) => code !== ErrorCode.NONE) ?? (await deleteBefore(context, name, partition, endOffset))
    }
  // Otherwise a message that is sent again would be dropped as the duplicate of one that is gone.
  const latest = await context.store.update(caller, queueId, (next) => ({
    ...next,
    purgeCount: (next.purgeCount ?? 0) + 1,
  }))
  // These results are of jobs that the purge deletes. Those of jobs that it misses have to stay.
  const resultEnds = new Map<string, number[]>()
  for (const { name: topic } of resultTopicsOf(context, latest)) {
    await persistently(context, caller, async () =>
      resultEnds.set(topic, await offsetsAt(context, topicImage(context, topic), END)),
    )
  }
  // The topics are emptied in the order in which messages pass through them, so that none slips from one into the next.
  if (!isKafkaMode(queue.mode)) {
    await empty(context, caller, inletName(topicOf(queue)), (...partition) => services.delay.discard(...partition))
  }
  const groupIds = queue.groups.map(({ id }) => id)
  await empty(context, caller, topicOf(queue), deleteFor(groupIds))
  for (const group of queue.groups) {
    await access.whenReady(queue, group)
    if (group.deadLetters !== null) await empty(context, caller, group.deadLetters, deleteFor([group.deadLetters]))
  }
  for (const [topic, ends] of resultEnds) await empty(context, caller, topic, deleteFor([]), ends)
  // Workers may have stored more in the meantime.
  await persistently(context, caller, () => trimResults(context, context.store.get(queueId) ?? latest, Infinity))
}

/** Keeps a group from counting the purged messages as expired. Resolves to an error code. */
async function exempt({ services }: QueueContext, request: ExemptRequest): Promise<number> {
  const { groupId, topicId, partition } = request
  const summary = await services.shareState.summarise({ groupId, topicId, partition })
  if (summary.errorCode !== ErrorCode.NONE || isUnused(summary)) return summary.errorCode
  return await services.sessionless.exempt(request)
}

function persistently(context: QueueContext, caller: ProjectCaller, step: () => Promise<unknown>): Promise<unknown> {
  const { host } = context.services
  const deadlineMs = host.clock.monotonic() + TIME_LIMIT_MS
  const isRetried = (error: unknown) => error instanceof CommonError && error.reason === 'unavailable'
  return retry(host, { ...RETRY, deadlineMs, isRetried }, (isRetry) => {
    if (isRetry) caller.confirm()
    return step()
  })
}

async function empty(context: QueueContext, caller: ProjectCaller, name: string, deletion: Deletion, upTo?: number[]) {
  await persistently(context, caller, async () => {
    const ends = upTo ?? (await offsetsAt(context, topicImage(context, name), END))
    caller.confirm()
    // An earlier purge may have failed before it was durable, so only a log that was never written is left out.
    const codes = await Promise.all(ends.map((end, index) => (end > 0 ? deletion(name, index, end) : ErrorCode.NONE)))
    const failed = codes.find((code) => code !== ErrorCode.NONE)
    if (failed !== undefined) throw kafkaFailure('The messages cannot be deleted', failed)
  })
}
