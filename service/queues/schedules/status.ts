// Whether a schedule sends, for its description and for the list of problems.

import { ABSENT } from '../../../broker/coordinator/catalog/entries.ts'
import type { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { PROGRESS, queueIdOfKey, SCHEDULES, type Schedule } from './entries.ts'
import { ownerRefusal } from './owner.ts'

export interface Status {
  readonly status: 'active' | 'paused' | 'denied' | 'failing'
  readonly failure?: string
}

export function statusOf(node: QueueNode, queue: Queue, key: string, schedule: Schedule): Status {
  if (schedule.isPaused) return { status: 'paused' }
  const refusal = ownerRefusal(node, queue, schedule)
  if (refusal !== null) return { status: 'denied', failure: refusal }
  const { catalog } = node.services
  const progress = catalog.get(PROGRESS, key)
  // A failure from before the last change says nothing about the schedule as it is now.
  const isCurrent = progress !== undefined && progress.revision > (catalog.get(SCHEDULES, key)?.revision ?? ABSENT)
  const failure = isCurrent ? progress.value.failure : undefined
  return failure === undefined ? { status: 'active' } : { status: 'failing', failure }
}

/** A schedule whose owner is gone is found at once, which can be long before its next due time. */
export async function findStopped(node: QueueNode, budget: TimeBudget) {
  const found: { topic: string; detail: string }[] = []
  await budget.forEach(node.services.catalog.list(SCHEDULES), ({ key, value }) => {
    const queue = node.store.get(queueIdOfKey(key))
    const failure = queue && statusOf(node, queue, key, value).failure
    if (queue === undefined || failure === undefined) return
    found.push({ topic: topicOf(queue), detail: `${value.name}: ${failure}` })
  })
  return found
}
