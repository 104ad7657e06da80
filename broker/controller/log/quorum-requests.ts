// Admin requests about the quorum: it is described, and its voters change if it is dynamic. The error messages are
// Kafka's, because kafka-metadata-quorum prints them. Source: KafkaRaftClient, AddVoterHandler, RemoveVoterHandler,
// ClusterControlManager.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { METADATA_TOPIC } from '../../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { controllerKey } from '../../metadata/keyed-records.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from '../decision.ts'
import type { Observers } from './observers.ts'
import { duplicateVoter, type ReplicaKey, voterNotFound, voterNotReady } from './voter-errors.ts'

type Described = ResponseInputOf<'DescribeQuorum'>
type DescribedPartition = Described['topics'][number]['partitions'][number]
type Replica = DescribedPartition['observers'][number]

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
      if (fetcher !== undefined && !leads) return { ...fetcher, replicaDirectoryId: voterDirectoryId }
      const heard = leads ? BigInt(now) : -1n
      return {
        replicaId: voterId,
        replicaDirectoryId: voterDirectoryId,
        logEndOffset: leads ? BigInt(logEndOffset) : -1n,
        lastFetchTimestamp: heard,
        lastCaughtUpTimestamp: heard,
      }
    }),
    observers: withControllers(fetchers, quorum.voterChanges?.observers() ?? []).filter(
      ({ replicaId }) => !isVoter(replicaId),
    ),
  }
}

/** A controller is added and removed by its directory id, also one that has not fetched the log. */
function withControllers(fetchers: readonly Replica[], controllers: readonly ReplicaKey[]): Replica[] {
  const byId = new Map(fetchers.map((fetcher) => [fetcher.replicaId, fetcher]))
  for (const { nodeId, directoryId } of controllers) {
    byId.set(nodeId, { replicaId: nodeId, logEndOffset: -1n, ...byId.get(nodeId), replicaDirectoryId: directoryId })
  }
  return [...byId.values()].sort((left, right) => left.replicaId - right.replicaId)
}

function refused<Response extends ApiError>(error: ApiError): Decision<Response & { readonly throttleTimeMs: number }> {
  return { records: [], response: { throttleTimeMs: 0, ...error } as Response & { readonly throttleTimeMs: number } }
}

function clusterError(own: string, given: string | null): ApiError | null {
  if (given === null || given === own) return null
  return apiError(ErrorCode.INCONSISTENT_CLUSTER_ID, `The given id "${given}" doesn't match the cluster id "${own}"`)
}

function keysOf({ quorum }: ControllerState): ReplicaKey[] {
  return quorum.voters.voters.map(({ voterId, voterDirectoryId }) => ({
    nodeId: voterId,
    directoryId: voterDirectoryId,
  }))
}

function changing(change: () => Promise<ApiError>): Decision<ApiError & { readonly throttleTimeMs: number }> {
  const response = { throttleTimeMs: 0, ...NO_ERROR }
  return { records: [], response, finish: async () => ({ ...response, ...(await change()) }) }
}

function staticError({ quorum }: ControllerState, change: string): ApiError | null {
  if (quorum.isExternal && quorum.voterChanges === undefined) {
    return apiError(ErrorCode.UNSUPPORTED_VERSION, 'The metadata is kept in etcd: change its members with etcdctl')
  }
  const { kraftVersion } = quorum.voters
  if (kraftVersion > 0) return null
  const message = `Cluster doesn't support ${change} voter because the kraft.version feature is ${kraftVersion}`
  return apiError(ErrorCode.UNSUPPORTED_VERSION, message)
}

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
  const key = { nodeId: voterId, directoryId: voterDirectoryId }
  const { voterChanges } = state.quorum
  if (voterChanges !== undefined)
    return changing(() => voterChanges.add(key, request.timeoutMs, request.ackWhenCommitted))
  if (voters.some((one) => one.voterId === voterId)) return refused(duplicateVoter(key, keysOf(state)))
  // A log on one node's disk has no replicas.
  const advice = 'restart it with the addresses of all in controller.quorum.bootstrap.servers'
  return refused(voterNotReady(key, `node ${state.quorum.nodeId} runs as a single controller; ${advice}`))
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
  const key = { nodeId: voterId, directoryId: voterDirectoryId }
  const { voterChanges } = state.quorum
  return voterChanges === undefined
    ? refused(voterNotFound(key, keysOf(state)))
    : changing(() => voterChanges.remove(key))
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
