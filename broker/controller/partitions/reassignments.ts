// Partition reassignments (KIP-455, KIP-860). New replicas are added first; partition-change.ts removes the old ones
// once the new ones are in sync, which is at once if nothing has to be copied. Source:
// ReplicationControlManager.alterPartitionReassignments.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { isKafka } from '../../metadata/features.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, type Decision, NO_ERROR } from '../decision.ts'
import { assignmentError } from '../topics/topics.ts'
import { type ClusterState, changePartition, sameList } from './partition-change.ts'
import { directoryFor } from './placement.ts'

type Response = ResponseInputOf<'AlterPartitionReassignments'>

export function alterReassignments(
  state: ClusterState,
  request: RequestOf<'AlterPartitionReassignments'>,
): Decision<Response> {
  const { allowReplicationFactorChange, topics } = request
  const records: MetadataRecord[] = []
  const responses = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex, replicas }) => {
      const done = reassign(state, name, partitionIndex, replicas, allowReplicationFactorChange)
      if ('errorCode' in done) return { partitionIndex, ...done }
      records.push(...done)
      return { partitionIndex, ...NO_ERROR }
    }),
  }))
  // For an empty request Kafka responds with an empty message rather than null, and with the flag's default.
  const errorMessage = topics.length === 0 ? '' : null
  const isAllowed = allowReplicationFactorChange || topics.length === 0
  const response = {
    throttleTimeMs: 0,
    allowReplicationFactorChange: isAllowed,
    errorCode: ErrorCode.NONE,
    errorMessage,
    responses,
  }
  return { records, response }
}

function reassign(
  state: ClusterState,
  name: string,
  index: number,
  target: readonly number[] | null,
  allowFactorChange: boolean,
): MetadataRecord[] | ApiError {
  const { image } = state
  const topic = image.topics.byName(name)
  const unknown = (message: string) => apiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message)
  if (topic === undefined) return unknown(`Unable to find a topic named ${name}.`)
  const partition = topic.partitions[index]
  if (partition === undefined) return unknown(`Unable to find partition ${name}:${index}.`)
  const isOngoing = partition.addingReplicas.length > 0 || partition.removingReplicas.length > 0
  if (target === null && !isOngoing) return apiError(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, null)
  const before = partition.replicas.filter((id) => !partition.addingReplicas.includes(id))
  const wanted = target ?? before
  const error = target === null ? null : assignmentError(image, target, undefined, partition.replicas)
  if (error !== null) return error
  const isNewKafka = (id: number) => isKafka(image.brokers.get(id)) && !before.includes(id)
  if (name === CATALOG_TOPIC && wanted.some(isNewKafka)) {
    const why = `${name} holds secrets, which an Apache Kafka broker would serve to its clients.`
    return apiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, why)
  }
  if (!allowFactorChange && wanted.length !== before.length) {
    const change = `is changed from ${before.length} to ${wanted.length}`
    return apiError(ErrorCode.INVALID_REPLICATION_FACTOR, `The replication factor ${change}`)
  }
  if (!isOngoing && sameList(wanted, partition.replicas)) return []
  const set = assignmentFor(image, partition, before, wanted)
  const { isr, eligibleLeaderReplicas, lastKnownElr } = partition
  const complete = isr.length > 0 ? isr : [...eligibleLeaderReplicas, ...lastKnownElr]
  if (set.addingReplicas.length === 0 && !wanted.some((id) => complete.includes(id))) {
    if (target !== null) {
      return apiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `None of the replicas ${wanted.join(', ')} is in sync.`)
    }
    if (complete.length > 0 && !state.config.logConfigFor(name).uncleanLeaderElectionEnable) {
      const why = 'because it would require an unclean leader election.'
      return apiError(
        ErrorCode.INVALID_REPLICA_ASSIGNMENT,
        `Unable to revert partition assignment for ${name}:${index} ${why}`,
      )
    }
  }
  return changePartition(state, { topic, index, partition }, { set })
}

/**
 * The partition has the old and the wanted replicas until the reassignment completes. A cancellation is a reassignment
 * back to the old replicas. Replicas that a replaced reassignment was adding are dropped at once, unless they are
 * eligible: they may then hold one of the min.insync.replicas copies of a committed record.
 */
function assignmentFor(
  image: MetadataImage,
  { replicas: current, directories, isr, eligibleLeaderReplicas, lastKnownElr }: PartitionImage,
  original: readonly number[],
  wanted: readonly number[],
) {
  const needed = [...original, ...isr, ...eligibleLeaderReplicas, ...lastKnownElr]
  const removingReplicas = current.filter((id) => !wanted.includes(id) && needed.includes(id))
  const replicas = [...wanted, ...removingReplicas]
  return {
    replicas,
    addingReplicas: wanted.filter((id) => !original.includes(id)),
    removingReplicas,
    isr: isr.filter((id) => replicas.includes(id)),
    directories: replicas.map((id) => directories[current.indexOf(id)] ?? directoryFor(image.brokers.get(id))),
  }
}

export function listReassignments(
  { image }: ControllerState,
  request: RequestOf<'ListPartitionReassignments'>,
): Decision<ResponseInputOf<'ListPartitionReassignments'>> {
  const asked = request.topics ?? Array.from(image.topics.values(), ({ name }) => ({ name, partitionIndexes: null }))
  const topics = asked.flatMap(({ name, partitionIndexes }) => {
    const all = image.topics.byName(name)?.partitions ?? []
    const partitions = [...(partitionIndexes ?? all.keys())].flatMap((partitionIndex) => {
      const { replicas = [], addingReplicas = [], removingReplicas = [] } = all[partitionIndex] ?? {}
      if (addingReplicas.length === 0 && removingReplicas.length === 0) return []
      return [{ partitionIndex, replicas, addingReplicas, removingReplicas }]
    })
    return partitions.length === 0 ? [] : [{ name, partitions }]
  })
  return { records: [], response: { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, topics } }
}
