// Guards of the APIs that describe, set and delete the start offsets of share groups.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { GROUP_DENIED, type Guard, split, TOPIC_DENIED } from './guard.ts'

const NO_OFFSET = { startOffset: -1n, leaderEpoch: 0, lag: -1n }

export const describeShareGroupOffsets: Guard<'DescribeShareGroupOffsets'> = async (access, request, next) => {
  const [allowed, denied] = split(request.groups, ({ groupId }) => access.check('describe', 'group', groupId))
  const splits = allowed.map(({ topics }) =>
    topics === null ? null : split(topics, ({ topicName }) => access.check('describe', 'topic', topicName)),
  )
  const groups = allowed.map((group, index) => ({ ...group, topics: splits[index]?.[0] ?? null }))
  // The handler keeps the order of the groups.
  const described = (await next({ ...request, groups })).groups.map((group, index) => {
    if (group.errorCode !== ErrorCode.NONE) return group
    const visible = group.topics.filter(({ topicName }) => access.allows('describe', 'topic', topicName))
    const refused = (splits[index]?.[1] ?? []).map(({ topicName, partitions }) => ({
      topicName,
      topicId: ZERO_UUID,
      partitions: partitions.map((partitionIndex) => ({ partitionIndex, ...NO_OFFSET, ...TOPIC_DENIED })),
    }))
    return { ...group, topics: [...visible, ...refused] }
  })
  const { errorCode } = GROUP_DENIED
  return { groups: [...described, ...denied.map(({ groupId }) => ({ groupId, topics: [], errorCode }))] }
}

export const alterShareGroupOffsets: Guard<'AlterShareGroupOffsets'> = async (access, request, next) => {
  if (!access.check('read', 'group', request.groupId)) return { ...GROUP_DENIED, responses: [] }
  const [topics, denied] = split(request.topics, ({ topicName }) => access.check('read', 'topic', topicName))
  const response = await next({ ...request, topics })
  if (response.errorCode !== ErrorCode.NONE) return response
  const refused = denied.map(({ topicName, partitions }) => ({
    topicName,
    topicId: ZERO_UUID,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...TOPIC_DENIED })),
  }))
  return { ...response, responses: [...response.responses, ...refused] }
}

export const deleteShareGroupOffsets: Guard<'DeleteShareGroupOffsets'> = async (access, request, next) => {
  if (!access.check('delete', 'group', request.groupId)) return { ...GROUP_DENIED, responses: [] }
  const [topics, denied] = split(request.topics, ({ topicName }) => access.check('read', 'topic', topicName))
  const response = await next({ ...request, topics })
  if (response.errorCode !== ErrorCode.NONE) return response
  const refused = denied.map(({ topicName }) => ({ topicName, topicId: ZERO_UUID, ...TOPIC_DENIED }))
  return { ...response, responses: [...response.responses, ...refused] }
}
