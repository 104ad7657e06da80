// The handlers' entry points for share groups. Each validates its request, runs it on the group's shard, and calls the
// share coordinator where partitions need state.

import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { coordinatorApiError } from '../../runtime/coordinator-errors.ts'
import type { ShareStateClient } from '../../share/share-state-client.ts'
import { describedError } from '../model/group-not-found.ts'
import { describeEach, type GroupShards, heartbeatOptions } from '../model/group-shards.ts'
import { clientOf, type GroupRequestContext, isBlank } from '../model/request-context.ts'
import { type DescribedShareGroup, describeShareGroup } from './describe.ts'
import { shareHeartbeat } from './heartbeat.ts'
import { type ShareHeartbeat, type ShareHeartbeatResponse, shareHeartbeatError } from './heartbeat-response.ts'
import { stateInitialized } from './state-plans.ts'
import type { StatePartitions } from './state-topics.ts'

/** With this start offset, share.auto.offset.reset decides at the first fetch. */
const UNDECIDED_OFFSET = -1
const MAX_MEMBER_ID_LENGTH = 36
const NO_ROOM = 'A broker has no room for more share partitions; see milena problems.'

export async function shareGroupHeartbeat(
  groups: GroupShards,
  shareState: ShareStateClient,
  context: GroupRequestContext,
  request: RequestOf<'ShareGroupHeartbeat'>,
): Promise<ShareHeartbeatResponse> {
  const { memberId } = request
  if (isBlank(memberId) || memberId.length > MAX_MEMBER_ID_LENGTH) {
    return shareHeartbeatError(ErrorCode.INVALID_REQUEST).response
  }
  const fault = heartbeatProblem(request)
  if (fault !== null) return shareHeartbeatError(ErrorCode.INVALID_REQUEST, fault).response
  const loadError = groups.loadHashPackage()
  if (loadError !== null) return shareHeartbeatError(loadError.errorCode, loadError.errorMessage).response
  const beat = (sent: typeof request) =>
    groups.run<ShareHeartbeat>(
      request.groupId,
      (machine, reply) => shareHeartbeat(machine, { ...sent, ...clientOf(context) }, reply),
      shareHeartbeatError,
      heartbeatOptions(context, sent),
    )
  const senderEpoch = shareState.senderEpoch(request.groupId)
  const { response, toInitialize } = await beat(request)
  if (toInitialize.length === 0) return response
  // This response waits for the new partitions. In Kafka they come with the next heartbeat, five seconds later.
  const errorCode = await initialize(groups, shareState, request.groupId, senderEpoch, toInitialize)
  // A new member would otherwise wait for its first partitions without learning why.
  const isNew = request.memberEpoch === 0 && !toInitialize.some(({ areAdded }) => areAdded)
  if (errorCode === ErrorCode.POLICY_VIOLATION && isNew) return shareHeartbeatError(errorCode, NO_ROOM).response
  if (errorCode !== ErrorCode.NONE) return response
  // The client may have timed out and changed its subscription meanwhile, so the second heartbeat names none.
  const second = await beat({ ...request, memberEpoch: response.memberEpoch, rackId: null, subscribedTopicNames: null })
  // A topic was created meanwhile. The next heartbeat delivers its partitions.
  if (second.toInitialize.length > 0) {
    await initialize(groups, shareState, request.groupId, senderEpoch, second.toInitialize)
  }
  if (second.response.errorCode !== ErrorCode.NONE) return response
  return { ...second.response, assignment: second.response.assignment ?? response.assignment ?? null }
}

/** Resolves to NONE, or to the error of a partition that has failed. The next heartbeat retries that partition. */
async function initialize(
  groups: GroupShards,
  shareState: ShareStateClient,
  groupId: string,
  senderEpoch: number,
  topics: readonly StatePartitions[],
): Promise<number> {
  const added = new Set(topics.flatMap(({ topicId, areAdded }) => (areAdded ? topicId : [])))
  const startOf = (topicId: string) => (added.has(topicId) ? 0 : UNDECIDED_OFFSET)
  const initialized = await initializeState(shareState, groupId, senderEpoch, topics, startOf)
  const done = topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.filter((partition) => initialized(topic.topicId, partition) === ErrorCode.NONE),
  }))
  const isWhole = ({ partitions }: StatePartitions, index: number) =>
    partitions.length === topics[index]!.partitions.length
  // A new topic counts only as a whole, because a partition that is added to a known topic is read from offset 0.
  const usable = done.filter((topic, index) => (topic.areAdded ? topic.partitions.length > 0 : isWhole(topic, index)))
  await groups.run<number>(
    groupId,
    (machine, reply) => stateInitialized(machine, groupId, topics, usable, reply),
    (errorCode) => errorCode,
  )
  const codes = topics.flatMap(({ topicId, partitions }) => partitions.map((index) => initialized(topicId, index)))
  return codes.find((errorCode) => errorCode !== ErrorCode.NONE) ?? ErrorCode.NONE
}

/** Resolves to a function that returns each partition's error code. */
export async function initializeState(
  shareState: ShareStateClient,
  groupId: string,
  senderEpoch: number,
  topics: readonly StatePartitions[],
  startOffsetOf: (topicId: string, partition: number) => number,
): Promise<(topicId: string, partition: number) => number> {
  const codes = new Map<string, number>()
  await Promise.all(
    topics.flatMap(({ topicId, partitions, stateEpoch }) =>
      partitions.map(async (partition) => {
        const asked = { stateEpoch, startOffset: startOffsetOf(topicId, partition) }
        const { errorCode } = await shareState.initialize({ groupId, topicId, partition }, asked, senderEpoch)
        codes.set(`${topicId}:${partition}`, errorCode)
      }),
    ),
  )
  return (topicId, partition) => codes.get(`${topicId}:${partition}`) ?? ErrorCode.UNKNOWN_SERVER_ERROR
}

function heartbeatProblem(request: RequestOf<'ShareGroupHeartbeat'>): string | null {
  const { groupId, memberEpoch, rackId, subscribedTopicNames } = request
  if (isBlank(groupId)) return "GroupId can't be empty."
  if (isBlank(rackId)) return "RackId can't be empty."
  if (memberEpoch < -1) return 'MemberEpoch is invalid.'
  if (memberEpoch === 0 && (subscribedTopicNames === null || subscribedTopicNames.length === 0)) {
    return 'SubscribedTopicNames must be set in first request.'
  }
  return null
}

export function describeShareGroups(groups: GroupShards, groupIds: readonly string[]): Promise<DescribedShareGroup[]> {
  return describeEach(groups, groupIds, describeShareGroup, (groupId, errorCode) =>
    describedError(groupId, errorCode, coordinatorApiError(errorCode).errorMessage),
  )
}
