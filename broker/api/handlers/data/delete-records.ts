// DeleteRecords (21), v0–2. KIP-107: moves the start of partitions forward; -1 means up to the high watermark. The new
// start is kept in log-start-offset-checkpoint, so that it survives a restart before whole segments go. The
// response waits for the followers that are alive.

import { DiskError } from '../../../../host/disk.ts'
import { mapInWindows } from '../../../../host/scheduling/in-windows.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { delayTargetOf } from '../../../metadata/derived-topics.ts'
import type { Partition } from '../../../replication/partition.ts'
import { awaitFollowerDeletion } from '../../../replication/retention/follower-deletion.ts'
import { handler } from '../handler.ts'

const HIGH_WATERMARK = -1
const NO_LOW_WATERMARK = -1n

export const deleteRecords = handler('DeleteRecords', async (services, request) => {
  const moved = new Map<Partition, number>()
  const tiered = new Map<Partition, number>()
  const deleteLocally = (partition: Partition, offset: number): void => {
    partition.deleteRecordsBefore(offset)
    moved.set(partition, partition.log.logStartOffset)
  }
  const topics = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex, offset }) => {
      const refused = (errorCode: number) => ({ partitionIndex, lowWatermark: NO_LOW_WATERMARK, errorCode })
      const partition = services.replicas.findByName(name, partitionIndex)
      if (typeof partition === 'number') return refused(partition)
      if (isInternalTopic(name)) return refused(ErrorCode.INVALID_TOPIC_EXCEPTION)
      // Only its forwarder trims an inlet, so that no waiting record is lost.
      if (delayTargetOf(services.metadata.image.configs, name) !== null) return refused(ErrorCode.POLICY_VIOLATION)
      if (!partition.isLeader) return refused(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      const { log } = partition
      // With an empty cleanup policy, only DeleteRecords removes records.
      const { cleanupPolicy } = log.config
      if (cleanupPolicy.includes('compact') && !cleanupPolicy.includes('delete'))
        return refused(ErrorCode.POLICY_VIOLATION)
      const target = Number(offset) === HIGH_WATERMARK ? log.highWatermark : Number(offset)
      if (target < 0 || target > log.highWatermark) return refused(ErrorCode.OFFSET_OUT_OF_RANGE)
      if (partition.remote !== null) tiered.set(partition, Math.max(target, tiered.get(partition) ?? 0))
      else deleteLocally(partition, target)
      return { partitionIndex, lowWatermark: BigInt(log.logStartOffset), errorCode: ErrorCode.NONE }
    }),
  }))
  await mapInWindows([...tiered], async ([partition, offset]) => {
    if (await deleteRemotely(partition, offset)) deleteLocally(partition, offset)
  })
  // The checkpoint makes the new log start offsets survive a crash.
  const { directories } = services.replicas
  const errors = await Promise.all(directories.map((directory) => directory.persistLogStartOffsets()))
  const failed = directories.filter((_, index) => errors[index] !== null)
  const codes = await awaitFollowerDeletion(services, moved, request.timeoutMs)
  const errorOf = (name: string, index: number): number => {
    const partition = services.replicas.partition(name, index)
    if (partition === undefined) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (failed.some((directory) => directory.log(name, index) === partition.log)) return ErrorCode.KAFKA_STORAGE_ERROR
    return codes.get(partition) ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
  }
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((row) => {
        const errorCode = row.errorCode || errorOf(name, row.partitionIndex)
        if (errorCode !== ErrorCode.NONE) return { ...row, lowWatermark: NO_LOW_WATERMARK, errorCode }
        const partition = services.replicas.partition(name, row.partitionIndex)!
        return tiered.has(partition) ? { ...row, lowWatermark: BigInt(partition.log.earliestOffset) } : row
      }),
    })),
  }
})

/** Resolves to false if it may not have happened, or if the leadership has ended. The client then tries again. */
async function deleteRemotely(partition: Partition, offset: number): Promise<boolean> {
  const { leader, remote } = partition
  try {
    await remote?.deleteBefore(offset)
    return partition.leader === leader
  } catch (error) {
    if (error instanceof DiskError) return false
    throw error
  }
}
