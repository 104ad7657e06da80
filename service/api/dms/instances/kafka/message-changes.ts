// Sends a message to a topic of an instance, and deletes a topic's oldest messages.

import { type Static, Type } from 'typebox'
import { deleteRecords } from '../../../../../client/admin/offsets.ts'
import { partitionOfKey } from '../../../../../client/records/partitioner.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse } from '../../../../http/json-response.ts'
import { failsWith, type Route, route } from '../../../../http/route.ts'
import { anyPartition, append } from '../../../../instances/append.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import {
  audited,
  checkDistinct,
  integer,
  invalidParameter,
  PartitionIndex,
  requirePartition,
  requireTopic,
  TopicName,
  TopicParams,
} from './common.ts'

const MAX_REQUEST_SIZE = 2 * 1024 * 1024
const END = -1

const Message = Type.Object({
  topic: TopicName,
  body: Type.String(failsWith(INSTANCE_ERROR.parameter)),
  property_list: Type.Optional(
    Type.Array(Type.Object({ name: Type.String({ maxLength: 64 }), value: Type.String() }), {
      maxItems: 2,
      ...failsWith(INSTANCE_ERROR.parameter),
    }),
  ),
})

const Deletions = Type.Object({
  partitions: Type.Array(Type.Object({ partition: PartitionIndex, offset: integer(END, Number.MAX_SAFE_INTEGER) }), {
    minItems: 1,
    maxItems: 10,
    ...failsWith(INSTANCE_ERROR.parameter),
  }),
})

const Deleted = Type.Object({
  partition: Type.Integer(),
  result: Type.String({ description: 'success or fail' }),
  error_code: Type.Optional(Type.String({ description: "The name of Kafka's error" })),
})

export const messageChangeRoutes = (context: InstanceContext): Route[] => [
  route({
    method: 'POST',
    paths: v2Paths(`${INSTANCE}/messages/action`),
    summary: 'Sends a message to a topic of an instance',
    access: 'user',
    params: InstanceParams,
    query: Type.Object({ action_id: Type.Optional(Type.Literal('send', failsWith(INSTANCE_ERROR.action))) }),
    body: Message,
    maxBodySize: MAX_REQUEST_SIZE,
    responses: {
      200: Type.Object({ ...Message.properties, partition: Type.Integer(), message_offset: Type.Integer() }),
    },
    audit: null,
    handle: async ({ caller, params, body }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const { key, index } = propertiesOf(body)
      const topic = await requireTopic(client, body.topic)
      const chosen =
        index ?? (key === null ? anyPartition(client, topic) : partitionOfKey(key, topic.partitions.length))
      const { partition } = requirePartition(topic, chosen)
      const offset = await append(client, topic, partition, [{ key, value: Buffer.from(body.body) }])
      const echo = { topic: body.topic, body: body.body, property_list: body.property_list ?? [] }
      return jsonResponse(200, { ...echo, partition, message_offset: offset })
    },
  }),
  route({
    method: 'POST',
    paths: v2Paths(`${INSTANCE}/topics/{topic}/messages/delete`),
    summary: 'Deletes the messages before an offset in each of some partitions',
    access: 'full',
    params: TopicParams,
    body: Deletions,
    responses: { 200: Type.Object({ partitions: Type.Array(Deleted) }) },
    audit: { name: 'Kafka_delete_messages', resources: ({ params }) => audited(params, 'topic', [params.topic]) },
    handle: async ({ caller, params, body }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const topic = await requireTopic(client, params.topic)
      const before = body.partitions.map((one) => ({
        ...requirePartition(topic, one.partition),
        offset: BigInt(one.offset),
      }))
      checkDistinct(
        before.map(({ partition }) => partition),
        'partition',
      )
      const partitions = (await deleteRecords(client, before)).map(({ partition, error }) => ({
        partition,
        result: error === null ? 'success' : 'fail',
        error_code: error?.errorName,
      }))
      return jsonResponse(200, { partitions })
    },
  }),
]

function propertiesOf({ property_list: properties = [] }: Static<typeof Message>) {
  const names = properties.map(({ name }) => name.toUpperCase())
  checkDistinct(names, 'property')
  if (names.some((name) => name !== 'KEY' && name !== 'PARTITION')) {
    throw invalidParameter('The properties of a message are KEY and PARTITION.')
  }
  const key = properties[names.indexOf('KEY')]?.value
  const partition = properties[names.indexOf('PARTITION')]?.value
  if (partition !== undefined && !/^\d{1,9}$/.test(partition)) {
    throw badRequest(INSTANCE_ERROR.partitions, 'The property PARTITION must be the number of a partition.')
  }
  return { key: key === undefined ? null : Buffer.from(key), index: partition === undefined ? null : Number(partition) }
}
