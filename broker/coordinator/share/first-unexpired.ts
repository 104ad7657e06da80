// Where the unexpired records of a queue's partition begin. A group that starts or is reset has lost none before there.

import { DiskError } from '../../../host/disk.ts'
import { earliestTime } from '../../../host/earliest-time.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { UNDECIDED } from '../../../protocol/share-removals.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import { hasExpiringRecords } from '../../metadata/derived-topics.ts'
import { fetchEndOffsets } from '../../replication/offsets/end-offsets.ts'
import type { CoordinatorDependencies } from '../runtime/dependencies.ts'
import type { ShareKey } from './share-machine.ts'

const CONSUMER = -1
const NOT_FOUND = -1
const TIMEOUT_MS = 2000

/** Undefined for a topic that is not a queue's. UNDECIDED if the partition's leader cannot say. */
export async function firstUnexpired(
  dependencies: CoordinatorDependencies,
  { topicId, partition: index }: ShareKey,
): Promise<number | undefined> {
  const { host, config, metadata } = dependencies
  const topic = metadata.image.topics.byId(topicId)?.name
  if (topic === undefined || !hasExpiringRecords(topic)) return undefined
  // The end is read first, so that a record which arrives during the search by time lies above it.
  const endOffset = (await fetchEndOffsets(dependencies, [{ topic, index }]))(topic, index) ?? UNDECIDED
  if (endOffset <= 0) return endOffset
  const { retentionMs } = config.logConfigFor(topic)
  const limitMs = retentionMs < 0 ? 0 : Math.max(0, Math.floor(earliestTime(host.clock) - retentionMs))
  const offset = await offsetAt(dependencies, topic, index, limitMs)
  return offset === NOT_FOUND ? endOffset : (offset ?? UNDECIDED)
}

async function offsetAt({ router, replicas }: CoordinatorDependencies, topic: string, index: number, timeMs: number) {
  return await router.toBroker<'ListOffsets', number | null>(router.leaderOf(topic, index), {
    api: 'ListOffsets',
    timeoutMs: TIMEOUT_MS,
    async local() {
      const partition = replicas.partition(topic, index)
      try {
        return partition?.isLeader ? ((await partition.log.offsetForTimestamp(timeMs))?.offset ?? NOT_FOUND) : null
      } catch (error) {
        if (error instanceof DiskError || error instanceof KeyUnavailable) return null
        throw error
      }
    },
    request: () => ({
      replicaId: CONSUMER,
      timeoutMs: TIMEOUT_MS,
      topics: [{ name: topic, partitions: [{ partitionIndex: index, timestamp: BigInt(timeMs) }] }],
    }),
    result({ topics }) {
      const result = topics[0]?.partitions[0]
      return result?.errorCode === ErrorCode.NONE ? Number(result.offset) : null
    },
    unavailable: () => null,
  })
}
