// Finds the postponements that would lose their message: it would expire meanwhile, in a queue without dead letters.

import { type QueueContext, topicImage } from './context.ts'
import { type Queue, topicOf } from './definition.ts'
import type { Handle } from './handles.ts'
import { offsetsAt } from './offsets.ts'
import { expiryMsOf } from './settings.ts'

export interface Postponement {
  readonly handle: Handle
  readonly delayMs: number
}

/** Throws ServiceError. */
export async function outlastingRetention<Entry extends Postponement>(
  context: QueueContext,
  queue: Queue,
  postponements: readonly Entry[],
): Promise<Entry[]> {
  const outlasting: Entry[] = []
  // A message that outlives a longer delay outlives its own too, so one search usually clears them all.
  for (let left = postponements.toSorted((a, b) => b.delayMs - a.delayMs); left.length > 0;) {
    const { delayMs } = left[0]!
    const limitMs = Math.ceil(context.services.host.clock.now() + delayMs - expiryMsOf(queue))
    if (limitMs < queue.createdAtMs) break
    const firstKept = await offsetsAt(context, topicImage(context, topicOf(queue)), limitMs)
    const expires = ({ handle: { lock } }: Entry) => {
      const kept = firstKept[lock.partition] ?? 0
      return kept < 0 || lock.offset < kept
    }
    const expiring = left.filter(expires)
    outlasting.push(...expiring.filter((one) => one.delayMs === delayMs))
    left = expiring.filter((one) => one.delayMs < delayMs)
  }
  return outlasting
}
