// In the Kafka modes a group may be an ordinary consumer group, which has committed offsets and no delivery state.

import { BROKER, fetchEpochEnd } from '../../broker/api/service-port.ts'
import { Backoff } from '../../host/scheduling/backoff.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { isKafkaMode } from '../../protocol/queue-settings.ts'
import type { QueueGroup } from './access.ts'
import { type QueueContext, topicImage } from './context.ts'
import { topicOf } from './definition.ts'
import { kafkaFailure } from './errors.ts'

/** A coordinator responds so for a moment after its election, and the first request of a cluster creates its topic. */
const SETTLING: ReadonlySet<number> = new Set([ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS])
/** The retries take about two seconds in all. */
const RETRY = { firstMs: 10, maxMs: 500 }
const MAX_RETRIES = 9

/** By partition, -1 where none is committed. null unless the group is a consumer group. */
export async function committedOffsets(context: QueueContext, { queue, group }: QueueGroup): Promise<number[] | null> {
  const { localClient, store } = context
  const groupId = group.id
  const isShareGroup = group.labelRule !== null && !store.status(queue.id)?.consumerGroupIds.includes(groupId)
  if (!isKafkaMode(queue.mode) || isShareGroup) return null
  const topic = topicImage(context, topicOf(queue))
  const topics = [{ name: topic.name, topicId: topic.id, partitionIndexes: [...topic.partitions.keys()] }]
  const request = { groups: [{ groupId, topics }] }
  const fetch = async () => (await localClient.toGroupCoordinator(BROKER, groupId, 'OffsetFetch', request))?.groups[0]
  let fetched = await fetch()
  const backoff = new Backoff(RETRY)
  while (fetched !== undefined && SETTLING.has(fetched.errorCode) && backoff.failureCount < MAX_RETRIES) {
    await sleep(context.services.host.timers, backoff.next())
    fetched = await fetch()
  }
  const errorCode = fetched?.errorCode ?? ErrorCode.COORDINATOR_NOT_AVAILABLE
  if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return null
  if (errorCode !== ErrorCode.NONE) throw kafkaFailure("The group's offsets cannot be read", errorCode)
  const offsets = topic.partitions.map(() => -1)
  const committed = fetched?.topics[0]?.partitions ?? []
  const ends = await Promise.all(
    committed.map((one) => fetchEpochEnd(context.services, topic, one.partitionIndex, one.committedLeaderEpoch)),
  )
  for (const [at, { partitionIndex, committedOffset }] of committed.entries()) {
    const end = ends[at] ?? null
    if (end === null) throw kafkaFailure("The group's offsets cannot be read", ErrorCode.LEADER_NOT_AVAILABLE)
    // If the log has lost the records before a committed offset, the consumers go back to where it was cut (KIP-320).
    offsets[partitionIndex] = Math.min(Number(committedOffset), end)
  }
  if (offsets.some((offset) => offset >= 0)) return offsets
  // Consumers may have joined without committing yet. A request without topics changes nothing, and fails for them.
  const probe = await localClient.toGroupCoordinator(BROKER, groupId, 'AlterShareGroupOffsets', { groupId, topics: [] })
  return probe?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND ? offsets : null
}
