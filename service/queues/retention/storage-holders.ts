// Finds what fills the storage quota of a project, for the list of problems. Each node judges the partitions it leads.

import type { StorageHolder } from '../../../broker/api/service-port.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import { sizeOfBothTiers } from '../../../storage/log/remote-tier.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { STORAGE_QUOTA } from '../storage-quota.ts'
import { deadLetterLogs, messageLog, readProgress, resultLogs } from './readers.ts'

/** A holder has at least this part of what each partition would have if all of the project's shared the quota. */
const LARGE_SHARE = 1 / 4
const MAX_AGE_MS = 5000

export function serveStorageHolders(node: QueueNode): void {
  const { problems, queueStorage } = node.services
  problems.ofService.storageHolders = async () => {
    // Sends keep the last measurement current, so another is needed only to see a project get room.
    if ((await queueStorage.nearlyFull(Number.POSITIVE_INFINITY)).size === 0) return []
    const projects = await queueStorage.nearlyFull(MAX_AGE_MS)
    const found = Array.from(projects, async ([projectId, share]) =>
      (await holdersIn(node, projectId)).map((holder) => ({ ...holder, isFull: share >= 1 })),
    )
    return (await Promise.all(found)).flat()
  }
}

/** Each log with the topic that is named if no group is. An inlet has no groups, and no name that a user knows. */
function logsOf(queue: Queue) {
  const inlet = { topic: inletName(topicOf(queue)), groupIds: [] }
  const logs = [messageLog(queue), ...deadLetterLogs(queue), ...resultLogs(queue)].map((log) => ({
    ...log,
    shown: log.topic,
  }))
  // A consumer group has no position at the share coordinators.
  if (isKafkaMode(queue.mode)) return logs.map((log) => ({ ...log, groupIds: [] }))
  return [...logs, { ...inlet, shown: topicOf(queue) }]
}

async function holdersIn(node: QueueNode, projectId: string): Promise<StorageHolder[]> {
  const { config, metadata, replicas } = node.services
  const partitions = node.store
    .ofProject(projectId)
    .flatMap(logsOf)
    .flatMap(({ topic: name, ...log }) => {
      const topic = metadata.image.topics.byName(name)
      return topic?.partitions.map((_state, index) => ({ ...log, topic, index })) ?? []
    })
  const leastSize = (config.get(STORAGE_QUOTA) / partitions.length) * LARGE_SHARE
  const large = partitions.flatMap((one) => {
    const partition = replicas.partition(one.topic.name, one.index)
    if (!partition?.isLeader) return []
    const { earliestOffset, logEndOffset, segments } = partition.log
    const size = sizeOfBothTiers(partition.log)
    // Deleted records take room until their whole segment goes.
    const recordSize = size / (logEndOffset - Math.min(earliestOffset, segments[0]!.baseOffset))
    return size > leastSize ? { ...one, earliestOffset, logEndOffset, recordSize } : []
  })
  if (large.length === 0) return []
  const { doneOffset, isComplete } = await readProgress(node, [...new Set(large.map(({ topic }) => topic))])
  return large.flatMap(
    ({ topic, index, groupIds, shown, earliestOffset, logEndOffset, recordSize }): StorageHolder[] => {
      const groups = (isComplete ? groupIds : []).flatMap((id) => {
        const count = logEndOffset - Math.max(earliestOffset, doneOffset(id, topic, index))
        return count * recordSize > leastSize
          ? { subject: { type: 'group' as const, id }, topic: topic.name, count }
          : []
      })
      const whole = { subject: { type: 'topic' as const, id: shown }, count: logEndOffset - earliestOffset }
      return groups.length > 0 ? groups : [whole]
    },
  )
}
