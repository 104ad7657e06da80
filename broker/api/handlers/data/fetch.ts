// Fetch (1), v0–18. KIP-74 (size limits), KIP-98 (read committed), KIP-227 (sessions), KIP-320 (leader epochs), KIP-392
// (nearest replica, v11), KIP-516 (topic ids, v13), KIP-951 (current leader, v16).
//
// This handler resolves the request's session; fetch/fetch-service.ts reads and waits. The targets that it fills are
// the partitions of the response, and carry the log's own slices. Records are never null, which librdkafka cannot
// parse, and batches are always whole. Consumers get older message formats before v4 (old-clients.ts).

import { BROKER_PRINCIPAL } from '../../../../protocol/acl.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { FetchRequest } from '../../../../protocol/messages/data/fetch.ts'
import { RACK_AWARE_SELECTOR } from '../../../config/tables/replication.ts'
import type { DelayedFetch } from '../../../data/fetch/delayed-fetch.ts'
import type { FetchLimits, FetchReader } from '../../../data/fetch/fetch-limits.ts'
import type { FetchContext } from '../../../data/fetch/fetch-sessions.ts'
import { dropRecords, type FetchTarget } from '../../../data/fetch/fetch-target.ts'
import { chooseNearestReplicas } from '../../../data/fetch/nearest-replica.ts'
import type { FollowerIdentity } from '../../../data/fetch/session-reader.ts'
import type { SessionTargets } from '../../../data/fetch/session-targets.ts'
import { REPAIRING_REPLICA } from '../../../replication/repair/read-replica.ts'
import type { Services } from '../../services.ts'
import { type Call, deferredHandler, NOT_THROTTLED } from '../handler.ts'
import { currentLeader, leaderEndpoints } from './current-leader.ts'
import { dropRevoked, fetchAccess, NOTHING_READABLE } from './fetch-access.ts'
import { fetchOldFormat } from './old-clients.ts'
import { USUAL_FETCH_ERRORS } from './usual-errors.ts'

const BATCHES_SINCE = 4
const TOPIC_IDS_SINCE = 13
const STORAGE_ERROR_SINCE = 6
const LEADERS_SINCE = 16
const READ_COMMITTED = 1
/** The replica id of kafka-replica-verification, which reads from every replica. */
const DEBUGGING_CONSUMER = -2
const NOTHING: readonly never[] = []

export const fetch = deferredHandler('Fetch', (services, request, call) => {
  const follower = followerOf(request)
  if (follower !== null && isOfOtherHistory(services, follower)) {
    call.respond({
      throttleTimeMs: NOT_THROTTLED,
      errorCode: ErrorCode.STALE_BROKER_EPOCH,
      sessionId: 0,
      responses: [],
    })
    return
  }
  const isRepair = hasReplicaId(request, REPAIRING_REPLICA)
  const isBroker = follower !== null || isRepair
  const claim = isBroker ? { replicaId: follower?.replicaId ?? REPAIRING_REPLICA, proof: request.brokerProof } : null
  const mayRead = fetchAccess(services, call, claim)
  const isFollower = follower !== null && mayRead !== NOTHING_READABLE
  const context = services.fetchSessions.resolve(request, call.apiVersion >= TOPIC_IDS_SINCE, isFollower)
  if (context.errorCode !== ErrorCode.NONE) {
    call.respond({ throttleTimeMs: NOT_THROTTLED, errorCode: context.errorCode, sessionId: 0, responses: [] })
    return
  }
  const { targets, session } = context
  const { quotas } = services
  const { changeCount } = services.authorizer
  if (isFollower) call.exemptFromQuotas()
  const quota = follower === null ? quotas.fetch : null
  const quotaSize = quota === null ? Number.POSITIVE_INFINITY : quota.maxAtOnce(call.quotaClient)
  const maxSize = Math.min(Math.max(0, request.maxBytes), services.config.get('fetch.max.bytes'), quotaSize)
  const selectsByRack = services.config.get('replica.selector.class') === RACK_AWARE_SELECTOR
  const limits: FetchLimits = {
    reader: follower === null ? consumerKind(request) : 'follower',
    minSize: Math.min(request.minBytes, follower === null ? maxSize : 1),
    maxSize,
    maxWaitMs: call.withinSession(request.maxWaitMs),
    readCommitted: follower === null && request.isolationLevel === READ_COMMITTED,
    awaitsHighWatermark: follower !== null && selectsByRack,
    readsStored: isRepair,
    remoteWaitMs: services.config.get('remote.fetch.max.wait.ms'),
  }
  let checkedCount = targets.length
  let delayed: DelayedFetch | undefined
  const respond = (): void => {
    call.diskMs = delayed?.diskMs ?? 0
    if (services.authorizer.changeCount !== changeCount) {
      const mayStillRead = fetchAccess(services, call, claim)
      if (mayStillRead !== null) session?.wakeAll()
      dropRevoked(targets, mayStillRead)
    } else if (mayRead !== null && targets.length > checkedCount) dropRevoked(targets.slice(checkedCount), mayRead)
    if (quotas.isActive && follower === null && respondIfThrottled(services, context, call)) return
    const included = context.responseTargets()
    const isClient = !isBroker && !isOwnRead(call)
    let hasFailed = false
    for (let index = 0; index < included.length; index++) {
      const target = included[index]!
      setAbortedTransactions(target, limits.readCommitted)
      if (target.partition !== null && isClient) target.partition.bytesOut += target.recordsSize
      if (target.errorCode !== ErrorCode.NONE && !USUAL_FETCH_ERRORS.has(target.errorCode)) hasFailed = true
      // Clients this old would treat KAFKA_STORAGE_ERROR as fatal.
      if (target.errorCode === ErrorCode.KAFKA_STORAGE_ERROR && call.apiVersion < STORAGE_ERROR_SINCE) {
        target.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
      }
    }
    if (hasFailed) services.requestMetrics.failedFetches++
    call.respond({
      throttleTimeMs: NOT_THROTTLED,
      errorCode: ErrorCode.NONE,
      sessionId: context.sessionId,
      responses: byTopic(included),
      nodeEndpoints: call.apiVersion >= LEADERS_SINCE ? nameLeaders(included, services, call) : NOTHING,
    })
    context.end()
  }
  if (call.apiVersion < BATCHES_SINCE && !isBroker) {
    void fetchOldFormat(services, call, { apiVersion: call.apiVersion, targets, limits, mayRead }, respond)
    return
  }
  const rack = request.rackId
  const aclChangeCount = mayRead === null ? null : changeCount
  const { principal, groups, clientHost } = call
  session?.setReader({ limits, follower, rack, principal, groups, clientHost, aclChangeCount })
  delayed = services.fetches.prepare(targets, limits, follower, respond, mayRead)
  if (selectsByRack && follower === null && rack !== '' && rack !== services.config.get('broker.rack')) {
    chooseNearestReplicas(targets, { rack, listener: call.listener }, services.metadata.image.brokers)
  }
  if (session !== null) leaveOutIdle(services, session, delayed, isFollower)
  checkedCount = targets.length
  const cancel = (): void => {
    delayed.cancel()
    context.end()
  }
  // A follower never half-closes, so it has left.
  call.onDisconnect(cancel, isFollower ? undefined : delayed)
  delayed.start()
})

/**
 * A broker also reads as a consumer does, as when it looks for a group's next record. Its local client has negative
 * connection ids. Over a real connection, the same principal reads an instance's messages for a user.
 */
const isOwnRead = (call: Call<'Fetch'>): boolean => call.connectionId < 0 && call.principal === BROKER_PRINCIPAL

function leaveOutIdle({ host, replicas }: Services, session: SessionTargets, fetch: DelayedFetch, isFollower: boolean) {
  session.leaveOutIdle(fetch)
  host.verify?.(() => session.verify())
  if (!isFollower || !session.hasIdle) return
  session.lastFetchMs = host.clock.monotonic()
  replicas.active.watchSession(session)
}

/**
 * Above its quota a client gets no records and is not charged; it fetches again after the throttle time. A new session
 * is not reported, because the client has not received its initial state.
 */
function respondIfThrottled(services: Services, context: FetchContext, call: Call<'Fetch'>): boolean {
  const quota = services.quotas.fetch
  let size = 0
  for (const { recordsSize } of context.targets) size += recordsSize
  const throttleTimeMs = Math.max(quota?.record(call.quotaClient, size) ?? 0, call.requestThrottleMs())
  if (throttleTimeMs === NOT_THROTTLED) return false
  quota?.takeBack(call.quotaClient, size)
  for (const target of context.targets) dropRecords(target)
  const sessionId = context.isFull ? 0 : context.sessionId
  if (context.isFull) services.fetchSessions.close(context)
  call.respond({ throttleTimeMs, errorCode: ErrorCode.NONE, sessionId, responses: [] })
  context.end()
  return true
}

/** The replica id is a field of its own before v15, and part of `replicaState` from then on. */
function followerOf({ replicaId, replicaState }: FetchRequest): FollowerIdentity | null {
  if (replicaState.replicaId >= 0) return replicaState
  return replicaId >= 0 ? { replicaId, replicaEpoch: -1n } : null
}

/**
 * A broker that has registered since the metadata was lost runs on other metadata. It would apply old settings to the
 * records that it copies, so it must neither get nor acknowledge any.
 */
function isOfOtherHistory({ metadata }: Services, { replicaId, replicaEpoch }: FollowerIdentity): boolean {
  return metadata.isLogLost && replicaEpoch >= 0n && metadata.image.brokers.get(replicaId)?.epoch !== replicaEpoch
}

/** A consumer without a rack is never sent to a follower, so one that asks there has stale metadata. */
function consumerKind(request: FetchRequest): FetchReader {
  const isTool = hasReplicaId(request, DEBUGGING_CONSUMER) || hasReplicaId(request, REPAIRING_REPLICA)
  return isTool || request.rackId !== '' ? 'any-replica' : 'consumer'
}

function hasReplicaId({ replicaId, replicaState }: FetchRequest, id: number): boolean {
  return replicaId === id || replicaState.replicaId === id
}

/** Consecutive partitions of one topic share a topic entry. */
function byTopic(targets: readonly FetchTarget[]): readonly ResponseTopic[] {
  if (targets.length === 0) return NOTHING
  let last = responseTopic(targets[0]!)
  const responses = [last]
  for (let index = 1; index < targets.length; index++) {
    const target = targets[index]!
    if (last.topic === target.topic && last.topicId === target.topicId) {
      last.partitions.push(target)
    } else {
      last = responseTopic(target)
      responses.push(last)
    }
  }
  return responses
}

interface ResponseTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: FetchTarget[]
}

const responseTopic = (first: FetchTarget): ResponseTopic => ({
  topic: first.topic,
  topicId: first.topicId,
  partitions: [first],
})

/** Null if not requested or if a local partition has an error, but empty for an unknown partition. */
function setAbortedTransactions(target: FetchTarget, readCommitted: boolean): void {
  if (target.partition === null) target.abortedTransactions = []
  else if (!readCommitted || target.errorCode !== ErrorCode.NONE) target.abortedTransactions = null
  else target.abortedTransactions ??= []
}

/**
 * Adds leader hints to partitions that are not led here or were fetched with a stale epoch. Returns the leaders'
 * endpoints, which belong to the whole response.
 */
function nameLeaders(targets: readonly FetchTarget[], services: Services, { listener }: Call<'Fetch'>) {
  let leaderIds: Set<number> | undefined
  for (let index = 0; index < targets.length; index++) {
    const target = targets[index]!
    const { errorCode } = target
    if (errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER && errorCode !== ErrorCode.FENCED_LEADER_EPOCH) continue
    target.currentLeader = currentLeader(services, target.topic, target.topicId, target.partitionIndex)
    leaderIds ??= new Set()
    leaderIds.add(target.currentLeader.leaderId)
  }
  return leaderIds === undefined ? NOTHING : leaderEndpoints(services, listener, leaderIds)
}
