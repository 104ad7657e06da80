// Shared by the responses of ShareFetch and ShareAcknowledge: grouping partitions by topic, and leader hints.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Services } from '../../services.ts'
import { currentLeader, leaderEndpoints } from '../data/current-leader.ts'
import { NOT_THROTTLED } from '../handler.ts'

export const NO_LEADER = { leaderId: 0, leaderEpoch: 0 }

interface PartitionResult {
  readonly topicId: string
  readonly partitionIndex: number
  readonly errorCode: number
  currentLeader: { readonly leaderId: number; readonly leaderEpoch: number }
}

export function byTopic<T extends PartitionResult>(results: readonly T[]): { topicId: string; partitions: T[] }[] {
  const topics = Map.groupBy(results, ({ topicId }) => topicId)
  return Array.from(topics, ([topicId, partitions]) => ({ topicId, partitions }))
}

/** Adds the leader hints, and returns the leaders' endpoints. */
export function nameLeaders(services: Services, listener: string, results: readonly PartitionResult[]) {
  const leaderIds = new Set<number>()
  for (const one of results) {
    if (one.errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER && one.errorCode !== ErrorCode.FENCED_LEADER_EPOCH) continue
    one.currentLeader = currentLeader(services, '', one.topicId, one.partitionIndex)
    leaderIds.add(one.currentLeader.leaderId)
  }
  return leaderEndpoints(services, listener, leaderIds)
}

/** A ShareFetch or ShareAcknowledge response for a request that fails as a whole. */
export function refusal(errorCode: number) {
  const nothing = { acquisitionLockTimeoutMs: 0, responses: [], nodeEndpoints: [] }
  return { throttleTimeMs: NOT_THROTTLED, errorCode, errorMessage: null, ...nothing }
}
