// Guards of the APIs that commit, read and delete the offsets of groups. An error of the group covers all its topics.

import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { noOffset } from '../../../coordinator/group/offsets/offset-fetch.ts'
import type { Access } from '../../../security/acl/access.ts'
import { checkTopic, GROUP_DENIED, type Guard, split, TOPIC_DENIED } from './guard.ts'

const GROUP_ERROR_SINCE = 2
const SEVERAL_GROUPS_SINCE = 8

interface Topic {
  readonly name: string
  readonly topicId?: string
}

interface CommittedTopic extends Topic {
  readonly partitions: readonly { readonly partitionIndex: number }[]
}

function failed(topics: readonly CommittedTopic[], errorCode: number) {
  return topics.map(({ name, topicId = ZERO_UUID, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }))
}

function splitTopics<One extends Topic>(access: Access, operation: 'read' | 'describe', topics: readonly One[]) {
  return split(topics, ({ name, topicId = ZERO_UUID }) => checkTopic(access, operation, name, topicId))
}

export const offsetCommit: Guard<'OffsetCommit'> = async (access, request, next) => {
  if (!access.check('read', 'group', request.groupId)) return { topics: failed(request.topics, GROUP_DENIED.errorCode) }
  const [topics, denied] = splitTopics(access, 'read', request.topics)
  const response = await next({ ...request, topics })
  return { topics: [...response.topics, ...failed(denied, TOPIC_DENIED.errorCode)] }
}

export const txnOffsetCommit: Guard<'TxnOffsetCommit'> = async (access, request, next) => {
  if (!access.check('write', 'transactionalId', request.transactionalId)) {
    return { topics: failed(request.topics, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) }
  }
  if (!access.check('read', 'group', request.groupId)) return { topics: failed(request.topics, GROUP_DENIED.errorCode) }
  const [topics, denied] = splitTopics(access, 'read', request.topics)
  const response = await next({ ...request, topics })
  return { topics: [...response.topics, ...failed(denied, TOPIC_DENIED.errorCode)] }
}

export const offsetDelete: Guard<'OffsetDelete'> = async (access, request, next) => {
  if (!access.check('delete', 'group', request.groupId)) return { errorCode: GROUP_DENIED.errorCode, topics: [] }
  const [topics, denied] = splitTopics(access, 'read', request.topics)
  const response = await next({ ...request, topics })
  if (response.errorCode !== ErrorCode.NONE) return response
  return { ...response, topics: [...response.topics, ...failed(denied, TOPIC_DENIED.errorCode)] }
}

interface FetchedTopic extends Topic {
  readonly partitionIndexes: readonly number[]
}

function withoutOffsets(topics: readonly FetchedTopic[], errorCode: number) {
  return topics.map(({ name, topicId = ZERO_UUID, partitionIndexes }) => ({
    name,
    topicId,
    partitions: partitionIndexes.map((index) => noOffset(index, errorCode)),
  }))
}

/** Screens the topics that one group is asked for. Null topics mean all, of which the hidden ones are left out. */
function screenFetch<One extends FetchedTopic>(access: Access, asked: readonly One[] | null) {
  const [allowed, denied] = splitTopics(access, 'describe', asked ?? [])
  const complete = <Result extends { readonly name?: string }>(results: readonly Result[]) =>
    asked === null
      ? results.filter(({ name = '' }) => access.allows('describe', 'topic', name))
      : [...results, ...withoutOffsets(denied, TOPIC_DENIED.errorCode)]
  return { topics: asked === null ? null : allowed, complete }
}

export const offsetFetch: Guard<'OffsetFetch'> = async (access, request, next, { apiVersion }) => {
  if (apiVersion >= SEVERAL_GROUPS_SINCE) return fetchSeveral(access, request, next)
  if (!access.check('describe', 'group', request.groupId)) {
    const { errorCode } = GROUP_DENIED
    return { errorCode, topics: apiVersion >= GROUP_ERROR_SINCE ? [] : withoutOffsets(request.topics ?? [], errorCode) }
  }
  const { topics, complete } = screenFetch(access, request.topics)
  const response = await next({ ...request, topics })
  return response.errorCode ? response : { ...response, topics: complete(response.topics ?? []) }
}

async function fetchSeveral(
  access: Access,
  request: RequestOf<'OffsetFetch'>,
  next: Parameters<Guard<'OffsetFetch'>>[2],
) {
  const [allowed, denied] = split(request.groups, ({ groupId }) => access.check('describe', 'group', groupId))
  const screens = allowed.map(({ topics }) => screenFetch(access, topics))
  const groups = allowed.map((group, index) => ({ ...group, topics: screens[index]!.topics }))
  // The handler keeps the order of the groups.
  const fetched = ((await next({ ...request, groups })).groups ?? []).map((group, index) =>
    group.errorCode === ErrorCode.NONE ? { ...group, topics: screens[index]!.complete(group.topics) } : group,
  )
  const refused = denied.map(({ groupId }) => ({ groupId, errorCode: GROUP_DENIED.errorCode, topics: [] }))
  return { groups: [...fetched, ...refused] }
}
