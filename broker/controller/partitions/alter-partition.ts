// ISR changes that leaders propose (KIP-497, KIP-704, KIP-841, KIP-903). Source:
// ReplicationControlManager.alterPartition.

import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { hasEnoughHealthy, hasFault } from '../../metadata/broker-health.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { canLead, type Decision, recordMaker } from '../decision.ts'
import {
  type ClusterState,
  losesRecords,
  nextState,
  type PartitionRef,
  RECOVERED,
  RECOVERING,
  recordsFor,
} from './partition-change.ts'

type Request = RequestOf<'AlterPartition'>
type Response = ResponseInputOf<'AlterPartition'>
type Proposal = Request['topics'][number]['partitions'][number]
type Result = Response['topics'][number]['partitions'][number]
type Members = Proposal['newIsrWithEpochs']

const UNKNOWN_BROKER_EPOCH = -1n

export function alterPartition(state: ClusterState, request: Request): Decision<Response> {
  const { image } = state
  const { brokerId, brokerEpoch } = request
  if (image.brokers.get(brokerId)?.epoch !== brokerEpoch) {
    return { records: [], response: { throttleTimeMs: 0, errorCode: ErrorCode.STALE_BROKER_EPOCH, topics: [] } }
  }
  const records: MetadataRecord[] = []
  const changed = new Set<string>()

  function decide(topicId: string, proposal: Proposal): Result {
    const { partitionIndex: index, leaderRecoveryState } = proposal
    const topic = image.topics.byId(topicId)
    if (topic === undefined) return refusal(index, ErrorCode.UNKNOWN_TOPIC_ID)
    const partition = topic.partitions[index]
    if (partition === undefined) return refusal(index, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    // An earlier entry of this request has raised the partition epoch.
    if (changed.has(`${topicId}-${index}`)) return refusal(index, ErrorCode.INVALID_UPDATE_VERSION)
    const members = membersOf(proposal)
    const errorCode = validate(image, partition, brokerId, proposal, members)
    if (errorCode !== ErrorCode.NONE) return refusal(index, errorCode)
    const ref = { topic, index, partition }
    const isr = members.map((member) => member.brokerId)
    if (addsNeedlessUnhealthy(state, ref, isr)) return refusal(index, ErrorCode.INELIGIBLE_REPLICA)
    const next = nextState(state, ref, { set: { isr, leaderRecoveryState }, isProposed: true })
    if (losesRecords(state, ref, next.leader)) return refusal(index, ErrorCode.INELIGIBLE_REPLICA)
    changed.add(`${topicId}-${index}`)
    // An unchanged ISR raises the partition epoch too: the leader relies on that to fence an attempt still in flight.
    const [record] = recordsFor(image, ref, next)
    records.push(record ?? recordMaker(image)('PartitionChangeRecord', { topicId, partitionId: index }))
    if (next.leader !== brokerId) return refusal(index, ErrorCode.NEW_LEADER_ELECTED)
    return {
      partitionIndex: index,
      errorCode,
      leaderId: next.leader,
      leaderEpoch: next.leaderEpoch,
      isr: next.isr,
      leaderRecoveryState: next.leaderRecoveryState,
      partitionEpoch: partition.partitionEpoch + 1,
    }
  }

  const topics = request.topics.map(({ topicId, partitions }) => ({
    topicId,
    partitions: partitions.map((proposal) => decide(topicId, proposal)),
  }))
  return { records, response: { throttleTimeMs: 0, errorCode: ErrorCode.NONE, topics }, divisible: true }
}

/** Version 2 of the request has no broker epochs. */
function membersOf({ newIsr, newIsrWithEpochs }: Proposal): Members {
  if (newIsrWithEpochs.length > 0) return newIsrWithEpochs
  return newIsr.map((brokerId) => ({ brokerId, brokerEpoch: UNKNOWN_BROKER_EPOCH }))
}

/**
 * The epochs are checked first. A leader takes INVALID_REQUEST and INELIGIBLE_REPLICA as proof that the partition is
 * still as it knows it, and goes back to that ISR.
 */
function validate(
  image: MetadataImage,
  partition: PartitionImage,
  senderId: number,
  { leaderEpoch, partitionEpoch, leaderRecoveryState }: Proposal,
  members: Members,
): ErrorCode {
  // The leader has seen metadata that this controller lacks, so another controller has taken over (KAFKA-14154).
  if (leaderEpoch > partition.leaderEpoch || partitionEpoch > partition.partitionEpoch) return ErrorCode.NOT_CONTROLLER
  if (leaderEpoch < partition.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (senderId !== partition.leader) return ErrorCode.INVALID_REQUEST
  if (partitionEpoch < partition.partitionEpoch) return ErrorCode.INVALID_UPDATE_VERSION
  const ids = new Set(members.map(({ brokerId }) => brokerId))
  const isSubset = members.every(({ brokerId }) => partition.replicas.includes(brokerId))
  if (ids.size !== members.length || !isSubset || !ids.has(senderId)) return ErrorCode.INVALID_REQUEST
  const staysRecovering =
    leaderRecoveryState === RECOVERING && partition.leaderRecoveryState === RECOVERING && ids.size === 1
  if (leaderRecoveryState !== RECOVERED && !staysRecovering) return ErrorCode.INVALID_REQUEST
  for (const { brokerId, brokerEpoch } of members) {
    const broker = image.brokers.get(brokerId)
    if (brokerEpoch !== UNKNOWN_BROKER_EPOCH && brokerEpoch !== broker?.epoch) return ErrorCode.INELIGIBLE_REPLICA
    // A leader in controlled shutdown may still add the follower that then succeeds it.
    if (brokerId !== senderId && !canLead(broker, partition)) return ErrorCode.INELIGIBLE_REPLICA
  }
  return ErrorCode.NONE
}

/** Kafka's leaders do not know that a follower is unhealthy. */
function addsNeedlessUnhealthy({ image, config }: ClusterState, { topic, partition }: PartitionRef, isr: number[]) {
  if (!isr.some((id) => !partition.isr.includes(id) && hasFault(image.brokers.get(id)))) return false
  return hasEnoughHealthy(image, partition.isr, config.logConfigFor(topic.name).minInsyncReplicas)
}

function refusal(partitionIndex: number, errorCode: ErrorCode): Result {
  return { partitionIndex, errorCode, leaderId: 0, leaderEpoch: 0, isr: [], leaderRecoveryState: 0, partitionEpoch: 0 }
}
