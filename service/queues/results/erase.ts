// Deletes the results whose jobs the queue no longer has.

import { MAX_CLOCK_SKEW_MS } from '../../../broker/api/service-port.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { heldFrom } from '../../../storage/log/removal/holds.ts'
import { type QueueNode, topicImage } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { kafkaFailure } from '../errors.ts'
import { deleteBefore, extentOf, offsetsAt, placesAt } from '../offsets.ts'
import { resultLogs } from '../retention/readers.ts'

/** A result is younger than its job, so those from before the oldest job can go. None from `limitMs` on does. */
export async function trimResults(node: QueueNode, queue: Queue, limitMs: number): Promise<void> {
  const isHeld = (name: string) => heldFrom(node.services.config.logConfigFor(name).holds, 'retention') === 0
  const names = resultLogs(queue).flatMap(({ topic }) => (isHeld(topic) ? [] : topic))
  if (names.length === 0 || limitMs < queue.createdAtMs || queue.download !== undefined) return
  // The ends are read first, so that a job which is sent after the look at the queue has its result above them.
  const extents = await Promise.all(names.map((name) => extentOf(node, topicImage(node, name))))
  const jobs = await placesAt(node, topicImage(node, topicOf(queue)), 0)
  const jobTimes = jobs.flatMap(({ offset, timestamp }) => (offset < 0 ? [] : timestamp - MAX_CLOCK_SKEW_MS))
  for (const { topic, starts, ends } of extents) {
    const kept = await offsetsAt(node, topic, Math.max(0, Math.min(limitMs, ...jobTimes)))
    const deletions = ends.map((end, index) => {
      const offset = kept[index]! < 0 ? end : Math.min(end, kept[index]!)
      return offset > starts[index]! ? deleteBefore(node, topic.name, index, offset) : ErrorCode.NONE
    })
    const failed = (await Promise.all(deletions)).find((code) => code !== ErrorCode.NONE)
    if (failed !== undefined) throw kafkaFailure('Results cannot be deleted', failed)
  }
}
