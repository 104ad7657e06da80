// The logs of a queue, the groups and views that read each, and how far they are done.

import { decodeProgress, moveKey, ReadMoves, uncopiedOffsetOf } from '../../../broker/api/service-port.ts'
import { VIEW_SOURCE_ID } from '../../../broker/metadata/derived-topics.ts'
import { type MetadataImage, RESOURCE, type TopicImage } from '../../../broker/metadata/image.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import { isSubscriber, owningGroup } from '../../../protocol/subscribers.ts'
import { unavailable } from '../../errors.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, resultsOf, topicOf } from '../definition.ts'

export interface QueueLog {
  readonly topic: string
  readonly groupIds: readonly string[]
}

export const messageLog = (queue: Queue): QueueLog => ({
  topic: topicOf(queue),
  groupIds: queue.groups.map(({ id }) => id),
})

export const deadLetterLogs = ({ groups }: Queue): QueueLog[] =>
  groups.flatMap(({ deadLetters: topic }) => (topic === null ? [] : { topic, groupIds: [topic] }))

export const resultLogs = ({ groups }: Queue): QueueLog[] =>
  groups.flatMap((group) => resultsOf(group) ?? []).map((topic) => ({ topic, groupIds: [] }))

/** Leaves out those that the controller has refused to create. */
export const resultTopicsOf = ({ services }: QueueNode, queue: Queue): TopicImage[] =>
  resultLogs(queue).flatMap(({ topic }) => services.metadata.image.topics.byName(topic) ?? [])

/** Asks the share coordinators. Unless `isComplete`, some groups seem to be done with nothing. */
export async function readProgress({ services }: QueueNode, topics: readonly TopicImage[]) {
  const { positions, isComplete } = await services.queueGroups.positions(topics.map(({ id }) => id))
  const byGroup = Map.groupBy(positions, (one) => `${owningGroup(one.groupId)} ${one.topicId}`)
  /** The group has finished every record below this offset. A broadcast group is as far as its slowest subscriber. */
  const doneOffset = (groupId: string, topic: TopicImage, partition: number): number => {
    const all = byGroup.get(`${groupId} ${topic.id}`) ?? []
    const subscribers = new Set(all.map((one) => one.groupId).filter(isSubscriber))
    const here = new Map(all.filter((one) => one.partition === partition).map((one) => [one.groupId, one.openOffset]))
    const ownOffset = here.get(groupId) ?? 0
    // In a partition that a subscriber has not asked yet, it will begin at the group's own position.
    return subscribers.size === 0 ? ownOffset : Math.min(...Array.from(subscribers, (id) => here.get(id) ?? ownOffset))
  }
  return { doneOffset, isComplete }
}

/** By the id of their source. */
export type Views = ReadonlyMap<string | undefined, readonly TopicImage[]>

export const viewsIn = ({ topics, configs }: MetadataImage): Views =>
  Map.groupBy(topics.values(), ({ name }) => configs.of(RESOURCE.topic, name).get(VIEW_SOURCE_ID))

/** By partition, the view has every record below this offset. Throws ServiceError. */
export async function readCopied({ services }: QueueNode, source: TopicImage, view: TopicImage): Promise<number[]> {
  const keys = source.partitions.map((_state, index) => moveKey(source.id, index, view.id))
  const response = await services.privateCalls.toLeader(MOVES_TOPIC, 0, ReadMoves, { keys })
  if (response?.errorCode !== ErrorCode.NONE) throw unavailable(`The progress of the view ${view.name} cannot be read.`)
  return response.entries.map(({ progress }) => uncopiedOffsetOf(decodeProgress(progress)))
}
