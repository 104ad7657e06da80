// The reconciler's steps for a queue that is being restored. They follow its ACLs, and each can be repeated.

import { isDownloading, type ServicePort } from '../../../broker/api/service-port.ts'
import { ABSENT, type Entry, put } from '../../../broker/coordinator/catalog/entries.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import type { QueueDownload } from '../../../protocol/backups.ts'
import { QUEUES, type Queue, resultsOf, topicOf } from '../definition.ts'
import { AdminFailure } from '../reconcile/admin.ts'
import { SCHEDULES, type Schedule, scheduleKey } from '../schedules/entries.ts'
import { readMessage, storeMessage } from '../schedules/message.ts'

/** Once the topics are served, it removes `download` from the definition, and the queue is applied like any other. */
export async function resumeRestore(services: ServicePort, { value, revision }: Entry<Queue>): Promise<void> {
  const { catalog, metadata, tiering } = services
  const { download, ...queue } = value
  const topic = topicOf(queue)
  if (metadata.image.topics.byName(topic) === undefined) {
    const restores = tiering?.restores
    if (!restores) throw new AdminFailure('this node has no bucket to restore the queue from')
    // The kind says what the values are.
    const schedules = (await restores.savedEntriesOf(download!, SCHEDULES.name)) as Schedule[]
    for (const schedule of schedules) await restoreSchedule(services, queue, download!, schedule)
    return await restores.createQueueTopics(download!)
  }
  const topics = [topic, inletName(topic), ...queue.groups.flatMap(({ deadLetters }) => deadLetters ?? [])]
  topics.push(...queue.groups.flatMap((group) => resultsOf(group) ?? []))
  if (topics.some((name) => isDownloading(metadata.image.configs, name))) return
  await catalog.write([put(QUEUES, queue.id, queue, revision)])
}

/** The times since the restore point are skipped. Beside its original a schedule is paused, or jobs would repeat. */
async function restoreSchedule(services: ServicePort, { id }: Queue, { savedId }: QueueDownload, saved: Schedule) {
  const { catalog, host } = services
  const [key, savedKey] = [scheduleKey(id, saved.name), scheduleKey(savedId, saved.name)]
  const message = await storeMessage(services, key, await readMessage(services, savedKey, saved.message))
  const pause = catalog.get(QUEUES, savedId)?.value.isDeleted === false && ({ format: 2, isPaused: true } as const)
  const schedule = { ...saved, message, sinceMs: Math.floor(host.clock.now()), ...pause }
  await catalog.write([put(SCHEDULES, key, schedule, ABSENT)])
}
