// The state of a topic in an instance: its partitions, replicas, groups and producers.

import { Type } from 'typebox'
import { mapConcurrently } from '../../../../../client/admin/batches.ts'
import { fromBrokers, liveBrokerIds } from '../../../../../client/admin/cluster.ts'
import { groupOffsets } from '../../../../../client/admin/group-offsets.ts'
import { findGroup } from '../../../../../client/admin/groups.ts'
import { replicaSizes } from '../../../../../client/admin/log-dirs.ts'
import { flatten, listOffsets, offsetRanges, requireRanges } from '../../../../../client/admin/offsets.ts'
import type { TopicDescription } from '../../../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { toLeaders } from '../../../../../client/leaders.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { jsonResponse } from '../../../../http/json-response.ts'
import { pageOf } from '../../../../http/paging.ts'
import { type Route, route } from '../../../../http/route.ts'
import { boundedForOperation } from '../../../../instances/bounded-client.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import type { Instance } from '../../../../instances/definition.ts'
import { firstGroups, MAX_LISTED_GROUPS } from '../../../../instances/reports.ts'
import { INSTANCE, v2Paths } from '../schemas.ts'
import { Paging, requireTopic, TopicParams } from './common.ts'

/** In ListOffsets: any replica responds, with its log end offset. */
const DEBUGGING_CONSUMER = -2
const LATEST = -1n
const UNKNOWN = -1
const GROUPS_PER_BATCH = 25

const Replica = Type.Object({
  broker: Type.Integer(),
  leader: Type.Boolean(),
  in_sync: Type.Boolean(),
  size: Type.Integer({ description: 'Bytes; -1: unknown' }),
  lag: Type.Integer({ description: 'Offsets behind the leader; -1: unknown' }),
})

const Partition = Type.Object({
  partition: Type.Integer(),
  leader: Type.Integer(),
  leo: Type.Integer({ description: 'Log end offset' }),
  hw: Type.Integer({ description: 'High watermark' }),
  lso: Type.Integer({ description: 'Log start offset' }),
  last_update_timestamp: Type.Integer(),
  replicas: Type.Array(Replica),
})

const Extent = Type.Object({
  partition: Type.Integer(),
  start_offset: Type.Integer(),
  last_offset: Type.Integer({ description: 'The offset that the next message gets' }),
  message_count: Type.Integer(),
  last_update_time: Type.Integer(),
})

const Producer = Type.Object({
  producer_id: Type.Integer(),
  broker_address: Type.String(),
  last_write_time: Type.Integer(),
})

const PagedTopic = { access: 'read-only', params: TopicParams, query: Paging, audit: null } as const

export const topicDetailRoutes = (context: InstanceContext): Route[] => [
  route({
    method: 'GET',
    paths: v2Paths(`${INSTANCE}/management/topics/{topic}`),
    summary: "Shows a topic's partitions and replicas, and the groups that read it",
    access: 'read-only',
    params: TopicParams,
    responses: {
      200: Type.Object({
        topic: Type.String(),
        group_subscribed: Type.Array(Type.String()),
        partitions: Type.Array(Partition),
      }),
    },
    audit: null,
    handle: async ({ caller, params }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const topic = await requireTopic(client, params.topic)
      const [groups, partitions] = await Promise.all([
        groupsOf(client, instance, topic.name),
        partitionViews(client, topic),
      ])
      return jsonResponse(200, { topic: topic.name, group_subscribed: groups, partitions })
    },
  }),
  route({
    method: 'GET',
    paths: v2Paths(`${INSTANCE}/topics/{topic}/partitions`),
    summary: "Lists the offsets of a topic's partitions",
    ...PagedTopic,
    responses: { 200: Type.Object({ total: Type.Integer(), partitions: Type.Array(Extent) }) },
    handle: async ({ caller, params, query }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const topic = await requireTopic(client, params.topic)
      const page = pageOf(topic.partitions, query)
      const newest = await listOffsets(client, page, 'max-timestamp')
      const partitions = (await requireRanges(client, page)).map(({ partition, start, end }, index) => ({
        partition,
        start_offset: start,
        last_offset: end,
        message_count: end - start,
        last_update_time: newest[index]!.timestamp ?? 0,
      }))
      return jsonResponse(200, { total: topic.partitions.length, partitions })
    },
  }),
  route({
    method: 'GET',
    paths: v2Paths(`${INSTANCE}/topics/{topic}/producers`),
    summary: 'Lists the idempotent producers that have written to a topic',
    ...PagedTopic,
    responses: { 200: Type.Object({ total: Type.Integer(), producers: Type.Array(Producer) }) },
    handle: async ({ caller, params, query }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const addresses = new Map(
        context.store.addressesOf(instance).map(({ id, host, port }) => [id, `${host}:${port}`]),
      )
      const all = await producersOf(client, await requireTopic(client, params.topic))
      const producers = pageOf(all, query).map(({ producerId, brokerId, lastTimestamp }) => ({
        producer_id: producerId,
        broker_address: addresses.get(brokerId) ?? '',
        last_write_time: lastTimestamp,
      }))
      return jsonResponse(200, { total: all.length, producers })
    },
  }),
]

/** Those with offsets in the topic, or with a member to which one of its partitions is assigned. */
async function groupsOf(client: KafkaClient, instance: Instance, name: string): Promise<string[]> {
  const { groups } = await firstGroups(client, MAX_LISTED_GROUPS)
  const readers: string[] = []
  // Only the ids are kept, so each batch has an allowance of its own.
  for (let start = 0; start < groups.length; start += GROUPS_PER_BATCH) {
    const own = boundedForOperation(client, instance)
    const batch = groups.slice(start, start + GROUPS_PER_BATCH)
    const reads = await mapConcurrently(batch, async (group) => {
      if ((await groupOffsets(own, group)).some(({ topic }) => topic === name)) return true
      const members = group.state === 'Empty' ? [] : ((await findGroup(own, group.id, group.type))?.members ?? [])
      return members.some(({ assignment }) => assignment.some(({ topic }) => topic === name))
    })
    readers.push(...batch.filter((_, index) => reads[index]).map(({ id }) => id))
  }
  return readers
}

async function partitionViews(client: KafkaClient, topic: TopicDescription) {
  const [ranges, newest, sizes] = await Promise.all([
    offsetRanges(client, topic.partitions),
    listOffsets(client, topic.partitions, 'max-timestamp'),
    replicaSizes(client, topic.partitions),
  ])
  // After the high watermarks, so that no log seems to end before its high watermark.
  const logEnds = await logEndOffsets(client, topic)
  return topic.partitions.map((one, index) => {
    const leaderEnd = logEnds.get(`${one.leader}/${one.partition}`)
    const lagOf = (broker: number) => {
      const end = logEnds.get(`${broker}/${one.partition}`)
      return end === undefined || leaderEnd === undefined ? UNKNOWN : Math.max(0, Number(leaderEnd - end))
    }
    return {
      partition: one.partition,
      leader: one.leader ?? UNKNOWN,
      leo: leaderEnd ?? UNKNOWN,
      hw: ranges[index]!.end ?? UNKNOWN,
      lso: ranges[index]!.start ?? UNKNOWN,
      last_update_timestamp: newest[index]!.timestamp ?? 0,
      replicas: one.replicas.map((broker) => ({
        broker,
        leader: broker === one.leader,
        in_sync: one.isr.includes(broker),
        size: sizes.onBroker(one, broker) ?? UNKNOWN,
        lag: lagOf(broker),
      })),
    }
  })
}

/** By `broker/partition`, for the replicas whose brokers respond. */
async function logEndOffsets(client: KafkaClient, { name, partitions }: TopicDescription) {
  const { results } = await fromBrokers(await liveBrokerIds(client), async (brokerId) => {
    const own = partitions.filter(({ replicas }) => replicas.includes(brokerId))
    const topics = [
      { name, partitions: own.map(({ partition }) => ({ partitionIndex: partition, timestamp: LATEST })) },
    ]
    const response = await client.toBroker(brokerId, 'ListOffsets', { replicaId: DEBUGGING_CONSUMER, topics })
    const found = flatten(response.topics).filter(({ errorCode }) => errorCode === ErrorCode.NONE)
    return found.map(({ partition, offset }) => [`${brokerId}/${partition}`, offset] as const)
  })
  return new Map<string, bigint>(results)
}

/** One entry for each producer and broker, the most recent first. */
async function producersOf(client: KafkaClient, { name, partitions }: TopicDescription) {
  const described = await toLeaders(client, partitions, async (brokerId, own) => {
    const topics = [{ name, partitionIndexes: own.map(({ partition }) => partition) }]
    const response = await client.toBroker(brokerId, 'DescribeProducers', { topics })
    return flatten(response.topics).map((partition) => ({ ...partition, brokerId }))
  })
  const writes = described.flatMap(({ result, error }) => {
    if (error !== null) throw error
    return result.activeProducers.map((producer) => ({ ...producer, brokerId: result.brokerId }))
  })
  writes.sort((a, b) => Number(a.lastTimestamp - b.lastTimestamp))
  const latest = new Map(writes.map((write) => [`${write.producerId}/${write.brokerId}`, write]))
  return [...latest.values()].sort((a, b) => Number(b.lastTimestamp - a.lastTimestamp))
}
