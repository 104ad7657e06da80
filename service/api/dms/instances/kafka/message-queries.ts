// The routes that show the messages of a topic in an instance.

import { type Static, Type } from 'typebox'
import { requireRanges } from '../../../../../client/admin/offsets.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { resolveRanges } from '../../../../../client/records/ranges.ts'
import { readChunks } from '../../../../../client/records/reader.ts'
import type { ConsumedRecord } from '../../../../../client/records/record.ts'
import { jsonResponse } from '../../../../http/json-response.ts'
import { failsWith, type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import {
  integer,
  invalidParameter,
  requirePartition,
  requireTopic,
  Timestamp,
  TopicName,
  TopicParams,
} from './common.ts'
import { inTime, messageView, pageByTime, recordAt, search, type TimeQuery } from './message-search.ts'

const TOPIC = `${INSTANCE}/management/topics/{topic}`
const ALL_PARTITIONS = -1
const DEFAULT_LIMIT = 10
const MAX_LIMIT = 500
const MAX_SKIPPED = 5000
const MAX_WORDS = 20
/** How far before a partition's end its last message is looked for, past transaction markers. */
const LAST_MESSAGE_WINDOWS = [1n, 100n]

const Offset = integer(0, Number.MAX_SAFE_INTEGER)
const text = (maxLength: number) => Type.Optional(Type.String({ maxLength, ...failsWith(INSTANCE_ERROR.parameter) }))

const ByTime = Type.Object({
  start_time: Type.Optional(Timestamp),
  end_time: Type.Optional(Timestamp),
  partition: Type.Optional(integer(ALL_PARTITIONS, 2 ** 31 - 1, INSTANCE_ERROR.partitions)),
  offset: Type.Optional(integer(0, MAX_SKIPPED)),
  limit: Type.Optional(integer(1, MAX_LIMIT)),
})

const MessageQuery = Type.Object({
  topic: TopicName,
  ...ByTime.properties,
  asc: Type.Optional(Type.Boolean()),
  download: Type.Optional(Type.Boolean()),
  message_offset: Type.Optional(Offset),
  keyword: text(50),
  key: text(1024),
  include: text(1024),
  exclude: text(1024),
})

const PartitionParams = Type.Object({
  ...TopicParams.properties,
  partition: Type.String({ pattern: '^\\d{1,9}$', ...failsWith(INSTANCE_ERROR.partitions) }),
})

const Place = Type.Object({
  topic: Type.String(),
  partition: Type.Integer(),
  message_offset: Type.Integer(),
  timestamp: Type.Integer(),
  size: Type.Integer({ description: 'Bytes of the value' }),
})

const Message = Type.Object({
  ...Place.properties,
  key: Type.Union([Type.String(), Type.Null()]),
  key_encoding: Type.Optional(Type.Literal('base64')),
  value: Type.Union([Type.String(), Type.Null()]),
  value_encoding: Type.Optional(Type.Literal('base64')),
  huge_message: Type.Boolean({ description: 'The key or the value exceeds 4 KB, and is null unless downloaded' }),
})

export function messageQueryRoutes(context: InstanceContext): Route[] {
  return [
    route({
      method: 'GET',
      paths: v2Paths(`${INSTANCE}/messages`),
      summary: 'Finds messages by offset, by time or by text',
      access: 'user',
      params: InstanceParams,
      query: MessageQuery,
      pool: 'instance_queries',
      responses: {
        200: Type.Object({
          messages: Type.Array(Message),
          total: Type.Integer(),
          size: Type.Integer({ description: 'The messages on this page' }),
          search_complete: Type.Optional(Type.Boolean({ description: 'False if a limit has ended the search' })),
        }),
      },
      audit: null,
      handle: async ({ caller, params, query, request }) => {
        const { client } = await openInstance(context, caller, params.instance_id)
        const found = await inTime(client, request.signal, (signal) => findMessages(client, query, signal))
        return jsonResponse(200, { ...found, size: found.messages.length })
      },
    }),
    route({
      method: 'GET',
      paths: v2Paths(`${TOPIC}/messages`),
      summary: 'Lists the offsets and the sizes of the messages in a time range',
      access: 'read-only',
      params: TopicParams,
      query: ByTime,
      pool: 'instance_queries',
      responses: {
        200: Type.Object({
          messages: Type.Array(Place),
          messages_count: Type.Integer(),
          offsets_count: Type.Integer({ description: 'Pages' }),
          offset: Type.Integer(),
        }),
      },
      audit: null,
      handle: async ({ caller, params, query, request }) => {
        const { client } = await openInstance(context, caller, params.instance_id)
        const { offset = 0, limit = DEFAULT_LIMIT } = query
        const { total, messages } = await inTime(client, request.signal, async (signal) =>
          pageByTime(client, await timeQueryOf(client, params.topic, query, true, signal), offset, limit),
        )
        const places = messages.map(({ topic, partition, message_offset, timestamp, size }) => {
          return { topic, partition, message_offset, timestamp, size }
        })
        const pageCount = Math.ceil(total / limit)
        return jsonResponse(200, { messages: places, messages_count: total, offsets_count: pageCount, offset })
      },
    }),
    route({
      method: 'GET',
      paths: v2Paths(`${TOPIC}/partitions/{partition}/message`),
      summary: 'Shows the whole message at an offset',
      access: 'user',
      params: PartitionParams,
      query: Type.Object({ message_offset: Offset }),
      pool: 'instance_queries',
      responses: { 200: Type.Object({ message: Type.Array(Message) }) },
      audit: null,
      handle: async ({ caller, params: { instance_id, topic, partition }, query, request }) => {
        const { client } = await openInstance(context, caller, instance_id)
        const byOffset = { topic, partition: Number(partition), message_offset: query.message_offset, download: true }
        const { messages } = await inTime(client, request.signal, (signal) => findMessages(client, byOffset, signal))
        return jsonResponse(200, { message: messages })
      },
    }),
    edgeRoute(context, 'beginning'),
    edgeRoute(context, 'end'),
  ]
}

async function timeQueryOf(
  client: KafkaClient,
  topic: string,
  query: Static<typeof ByTime>,
  isAscending: boolean,
  signal: AbortSignal,
): Promise<TimeQuery> {
  const { partition = ALL_PARTITIONS, start_time: startMs = 0, end_time: endMs = Number.MAX_SAFE_INTEGER } = query
  const described = await requireTopic(client, topic)
  const partitions = partition === ALL_PARTITIONS ? undefined : [requirePartition(described, partition).partition]
  return { topic, partitions, startMs, endMs, isAscending, signal }
}

async function findMessages(client: KafkaClient, query: Static<typeof MessageQuery>, signal: AbortSignal) {
  const { topic, message_offset: messageOffset, download = false, offset = 0, limit = DEFAULT_LIMIT } = query
  const timeQuery = await timeQueryOf(client, topic, query, query.asc ?? false, signal)
  const matches = filterOf(query)
  if (messageOffset !== undefined && (query.start_time === undefined || query.end_time === undefined)) {
    const [partition] = timeQuery.partitions ?? []
    if (partition === undefined) throw invalidParameter('message_offset needs a partition.')
    const record = await recordAt(client, topic, partition, BigInt(messageOffset), signal)
    const messages = record !== null && (matches?.(record) ?? true) ? [messageView(record, download)] : []
    return { total: messages.length, messages }
  }
  if (download) throw invalidParameter('download needs partition and message_offset, without a time range.')
  if (matches === null) return await pageByTime(client, timeQuery, offset, limit)
  const { messages, isComplete } = await search(client, timeQuery, matches)
  return { total: messages.length, messages: messages.slice(offset, offset + limit), search_complete: isComplete }
}

/** null if the query has no text to look for. */
function filterOf({ keyword, key, include, exclude }: Static<typeof MessageQuery>) {
  const wordsOf = (list = '') => list.split(',').filter((word) => word !== '')
  const [included, excluded] = [wordsOf(include), wordsOf(exclude)]
  if (included.length + excluded.length > MAX_WORDS) {
    throw invalidParameter(`include and exclude take ${MAX_WORDS} words together.`)
  }
  if (keyword !== undefined) included.push(keyword)
  if (key === undefined && included.length + excluded.length === 0) return null
  const has = (bytes: Uint8Array | null, word: string) =>
    bytes !== null && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(word)
  return (record: ConsumedRecord): boolean =>
    (key === undefined || has(record.key, key)) &&
    included.every((word) => has(record.value, word)) &&
    !excluded.some((word) => has(record.value, word))
}

function edgeRoute(context: InstanceContext, edge: 'beginning' | 'end'): Route {
  const isFirst = edge === 'beginning'
  return route({
    method: 'GET',
    paths: v2Paths(`${TOPIC}/partitions/{partition}/${edge}-message`),
    summary: `Shows the offset and the time of a partition's ${isFirst ? 'first' : 'last'} message`,
    access: 'read-only',
    params: PartitionParams,
    pool: 'instance_queries',
    responses: {
      200: Type.Object({
        topic: Type.String(),
        partition: Type.Integer(),
        offset: Type.Integer({ description: 'Without a message, the offset that the next one gets' }),
        timestamp: Type.Integer({ description: '-1 without a message' }),
      }),
    },
    audit: null,
    handle: async ({ caller, params, request }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const place = requirePartition(await requireTopic(client, params.topic), Number(params.partition))
      const { topic, partition } = place
      const find = isFirst ? firstRecord : lastRecord
      const record = await inTime(client, request.signal, (signal) => find(client, topic, partition, signal))
      const offset = record?.offset ?? (await requireRanges(client, [place]))[0]!.end
      return jsonResponse(200, { topic, partition, offset, timestamp: record?.timestamp ?? -1 })
    },
  })
}

async function firstRecord(client: KafkaClient, topic: string, partition: number, signal: AbortSignal) {
  const options = { partitions: [partition], signal, maxBytes: 1 }
  for await (const { records } of readChunks(client, topic, await resolveRanges(client, topic, options), options)) {
    if (records.length > 0) return records[0]
  }
  return undefined
}

async function lastRecord(client: KafkaClient, topic: string, partition: number, signal: AbortSignal) {
  let record: ConsumedRecord | undefined
  for (const last of LAST_MESSAGE_WINDOWS) {
    const options = { partitions: [partition], from: { last }, signal }
    for await (const { records } of readChunks(client, topic, await resolveRanges(client, topic, options), options)) {
      record = records.at(-1) ?? record
    }
    if (record !== undefined) break
  }
  return record
}
