// DescribeShareGroupOffsets (90), v0–1. KIP-932. v1 adds the lag (KIP-1226): the records after the start offset, less
// those already completed. Without a topic list it describes every topic for which the group has state.

import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../../host/scheduling/in-windows.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { shareLag } from '../../../../protocol/share-record-state.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { type KnownState, knownState } from '../../../coordinator/group/share/state-plans.ts'
import { coordinatorApiError } from '../../../coordinator/runtime/coordinator-errors.ts'
import { fetchEndOffsets } from '../../../replication/offsets/end-offsets.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'
import { hasShareGroups } from './enabled.ts'

const NONE = -1

export const describeShareGroupOffsets = handler('DescribeShareGroupOffsets', async (services, request) => {
  if (!hasShareGroups(services)) {
    const refusal = { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: null }
    return { groups: request.groups.map(({ groupId }) => ({ groupId, topics: [], ...refusal })) }
  }
  const groups = await mapInWindows(request.groups, (group) => describe(services, group), OUTER_WINDOW_SIZE)
  return { groups }
})

async function describe(
  services: Services,
  asked: {
    readonly groupId: string
    readonly topics: readonly { topicName: string; partitions: readonly number[] }[] | null
  },
) {
  const { groupId } = asked
  // Before the offsets topic exists, named partitions have no state. A request for all topics gets an error.
  const isEarly = asked.topics !== null && services.groups.partitionOf(groupId) === undefined
  const known: KnownState = isEarly
    ? { topics: new Map(), refusal: null }
    : await services.groups.run<KnownState>(
        groupId,
        (machine, reply) => knownState(machine, groupId, reply),
        (errorCode) => ({ topics: new Map(), refusal: coordinatorApiError(errorCode) }),
      )
  if (known.refusal !== null) return { groupId, topics: [], ...known.refusal }
  const all = [...known.topics.values()].map(({ name, partitions }) => {
    return { topicName: name, partitions: [...partitions].sort((a, b) => a - b) }
  })
  const topics = await mapInWindows(
    asked.topics ?? all,
    (topic) => describeTopic(services, groupId, known, topic),
    OUTER_WINDOW_SIZE,
  )
  return { groupId, topics, errorCode: ErrorCode.NONE, errorMessage: null }
}

async function describeTopic(
  services: Services,
  groupId: string,
  known: KnownState,
  { topicName, partitions }: { readonly topicName: string; readonly partitions: readonly number[] },
) {
  const topicId = services.metadata.image.topics.byName(topicName)?.id
  const isKnown = (index: number) => topicId !== undefined && known.topics.get(topicId)?.partitions.has(index) === true
  const endOffsets = fetchEndOffsets(
    services,
    partitions.filter(isKnown).map((index) => ({ topic: topicName, index })),
  )
  const rows = await mapInWindows(partitions, async (partitionIndex) => {
    const row = {
      partitionIndex,
      startOffset: BigInt(NONE),
      leaderEpoch: 0,
      lag: BigInt(NONE),
      errorCode: ErrorCode.NONE,
      errorMessage: null,
    }
    if (topicId === undefined || !isKnown(partitionIndex)) return row
    const summary = await services.shareState.summarise({ groupId, topicId, partition: partitionIndex })
    const { errorCode, errorMessage, leaderEpoch, startOffset, deliveryCompleteCount } = summary
    if (errorCode !== ErrorCode.NONE) return { ...row, errorCode, errorMessage }
    const end = (await endOffsets)(topicName, partitionIndex)
    const isLagKnown = end !== undefined && startOffset >= 0 && deliveryCompleteCount >= 0
    const lag = isLagKnown ? shareLag(end, summary) : NONE
    return { ...row, startOffset: BigInt(startOffset), leaderEpoch, lag: BigInt(lag) }
  })
  return { topicName, topicId: topicId ?? ZERO_UUID, partitions: rows }
}
