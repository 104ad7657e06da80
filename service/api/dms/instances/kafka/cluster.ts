// The brokers of an instance, what they store, and which groups they coordinate.

import { type Static, Type } from 'typebox'
import { describeCluster } from '../../../../../client/admin/cluster.ts'
import { describeLogDirs, type ReplicaSize } from '../../../../../client/admin/log-dirs.ts'
import { isOffline, listTopics } from '../../../../../client/admin/topics.ts'
import { isInternalTopic } from '../../../../../protocol/internal-topics.ts'
import { jsonResponse } from '../../../../http/json-response.ts'
import { failsWith, type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { firstGroups, MAX_LISTED_GROUPS } from '../../../../instances/reports.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import { integer } from './common.ts'

const UNITS: Readonly<Record<string, number>> = { '': 1, K: 1024, M: 1024 ** 2, G: 1024 ** 3 }
const SIZE = /^(\d{1,12}) ?([KMG]?)B?$/
const DEFAULT_MIN_SIZE = '1G'

const Cluster = Type.Object({
  controller: Type.String(),
  brokers: Type.Array(
    Type.Object({
      host: Type.String(),
      port: Type.Integer(),
      broker_id: Type.String(),
      is_controller: Type.Boolean(),
      is_health: Type.Boolean(),
    }),
  ),
  topics_count: Type.Integer(),
  partitions_count: Type.Integer(),
  online_partitions_count: Type.Integer(),
  replicas_count: Type.Integer(),
  isr_replicas_count: Type.Integer(),
  consumers_count: Type.Integer({ description: 'Groups' }),
})

const Coordinator = Type.Object({
  group_id: Type.String(),
  id: Type.Integer(),
  host: Type.String(),
  port: Type.Integer(),
})

const UsageQuery = Type.Object({
  minSize: Type.Optional(Type.String({ pattern: SIZE.source, ...failsWith(INSTANCE_ERROR.parameter) })),
  top: Type.Optional(integer(1, 1000)),
  percentage: Type.Optional(Type.Number({ minimum: 0, maximum: 100, ...failsWith(INSTANCE_ERROR.parameter) })),
})

const Usage = Type.Object({
  broker_name: Type.String(),
  data_disk_size: Type.String({ description: 'This and the next two are gigabytes' }),
  data_disk_use: Type.String(),
  data_disk_free: Type.String(),
  data_disk_use_percentage: Type.String(),
  status: Type.String({ description: 'Success, or why the figures are missing' }),
  topic_list: Type.Array(
    Type.Object({
      size: Type.String({ description: 'Bytes' }),
      topic_name: Type.String(),
      topic_partition: Type.String(),
      percentage: Type.Number({ description: "Of the broker's storage" }),
    }),
  ),
})

const READ = { method: 'GET', access: 'read-only', params: InstanceParams, audit: null } as const

export const clusterRoutes = (context: InstanceContext): Route[] => [
  route({
    ...READ,
    paths: v2Paths(`${INSTANCE}/management/cluster`),
    summary: 'Shows the brokers of an instance, and counts its topics, partitions and groups',
    responses: { 200: Type.Object({ cluster: Cluster }) },
    handle: async ({ caller, params }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const [{ controllerId, brokers }, topics, { totalCount }] = await Promise.all([
        describeCluster(client),
        listTopics(client),
        firstGroups(client, 0),
      ])
      const partitions = topics.flatMap((topic) => topic.partitions)
      const cluster = {
        controller: String(controllerId),
        brokers: context.store.addressesOf(instance).map(({ id, host, port }) => ({
          host,
          port,
          broker_id: String(id),
          is_controller: id === controllerId,
          is_health: brokers.some((broker) => broker.id === id && !broker.isFenced),
        })),
        topics_count: topics.length,
        partitions_count: partitions.length,
        online_partitions_count: partitions.filter((partition) => !isOffline(partition)).length,
        replicas_count: partitions.reduce((sum, { replicas }) => sum + replicas.length, 0),
        isr_replicas_count: partitions.reduce((sum, { isr }) => sum + isr.length, 0),
        consumers_count: totalCount,
      }
      return jsonResponse(200, { cluster })
    },
  }),
  route({
    ...READ,
    paths: v2Paths(`${INSTANCE}/management/coordinators`),
    summary: 'Lists the coordinator of each group in an instance',
    responses: { 200: Type.Object({ coordinators: Type.Array(Coordinator) }) },
    handle: async ({ caller, params }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const addresses = new Map(context.store.addressesOf(instance).map((address) => [address.id, address]))
      const { groups } = await firstGroups(client, MAX_LISTED_GROUPS)
      const coordinators = groups.map(({ id, coordinator }) => ({ group_id: id, ...addresses.get(coordinator) }))
      return jsonResponse(200, { coordinators })
    },
  }),
  route({
    ...READ,
    paths: v2Paths(`${INSTANCE}/topics/diskusage`),
    summary: "Shows the storage that each broker of an instance uses, and the broker's largest partitions",
    query: UsageQuery,
    responses: { 200: Type.Object({ broker_list: Type.Array(Usage) }) },
    handle: async ({ caller, params, query }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const brokerIds = instance.brokers.map(({ id }) => id)
      const { logDirs, failures } = await describeLogDirs(client, { brokerIds })
      const gigabyte = context.services.config.get('milena.instances.gigabyte.size')
      const capacity = (instance.storageGb * gigabyte) / brokerIds.length
      const inGigabytes = (size: number) => String(rounded(size / gigabyte))
      const usages = brokerIds.map((id) => {
        const replicas = logDirs.filter(({ brokerId }) => brokerId === id).flatMap((dir) => dir.replicas)
        const used = replicas.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
        const isKnown = failures.every(({ brokerId }) => brokerId !== id)
        return {
          broker_name: `broker-${id}`,
          data_disk_size: inGigabytes(capacity),
          data_disk_use: isKnown ? inGigabytes(used) : '',
          data_disk_free: isKnown ? inGigabytes(Math.max(0, capacity - used)) : '',
          data_disk_use_percentage: isKnown ? String(rounded((100 * used) / capacity)) : '',
          status: isKnown ? 'Success' : 'The broker does not respond',
          topic_list: largestPartitions(replicas, capacity, query),
        }
      })
      return jsonResponse(200, { broker_list: usages })
    },
  }),
]

/** Six decimals, the least that JavaScript prints without an exponent. */
const rounded = (value: number): number => Number(value.toFixed(6))

function largestPartitions(replicas: readonly ReplicaSize[], capacity: number, query: Static<typeof UsageQuery>) {
  const hasOtherFilter = query.top !== undefined || query.percentage !== undefined
  const [, count = '0', unit = ''] = SIZE.exec(query.minSize ?? (hasOtherFilter ? '0' : DEFAULT_MIN_SIZE))!
  const minSize = Math.max(Number(count) * UNITS[unit]!, ((query.percentage ?? 0) * capacity) / 100)
  const large = replicas.filter(({ topic, sizeBytes }) => sizeBytes >= minSize && !isInternalTopic(topic))
  large.sort((a, b) => b.sizeBytes - a.sizeBytes)
  return large.slice(0, query.top).map(({ topic, partition, sizeBytes }) => ({
    size: String(sizeBytes),
    topic_name: topic,
    topic_partition: String(partition),
    percentage: rounded((100 * sizeBytes) / capacity),
  }))
}
