// Guards of the transaction APIs. A producer needs Write on its transactional id, and on the topics that it adds.

import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isInternalTopic, isReservedTopic } from '../../../../protocol/internal-topics.ts'
import { FIRST_REGISTRY_PRODUCER_ID } from '../../../../protocol/registry-topic.ts'
import { describeError } from '../../../coordinator/transaction/listing.ts'
import type { Access } from '../../../security/acl/access.ts'
import { CLUSTER_DENIED, GROUP_DENIED, type Guard, split, TOPIC_DENIED } from './guard.ts'

type AddedTopics = RequestOf<'AddPartitionsToTxn'>['v3AndBelowTopics']
type Marker = RequestOf<'WriteTxnMarkers'>['markers'][number]

const ID_DENIED = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
/** From this version on, AddPartitionsToTxn is a request between brokers. */
const BATCHES_SINCE = 4
const NO_PRODUCER = { producerId: -1n, producerEpoch: -1 }

const checkId = (access: Access, transactionalId: string) => access.check('write', 'transactionalId', transactionalId)

/** A transaction marker is a write too. The check is made only to audit the denial. */
const isUnwritable = (access: Access, topic: string) => isReservedTopic(topic) && !access.check('write', 'topic', topic)

export const initProducerId: Guard<'InitProducerId'> = (access, request, next) => {
  const { transactionalId } = request
  if (transactionalId === null ? access.checkIdempotentWrite() : checkId(access, transactionalId)) return next(request)
  return { errorCode: transactionalId === null ? CLUSTER_DENIED.errorCode : ID_DENIED, ...NO_PRODUCER }
}

export const addPartitionsToTxn: Guard<'AddPartitionsToTxn'> = async (access, request, next, { apiVersion }) => {
  if (apiVersion < BATCHES_SINCE) {
    const topics = request.v3AndBelowTopics
    if (!checkId(access, request.v3AndBelowTransactionalId)) {
      return { resultsByTopicV3AndBelow: results(topics, () => ID_DENIED) }
    }
    const refused = topicErrors(access, topics, (name) => !access.check('write', 'topic', name))
    return refused === null ? next(request) : { resultsByTopicV3AndBelow: refused }
  }
  if (!access.checkCluster('clusterAction')) return { errorCode: CLUSTER_DENIED.errorCode, resultsByTransaction: [] }
  const refused: { transactionalId: string; topicResults: ReturnType<typeof results> }[] = []
  const transactions = request.transactions.filter(({ transactionalId, topics }) => {
    const topicResults = topicErrors(access, topics, (name) => isUnwritable(access, name))
    if (topicResults !== null) refused.push({ transactionalId, topicResults })
    return topicResults === null
  })
  const response = await next({ ...request, transactions })
  return { ...response, resultsByTransaction: [...(response.resultsByTransaction ?? []), ...refused] }
}

/** Null if no topic is denied. Otherwise nothing is added, and every partition gets an error. */
function topicErrors(access: Access, topics: AddedTopics, isDenied: (name: string) => boolean) {
  const denied = new Set(topics.map(({ name }) => name).filter(isDenied))
  if (denied.size === 0) return null
  return results(topics, (name, index) => {
    if (denied.has(name) || isInternalTopic(name)) return TOPIC_DENIED.errorCode
    const exists = access.image.topics.partition(name, index) !== undefined
    return exists ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  })
}

function results(topics: AddedTopics, errorOf: (name: string, index: number) => number) {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((index) => ({
      partitionIndex: index,
      partitionErrorCode: errorOf(name, index),
    })),
  }))
}

export const addOffsetsToTxn: Guard<'AddOffsetsToTxn'> = (access, request, next) => {
  if (!checkId(access, request.transactionalId)) return { errorCode: ID_DENIED }
  return access.check('read', 'group', request.groupId) ? next(request) : { errorCode: GROUP_DENIED.errorCode }
}

export const endTxn: Guard<'EndTxn'> = (access, request, next) =>
  checkId(access, request.transactionalId) ? next(request) : { errorCode: ID_DENIED }

/** Coordinators have ClusterAction; an operator who aborts a hanging transaction has Alter. */
export const writeTxnMarkers: Guard<'WriteTxnMarkers'> = async (access, request, next) => {
  if (!access.allowsCluster('alter') && !access.checkCluster('clusterAction')) {
    return { markers: request.markers.map((marker) => failedMarker(marker, CLUSTER_DENIED.errorCode)) }
  }
  // A transaction that was open when the registry took its topic over must end, but no marker may fence the registry.
  const fencesRegistry = (producerId: bigint, topic: string) =>
    producerId >= FIRST_REGISTRY_PRODUCER_ID && access.harmsRegistry('write', topic)
  const isAllowed = ({ producerId, topics }: Marker) =>
    !topics.some(({ name }) => isUnwritable(access, name) || fencesRegistry(producerId, name))
  const [markers, denied] = split(request.markers, isAllowed)
  const response = await next({ ...request, markers })
  return { markers: [...response.markers, ...denied.map((marker) => failedMarker(marker, TOPIC_DENIED.errorCode))] }
}

function failedMarker({ producerId, topics }: Marker, errorCode: number) {
  return {
    producerId,
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode })),
    })),
  }
}

export const describeTransactions: Guard<'DescribeTransactions'> = async (access, request, next) => {
  const isAllowed = (id: string) => access.check('describe', 'transactionalId', id)
  const [transactionalIds, denied] = split(request.transactionalIds, isAllowed)
  const described = (await next({ ...request, transactionalIds })).transactionStates.map((state) => ({
    ...state,
    topics: state.topics.filter(({ topic }) => access.allows('describe', 'topic', topic)),
  }))
  const refused = denied.map((transactionalId) => describeError(transactionalId, ID_DENIED))
  return { transactionStates: [...described, ...refused] }
}

export const listTransactions: Guard<'ListTransactions'> = async (access, request, next) => {
  const response = await next(request)
  const transactionStates = response.transactionStates.filter(({ transactionalId }) =>
    access.allows('describe', 'transactionalId', transactionalId),
  )
  return { ...response, transactionStates }
}
