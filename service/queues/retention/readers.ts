// The logs of a queue, the groups that read each, and how far they are done.

import type { TopicImage } from '../../../broker/metadata/image.ts'
import { isSubscriber, owningGroup } from '../../../protocol/subscribers.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'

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

/** Asks the share coordinators. Unless `isComplete`, some groups seem to be done with nothing. */
export async function readProgress({ services }: QueueNode, topics: readonly TopicImage[]) {
  const { positions, isComplete } = await services.queueGroups.positions(topics.map(({ id }) => id))
  const byGroup = Map.groupBy(positions, (one) => `${owningGroup(one.groupId)} ${one.topicId} ${one.partition}`)
  /** The group has finished every record below this offset. A broadcast group is as far as its slowest subscriber. */
  const doneOffset = (groupId: string, topic: TopicImage, partition: number): number => {
    const all = byGroup.get(`${groupId} ${topic.id} ${partition}`) ?? []
    const subscribers = all.filter((one) => isSubscriber(one.groupId))
    const offsets = (subscribers.length > 0 ? subscribers : all).map(({ openOffset }) => openOffset)
    return offsets.length === 0 ? 0 : Math.min(...offsets)
  }
  return { doneOffset, isComplete }
}
