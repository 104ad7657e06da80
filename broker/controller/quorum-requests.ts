// Admin requests about the quorum: it is described, and its voters cannot change. The error messages are
// Kafka's, because kafka-metadata-quorum prints them. Source: KafkaRaftClient, AddVoterHandler, RemoveVoterHandler,
// ClusterControlManager.

import { type ApiError, apiError } from '../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { METADATA_TOPIC } from '../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { controllerKey } from '../metadata/keyed-records.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from './decision.ts'
import type { Observers } from './observers.ts'

type Described = ResponseInputOf<'DescribeQuorum'>
type DescribedPartition = Described['topics'][number]['partitions'][number]

const OFFSETS_UNKNOWN = { leaderId: 0, leaderEpoch: 0, highWatermark: 0n, currentVoters: [], observers: [] }

/** The request must name the single partition of the metadata log and nothing else. */
export function describeQuorum(
  { quorum, observers, now }: ControllerState,
  request: RequestOf<'DescribeQuorum'>,
): Decision<Described> {
  const [topic] = request.topics
  const isValid =
    request.topics.length === 1 &&
    topic?.topicName === METADATA_TOPIC &&
    topic.partitions.length === 1 &&
    topic.partitions[0]?.partitionIndex === 0
  const message = 'This server does not host this topic-partition.'
  const unknown = apiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message)
  const topics = request.topics.map(({ topicName, partitions }) => ({
    topicName,
    partitions: partitions.map(({ partitionIndex }): DescribedPartition => {
      return isValid ? logState(quorum, observers, now) : { partitionIndex, ...unknown, ...OFFSETS_UNKNOWN }
    }),
  }))
  const nodes = quorum.voters.voters.map(({ voterId, endpoints }) => ({ nodeId: voterId, listeners: endpoints }))
  const response = { errorCode: ErrorCode.NONE, errorMessage: '', topics, nodes: isValid ? nodes : [] }
  return { records: [], response }
}

function logState(quorum: ControllerState['quorum'], observers: Observers, now: number): DescribedPartition {
  const { nodeId, leaderEpoch, highWatermark, logEndOffset } = quorum
  // The other voters fetch the log from the controller as brokers do.
  const fetchers = observers.describe(now)
  const isVoter = (id: number) => id !== nodeId && quorum.voters.voters.some(({ voterId }) => voterId === id)
  return {
    partitionIndex: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: '',
    leaderId: nodeId,
    leaderEpoch,
    highWatermark: BigInt(highWatermark),
    currentVoters: quorum.voters.voters.map(({ voterId, voterDirectoryId }) => {
      const leads = voterId === nodeId
      const fetcher = fetchers.find(({ replicaId }) => replicaId === voterId)
      if (fetcher !== undefined && !leads) return fetcher
      const heard = leads ? BigInt(now) : -1n
      return {
        replicaId: voterId,
        replicaDirectoryId: voterDirectoryId,
        logEndOffset: leads ? BigInt(logEndOffset) : -1n,
        lastFetchTimestamp: heard,
        lastCaughtUpTimestamp: heard,
      }
    }),
    observers: fetchers.filter(({ replicaId }) => !isVoter(replicaId)),
  }
}

function refused<Response extends ApiError>(error: ApiError): Decision<Response & { readonly throttleTimeMs: number }> {
  return { records: [], response: { throttleTimeMs: 0, ...error } as Response & { readonly throttleTimeMs: number } }
}

function clusterError(own: string, given: string | null): ApiError | null {
  if (given === null || given === own) return null
  return apiError(ErrorCode.INCONSISTENT_CLUSTER_ID, `The given id "${given}" doesn't match the cluster id "${own}"`)
}

const keyOf = (id: number, directoryId: string): string => `ReplicaKey(id=${id}, directoryId=${directoryId})`

function voterKeys({ quorum }: ControllerState): string {
  return `[${quorum.voters.voters.map((one) => keyOf(one.voterId, one.voterDirectoryId)).join(', ')}]`
}

/** The voters of a static quorum can be changed only in the properties. */
function staticError({ quorum }: ControllerState, change: string): ApiError | null {
  if (quorum.isExternal && quorum.voters.voters.length === 1) {
    return apiError(ErrorCode.UNSUPPORTED_VERSION, 'The metadata is kept in etcd: change its members with etcdctl')
  }
  const { kraftVersion } = quorum.voters
  if (kraftVersion > 0) return null
  const message = `Cluster doesn't support ${change} voter because the kraft.version feature is ${kraftVersion}`
  return apiError(ErrorCode.UNSUPPORTED_VERSION, message)
}

/** A new voter would have to catch up as a replica of the log, which this quorum does not support. */
export function addRaftVoter(
  state: ControllerState,
  request: RequestOf<'AddRaftVoter'>,
): Decision<ResponseInputOf<'AddRaftVoter'>> {
  const { voterId, voterDirectoryId, listeners } = request
  const { voters } = state.quorum.voters
  const invalid = (message: string) => refused(apiError(ErrorCode.INVALID_REQUEST, `Add voter request ${message}`))
  const error = clusterError(state.clusterId, request.clusterId)
  if (error !== null) return refused(error)
  if (voterId < 0 || voterDirectoryId === ZERO_UUID) return invalid("didn't include a valid voter")
  const listener = voters[0]?.endpoints[0]?.name ?? ''
  if (!listeners.some(({ name }) => name === listener)) {
    const given = listeners.map(({ name, host, port }) => `${name}://${host}:${port}`).join(', ')
    return invalid(`didn't include the endpoint (${given}) for the default listener ListenerName(${listener})`)
  }
  const unable = staticError(state, 'adding')
  if (unable !== null) return refused(unable)
  if (voters.some((one) => one.voterId === voterId)) {
    const message = `The voter id for ${keyOf(voterId, voterDirectoryId)} is already part of the set of voters`
    return refused(apiError(ErrorCode.DUPLICATE_VOTER, `${message} ${voterKeys(state)}.`))
  }
  const message = `New voter ${keyOf(voterId, voterDirectoryId)} is not ready: it has not caught up with the leader.`
  return refused(apiError(ErrorCode.REQUEST_TIMED_OUT, message))
}

export function removeRaftVoter(
  state: ControllerState,
  request: RequestOf<'RemoveRaftVoter'>,
): Decision<ResponseInputOf<'RemoveRaftVoter'>> {
  const { voterId, voterDirectoryId } = request
  const error = clusterError(state.clusterId, request.clusterId)
  if (error !== null) return refused(error)
  if (voterId < 0 || voterDirectoryId === ZERO_UUID) {
    return refused(apiError(ErrorCode.INVALID_REQUEST, "Remove voter request didn't include a valid voter"))
  }
  const unable = staticError(state, 'removing')
  if (unable !== null) return refused(unable)
  const message = `Cannot remove voter ${keyOf(voterId, voterDirectoryId)} from the set of voters ${voterKeys(state)}`
  return refused(apiError(ErrorCode.VOTER_NOT_FOUND, message))
}

export function unregisterController(
  { image, quorum }: ControllerState,
  { controllerId }: RequestOf<'UnregisterController'>,
): Decision<ResponseInputOf<'UnregisterController'>> {
  if (controllerId === quorum.nodeId) {
    return refused(apiError(ErrorCode.INVALID_REQUEST, 'Controller cannot unregister itself while it is active.'))
  }
  if (!image.keyedRecords.has(controllerKey(controllerId))) {
    const message = `Controller ID ${controllerId} is not currently registered.`
    return refused(apiError(ErrorCode.CONTROLLER_ID_NOT_REGISTERED, message))
  }
  const record = recordMaker(image)('UnregisterControllerRecord', { controllerId })
  return { records: [record], response: { throttleTimeMs: 0, ...NO_ERROR } }
}
