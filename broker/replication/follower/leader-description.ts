// What a follower asks its leader before it copies a compacted log: the leader epochs, and how far tombstones and
// transaction markers may have been removed.

import { DiskError } from '../../../host/disk.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { int16, int32, int64, uuid, versions } from '../../../protocol/schema.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { epochOnWire } from '../../network/peers/log-ends.ts'
import { directCall, type PrivateCalls } from '../../network/peers/private-calls.ts'
import { askEpochEnd, type Peers } from '../offsets/epoch-end.ts'
import { fetchEpochHistory } from '../offsets/epoch-history.ts'
import type { Partition } from '../partition.ts'
import type { FollowedLog, Leadership } from '../role.ts'

const GetPurgedOffset = directCall(
  'GetPurgedOffset',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), index: int32(), leaderEpoch: int32() },
  { errorCode: int16(), purgedOffset: int64() },
)

export function servePurgedOffsets(
  calls: PrivateCalls,
  find: (topicId: string, index: number) => Partition | undefined,
) {
  calls.serve(GetPurgedOffset, ({ topicId, index, leaderEpoch }) => {
    const partition = find(topicId, index)
    const errorCode = partition?.accessError(leaderEpoch) ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
    try {
      return { errorCode, purgedOffset: BigInt(partition?.log.purgedOffset ?? -1) }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, purgedOffset: -1n }
    }
  })
}

export async function describeLeader(
  peers: Peers & { readonly calls: PrivateCalls; readonly metadata: { readonly image: MetadataImage } },
  leadership: Leadership,
  oldestEpoch?: number,
): Promise<FollowedLog | null> {
  const { topicId, index, leaderId, leaderEpoch } = leadership
  const leader = peers.metadata.image.brokers.get(leaderId)
  const request = { topicId, index, leaderEpoch }
  let purgedOffset = Number.POSITIVE_INFINITY
  if (leader && isMilena(leader)) {
    const purged = await peers.calls.toBroker(leaderId, GetPurgedOffset, request)
    if (purged?.errorCode !== ErrorCode.NONE) return null
    purgedOffset = Number(purged.purgedOffset)
  }
  const endOf = (epoch: number) => askEpochEnd(peers, leadership, epochOnWire(epoch))
  const mirror = peers.replicas.partition(leadership.topic, index)?.log.config.mirror ?? null
  const epochs = await fetchEpochHistory(mirror, leaderEpoch, endOf, oldestEpoch)
  // Earlier leaders may have committed records up to the start of this leader's epoch, beyond its high watermark.
  return epochs && { epochs, endOffset: epochs.at(-1)?.startOffset ?? 0, purgedOffset }
}
