// Guards of the APIs that list, describe and delete groups.

import { describedError } from '../../../coordinator/group/model/group-not-found.ts'
import { describeStreamsGroupError } from '../../../coordinator/group/streams/describe.ts'
import type { Access } from '../../../security/acl/access.ts'
import { topologyTopics } from '../groups/topology-topics.ts'
import { GROUP_DENIED, type Guard, split, TOPIC_DENIED } from './guard.ts'

const { errorCode } = GROUP_DENIED
const HIDDEN_TOPICS = 'The group uses topics that the client may not describe.'

export const listGroups: Guard<'ListGroups'> = async (access, request, next) => {
  const response = await next(request)
  if (access.allowsCluster('describe')) return response
  return { ...response, groups: response.groups.filter(({ groupId }) => access.allows('describe', 'group', groupId)) }
}

export const deleteGroups: Guard<'DeleteGroups'> = async (access, request, next) => {
  const [groupsNames, denied] = split([...new Set(request.groupsNames)], (id) => access.check('delete', 'group', id))
  const { results } = await next({ ...request, groupsNames })
  return { results: [...results, ...denied.map((groupId) => ({ groupId, errorCode }))] }
}

interface Description<Group> {
  readonly describe: (groupIds: string[]) => Promise<{ readonly groups: readonly Group[] }>
  readonly error: (groupId: string, errorCode: number, errorMessage: string | null) => NoInfer<Group>
  /** The topics that a group's description names. The caller must be allowed to describe them all. */
  readonly topicsOf: (group: Group) => readonly string[]
}

async function describeAllowed<Group extends { readonly groupId: string }>(
  access: Access,
  groupIds: readonly string[],
  { describe, error, topicsOf }: Description<Group>,
) {
  const [allowed, denied] = split(groupIds, (groupId) => access.check('describe', 'group', groupId))
  const groups = (await describe(allowed)).groups.map((group) =>
    topicsOf(group).every((topic) => access.check('describe', 'topic', topic))
      ? group
      : error(group.groupId, TOPIC_DENIED.errorCode, HIDDEN_TOPICS),
  )
  return { groups: [...groups, ...denied.map((groupId) => error(groupId, errorCode, null))] }
}

export const describeGroups: Guard<'DescribeGroups'> = (access, request, next) =>
  describeAllowed(access, request.groups, {
    describe: (groups) => next({ ...request, groups }),
    error: (groupId) => ({ errorCode, groupId, groupState: '', protocolType: '', protocolData: '', members: [] }),
    topicsOf: () => [],
  })

interface Assignment {
  readonly topicPartitions: readonly { readonly topicName: string }[]
}

const assignedTopics = ({ topicPartitions }: Assignment) => topicPartitions.map(({ topicName }) => topicName)

export const consumerGroupDescribe: Guard<'ConsumerGroupDescribe'> = (access, request, next) =>
  describeAllowed(access, request.groupIds, {
    describe: (groupIds) => next({ ...request, groupIds }),
    error: describedError,
    topicsOf: ({ members }) => members.flatMap((one) => [one.assignment, one.targetAssignment].flatMap(assignedTopics)),
  })

export const shareGroupDescribe: Guard<'ShareGroupDescribe'> = (access, request, next) =>
  describeAllowed(access, request.groupIds, {
    describe: (groupIds) => next({ ...request, groupIds }),
    error: describedError,
    topicsOf: ({ members }) => members.flatMap(({ assignment }) => assignedTopics(assignment)),
  })

export const streamsGroupDescribe: Guard<'StreamsGroupDescribe'> = (access, request, next) =>
  describeAllowed(access, request.groupIds, {
    describe: (groupIds) => next({ ...request, groupIds }),
    error: describeStreamsGroupError,
    topicsOf: ({ topology }) => topologyTopics(topology ?? null),
  })
