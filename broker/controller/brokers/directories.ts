// Records which log directory holds each replica (KIP-858). Source:
// ReplicationControlManager.handleAssignReplicasToDirs.

import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type BrokerImage, DIRECTORY, type PartitionImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, canLead, type Decision, isInOnlineDirectory } from '../decision.ts'
import { type Change, changePartition } from '../partitions/partition-change.ts'

type Response = ResponseInputOf<'AssignReplicasToDirs'>

export function assignReplicasToDirs(
  state: ControllerState,
  { brokerId, brokerEpoch, directories }: RequestOf<'AssignReplicasToDirs'>,
): Decision<Response> {
  const broker = state.image.brokers.get(brokerId)
  if (broker === undefined || broker.epoch !== brokerEpoch) {
    const errorCode = broker === undefined ? ErrorCode.BROKER_ID_NOT_REGISTERED : ErrorCode.STALE_BROKER_EPOCH
    return { records: [], response: { throttleTimeMs: 0, errorCode, directories: [] } }
  }
  const records: MetadataRecord[] = []
  const responses = directories.map(({ id, topics }) => ({
    id,
    topics: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode: assign(state, broker, topicId, partitionIndex, id, records),
      })),
    })),
  }))
  const response = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, directories: responses }
  return { records, response, divisible: true }
}

function assign(
  state: ControllerState,
  broker: BrokerImage,
  topicId: string,
  partitionId: number,
  wanted: string,
  records: MetadataRecord[],
): ErrorCode {
  const topic = state.image.topics.byId(topicId)
  if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID
  const partition = topic.partitions[partitionId]
  if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  const { id } = broker
  const place = partition.replicas.indexOf(id)
  if (place < 0) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (wanted === DIRECTORY.damaged && isNeeded(state, topic.name, partition, id)) return ErrorCode.NOT_ENOUGH_REPLICAS
  const directory = wanted === DIRECTORY.damaged ? DIRECTORY.lost : wanted
  const directories = partition.replicas.map((_, index) => partition.directories[index] ?? DIRECTORY.unassigned)
  if (directories[place] === directory) return ErrorCode.NONE
  directories[place] = directory
  // A replica that is lost, or whose former directory is gone, lacks records. Only a sole replica may lead then.
  const lacksRecords = directory === DIRECTORY.lost || !isInOnlineDirectory(broker, partition)
  const isEmptied = lacksRecords && partition.replicas.length > 1
  const hasFailed = !isInOnlineDirectory(broker, { ...partition, directories })
  const leaving = { brokerId: id, lost: isEmptied ? 'everything' : 'nothing' } as const
  const change: Change = { set: { directories }, ...(isEmptied || hasFailed ? { leaving } : {}) }
  records.push(...changePartition(state, { topic, index: partitionId, partition }, change))
  return ErrorCode.NONE
}

/** Without this replica the partition would have no leader, or would stop accepting writes with acks=all. */
function isNeeded({ image, config }: ControllerState, topic: string, partition: PartitionImage, id: number): boolean {
  const others = partition.isr.filter((other) => other !== id && canLead(image.brokers.get(other), partition))
  // Where all replicas must be in sync, there is no other way to repair one.
  const minimum = Math.min(config.logConfigFor(topic).minInsyncReplicas, partition.replicas.length - 1)
  return others.length === 0 || (partition.isr.includes(id) && others.length < minimum)
}
