// The share coordinator's APIs, through which other brokers persist delivery state: InitializeShareGroupState (83),
// ReadShareGroupState (84), WriteShareGroupState (85), DeleteShareGroupState (86), ReadShareGroupStateSummary (87).
// KIP-932; v1 of 85 and 87 carries the delivery complete count (KIP-1226). Each partition gets its own result. The five
// APIs have the same shape, hence one file.

import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../../host/scheduling/in-windows.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { taggedRemovals, tagRemovals } from '../../../../protocol/share-removals.ts'
import { isSenderDeposed, type Tagged } from '../../../coordinator/share/sender-epoch.ts'
import type { ShareKey } from '../../../coordinator/share/share-machine.ts'
import { DEPOSED } from '../../../coordinator/share/share-state-client.ts'
import { fromBatch, toBatch } from '../../../coordinator/share/state-batch-format.ts'
import { addressedEpochs, isForEarlierLeader } from '../../../network/peers/addressed-epochs.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'

interface Topic<P> {
  readonly topicId: string
  readonly partitions: readonly P[]
}

/** Calls `ask` once for each distinct partition, and not at all if the group id is empty. */
async function forEach<P extends { readonly partition: number }, R>(
  { groupId, topics }: { readonly groupId: string; readonly topics: readonly Topic<P>[] },
  ask: (topicId: string, partition: P) => Promise<R>,
) {
  const wanted = new Map<string, Map<number, P>>()
  for (const { topicId, partitions } of groupId === '' ? [] : topics) {
    if (partitions.length === 0) continue
    const ofTopic = wanted.get(topicId) ?? new Map<number, P>()
    wanted.set(topicId, ofTopic)
    for (const one of partitions) ofTopic.set(one.partition, one)
  }
  const askTopic = async ([topicId, partitions]: [string, Map<number, P>]) => ({
    topicId,
    partitions: await mapInWindows([...partitions.values()], (one) => ask(topicId, one)),
  })
  return mapInWindows([...wanted], askTopic, OUTER_WINDOW_SIZE)
}

const ANY_EPOCH = Number.POSITIVE_INFINITY

/** The group's coordinator or the share coordinator has changed since the request was sent. */
function isLate({ metadata, shareState }: Services, request: Tagged, key: ShareKey): boolean {
  if (isSenderDeposed(metadata.image, request)) return true
  return isForEarlierLeader(addressedEpochs(request)[0], shareState.coordinatorEpoch(key))
}

export const initializeShareGroupState = handler('InitializeShareGroupState', async (services, request) => {
  const { shareCoordinator } = services
  const { groupId } = request
  const results = await forEach(request, async (topicId, { partition, stateEpoch, startOffset }) => {
    if (isLate(services, request, { groupId, topicId, partition })) return { partition, ...DEPOSED }
    const asked = { stateEpoch, startOffset: Number(startOffset) }
    return { partition, ...(await shareCoordinator.initialize({ groupId, topicId, partition }, asked)) }
  })
  return { results }
})

export const readShareGroupState = handler('ReadShareGroupState', async ({ shareCoordinator }, request) => {
  const { groupId } = request
  const results = await forEach(request, async (topicId, { partition, leaderEpoch }) => {
    const response = await shareCoordinator.read({ groupId, topicId, partition }, leaderEpoch)
    const { errorCode, errorMessage, stateEpoch, batches, removals } = response
    const startOffset = BigInt(response.startOffset)
    const stateBatches = batches.map(fromBatch)
    return { partition, errorCode, errorMessage, stateEpoch, startOffset, stateBatches, ...tagRemovals(removals) }
  })
  return { results }
})

/** Per partition and request, since they are processed without yielding. This broker's own writes have no limit. */
const MAX_BATCHES = 20_000
const TOO_MANY_BATCHES = {
  errorCode: ErrorCode.INVALID_REQUEST,
  errorMessage: `More than ${MAX_BATCHES} state batches for one partition.`,
}

export const writeShareGroupState = handler('WriteShareGroupState', async ({ shareCoordinator }, request) => {
  const { groupId } = request
  const results = await forEach(request, async (topicId, one) => {
    const { partition, stateEpoch, leaderEpoch, deliveryCompleteCount } = one
    if (one.stateBatches.length > MAX_BATCHES) return { partition, ...TOO_MANY_BATCHES }
    const startOffset = Number(one.startOffset)
    const batches = one.stateBatches.map(toBatch)
    const asked = {
      stateEpoch,
      leaderEpoch,
      startOffset,
      deliveryCompleteCount,
      batches,
      removals: taggedRemovals(one),
    }
    return { partition, ...(await shareCoordinator.write({ groupId, topicId, partition }, asked)) }
  })
  return { results }
})

export const deleteShareGroupState = handler('DeleteShareGroupState', async (services, request) => {
  const { shareCoordinator } = services
  const { groupId } = request
  const results = await forEach(request, async (topicId, { partition }) => {
    if (isLate(services, request, { groupId, topicId, partition })) return { partition, ...DEPOSED }
    return { partition, ...(await shareCoordinator.delete({ groupId, topicId, partition }, ANY_EPOCH)) }
  })
  return { results }
})

export const readShareGroupStateSummary = handler(
  'ReadShareGroupStateSummary',
  async ({ shareCoordinator }, request) => {
    const { groupId } = request
    const results = await forEach(request, async (topicId, { partition }) => {
      const { removals, ...response } = await shareCoordinator.summarise({ groupId, topicId, partition })
      return { partition, ...response, startOffset: BigInt(response.startOffset), ...tagRemovals(removals) }
    })
    return { results }
  },
)
