// Metadata (3), v0–13. KIP-4, KIP-430 (operations, v8; the cluster's left for DescribeCluster in v11), KIP-516 (ids,
// v10; by id from v12).
//
// Null topics are all of them; so is an empty array at v0, where there is no null. A topic that is not there is created
// when the client allows it (always before v4) and auto.create.topics.enable does (auto-create.ts).
//
// A topic needs Describe, whether or not it exists, and its creation needs Create.

import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { topicNameError } from '../../../controller/topic-names.ts'
import type { TopicImage } from '../../../metadata/image.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import { OPERATIONS_NOT_ASKED } from '../authorized-operations.ts'
import { shownControllerId } from '../cluster/shown-controller.ts'
import { handler, type RequestContext } from '../handler.ts'
import { autoCreateTopics } from './auto-create.ts'
import { partitionView, topicHead } from './describe-topic.ts'

type TopicRow = ResponseInputOf<'Metadata'>['topics'][number]

const BY_ID_SINCE = 12
const LISTENER_ERROR_SINCE = 6
const DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED

export const metadata = handler('Metadata', (services, request, context) => {
  const wrong = requestError(request, context.apiVersion)
  if (wrong !== ErrorCode.NONE) {
    const topics = (request.topics ?? []).map(({ name, topicId }) => failed(name ?? '', topicId, wrong))
    return { throttleTimeMs: 0, brokers: [], topics, errorCode: wrong }
  }
  const query = { services, request, context, access: new Access(services, context, 'Metadata') }
  const toCreate: string[] = []
  const rows = topicRows(query, toCreate)
  return toCreate.length === 0 ? responseOf(query, rows) : respondAfterCreation(query, rows, toCreate)
})

async function respondAfterCreation(query: Query, rows: readonly TopicRow[], toCreate: readonly string[]) {
  const created = await autoCreateTopics(query.services, toCreate, query.context)
  const { topics } = query.services.metadata.image
  const current = rows.map((row) => {
    const name = row.name ?? ''
    // The other topics are read again, so that their leaders match the list of brokers.
    const outcome = row.errorCode === ErrorCode.NONE ? topics.byName(name) : created.get(name)
    if (outcome === undefined) return row
    return typeof outcome === 'number' ? { ...row, errorCode: outcome } : topicRow(query, outcome)
  })
  return responseOf(query, current)
}

function responseOf({ services, request, context, access }: Query, topics: readonly TopicRow[]) {
  return {
    throttleTimeMs: 0,
    brokers: listedBrokers(services, context.listener),
    clusterId: services.clusterId,
    controllerId: shownControllerId(services, context.listener),
    topics,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? access.clusterOperations()
      : OPERATIONS_NOT_ASKED,
    errorCode: ErrorCode.NONE,
  }
}

/**
 * While no broker is registered and unfenced, as after a restart of the whole cluster, this broker lists itself. With
 * an empty list, librdkafka would discard every address that it has, including its bootstrap servers, and never
 * connect again. A listener that is not advertised has no address to list.
 */
function listedBrokers({ metadata, nodeId, advertised, config }: Services, listener: string) {
  const unfenced = metadata.image.brokers.endpoints(listener)
  if (unfenced.length > 0) return unfenced
  const own = advertised.find(({ name }) => name === listener)
  return own === undefined ? [] : [{ nodeId, host: own.host, port: own.port, rack: config.get('broker.rack') }]
}

interface Query {
  readonly services: Services
  readonly request: RequestOf<'Metadata'>
  readonly context: RequestContext
  readonly access: Access
}

function requestError({ topics }: RequestOf<'Metadata'>, apiVersion: number): ErrorCode {
  const asked = topics ?? []
  const byId = asked.some(({ name, topicId }) => name === null || topicId !== ZERO_UUID)
  if (apiVersion < BY_ID_SINCE) return byId ? ErrorCode.INVALID_REQUEST : ErrorCode.NONE
  // Neither name nor id is where Kafka fails.
  const unnamed = asked.some(({ name, topicId }) => name === null && topicId === ZERO_UUID)
  return unnamed ? ErrorCode.UNKNOWN_SERVER_ERROR : ErrorCode.NONE
}

/** Adds the names of the topics that are to be created to `toCreate`. */
function topicRows(query: Query, toCreate: string[]): TopicRow[] {
  const { services, request, context, access } = query
  const { topics } = services.metadata.image
  const asked = request.topics
  if (asked === null || (context.apiVersion === 0 && asked.length === 0)) {
    const visible = Array.from(topics.values()).filter(({ name }) => access.allows('describe', 'topic', name))
    return visible.map((topic) => topicRow(query, topic))
  }
  const ids = new Set(asked.map(({ topicId }) => topicId).filter((id) => id !== ZERO_UUID))
  if (ids.size > 0) {
    return Array.from(ids, (id) => {
      const topic = topics.byId(id)
      if (topic === undefined) return failed(null, id, ErrorCode.UNKNOWN_TOPIC_ID)
      return access.check('describe', 'topic', topic.name) ? topicRow(query, topic) : failed(null, id, DENIED)
    })
  }
  return Array.from(new Set(asked.map(({ name }) => name ?? '')), (name) => {
    if (!access.check('describe', 'topic', name)) return { ...failed(name, ZERO_UUID, DENIED), isInternal: false }
    const topic = topics.byName(name)
    return topic === undefined ? missingRow(query, name, toCreate) : topicRow(query, topic)
  })
}

function missingRow(query: Query, name: string, toCreate: string[]): TopicRow {
  const { services, request, access } = query
  const isValid = topicNameError(name) === null
  if (request.allowAutoTopicCreation && services.config.get('auto.create.topics.enable')) {
    if (!access.checkTopicCreation(name)) return failed(name, ZERO_UUID, DENIED)
    if (isValid) toCreate.push(name)
  }
  const errorCode = isValid ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION
  return { ...failed(name, ZERO_UUID, errorCode), topicAuthorizedOperations: topicOperations(query, name) }
}

function failed(name: string | null, topicId: string, errorCode: ErrorCode): TopicRow {
  return { errorCode, name, topicId, isInternal: name !== null && isInternalTopic(name), partitions: [] }
}

function topicRow(query: Query, topic: TopicImage): TopicRow {
  const { services } = query
  const { apiVersion, listener } = query.context
  const { image } = services.metadata
  const reportsMissingListener = apiVersion >= LISTENER_ERROR_SINCE
  const partitions = topic.partitions.map((partition, index) => {
    const row = partitionView(image, partition, index, listener, reportsMissingListener)
    return apiVersion > 0 || row.errorCode !== ErrorCode.NONE ? row : withoutUnreachable(services, row, listener)
  })
  return { ...topicHead(topic), partitions, topicAuthorizedOperations: topicOperations(query, topic.name) }
}

/** For a topic that is requested by name, whether or not it exists. */
function topicOperations({ request, access }: Query, name: string): number {
  return request.includeTopicAuthorizedOperations ? access.operationsOn('topic', name) : OPERATIONS_NOT_ASKED
}

/** Clients of v0 fail on replicas that the list of brokers does not have. */
function withoutUnreachable(services: Services, row: ReturnType<typeof partitionView>, listener: string) {
  const { brokers } = services.metadata.image
  const reachable = (id: number) => brokers.endpoint(id, listener) !== undefined
  const replicaNodes = row.replicaNodes.filter(reachable)
  const isrNodes = row.isrNodes.filter(reachable)
  const isWhole = replicaNodes.length === row.replicaNodes.length && isrNodes.length === row.isrNodes.length
  return { ...row, replicaNodes, isrNodes, errorCode: isWhole ? ErrorCode.NONE : ErrorCode.REPLICA_NOT_AVAILABLE }
}
