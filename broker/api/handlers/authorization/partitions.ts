// Guards of the APIs that act on the partitions of named topics.

import { topicNameError } from '../../../controller/topics/topic-names.ts'
import { type Guard, split, TOPIC_DENIED } from './guard.ts'

const { errorCode } = TOPIC_DENIED

export const listOffsets: Guard<'ListOffsets'> = async (access, request, next) => {
  const [topics, denied] = split(request.topics, ({ name }) => access.check('describe', 'topic', name))
  const response = await next({ ...request, topics })
  const refused = denied.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }))
  return { topics: [...response.topics, ...refused] }
}

/** Followers ask with ClusterAction, consumers with Describe. */
export const offsetForLeaderEpoch: Guard<'OffsetForLeaderEpoch'> = async (access, request, next) => {
  if (access.allowsCluster('clusterAction')) return next(request)
  const [topics, denied] = split(request.topics, ({ topic }) => access.check('describe', 'topic', topic))
  const response = await next({ ...request, topics })
  const refused = denied.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
  }))
  return { topics: [...response.topics, ...refused] }
}

export const deleteRecords: Guard<'DeleteRecords'> = async (access, request, next) => {
  const [topics, denied] = split(request.topics, ({ name }) => access.check('delete', 'topic', name))
  const refused = denied.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, lowWatermark: -1n, errorCode })),
  }))
  // The handler writes a checkpoint, which a caller without rights must not be able to cause.
  if (topics.length === 0) return { topics: refused }
  const response = await next({ ...request, topics })
  return { topics: [...response.topics, ...refused] }
}

export const describeProducers: Guard<'DescribeProducers'> = async (access, request, next) => {
  const isAllowed = (name: string) => topicNameError(name) !== null || access.check('read', 'topic', name)
  const [topics, denied] = split(request.topics, ({ name }) => isAllowed(name))
  const response = await next({ ...request, topics })
  const refused = denied.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...TOPIC_DENIED, activeProducers: [] })),
  }))
  return { topics: [...response.topics, ...refused] }
}
