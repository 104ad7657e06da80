// Creates, lists, changes and deletes the topics of an instance.

import { type Static, Type } from 'typebox'
import { deleteAcls } from '../../../../../client/admin/acls.ts'
import { alterConfigs, describeTopicConfigs, topicResource } from '../../../../../client/admin/configs.ts'
import {
  addPartitions,
  createTopic,
  deleteTopic,
  findTopics,
  listTopics,
  type TopicDescription,
} from '../../../../../client/admin/topics.ts'
import { ClientError, hasCode } from '../../../../../client/errors.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import type { HttpRequest } from '../../../../../host/http.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../../http/json-response.ts'
import { pageOf } from '../../../../http/paging.ts'
import { failsWith, matching, type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import type { Instance } from '../../../../instances/definition.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { allPaths, INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import { annotationsConfig, annotationsOf } from './annotations.ts'
import {
  audited,
  BrokerIds,
  checkDistinct,
  integer,
  invalidParameter,
  Paging,
  requireTopics,
  TopicName,
} from './common.ts'
import type { InstanceLocks } from './instance-locks.ts'
import { configsOf, replicationOf, TopicSettings, TopicView, topicView, VIEW_CONFIGS } from './topic-settings.ts'

const TOPICS = `${INSTANCE}/topics`
const V1_PATHS = [`/v1.0/{project_id}${TOPICS}`]
const MAX_PARTITIONS = 200
const MAX_TOPICS_PER_CALL = 50
const DEFAULTS = { partition: 3, replication: 3, retention_time: 72 }

function newTopicSchema(minLength: number, maxLength: number, maxPartitions: number) {
  return Type.Object({
    id: Type.String({
      minLength,
      maxLength,
      ...matching(
        '^[A-Za-z][A-Za-z0-9._-]*$',
        'must begin with a letter, and have only letters, digits, dots, _ and -',
      ),
      ...failsWith(INSTANCE_ERROR.topicName),
    }),
    partition: Type.Optional(integer(1, maxPartitions, INSTANCE_ERROR.partitions)),
    replication: Type.Optional(integer(1, 3, INSTANCE_ERROR.replicas)),
    ...TopicSettings.properties,
  })
}
type NewTopicSchema = ReturnType<typeof newTopicSchema>

const TopicChange = Type.Object({
  id: TopicName,
  new_partition_numbers: Type.Optional(integer(1, MAX_PARTITIONS, INSTANCE_ERROR.partitions)),
  new_partition_brokers: Type.Optional(BrokerIds),
  ...TopicSettings.properties,
})

const SOME = { minItems: 1, maxItems: MAX_TOPICS_PER_CALL, ...failsWith(INSTANCE_ERROR.parameter) }

const TopicList = Type.Object({
  total: Type.Integer(),
  size: Type.Integer({ description: 'The topics on this page' }),
  remain_partitions: Type.Integer(),
  max_partitions: Type.Integer(),
  topic_max_partitions: Type.Integer(),
  topics: Type.Array(TopicView),
})
export type TopicList = Static<typeof TopicList>

const Deletion = Type.Object({ id: Type.String(), success: Type.Boolean(), error_msg: Type.Optional(Type.String()) })

export const topicRoutes = (context: InstanceContext, locks: InstanceLocks): Route[] => [
  createRoute(context, V1_PATHS, newTopicSchema(4, 64, 100)),
  createRoute(context, v2Paths(TOPICS), newTopicSchema(3, 200, MAX_PARTITIONS)),
  listRoute(context, V1_PATHS, v1Flag),
  listRoute(context, v2Paths(TOPICS), (flag) => flag),
  route({
    method: 'PUT',
    paths: allPaths(TOPICS),
    summary: 'Changes topics of an instance, or adds partitions to them',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ topics: Type.Array(TopicChange, SOME) }),
    responses: { 204: null },
    audit: {
      name: 'Kafka_alter_topics',
      resources: ({ params, body }) => audited(params, 'topic', idsOf(body.topics)),
    },
    handle: async ({ caller, confirm, params, body }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      await locks.run(instance.id, confirm, () => changeTopics(client, instance, body.topics))
      return NO_CONTENT
    },
  }),
  route({
    method: 'POST',
    paths: allPaths(`${TOPICS}/delete`),
    summary: 'Deletes topics of an instance, with their access policies',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ topics: Type.Array(TopicName, SOME) }),
    responses: { 200: Type.Object({ topics: Type.Array(Deletion) }) },
    audit: { name: 'Kafka_delete_topics', resources: ({ params, body }) => audited(params, 'topic', body.topics) },
    handle: async ({ caller, confirm, params, body }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const topics = await locks.run(instance.id, confirm, () =>
        deleteTopics(client, instance, [...new Set(body.topics)]),
      )
      // gophertelekomcloud's v2 client reads the result for its one topic at the top level.
      return jsonResponse(200, { ...(topics.length === 1 && topics[0]), topics })
    },
  }),
]

const idsOf = (topics: readonly { readonly id: string }[]): string[] => topics.map(({ id }) => id)

function createRoute(context: InstanceContext, paths: readonly string[], schema: NewTopicSchema): Route {
  return route({
    method: 'POST',
    paths,
    summary: 'Creates a topic in an instance',
    access: 'full',
    params: InstanceParams,
    body: schema,
    responses: { 200: Type.Object({ id: Type.String(), name: Type.String(), effective_replication: Type.Integer() }) },
    audit: { name: 'Kafka_create_topic', resources: ({ params, body }) => audited(params, 'topic', [body.id]) },
    handle: async ({ caller, params, body }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const effective = await create(client, instance, body)
      return jsonResponse(200, { id: body.id, name: body.id, effective_replication: effective })
    },
  })
}

/** Go clients need the strings of v1.0, but the OpenStack SDK converts any string to true, also "false". */
function v1Flag(flag: boolean, { headers }: HttpRequest): boolean | string {
  return headers['user-agent']?.includes('openstacksdk') ? flag : String(flag)
}

function listRoute(context: InstanceContext, paths: readonly string[], spell: typeof v1Flag): Route {
  return route({
    method: 'GET',
    paths,
    summary: 'Lists the topics of an instance',
    access: 'read-only',
    params: InstanceParams,
    query: Paging,
    responses: { 200: TopicList },
    audit: null,
    handle: async ({ caller, params, query, request }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const all = await listTopics(client)
      const page = pageOf(all, query)
      const names = page.map(({ name }) => name)
      const configs = await describeTopicConfigs(client, names, { keys: VIEW_CONFIGS })
      const views = page.flatMap((topic) => (configs.has(topic.name) ? topicView(topic, configs.get(topic.name)!) : []))
      return jsonResponse(200, {
        total: all.length,
        size: views.length,
        remain_partitions: freePartitions(instance, all),
        max_partitions: instance.partitionLimit,
        topic_max_partitions: MAX_PARTITIONS,
        topics: views.map((view) => ({
          ...view,
          sync_replication: spell(view.sync_replication, request),
          sync_message_flush: spell(view.sync_message_flush, request),
        })),
      })
    },
  })
}

function freePartitions({ partitionLimit }: Instance, topics: readonly TopicDescription[]): number {
  return Math.max(0, partitionLimit - topics.reduce((sum, { partitions }) => sum + partitions.length, 0))
}

/** Resolves to the replication factor that the topic has. */
async function create(client: KafkaClient, instance: Instance, body: Static<NewTopicSchema>): Promise<number> {
  const settings = { ...DEFAULTS, ...body }
  const { id: name, partition: partitions, replication: ordered, topic_desc: description = '' } = settings
  const replication = { ordered, effective: Math.min(ordered, instance.brokers.length) }
  const set = [...configsOf(settings, replication)].flatMap(([key, value]) => (value === null ? [] : [[key, value]]))
  const configs = {
    ...Object.fromEntries(set),
    ...annotationsConfig({ description, createdAtMs: client.host.clock.now(), replication }),
  }
  try {
    await createTopic(client, { name, partitions, replicationFactor: replication.effective, configs })
    return replication.effective
  } catch (error) {
    if (hasCode(error, ErrorCode.TOPIC_ALREADY_EXISTS)) {
      throw badRequest(INSTANCE_ERROR.topicName, `The topic ${name} exists already.`)
    }
    if (hasCode(error, ErrorCode.INVALID_TOPIC_EXCEPTION)) throw badRequest(INSTANCE_ERROR.topicName, error.message)
    if (hasCode(error, ErrorCode.POLICY_VIOLATION)) throw badRequest(INSTANCE_ERROR.partitions, error.message)
    throw error
  }
}

/** Checks every change before it makes the first. */
async function changeTopics(client: KafkaClient, instance: Instance, changes: readonly Static<typeof TopicChange>[]) {
  const names = idsOf(changes)
  checkDistinct(names, 'topic')
  const topics = await requireTopics(client, names)
  const present = await describeTopicConfigs(client, names, { keys: VIEW_CONFIGS })
  const plans = changes.map((change, index) => {
    const topic = topics[index]!
    const own = present.get(topic.name) ?? []
    const { topic_desc: description } = change
    const configs = {
      ...Object.fromEntries(configsOf(change, replicationOf(topic, own))),
      ...(description !== undefined && annotationsConfig({ ...annotationsOf(own), description })),
    }
    return { name: topic.name, configs, ...newPartitions(instance, topic, change) }
  })
  const addedCount = plans.reduce((sum, plan) => sum + plan.addedCount, 0)
  const freeCount = addedCount === 0 ? 0 : freePartitions(instance, await listTopics(client))
  if (addedCount > freeCount) {
    throw badRequest(INSTANCE_ERROR.partitions, `The instance has room for ${freeCount} more partitions.`)
  }
  for (const { name, configs, count, addedCount, assignments } of plans) {
    if (addedCount > 0) await addPartitions(client, name, count, { assignments })
    if (Object.keys(configs).length > 0) await alterConfigs(client, topicResource(name), configs)
  }
}

function newPartitions(instance: Instance, topic: TopicDescription, change: Static<typeof TopicChange>) {
  const { name, partitions, replicationFactor } = topic
  const { new_partition_numbers: count = partitions.length, new_partition_brokers: brokers = [] } = change
  const addedCount = count - partitions.length
  if (addedCount < 0) {
    const message = `The topic ${name} has ${partitions.length} partitions, and their number cannot be reduced.`
    throw badRequest(INSTANCE_ERROR.partitions, message)
  }
  if (brokers.length === 0) return { count, addedCount, assignments: undefined }
  checkBrokers(instance, brokers)
  if (brokers.length < replicationFactor) {
    const message = `The topic ${name} has ${replicationFactor} replicas, so new_partition_brokers needs as many.`
    throw badRequest(INSTANCE_ERROR.replicasExceedBrokers, message)
  }
  const assignments = Array.from({ length: addedCount }, (_, partition) =>
    Array.from({ length: replicationFactor }, (_, replica) => brokers[(partition + replica) % brokers.length]!),
  )
  return { count, addedCount, assignments }
}

export function checkBrokers({ brokers }: Instance, ids: readonly number[]): void {
  const known = brokers.map(({ id }) => id)
  const unknown = ids.find((id) => !known.includes(id))
  if (unknown !== undefined)
    throw invalidParameter(`There is no broker ${unknown}; the instance has ${known.join(', ')}.`)
}

async function deleteTopics(client: KafkaClient, { accessUser }: Instance, names: readonly string[]) {
  const existing = (await findTopics(client, names)).filter(({ isInternal }) => !isInternal).map(({ name }) => name)
  const results: Static<typeof Deletion>[] = []
  for (const id of names) {
    if (!existing.includes(id)) {
      results.push({ id, success: false, error_msg: `The topic ${id} does not exist.` })
      continue
    }
    try {
      await deleteTopic(client, id)
    } catch (error) {
      if (!(error instanceof ClientError) || error.kind !== 'response') throw error
      results.push({ id, success: false, error_msg: error.message })
      continue
    }
    // Afterwards, because a topic without ACLs is open to all users.
    if (accessUser !== null)
      await deleteAcls(client, [{ resourceType: 'topic', patternType: 'literal', resourceName: id }])
    results.push({ id, success: true })
  }
  return results
}
