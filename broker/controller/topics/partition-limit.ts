// milena.limit.partitions. Without it, a broker gets no more replicas than a part of its heap holds. Internal topics
// are exempt, so that groups and transactions work in a full cluster.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { heapLimit } from '../../config/state-limits.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import type { ControllerState } from '../decision.ts'

/** What an idle replica takes in its broker's heap, in bytes. */
const REPLICA_SIZE = 9 * 1024

/** Takes the new partitions among a topic's records from what is left, or returns the error. */
type PartitionAllowance = (topic: string, records: readonly MetadataRecord[]) => ApiError | null

/** Has the replicas of each new partition. */
type Take = (added: readonly (readonly number[])[]) => string | null

/** For one request. */
export function partitionAllowance({ config, image, host }: ControllerState): PartitionAllowance {
  const limit = config.get('milena.limit.partitions')
  let take: Take | undefined
  return (topic, records) => {
    const added = records.flatMap((record) => (record.type === 'PartitionRecord' ? [record.value.replicas] : []))
    if (added.length === 0 || isInternalTopic(topic)) return null
    take ??= limit === null ? ofBrokers(image, heapLimit(host, 'replicas') / REPLICA_SIZE) : ofCluster(image, limit)
    const message = take(added)
    return message === null ? null : apiError(ErrorCode.POLICY_VIOLATION, message)
  }
}

function ofCluster({ topics }: MetadataImage, limit: number): Take {
  let used = 0
  for (const { name, partitions } of topics.values()) used += isInternalTopic(name) ? 0 : partitions.length
  return ({ length: count }) => {
    if (used + count > limit) {
      return `${count} more partitions would exceed the limit of ${limit}, of which ${used} are used.`
    }
    used += count
    return null
  }
}

function ofBrokers({ topics }: MetadataImage, limit: number): Take {
  const counts = new Map<number, number>()
  const count = (replicas: readonly number[], sign: 1 | -1) => {
    for (const id of replicas) counts.set(id, (counts.get(id) ?? 0) + sign)
  }
  for (const { partitions } of topics.values()) for (const { replicas } of partitions) count(replicas, 1)
  return (added) => {
    for (const replicas of added) count(replicas, 1)
    const fullId = added.flat().find((id) => counts.get(id)! > limit)
    if (fullId === undefined) return null
    for (const replicas of added) count(replicas, -1)
    return (
      `Broker ${fullId} would have more than the ${Math.floor(limit)} replicas that its heap holds. Delete topics, ` +
      "add brokers, or enlarge all nodes' heaps. If the brokers have larger heaps than the controller, set " +
      'milena.limit.partitions.'
    )
  }
}
