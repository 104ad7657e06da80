// Lists, creates, extends and deletes topics. The Kafka handlers audit the changes, so the routes do not.

import { Type } from 'typebox'
import { VIEW_SOURCE } from '../../../../broker/metadata/derived-topics.ts'
import { addPartitions, createTopic, deleteTopic } from '../../../../client/admin/topics.ts'
import { invalid } from '../../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { pageSchema, pagingQuery } from '../../../http/paging.ts'
import { type Route, route } from '../../../http/route.ts'
import { type AdminContext, authorize } from '../context.ts'
import { foldingMembers, foldingQuery } from '../queue-folding.ts'
import { authorizeLook } from '../visibility.ts'
import { byName, ConfigName, ConfigValue, configRoutes, MAX_CONFIGS } from './configs.ts'
import { SORT_KEYS, topicDetails, topicPage } from './describe.ts'
import { authorizeUnmanaged, Ownership } from './ownership.ts'
import { ListedTopic, TOPIC, TOPICS, TopicDetails, TopicName, TopicParams } from './schemas.ts'

const PartitionCount = Type.Integer({ minimum: 1, maximum: 2 ** 31 - 1, description: 'At most 10,000 new ones' })

export function topicRoutes(context: AdminContext): Route[] {
  const { services, localClient } = context
  return [
    route({
      method: 'GET',
      paths: [TOPICS],
      summary: 'Lists topics, with the size, the messages and the groups of those on the page',
      access: 'domain:read-only',
      query: Type.Object({
        ...pagingQuery(SORT_KEYS),
        ...foldingQuery,
        subject: Type.Optional(Type.String({ maxLength: 1024, description: 'Only topics that validate by it' })),
        internal: Type.Optional(Type.Boolean({ default: false, description: 'Includes internal topics' })),
        counts: Type.Optional(
          Type.Boolean({ default: true, description: 'false leaves sizes, messages and lag null' }),
        ),
      }),
      responses: { 200: Type.Object({ ...pageSchema('topics', ListedTopic).properties, ...foldingMembers }) },
      audit: null,
      handle: async ({ caller, query }) => jsonResponse(200, await topicPage(context, caller, query)),
    }),
    route({
      method: 'POST',
      paths: [TOPICS],
      summary: 'Creates a topic',
      access: 'domain:full',
      body: Type.Object({
        name: TopicName,
        partition_count: Type.Optional(PartitionCount),
        replication_factor: Type.Optional(Type.Integer({ minimum: 1, maximum: 2 ** 15 - 1 })),
        configs: Type.Optional(
          Type.Array(Type.Object({ name: ConfigName, value: ConfigValue }), { maxItems: MAX_CONFIGS }),
        ),
      }),
      responses: {
        201: Type.Object({
          name: Type.String(),
          id: Type.String(),
          partition_count: Type.Integer(),
          replication_factor: Type.Integer(),
        }),
      },
      audit: null,
      isAuditedByHandler: true,
      async handle({ caller, body }) {
        const { name, partition_count: partitions, replication_factor: replicationFactor } = body
        const configs = byName(body.configs ?? [])
        authorize(context, caller, 'create', 'topic', name)
        // The brokers create these with the partitions and configs that they depend on.
        const refusal = (await Ownership.of(services, name)).refusalOf('topic', name)
        if (refusal !== null) throw invalid(`${refusal}.`)
        const source = configs[VIEW_SOURCE]?.trim()
        if (source !== undefined) await authorizeUnmanaged(context, caller, 'read', 'topic', source)
        const created = await createTopic(localClient.as(caller), { name, partitions, replicationFactor, configs })
        const counts = { partition_count: created.partitions, replication_factor: created.replicationFactor }
        return jsonResponse(201, { name, id: created.id, ...counts })
      },
    }),
    route({
      method: 'GET',
      paths: [TOPIC],
      summary: 'Describes a topic and its partitions',
      access: 'domain:read-only',
      params: TopicParams,
      responses: { 200: TopicDetails },
      audit: null,
      async handle({ caller, params: { topic } }) {
        await authorizeLook(context, caller, 'describe', 'topic', topic)
        return jsonResponse(200, await topicDetails(context, caller, topic))
      },
    }),
    route({
      method: 'DELETE',
      paths: [TOPIC],
      summary: 'Deletes a topic with its messages',
      access: 'domain:full',
      params: TopicParams,
      responses: { 204: null },
      audit: null,
      isAuditedByHandler: true,
      async handle({ caller, params: { topic } }) {
        await authorizeUnmanaged(context, caller, 'delete', 'topic', topic)
        await deleteTopic(localClient.as(caller), topic)
        return NO_CONTENT
      },
    }),
    route({
      method: 'POST',
      paths: [`${TOPIC}/partitions`],
      summary: 'Raises the number of partitions to a new total',
      access: 'domain:full',
      params: TopicParams,
      body: Type.Object({ partition_count: PartitionCount }),
      responses: { 204: null },
      audit: null,
      isAuditedByHandler: true,
      async handle({ caller, params: { topic }, body }) {
        await authorizeUnmanaged(context, caller, 'alter', 'topic', topic)
        await addPartitions(localClient.as(caller), topic, body.partition_count)
        return NO_CONTENT
      },
    }),
    ...configRoutes(context),
  ]
}
