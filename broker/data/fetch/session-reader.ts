// Who reads a fetch session, and when a partition has nothing for that reader.

import type { Groups } from '../../../protocol/acl.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { NO_LEADER_EPOCH } from '../../replication/partition.ts'
import type { FetchLimits } from './fetch-limits.ts'
import type { FetchTarget } from './fetch-target.ts'

export interface FollowerIdentity {
  readonly replicaId: number
  readonly replicaEpoch: bigint
}

/** All that decides a partition's response, apart from the partition and the position in it. */
export interface SessionReader {
  readonly limits: FetchLimits
  readonly follower: FollowerIdentity | null
  readonly rack: string
  readonly principal: string
  /** Each login has its own list, so a re-authentication makes another reader. */
  readonly groups: Groups
  readonly clientHost: string
  /** Authorizer.changeCount; null if the reader may read everything. */
  readonly aclChangeCount: number | null
}

export function isSameReader(one: SessionReader, other: SessionReader): boolean {
  return (
    one.limits.reader === other.limits.reader &&
    one.limits.readsStored === other.limits.readsStored &&
    one.follower?.replicaId === other.follower?.replicaId &&
    one.follower?.replicaEpoch === other.follower?.replicaEpoch &&
    one.rack === other.rack &&
    one.principal === other.principal &&
    one.groups === other.groups &&
    one.clientHost === other.clientHost &&
    one.aclChangeCount === other.aclChangeCount
  )
}

/**
 * Whether a fetch of the target would tell neither side anything new. A consumer that waits behind an open transaction
 * is not up to date, so the last stable offset plays no part.
 */
export function isUpToDate(target: FetchTarget, { limits, follower }: SessionReader): boolean {
  const { partition, fetchOffset } = target
  if (partition === null || partition.leaderEpoch !== target.leaderEpoch) return false
  if (partition.accessError(NO_LEADER_EPOCH, limits.reader === 'any-replica') !== ErrorCode.NONE) return false
  const { log, leader } = partition
  const logStartOffset = follower !== null || limits.readsStored ? log.logStartOffset : log.earliestOffset
  if (target.sentHighWatermark !== log.highWatermark || target.sentLogStartOffset !== logStartOffset) return false
  if (follower === null) return fetchOffset === log.highWatermark
  // A follower outside the ISR may be throttled, and any of its fetches may bring it in.
  if (fetchOffset !== log.logEndOffset || !leader?.isr.members.includes(follower.replicaId)) return false
  const progress = leader.isr.follower(follower.replicaId)
  return progress?.endOffset === fetchOffset && progress.brokerEpoch === follower.replicaEpoch
}
