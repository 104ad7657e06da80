// Proves that this broker has not been replaced as a partition's leader, without a write.

import { isKafka } from '../../metadata/features.ts'
import type { Partition } from '../../replication/partition.ts'
import { ReadLeaderEpoch } from './calls.ts'
import type { DelayParts } from './parts.ts'

const CALL_TIMEOUT_MS = 1000

/**
 * Resolves to true if no successor had accepted a record when the call began. A successor comes from the ISR, and has a
 * higher epoch before it accepts one.
 */
export async function stillLeads(
  { calls, metadata }: Pick<DelayParts, 'calls' | 'metadata'>,
  { topicId, index, leader }: Partition,
  leaderEpoch: number,
): Promise<boolean> {
  const isr = leader?.isr
  const members = isr?.replicas.filter((id) => isr.isAwaited(id) && !isKafka(metadata.image.brokers.get(id))) ?? []
  const responses = await Promise.all(
    members.map((id) => calls.toBroker(id, ReadLeaderEpoch, { topicId, index }, CALL_TIMEOUT_MS)),
  )
  return responses.every((one) => one !== null && one.leaderEpoch <= leaderEpoch)
}
