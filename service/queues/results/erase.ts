// Deletes the results whose jobs the queue no longer has.

import { MAX_CLOCK_SKEW_MS } from '../../../broker/api/service-port.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { heldFrom } from '../../../storage/log/removal/holds.ts'
import { type QueueNode, topicImage } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { kafkaFailure } from '../errors.ts'
import { deleteBefore, END, extentOf, offsetsAt, placesAt } from '../offsets.ts'
import { resultTopicsOf } from '../retention/readers.ts'
import { resultIndexOf } from './read.ts'

/**
 * A result is younger than its job, so a partition's results from before the oldest of its jobs can go. None from
 * `limitMs` on does.
 */
export async function trimResults(node: QueueNode, queue: Queue, limitMs: number): Promise<void> {
  const isHeld = (name: string) => heldFrom(node.services.config.logConfigFor(name).holds, 'retention') === 0
  const topics = resultTopicsOf(node, queue).filter(({ name }) => !isHeld(name))
  if (topics.length === 0 || limitMs < queue.createdAtMs || queue.download !== undefined) return
  // The ends are read first, so that a job which is sent after the look at the queue has its result above them.
  const extents = await Promise.all(topics.map((topic) => extentOf(node, topic)))
  const jobs = await placesAt(node, topicImage(node, topicOf(queue)), 0)
  const keptFrom = (index: number): number => {
    const oldest = jobs.filter(({ offset }, partition) => offset >= 0 && resultIndexOf(queue, partition) === index)
    const timeMs = Math.min(limitMs, ...oldest.map(({ timestamp }) => timestamp - MAX_CLOCK_SKEW_MS))
    return timeMs === Infinity ? END : Math.max(0, timeMs)
  }
  for (const { topic, starts, ends } of extents) {
    const kept = await offsetsAt(node, topic, keptFrom)
    const deletions = ends.map((end, index) => {
      const offset = kept[index]! < 0 ? end : Math.min(end, kept[index]!)
      return offset > starts[index]! ? deleteBefore(node, topic.name, index, offset) : ErrorCode.NONE
    })
    const failed = (await Promise.all(deletions)).find((code) => code !== ErrorCode.NONE)
    if (failed !== undefined) throw kafkaFailure('Results cannot be deleted', failed)
  }
}
