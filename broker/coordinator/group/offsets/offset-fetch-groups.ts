// The version differences of OffsetFetch: one group (v1–7) or several (v8+), topics by name (v1–9) or by id (v10), and
// where a group's error goes: to every partition (v1, whose clients otherwise reset their offsets: KAFKA-19246), to the
// top level (v2–7), or to the group (v8+).

import { mapInWindows } from '../../../../host/scheduling/in-windows.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { askedOnce } from '../../runtime/asked-once.ts'
import type { TopicLookup } from '../model/topic-lookup.ts'
import { type FetchedTopic, type FetchTopic, noOffset } from './offset-fetch.ts'

type Request = RequestOf<'OffsetFetch'>
type Response = ResponseInputOf<'OffsetFetch'>

export interface GroupFetch {
  readonly groupId: string
  /** The topics by name, or null for all topics of the group. */
  readonly topics: readonly FetchTopic[] | null
  readonly requireStable: boolean
  /** A request that does not come from a member has the id null and the epoch -1. */
  readonly memberId: string | null
  readonly memberEpoch: number
}

export interface FetchedGroup {
  readonly errorCode: number
  readonly topics: readonly FetchedTopic[]
}

interface RespondingGroup extends FetchedGroup {
  readonly groupId: string
}

type FetchGroup = (group: GroupFetch) => Promise<FetchedGroup>

export function fetchGroups(
  apiVersion: number,
  request: Request,
  lookup: TopicLookup,
  fetch: FetchGroup,
): Promise<Response> {
  if (apiVersion < 8) return fetchSingle(apiVersion, request, fetch)
  return fetchSeveral(apiVersion, request, lookup, fetch)
}

async function fetchSingle(apiVersion: number, request: Request, fetch: FetchGroup): Promise<Response> {
  const { groupId, requireStable } = request
  const topics = request.topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null
  const { errorCode, topics: fetched } = await fetch({
    groupId,
    topics,
    requireStable,
    memberId: null,
    memberEpoch: -1,
  })
  if (errorCode === ErrorCode.NONE) return { errorCode, topics: fetched }
  if (apiVersion >= 2) return { errorCode, topics: [] }
  const failed = topics?.map(({ name, partitionIndexes }) => {
    return { name, partitions: partitionIndexes.map((partition) => noOffset(partition, errorCode)) }
  })
  return { topics: failed ?? [] }
}

async function fetchSeveral(
  apiVersion: number,
  request: Request,
  lookup: TopicLookup,
  fetch: FetchGroup,
): Promise<Response> {
  const once = askedOnce<RespondingGroup>()
  const response = async ({ groupId, topics, memberId, memberEpoch }: Request['groups'][number]) => {
    const named = topics === null ? null : nameTopics(apiVersion, topics, lookup)
    const { errorCode, topics: fetched } = await fetch({
      groupId,
      topics: named?.known ?? null,
      requireStable: request.requireStable,
      memberId,
      memberEpoch,
    })
    if (errorCode !== ErrorCode.NONE) return { groupId, errorCode, topics: [] }
    const responded = apiVersion >= 10 && named === null ? withIds(fetched, lookup) : fetched
    return { groupId, errorCode, topics: named === null ? responded : responded.concat(named.unknown) }
  }
  const groups = await mapInWindows(request.groups, (group) => {
    const { groupId, topics, memberId, memberEpoch } = group
    return topics !== null
      ? response(group)
      : once(JSON.stringify([memberEpoch, memberId, groupId]), () => response(group))
  })
  return { groups }
}

function nameTopics(
  apiVersion: number,
  topics: readonly FetchTopic[],
  lookup: TopicLookup,
): { known: FetchTopic[]; unknown: FetchedTopic[] } {
  const known: FetchTopic[] = []
  const unknown: FetchedTopic[] = []
  for (const topic of topics) {
    const name = apiVersion >= 10 ? lookup.nameOf(topic.topicId) : topic.name
    if (name !== undefined) {
      known.push({ ...topic, name })
      continue
    }
    const partitions = topic.partitionIndexes.map((partition) => noOffset(partition, ErrorCode.UNKNOWN_TOPIC_ID))
    unknown.push({ name: '', topicId: topic.topicId, partitions })
  }
  return { known, unknown }
}

/** Adds the topic ids to a list of all offsets of a group. A deleted topic has no id, and is left out. */
function withIds(topics: readonly FetchedTopic[], lookup: TopicLookup): FetchedTopic[] {
  return topics.flatMap((topic) => {
    const topicId = lookup.idOf(topic.name)
    return topicId === undefined ? [] : [{ ...topic, topicId }]
  })
}
