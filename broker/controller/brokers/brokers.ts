// Broker registration, heartbeats and fencing. Source: ClusterControlManager, BrokerHeartbeatManager,
// ReplicationControlManager.
//
//   (none) ── register ──▶ fenced ── heartbeat that has replayed the registration ──▶ unfenced
//                            ▲                                                          │
//                            └──── silence for the session timeout, wantFence, ◀────────┘
//                                  refused connection, controlled shutdown, new incarnation

import { apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isKafkaInternalTopic } from '../../../protocol/internal-topics.ts'
import { reportedBits, reportedLostPeers } from '../../metadata/broker-health.ts'
import { awaitsUpgrade, hasBucket, isMilena, isTooOld, OLDEST_PEER, predates } from '../../metadata/features.ts'
import type { BrokerImage, EndPoint, MetadataImage, PartitionImage, TopicImage } from '../../metadata/image.ts'
import { mirrorLinks } from '../../metadata/mirrored-topics.ts'
import { type PartitionRef, partitionsLedBy, partitionsWhere } from '../../metadata/partition-search.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isReplacedMachine } from '../../metadata/replaced-machines.ts'
import { firstTieredTopic } from '../../metadata/unsupported-features.ts'
import {
  type ControllerState,
  canLead,
  type Decision,
  directoryOf,
  isActive,
  isInOnlineDirectory,
  NO_ERROR,
  recordMaker,
  URGENT_HAND_OVER_LIMIT_MS,
} from '../decision.ts'
import { changePartition, type Loss, NO_LEADER, nextState, recordsFor } from '../partitions/partition-change.ts'
import { annotateFormerDirectories, annotateRival } from './former-directories.ts'
import { recordFaults } from './unhealthy-brokers.ts'

/** Values of a BrokerRegistrationChangeRecord. */
const YES = 1
const NO = -1

type Registered = Decision<ResponseInputOf<'BrokerRegistration'>>

export function registerBroker(state: ControllerState, request: RequestOf<'BrokerRegistration'>): Registered {
  const { image } = state
  const { brokerId, incarnationId } = request
  const refuse = (errorCode: ErrorCode): Registered => ({
    records: [],
    response: { throttleTimeMs: 0, errorCode, brokerEpoch: -1n },
  })
  if (request.clusterId !== state.clusterId) return refuse(ErrorCode.INCONSISTENT_CLUSTER_ID)
  if (isTooOld(request)) {
    state.host.logger.warn(`a broker is refused: it runs a release before ${OLDEST_PEER}; upgrade it`, { brokerId })
    return refuse(ErrorCode.UNSUPPORTED_VERSION)
  }
  // Once no broker holds the new features back, the others may have data that release 0.8 would misread.
  if (predates(request, 'upgradedDirectories') && !awaitsUpgrade(image.brokers, 'upgradedDirectories')) {
    state.host.logger.warn(`a broker is refused: the cluster has left release ${OLDEST_PEER}; upgrade it`, { brokerId })
    return refuse(ErrorCode.UNSUPPORTED_VERSION)
  }
  const existing = image.brokers.get(brokerId)
  if (existing !== undefined && existing.incarnationId !== incarnationId) {
    if (isReplacedMachine(image, request)) return refuse(ErrorCode.DUPLICATE_BROKER_REGISTRATION)
    // If two processes have one id, the registered one stays.
    if (
      state.sessions.isLive(brokerId, existing.epoch) &&
      !existing.inControlledShutdown &&
      !isRestart(existing, request)
    ) {
      return { ...refuse(ErrorCode.DUPLICATE_BROKER_REGISTRATION), records: annotateRival(state, request) }
    }
  }
  if (!supportsFeatures(image, request)) return refuse(ErrorCode.UNSUPPORTED_VERSION)
  if (request.logDirs.length === 0 || new Set(request.logDirs).size !== request.logDirs.length) {
    return refuse(ErrorCode.INVALID_REGISTRATION)
  }
  const amended = existing?.incarnationId === incarnationId
  // The registration comes last: a broker that has replayed it holds no role of its previous incarnation.
  const changes = amended
    ? []
    : [...annotateFormerDirectories(state, request), ...endIncarnation(state, existing, request)]
  const brokerEpoch = amended ? existing.epoch : BigInt(state.nextOffset + changes.length)
  const record = recordMaker(image)('RegisterBrokerRecord', {
    brokerId,
    incarnationId,
    brokerEpoch,
    endPoints: [...request.listeners].sort((left, right) => (left.name < right.name ? -1 : 1)),
    features: request.features,
    rack: request.rack,
    fenced: amended ? existing.fenced : true,
    logDirs: [...request.logDirs].sort(),
  })
  const response = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, brokerEpoch }
  return { records: [...changes, record], response, divisible: true, handOverLimitMs: 0 }
}

/** Two running processes cannot share both the lock of a log directory and a port, so the registered one has ended. */
function isRestart(existing: BrokerImage, { logDirs, listeners }: RequestOf<'BrokerRegistration'>): boolean {
  const isTaken = ({ host, port }: EndPoint) => listeners.some((one) => one.host === host && one.port === port)
  return existing.logDirs.some((directory) => logDirs.includes(directory)) && existing.endPoints.some(isTaken)
}

/** The previous process of a broker leaves leadership and the ISR, and the ELR too unless it stopped cleanly. */
function endIncarnation(
  state: ControllerState,
  previous: BrokerImage | undefined,
  { brokerId, previousBrokerEpoch, logDirs }: RequestOf<'BrokerRegistration'>,
): MetadataRecord[] {
  if (previous === undefined) return []
  const lacksDirectory = previous.logDirs.some((directory) => !logDirs.includes(directory))
  return leavePartitions(state, { ...previous, fenced: true }, (partition) => {
    if (staysWithSingleNode(state.image, partition)) return null
    // A recorded directory that is missing may come back. Until then it keeps its replica from being elected.
    const mayBeEmpty = lacksDirectory && directoryOf(partition, brokerId) === null
    if (mayBeEmpty && partition.replicas.length > 1) return 'everything'
    return previousBrokerEpoch === previous.epoch ? 'nothing' : 'unsynced'
  })
}

/** A single node stays the leader across a restart, which then costs one leader epoch and no other record. */
function staysWithSingleNode(image: MetadataImage, partition: PartitionImage): boolean {
  return image.brokers.size === 1 && partition.replicas.length === 1
}

function supportsFeatures(image: MetadataImage, request: RequestOf<'BrokerRegistration'>): boolean {
  // Such a broker would lead a tiered partition without the records in the bucket. It may have checked that itself
  // before the topic was tiered.
  if (!hasBucket(request) && firstTieredTopic(image.configs) !== null) return false
  // Kafka would let producers write to a mirrored topic.
  const links = isMilena(request) ? [] : [...mirrorLinks(image.configs).values()]
  if (links.some(({ state }) => state !== 'promoted')) return false
  const ranges = new Map(request.features.map((feature) => [feature.name, feature]))
  for (const [name, level] of image.features) {
    const range = ranges.get(name)
    if (level < (range?.minSupportedVersion ?? 0) || level > (range?.maxSupportedVersion ?? 0)) return false
  }
  return true
}

type Beat = Decision<ResponseInputOf<'BrokerHeartbeat'>>

export function brokerHeartbeat(state: ControllerState, request: RequestOf<'BrokerHeartbeat'>): Beat {
  const { image, sessions } = state
  const broker = image.brokers.get(request.brokerId)
  if (broker === undefined) return beat([], { errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED })
  if (broker.epoch !== request.brokerEpoch) return beat([], { errorCode: ErrorCode.STALE_BROKER_EPOCH })
  sessions.touch(broker.id, broker.epoch)
  // A heartbeat from before a change of cordoned.log.dirs can arrive after the one that reports it.
  const isOvertaken = request.currentMetadataOffset < sessions.metadataOffset(broker.id)
  sessions.sawMetadata(broker.id, Number(request.currentMetadataOffset))
  sessions.noteLostPeers(broker.id, reportedLostPeers(request))
  const isCaughtUp = request.currentMetadataOffset >= broker.epoch
  if (request.wantShutDown) {
    // The broker has already waited for its followers, except where it has been elected since.
    return { ...shutDown(state, broker, isCaughtUp), handOverLimitMs: URGENT_HAND_OVER_LIMIT_MS }
  }
  if (request.wantFence) {
    return beat(broker.fenced ? [] : fence(state, broker), { isCaughtUp, isFenced: true })
  }
  // The faults are recorded before the broker is unfenced, when it could be elected.
  const faults = recordFaults(image, broker, reportedBits(request))
  if (faults.length > 0) return beat(faults, { isCaughtUp, isFenced: broker.fenced })
  const lost = loseDirectories(state, broker, request.offlineLogDirs)
  if (lost.length > 0) return beat(lost, { isCaughtUp, isFenced: broker.fenced })
  const cordoned = isOvertaken ? [] : cordonDirectories(image, broker, request.cordonedLogDirs)
  // A heartbeat that arrives after the shutdown must not unfence the broker. Nor may one of an old release.
  if (broker.fenced && isCaughtUp && !broker.inControlledShutdown && !isTooOld(broker)) {
    return beat([...cordoned, ...unfence(state, broker)], { isCaughtUp, isFenced: false })
  }
  const response = beat(cordoned, { isCaughtUp, isFenced: broker.fenced })
  // A heartbeat that waited for a slow fsync of other records would delay the next one, and get the broker fenced.
  return { ...response, isRoutine: cordoned.length === 0 && !broker.fenced }
}

/** Records the directories that take no new replicas, if they have changed. null: the broker does not report them. */
function cordonDirectories(
  image: MetadataImage,
  { id, epoch, cordonedLogDirs }: BrokerImage,
  now: readonly string[] | null,
): MetadataRecord[] {
  const before = cordonedLogDirs ?? []
  if (now === null || (now.length === before.length && now.every((directory) => before.includes(directory)))) return []
  const change = { brokerId: id, brokerEpoch: epoch, cordonedLogDirs: [...now].sort() }
  return [recordMaker(image)('BrokerRegistrationChangeRecord', change)]
}

/** Replicas in directories that have failed since the last heartbeat leave leadership and the ISR. */
function loseDirectories(state: ControllerState, broker: BrokerImage, offline: readonly string[]): MetadataRecord[] {
  const { id, epoch, logDirs } = broker
  const left = logDirs.filter((directory) => !offline.includes(directory))
  // The record cannot express an empty list: it means that the directories are unchanged.
  if (left.length === logDirs.length || left.length === 0) return []
  const change = recordMaker(state.image)('BrokerRegistrationChangeRecord', {
    brokerId: id,
    brokerEpoch: epoch,
    logDirs: left,
  })
  const next = { ...broker, logDirs: left }
  return [
    ...leavePartitions(state, next, (partition) => (isInOnlineDirectory(next, partition) ? null : 'nothing')),
    change,
  ]
}

function beat(records: readonly MetadataRecord[], fields: Partial<ResponseInputOf<'BrokerHeartbeat'>>): Beat {
  const response = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, isCaughtUp: false, shouldShutDown: false, ...fields }
  return { records, response, divisible: true, handOverLimitMs: 0 }
}

/**
 * The broker first hands over the partitions that another replica can lead, and leaves all other ISRs. It is fenced,
 * and may stop, once the other brokers know the new leaders: until then they would send clients to a closed port.
 */
function shutDown(state: ControllerState, broker: BrokerImage, isCaughtUp: boolean): Beat {
  if (broker.fenced) return beat([], { isCaughtUp, isFenced: true, shouldShutDown: true })
  const { image } = state
  const { id, epoch, inControlledShutdown } = broker
  const change = (fenced: number) =>
    recordMaker(image)('BrokerRegistrationChangeRecord', {
      brokerId: id,
      brokerEpoch: epoch,
      inControlledShutdown: inControlledShutdown ? 0 : YES,
      fenced,
    })
  const hasSuccessor = (partition: PartitionImage) =>
    partition.isr.some((other) => other !== id && canLead(image.brokers.get(other), partition))
  const stopsController = !state.quorum.isExternal && nodeOf(id) === state.quorum.nodeId
  if (partitionsLedBy(image, broker).some(({ partition }) => hasSuccessor(partition))) {
    const stopping = { ...broker, inControlledShutdown: true }
    const lossOf = (partition: PartitionImage) => (hasSuccessor(partition) ? 'nothing' : null)
    const moves = leavePartitions(state, stopping, lossOf, stopsController)
    const records = inControlledShutdown ? moves : [change(0), ...moves]
    state.sessions.beginHandOver(id, state.nextOffset + records.length - 1)
    return beat(records, { isCaughtUp, isFenced: false })
  }
  if (isHandOverPending(state, id)) return beat([], { isCaughtUp, isFenced: false })
  // Kafka 4.4 may open this directory next. It would load a coordinator that still has a leader twice, and can take the
  // end of the first load for that of the second. It then serves and stores a part of the state.
  const lossOf = (partition: PartitionImage, topic: string) =>
    staysWithSingleNode(image, partition) && !isKafkaInternalTopic(topic) ? null : 'nothing'
  const rest = leavePartitions(state, { ...broker, fenced: true }, lossOf, stopsController)
  return beat([...rest, change(YES)], { isCaughtUp, isFenced: true, shouldShutDown: true })
}

function isHandOverPending({ image, sessions }: ControllerState, brokerId: number): boolean {
  const offset = sessions.handOverOffset(brokerId)
  if (offset === null) return false
  return [...image.brokers.values()].some((other) => isActive(other) && sessions.metadataOffset(other.id) < offset)
}

/** Fences a broker whose session has ended, unless it has registered again since. */
export function fenceStale(state: ControllerState, brokerId: number, epoch: bigint): Decision<null> {
  const broker = state.image.brokers.get(brokerId)
  if (broker === undefined || broker.epoch !== epoch || broker.fenced) return { records: [], response: null }
  return { records: fence(state, broker), response: null, divisible: true, handOverLimitMs: 0 }
}

/** The broker's record comes last, so that an append that fails halfway leaves a broker that is fenced again. */
function fence(state: ControllerState, broker: BrokerImage): MetadataRecord[] {
  const change = { brokerId: broker.id, brokerEpoch: broker.epoch, fenced: YES }
  return [
    ...leavePartitions(state, { ...broker, fenced: true }, () => 'nothing'),
    recordMaker(state.image)('BrokerRegistrationChangeRecord', change),
  ]
}

/**
 * Partitions without a leader get an election. Those that a single node has kept across its restart get a new leader
 * epoch: records that were not fsynced may be gone, and a consumer that has read them must detect the truncation.
 */
function unfence(state: ControllerState, broker: BrokerImage): MetadataRecord[] {
  const { image } = state
  const { id, epoch } = broker
  const change = { broker: { ...broker, fenced: false } }
  const elections = changeReplicasOf(state, change.broker, (ref) => {
    const { leader, leaderEpoch } = ref.partition
    if (leader === id) return recordsFor(image, ref, { ...nextState(state, ref, change), leaderEpoch: leaderEpoch + 1 })
    return leader === NO_LEADER ? changePartition(state, ref, change) : []
  })
  return [
    recordMaker(image)('BrokerRegistrationChangeRecord', { brokerId: id, brokerEpoch: epoch, fenced: NO }),
    ...elections,
  ]
}

/** Removes a broker for good. One that is still running registers again, with a new epoch. */
export function unregisterBroker(
  state: ControllerState,
  { brokerId }: RequestOf<'UnregisterBroker'>,
): Decision<ResponseInputOf<'UnregisterBroker'>> {
  const { image, sessions } = state
  const broker = image.brokers.get(brokerId)
  if (broker === undefined) {
    const unknown = apiError(ErrorCode.BROKER_ID_NOT_REGISTERED, `Broker ID ${brokerId} is not currently registered`)
    return { records: [], response: { throttleTimeMs: 0, ...unknown } }
  }
  sessions.end(brokerId)
  const gone = recordMaker(image)('UnregisterBrokerRecord', { brokerId, brokerEpoch: broker.epoch })
  // Without the registration, only a recorded directory can show that a returning replica still has its log.
  const changes = leavePartitions(state, { ...broker, fenced: true }, (partition) =>
    directoryOf(partition, brokerId) === null && partition.replicas.length > 1 ? 'everything' : 'unsynced',
  )
  return { records: [...changes, gone], response: { throttleTimeMs: 0, ...NO_ERROR }, divisible: true }
}

/** Takes a broker, given in its new state, out of leadership and the ISR. `lossOf` returns null to skip a partition. */
function leavePartitions(
  state: ControllerState,
  broker: BrokerImage,
  lossOf: (partition: PartitionImage, topic: string) => Loss | null,
  stopsController = false,
): MetadataRecord[] {
  return changeReplicasOf(state, broker, (ref) => {
    const lost = lossOf(ref.partition, ref.topic.name)
    if (lost === null) return []
    return changePartition(state, ref, { broker, leaving: { brokerId: broker.id, lost }, stopsController })
  })
}

/** The broker is given in its new state, which tells the decisions on one request apart. @throws {Interrupted} */
function changeReplicasOf(
  { image, draft }: ControllerState,
  { id, fenced, inControlledShutdown, logDirs }: BrokerImage,
  change: (ref: PartitionRef) => MetadataRecord[],
): MetadataRecord[] {
  const inTopic = (topic: TopicImage) =>
    partitionsWhere([topic], ({ replicas }) => replicas.includes(id)).flatMap(change)
  const purpose = [id, fenced, inControlledShutdown, logDirs].join()
  return draft?.forTopics(image, purpose, inTopic) ?? [...image.topics.values()].flatMap(inTopic)
}
