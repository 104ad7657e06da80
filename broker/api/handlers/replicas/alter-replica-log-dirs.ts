// AlterReplicaLogDirs (34), v0–2. KIP-113: moves replicas between this broker's log directories while they stay online.
// The response is sent when the move has begun; DescribeLogDirs reports its progress.
//
// A partition that is not here yet will be created in the requested directory, but still gets an error, as in Kafka.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { LogDirectory } from '../../../../storage/directory/log-directory.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'

export const alterReplicaLogDirs = handler('AlterReplicaLogDirs', (services, request) => {
  const { replicas, config } = services
  const topics = new Map<string, Map<number, number>>()
  for (const { path, topics: wanted } of request.dirs) {
    const target = replicas.directories.find((directory) => directory.path === path)
    const isOffline = target?.isOffline ?? replicas.placement.offlinePaths.includes(path)
    for (const { name, partitions } of wanted) {
      const results = topics.get(name) ?? new Map<number, number>()
      topics.set(name, results)
      for (const index of partitions) {
        const absent = isOffline ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.LOG_DIR_NOT_FOUND
        if (target === undefined || isOffline) results.set(index, absent)
        else if (config.isCordoned(path)) results.set(index, ErrorCode.INVALID_REPLICA_ASSIGNMENT)
        else results.set(index, move(services, name, index, target))
      }
    }
  }
  return {
    results: Array.from(topics, ([topicName, results]) => ({
      topicName,
      partitions: Array.from(results, ([partitionIndex, errorCode]) => ({ partitionIndex, errorCode })),
    })),
  }
})

function move({ replicas, metadata }: Services, topic: string, index: number, target: LogDirectory): number {
  const partition = replicas.partition(topic, index)
  if (partition !== undefined) return replicas.placement.moves.begin(partition, target)
  if (replicas.isOffline(topic, index)) return ErrorCode.KAFKA_STORAGE_ERROR
  replicas.placement.moves.prefer(topic, index, target)
  const isKnown = metadata.image.topics.byName(topic)?.partitions[index] !== undefined
  // kafka-reassign-partitions tolerates only REPLICA_NOT_AVAILABLE.
  return isKnown ? ErrorCode.REPLICA_NOT_AVAILABLE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}
