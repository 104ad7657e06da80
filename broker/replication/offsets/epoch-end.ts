// Where a leader epoch ends in a partition's log, wherever that is led (KIP-320). A position that was stored in that
// epoch and lies beyond its end refers to records that a power loss or an unclean election has removed.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { TopicImage } from '../../metadata/image.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type { Leadership } from '../role.ts'
import type { EpochEnd } from './epoch-history.ts'

const CONSUMER = -1
const TIMEOUT_MS = 2000

export interface Peers {
  readonly router: PeerRouter
  readonly replicas: Pick<ReplicaManager, 'partition'>
}

/** Infinity if the epoch has not ended, or the log does not know it. null if the leader in `topic` does not respond. */
export async function fetchEpochEnd(
  peers: Peers,
  { name, partitions }: TopicImage,
  index: number,
  leaderEpoch: number,
): Promise<number | null> {
  const { leader, leaderEpoch: currentLeaderEpoch } = partitions[index]!
  if (leaderEpoch < 0 || leaderEpoch >= currentLeaderEpoch) return Number.POSITIVE_INFINITY
  const end = await askEpochEnd(
    peers,
    { topic: name, index, leaderId: leader, leaderEpoch: currentLeaderEpoch },
    leaderEpoch,
  )
  return end && (end.endOffset < 0 ? Number.POSITIVE_INFINITY : end.endOffset)
}

export async function askEpochEnd(
  { router, replicas }: Peers,
  leadership: Omit<Leadership, 'topicId'>,
  leaderEpoch: number,
): Promise<EpochEnd | null> {
  const { topic: name, index, leaderId, leaderEpoch: currentLeaderEpoch } = leadership
  return await router.toBroker<'OffsetForLeaderEpoch', EpochEnd | null>(leaderId, {
    api: 'OffsetForLeaderEpoch',
    timeoutMs: TIMEOUT_MS,
    local: () => {
      const partition = replicas.partition(name, index)
      if (partition?.accessError(currentLeaderEpoch) !== ErrorCode.NONE) return null
      return partition.log.endOffsetForEpoch(leaderEpoch)
    },
    request: () => ({
      replicaId: CONSUMER,
      topics: [{ topic: name, partitions: [{ partition: index, currentLeaderEpoch, leaderEpoch }] }],
    }),
    result: ({ topics }) => {
      const result = topics[0]?.partitions[0]
      if (result?.errorCode !== ErrorCode.NONE) return null
      return { epoch: result.leaderEpoch, endOffset: Number(result.endOffset) }
    },
    unavailable: () => null,
  })
}
