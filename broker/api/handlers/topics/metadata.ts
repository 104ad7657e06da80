// Metadata (3), v0–13. KIP-4, KIP-430 (operations, v8; the cluster's left for DescribeCluster in v11), KIP-516 (ids,
// v10; by id from v12).
//
// Null topics are all of them; so is an empty array at v0, where there is no null. A topic that is not there is created
// when the client allows it (always before v4) and auto.create.topics.enable does (auto-create.ts).
//
// A topic needs Describe, whether or not it exists, and its creation needs Create. Clients match their patterns against
// the list of all topics, so it lacks those that no client may read (client-view.ts).

import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { EncodedArray } from '../../../../protocol/field.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { topicNameError } from '../../../controller/topics/topic-names.ts'
import type { TopicImage } from '../../../metadata/image.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import { OPERATIONS_NOT_ASKED } from '../authorized-operations.ts'
import { isOwnTool, withNodeRacks } from '../client-view.ts'
import { shownControllerId } from '../cluster/shown-controller.ts'
import { handler, type RequestContext } from '../handler.ts'
import { autoCreateTopics } from './auto-create.ts'
import { topicHead } from './describe-topic.ts'
import { partitionEncoder } from './encoded-partitions.ts'

type TopicRow = ResponseInputOf<'Metadata'>['topics'][number]
/** A topic that the caller may see, or the row of an error. */
type Found = TopicImage | TopicRow

const BY_ID_SINCE = 12
/** A response with fewer partitions never waits for another turn. */
const PARTITIONS_AT_ONCE = 200
const DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED

export const metadata = handler('Metadata', (services, request, context) => {
  const wrong = requestError(request, context.apiVersion)
  if (wrong !== ErrorCode.NONE) {
    const topics = (request.topics ?? []).map(({ name, topicId }) => failed(name ?? '', topicId, wrong))
    return { throttleTimeMs: 0, brokers: [], topics, errorCode: wrong }
  }
  const query = { services, request, context, access: new Access(services, context, 'Metadata') }
  const toCreate: string[] = []
  const found = findTopics(query, toCreate)
  return toCreate.length === 0 ? respond(query, found) : respondAfterCreation(query, found, toCreate)
})

async function respondAfterCreation(query: Query, found: readonly Found[], toCreate: readonly string[]) {
  const created = await autoCreateTopics(query.services, toCreate, query.context)
  const { topics } = query.services.metadata.image
  const current = found.map((one) => {
    // The other topics are read again, so that their leaders match the list of brokers.
    if ('id' in one) return topics.byName(one.name) ?? one
    const outcome = created.get(one.name ?? '') ?? one
    return typeof outcome === 'number' ? { ...one, errorCode: outcome } : outcome
  })
  return await respond(query, current)
}

/** After a change of a broker all topics are encoded again, which takes several turns in a large cluster. */
function respond(query: Query, found: readonly Found[]) {
  const { services, context } = query
  const encode = partitionEncoder(services.metadata.image, context.listener, context.apiVersion)
  const rows: TopicRow[] = []
  const response = responseOf(query, rows)
  const budget = new TimeBudget(services.host, 'bulk', 'Metadata')
  const addRows = (): typeof response | Promise<typeof response> => {
    for (let partitionCount = 0; rows.length < found.length;) {
      if (partitionCount >= PARTITIONS_AT_ONCE && budget.isOver) return budget.next().then(addRows)
      const one = found[rows.length]!
      rows.push('id' in one ? topicRow(query, one, encode(one)) : one)
      partitionCount += one.partitions.length
    }
    return response
  }
  return addRows()
}

function responseOf({ services, request, context, access }: Query, topics: readonly TopicRow[]) {
  return {
    throttleTimeMs: 0,
    brokers: listedBrokers(services, context),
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
function listedBrokers({ metadata, nodeId, advertised, config }: Services, context: RequestContext) {
  const { listener } = context
  const unfenced = metadata.image.brokers.endpoints(listener)
  if (unfenced.length > 0) return isOwnTool(context) ? unfenced : withNodeRacks(unfenced, metadata.image.brokers)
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
function findTopics(query: Query, toCreate: string[]): Found[] {
  const { services, request, context, access } = query
  const { topics } = services.metadata.image
  const asked = request.topics
  if (asked === null || (context.apiVersion === 0 && asked.length === 0)) {
    const isOwn = isOwnTool(context)
    const isListed = (name: string) => (isOwn ? access.allows('describe', 'topic', name) : access.isOffered(name))
    return Array.from(topics.values()).filter(({ name }) => isListed(name))
  }
  const ids = new Set(asked.map(({ topicId }) => topicId).filter((id) => id !== ZERO_UUID))
  if (ids.size > 0) {
    return Array.from(ids, (id) => {
      const topic = topics.byId(id)
      if (topic === undefined) return failed(null, id, ErrorCode.UNKNOWN_TOPIC_ID)
      return access.check('describe', 'topic', topic.name) ? topic : failed(null, id, DENIED)
    })
  }
  return Array.from(new Set(asked.map(({ name }) => name ?? '')), (name) => {
    if (!access.check('describe', 'topic', name)) return { ...failed(name, ZERO_UUID, DENIED), isInternal: false }
    return topics.byName(name) ?? missingRow(query, name, toCreate)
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

function topicRow(query: Query, topic: TopicImage, partitions: EncodedArray): TopicRow {
  return Object.assign(topicHead(topic), { partitions, topicAuthorizedOperations: topicOperations(query, topic.name) })
}

/** For a topic that is requested by name, whether or not it exists. */
function topicOperations({ request, access }: Query, name: string): number {
  return request.includeTopicAuthorizedOperations ? access.operationsOn('topic', name) : OPERATIONS_NOT_ASKED
}
