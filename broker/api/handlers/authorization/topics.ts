// Guards of the APIs that create, delete and grow topics.

import { apiError } from '../../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isReservedTopic } from '../../../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { areReservedConfigs } from '../../../metadata/reserved-topic-configs.ts'
import type { Access } from '../../../security/acl/access.ts'
import type { RequestContext } from '../handler.ts'
import { checkDerivedTopics } from './derived-topics.ts'
import { type Guard, split, TOPIC_DENIED, topicDenial } from './guard.ts'

type Created = ResponseInputOf<'CreateTopics'>['topics'][number]
type ToDelete = Pick<RequestOf<'DeleteTopics'>['topics'][number], 'name' | 'topicId'>
type Deleted = ResponseInputOf<'DeleteTopics'>['responses'][number]

const NO_DETAILS = { numPartitions: -1, replicationFactor: -1, configs: [] }
const NO_SUCH_TOPIC = apiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 'The topic does not exist.')
const NAME_OR_ID = apiError(ErrorCode.INVALID_REQUEST, 'A topic needs either a name or an id.')
const NO_SUCH_ID = apiError(ErrorCode.UNKNOWN_TOPIC_ID, 'No topic has this id.')

export const createTopics: Guard<'CreateTopics'> = async (access, request, next, context) => {
  const [topics, denied] = split(request.topics, (topic) =>
    isAsBrokersCreateIt(topic) && isBroker(access, context)
      ? true
      : access.checkTopicCreation(topic.name) && checkDerivedTopics(access, topic.name, topic.configs),
  )
  const response = await next({ ...request, topics })
  const visible = (topic: Created): Created =>
    topic.errorCode !== ErrorCode.NONE || access.allows('describeConfigs', 'topic', topic.name)
      ? topic
      : { ...topic, ...NO_DETAILS, topicConfigErrorCode: TOPIC_DENIED.errorCode }
  const refused = denied.map(({ name }) => ({ name, topicId: ZERO_UUID, ...TOPIC_DENIED, ...NO_DETAILS }))
  return { ...response, topics: [...response.topics.map(visible), ...refused] }
}

function isAsBrokersCreateIt({
  name,
  numPartitions,
  assignments,
  configs,
}: RequestOf<'CreateTopics'>['topics'][number]) {
  return isReservedTopic(name) && (assignments.length || numPartitions) === 1 && areReservedConfigs(name, configs)
}

/** A broker asks a remote controller to create a reserved topic. An impostor chooses only the replicas. */
function isBroker(access: Access, { clientId, isForwarded }: RequestContext): boolean {
  return !isForwarded && /^broker-\d+$/.test(clientId ?? '') && access.allowsCluster('clusterAction')
}

export const deleteTopics: Guard<'DeleteTopics'> = async (access, request, next) => {
  const refused: Deleted[] = []
  const isAllowed = (topic: ToDelete): boolean => {
    const refusal = deletionRefusal(access, topic)
    if (refusal !== null) refused.push(refusal)
    return refusal === null
  }
  const topics = request.topics.filter(isAllowed)
  const topicNames = request.topicNames.filter((name) => isAllowed({ name, topicId: ZERO_UUID }))
  const response = await next({ ...request, topics, topicNames })
  return refused.length === 0 ? response : { ...response, responses: [...response.responses, ...refused] }
}

/** Only a caller who may describe a topic learns whether it exists, or which name belongs to an id. */
function deletionRefusal(access: Access, asked: ToDelete): Deleted | null {
  const { topicId } = asked
  const { topics } = access.image
  if ((asked.name === null) === (topicId === ZERO_UUID)) {
    return access.allowsCluster('delete') ? null : { name: asked.name, topicId, ...NAME_OR_ID }
  }
  const name = asked.name ?? topics.byId(topicId)?.name
  // The controller may know an id that this broker cannot check yet.
  if (name === undefined) return access.allowsCluster('delete') ? null : { name: null, topicId, ...NO_SUCH_ID }
  if (!isReservedTopic(name) && !access.harmsRegistry('delete', name) && access.allowsCluster('delete')) return null
  const mayDelete = access.check('delete', 'topic', name)
  const mayDescribe = mayDelete ? access.check('describe', 'topic', name) : access.allows('describe', 'topic', name)
  if (!mayDescribe) return { name: asked.name, topicId, ...TOPIC_DENIED }
  if (mayDelete) return null
  return { name, topicId, ...(topics.byName(name) === undefined ? NO_SUCH_TOPIC : topicDenial(access, 'delete', name)) }
}

export const createPartitions: Guard<'CreatePartitions'> = async (access, request, next) => {
  const [topics, denied] = split(request.topics, ({ name }) => access.check('alter', 'topic', name))
  const response = await next({ ...request, topics })
  const refused = denied.map(({ name }) => ({
    name,
    ...(access.harmsRegistry('alter', name)
      ? topicDenial(access, 'alter', name)
      : { errorCode: TOPIC_DENIED.errorCode }),
  }))
  return { ...response, results: [...response.results, ...refused] }
}
