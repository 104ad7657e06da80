// Leader elections on request (KIP-183, KIP-460) and on a schedule. Source: ReplicationControlManager.electLeaders.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { leaderlessPartitions, partitionIndex } from '../../metadata/partition-search.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { avoidsBroker, brokenLinkEnds } from '../brokers/broken-links.ts'
import { type ControllerState, type Decision, NO_ERROR } from '../decision.ts'
import {
  type ClusterState,
  losesRecords,
  NO_LEADER,
  nextState,
  type PartitionRef,
  recordsFor,
} from './partition-change.ts'

type Response = ResponseInputOf<'ElectLeaders'>
type TopicResult = Response['replicaElectionResults'][number]
type PartitionResult = TopicResult['partitionResult'][number]

const PREFERRED = 0
const UNCLEAN = 1
/** Scheduled elections in one decision, as in Kafka. It bounds how many clients must find a new leader at once. */
const MAX_SCHEDULED_ELECTIONS = 1000

export function electLeaders(state: ClusterState, request: RequestOf<'ElectLeaders'>): Decision<Response> {
  const { electionType, topicPartitions } = request
  if (topicPartitions?.length === 0) return responded([], [])
  if (electionType !== PREFERRED && electionType !== UNCLEAN) return unknownType(electionType, topicPartitions ?? [])
  const records: MetadataRecord[] = []
  const results: TopicResult[] = []
  if (topicPartitions === null) {
    for (const topic of state.image.topics.values()) results.push(electAll(state, topic, electionType, records))
  } else {
    for (const { topic, partitions } of topicPartitions) {
      const partitionResult = partitions.map((partitionId) => {
        const { errorCode, errorMessage } = elect(state, topic, partitionId, electionType, records)
        return { partitionId, errorCode, errorMessage }
      })
      results.push({ topic, partitionResult })
    }
  }
  return responded(records, results)
}

function responded(
  records: readonly MetadataRecord[],
  replicaElectionResults: readonly TopicResult[],
): Decision<Response> {
  return {
    records,
    response: { throttleTimeMs: 0, errorCode: ErrorCode.NONE, replicaElectionResults },
    divisible: true,
  }
}

function unknownType(
  electionType: number,
  topicPartitions: NonNullable<RequestOf<'ElectLeaders'>['topicPartitions']>,
): Decision<Response> {
  const error = apiError(ErrorCode.INVALID_REQUEST, `Unknown election type ${electionType}`)
  const replicaElectionResults = topicPartitions.map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) => ({ partitionId, ...error })),
  }))
  return { records: [], response: { throttleTimeMs: 0, errorCode: error.errorCode, replicaElectionResults } }
}

/** Partitions that need no election are left out of the result. */
function electAll(state: ClusterState, topic: TopicImage, type: number, records: MetadataRecord[]): TopicResult {
  const partitionResult: PartitionResult[] = []
  for (const partitionId of topic.partitions.keys()) {
    const { errorCode, errorMessage } = elect(state, topic.name, partitionId, type, records)
    if (errorCode !== ErrorCode.ELECTION_NOT_NEEDED) partitionResult.push({ partitionId, errorCode, errorMessage })
  }
  return { topic: topic.name, partitionResult }
}

function elect(
  state: ClusterState,
  name: string,
  partitionId: number,
  type: number,
  records: MetadataRecord[],
): ApiError {
  const topic = state.image.topics.byName(name)
  if (topic === undefined) return apiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `No such topic as ${name}`)
  const partition = topic.partitions[partitionId]
  if (partition === undefined) {
    return apiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `No such partition as ${name}-${partitionId}`)
  }
  const wanted = type === PREFERRED ? partition.replicas[0] : NO_LEADER
  const isNeeded = type === PREFERRED ? partition.leader !== wanted : partition.leader === NO_LEADER
  if (!isNeeded) {
    return apiError(ErrorCode.ELECTION_NOT_NEEDED, 'Leader election not needed for topic partition.')
  }
  const ref = { topic, index: partitionId, partition }
  const next = nextState(state, ref, { election: type === PREFERRED ? 'preferred' : 'unclean' })
  if (
    type === PREFERRED ? next.leader !== wanted || losesRecords(state, ref, next.leader) : next.leader === NO_LEADER
  ) {
    return type === PREFERRED
      ? apiError(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, 'The preferred leader was not available.')
      : apiError(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, 'Eligible topic partition leaders are not available.')
  }
  records.push(...recordsFor(state.image, ref, next))
  return NO_ERROR
}

const awayFromPreferred = partitionIndex(
  ({ leader, replicas, isr }) => leader !== replicas[0] && isr.includes(replicas[0]!),
)

/** Gives partitions back to their preferred replicas where those are in sync. The response: whether more may remain. */
export function electPreferredLeaders(state: ControllerState): Decision<boolean> {
  const ends = brokenLinkEnds(state)
  return electIn(
    state,
    awayFromPreferred(state.image).filter((ref) => !avoidsBroker(ref, ref.partition.replicas[0]!, ends)),
  )
}

/** Elects a leader for partitions without one, uncleanly where enabled. The response: whether more may remain. */
export function electMissingLeaders(state: ClusterState): Decision<boolean> {
  return electIn(state, leaderlessPartitions(state.image))
}

function electIn(state: ClusterState, due: readonly PartitionRef[]): Decision<boolean> {
  const records: MetadataRecord[] = []
  for (const ref of due) {
    if (records.length === MAX_SCHEDULED_ELECTIONS) return { records, response: true, divisible: true }
    const next = nextState(state, ref, { election: 'preferred' })
    if (next.leader === ref.partition.leader || losesRecords(state, ref, next.leader)) continue
    records.push(...recordsFor(state.image, ref, next))
  }
  return { records, response: false, divisible: true }
}
