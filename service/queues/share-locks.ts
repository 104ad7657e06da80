// Gives Kafka's share consumers the lock duration of their queue. Each node takes it from the catalog, because a group
// config cannot carry it: Kafka's has narrower bounds.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { QUEUES, type Queue } from './definition.ts'
import { DEFAULT_SETTINGS, settingsOf } from './settings.ts'

/** null leaves it to the broker's property. A share consumer cannot acknowledge late, so it cannot work with 0. */
function lockOf(queue: Queue): number | null {
  const { lockDurationMs } = settingsOf(queue)
  return lockDurationMs === 0 || lockDurationMs === DEFAULT_SETTINGS.lockDurationMs ? null : lockDurationMs
}

export function followLockDurations({ catalog, shares }: ServicePort): { stop(): void } {
  const groupIdsByQueue = new Map<string, string[]>()
  const update = (queueId: string, queue: Queue | undefined): void => {
    for (const id of groupIdsByQueue.get(queueId) ?? []) shares.setQueueLock(id, null)
    groupIdsByQueue.delete(queueId)
    if (queue === undefined) return
    const groupIds = queue.groups.flatMap(({ id, deadLetters }) => (deadLetters === null ? id : [id, deadLetters]))
    for (const id of groupIds) shares.setQueueLock(id, lockOf(queue))
    groupIdsByQueue.set(queueId, groupIds)
  }
  for (const { key, value } of catalog.list(QUEUES)) update(key, value)
  return { stop: catalog.subscribe(QUEUES, (key, entry) => update(key, entry?.value)) }
}
