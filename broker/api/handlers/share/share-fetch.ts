// ShareFetch (78), v1–2. KIP-932; KIP-1206 (record limit, v2); KIP-1222 (renewal, v2).
//
// The request's acknowledgements are applied first, so the same request may fetch what they release. The response waits
// until they are durable and, at the end of a session, until the member's records are released. An acknowledged
// partition is in the response even if nothing was fetched from it.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { FINAL_EPOCH, INITIAL_EPOCH } from '../../../data/fetch/session-epochs.ts'
import { byPriority } from '../../../delivery/share/order/fetch-priorities.ts'
import { ShareFetch, ShareFetchTarget } from '../../../delivery/share/share-fetch.ts'
import type { ShareSession } from '../../../delivery/share/share-sessions.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import { checkTopic } from '../authorization/guard.ts'
import { type Call, deferredHandler, NOT_THROTTLED } from '../handler.ts'
import { type AcknowledgedPartition, acknowledgeAll, isMemberId, RENEWAL_SINCE } from './acknowledgements.ts'
import { hasShareGroups } from './enabled.ts'
import { byTopic, NO_LEADER, nameLeaders, refusal } from './response.ts'

type Request = Parameters<Parameters<typeof deferredHandler<'ShareFetch'>>[1]>[1]

/** 0: whole batches. */
const RECORD_LIMIT = 1
const TOPIC_DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED
const NO_TARGETS: readonly ShareFetchTarget[] = []

export const shareFetch = deferredHandler('ShareFetch', (services, request, call) => {
  const { groupId, memberId } = request
  const refuse = (errorCode: number) => call.respond(refusal(errorCode))
  if (!hasShareGroups(services)) return refuse(ErrorCode.UNSUPPORTED_VERSION)
  if (groupId === null) return refuse(ErrorCode.INVALID_REQUEST)
  const access = new Access(services, call, 'ShareFetch')
  if (!access.check('read', 'group', groupId)) return refuse(ErrorCode.GROUP_AUTHORIZATION_FAILED)
  if (!isMemberId(memberId)) return refuse(ErrorCode.INVALID_REQUEST)
  if (request.isRenewAck && fetchesToo(request)) return refuse(ErrorCode.INVALID_REQUEST)
  const session = resolve(
    services,
    request,
    services.shares.subscriptionOf(groupId, call.clientId),
    memberId,
    call.connectionId,
  )
  if (session === ErrorCode.SHARE_SESSION_LIMIT_REACHED) {
    // The error is delayed, because an immediate retry would fail too.
    const timer = services.host.timers.after(Math.max(0, request.maxWaitMs), () => refuse(session))
    call.onDisconnect(() => timer.cancel())
    return
  }
  if (typeof session === 'number') return refuse(session)
  if (request.shareAcquireMode < 0 || request.shareAcquireMode > RECORD_LIMIT)
    return refuse(ErrorCode.UNKNOWN_SERVER_ERROR)
  serve(services, request, call, session, access)
})

/** A renewal fetches nothing. */
function fetchesToo({ maxBytes, minBytes, maxRecords, maxWaitMs }: Request): boolean {
  return maxBytes !== 0 || minBytes !== 0 || maxRecords !== 0 || maxWaitMs !== 0
}

function resolve(
  { shares }: Services,
  { shareSessionEpoch: epoch, topics, forgottenTopicsData }: Request,
  groupId: string,
  memberId: string,
  connectionId: number,
): ShareSession | number {
  if (epoch === INITIAL_EPOCH && hasAcknowledgements(topics)) return ErrorCode.INVALID_REQUEST
  const session =
    epoch === INITIAL_EPOCH
      ? (shares.sessions.open(groupId, memberId, connectionId) ?? ErrorCode.SHARE_SESSION_LIMIT_REACHED)
      : shares.sessions.resolve(groupId, memberId, epoch)
  if (typeof session === 'number' || epoch === FINAL_EPOCH) return session
  const added = topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partitionIndex }) => ({ topicId, index: partitionIndex })),
  )
  // A new session has no partitions to remove.
  const forgotten = (epoch === INITIAL_EPOCH ? [] : forgottenTopicsData).flatMap(({ topicId, partitions }) =>
    partitions.map((index) => ({ topicId, index })),
  )
  if (shares.sessions.change(session, added, forgotten)) return session
  shares.sessions.close(session)
  return ErrorCode.SHARE_SESSION_LIMIT_REACHED
}

function hasAcknowledgements(topics: Request['topics']): boolean {
  return topics.some(({ partitions }) => partitions.some((one) => one.acknowledgementBatches.length > 0))
}

function serve(
  services: Services,
  request: Request,
  call: Call<'ShareFetch'>,
  session: ShareSession,
  access: Access,
): void {
  const { shares, replicas, host, authorizer } = services
  const { changeCount } = authorizer
  const isFinal = request.shareSessionEpoch === FINAL_EPOCH
  let acknowledged: readonly AcknowledgedPartition[] | null = null
  let fetched: readonly ShareFetchTarget[] | null = null
  let reading: ShareFetch | null = null
  const response = () => {
    if (acknowledged === null || fetched === null) return
    const targets = authorizer.changeCount === changeCount ? fetched : withoutRevoked(access, session, fetched)
    reading?.release()
    const responses = acknowledged
    const end = () => sendResponse(services, request, call, session, targets, responses)
    if (isFinal) shares.sessions.close(session, end)
    else end()
  }
  const options = { mayRenew: call.apiVersion >= RENEWAL_SINCE, isRenewal: request.isRenewAck }
  acknowledgeAll(access, shares, session, request.topics, options, (responses) => {
    acknowledged = responses
    response()
  })
  if (isFinal || request.isRenewAck) {
    fetched = NO_TARGETS
    response()
    return
  }
  // A request with only acknowledgements neither waits for records nor acquires any.
  const isNothing = request.maxRecords <= 0 || request.maxBytes <= 0
  const all = session.nextPartitions().flatMap(({ topicId, index }) => {
    if (!checkTopic(access, 'read', '', topicId)) return [new ShareFetchTarget(topicId, index, TOPIC_DENIED)]
    const partition = services.replicas.find('', topicId, index)
    if (typeof partition === 'number') return [new ShareFetchTarget(topicId, index, partition)]
    if (!partition.isLeader) return [new ShareFetchTarget(topicId, index, ErrorCode.NOT_LEADER_OR_FOLLOWER)]
    return isNothing ? [] : [new ShareFetchTarget(topicId, index, shares.get(session.groupId, partition))]
  })
  const { targets, onFetched } = byPriority(session, all)
  const quota = services.quotas.fetch
  const quotaSize = quota === null ? Number.POSITIVE_INFINITY : quota.maxAtOnce(call.quotaClient)
  const limits = {
    memberId: session.memberId,
    maxWaitMs: call.withinSession(request.maxWaitMs),
    minSize: request.minBytes,
    maxSize: Math.min(request.maxBytes, services.config.get('fetch.max.bytes'), quotaSize),
    maxRecords: request.maxRecords,
    batchSize: request.batchSize,
    isRecordLimit: request.shareAcquireMode === RECORD_LIMIT,
  }
  const now = () => host.clock.monotonic()
  const fetch = new ShareFetch(targets, limits, replicas.deadlines, services.responseMemory, now, () => {
    fetched = targets
    onFetched?.()
    response()
  })
  reading = fetch
  const longPoll = { locksRecords: true, partitionCount: targets.length, respondEarly: () => fetch.respondEarly() }
  call.onDisconnect(() => fetch.cancel(), longPoll)
  // The fsync of the acknowledgements starts at the end of this turn, and must not wait for this fetch's reads.
  if (acknowledged !== null) fetch.start()
  else host.timers.endOfTurn(() => fetch.start())
}

/**
 * For a fetch that has waited while the ACLs changed. Records that it acquired in vain return when their locks expire.
 */
function withoutRevoked(
  access: Access,
  session: ShareSession,
  targets: readonly ShareFetchTarget[],
): ShareFetchTarget[] {
  const isMember = access.check('read', 'group', session.groupId)
  return targets.map((target) => {
    if (isMember && checkTopic(access, 'read', '', target.topicId)) return target
    target.drop(session.memberId)
    return new ShareFetchTarget(target.topicId, target.index, TOPIC_DENIED)
  })
}

function sendResponse(
  services: Services,
  request: Request,
  call: Call<'ShareFetch'>,
  session: ShareSession,
  targets: readonly ShareFetchTarget[],
  acknowledged: readonly AcknowledgedPartition[],
): void {
  const isFull = request.shareSessionEpoch === INITIAL_EPOCH
  const acknowledgements = new Map<string, AcknowledgedPartition>()
  for (const one of acknowledged) {
    const key = `${one.topicId}:${one.partitionIndex}`
    // A partition that is named twice has one result, in which an error wins over a success.
    if ((acknowledgements.get(key)?.errorCode ?? ErrorCode.NONE) === ErrorCode.NONE) acknowledgements.set(key, one)
  }
  const results = []
  for (const { topicId, index: partitionIndex, errorCode, records, acquired } of targets) {
    const key = `${topicId}:${partitionIndex}`
    const acknowledgement = acknowledgements.get(key)
    acknowledgements.delete(key)
    const isNews = acquired.length > 0 || errorCode !== ErrorCode.NONE || acknowledgement !== undefined
    if (isNews || isFull)
      results.push(partitionResult(topicId, partitionIndex, errorCode, acknowledgement, records, acquired))
  }
  for (const one of acknowledgements.values()) {
    results.push(partitionResult(one.topicId, one.partitionIndex, ErrorCode.NONE, one, [], []))
  }
  const nodeEndpoints = nameLeaders(services, call.listener, results)
  let size = 0
  for (const { topicId, index, records } of targets) {
    let recordsSize = 0
    for (const { length } of records) recordsSize += length
    const partition = services.replicas.partitionById(topicId, index)
    if (partition !== undefined) partition.bytesOut += recordsSize
    size += recordsSize
  }
  call.respond({
    // A client above its quota still gets the records, which are already acquired, and is throttled afterwards.
    throttleTimeMs: services.quotas.fetch?.record(call.quotaClient, size) ?? NOT_THROTTLED,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    acquisitionLockTimeoutMs: services.shares.settingsOf(session.groupId).lockDurationMs,
    responses: byTopic(results),
    nodeEndpoints,
  })
}

function partitionResult(
  topicId: string,
  partitionIndex: number,
  errorCode: number,
  acknowledgement: AcknowledgedPartition | undefined,
  records: ShareFetchTarget['records'],
  acquired: ShareFetchTarget['acquired'],
) {
  return {
    topicId,
    partitionIndex,
    errorCode,
    errorMessage: null,
    acknowledgeErrorCode: acknowledgement?.errorCode ?? ErrorCode.NONE,
    acknowledgeErrorMessage: acknowledgement?.errorMessage ?? null,
    currentLeader: NO_LEADER,
    records,
    acquiredRecords: acquired.map(({ firstOffset, lastOffset, deliveryCount }) => {
      return { firstOffset: BigInt(firstOffset), lastOffset: BigInt(lastOffset), deliveryCount }
    }),
  }
}
